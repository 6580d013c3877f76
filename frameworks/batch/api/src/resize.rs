//! New resources for a job that waits.

use crate::{Spec, slurm::Memory};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// New resources of a job that does not run. Those that are missing stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Resize {
    /// The number of tasks.
    pub tasks: Option<u32>,
    /// The number of agents.
    pub nodes: Option<u32>,
    /// With `nodes`: the most agents, for a job from Slurm's commands.
    pub nodes_max: Option<u32>,
    /// The most tasks on one agent.
    pub tasks_per_node: Option<u32>,
    /// Cpus of each task.
    pub cpus_per_task: Option<u32>,
    /// Cpus of all tasks together. `cpus_per_task` overrides this.
    pub cpus: Option<u32>,
    /// MiB on each agent. 0 means all of it, for a job from Slurm's commands.
    pub mem_per_node: Option<u64>,
    /// MiB for each cpu.
    pub mem_per_cpu: Option<u64>,
    /// GPUs on each agent.
    pub gpus_per_node: Option<u32>,
    /// All its custom resources on each agent, by name.
    pub gres: Option<BTreeMap<String, u64>>,
    /// All its licences, by name.
    pub licenses: Option<BTreeMap<String, u32>>,
}

impl Resize {
    pub fn apply(self, spec: &mut Spec) {
        spec.tasks = self.tasks.or(spec.tasks.map(|tasks| tasks.max(self.nodes.unwrap_or(0))));
        spec.nodes = self.nodes.or(spec.nodes.map(|nodes| nodes.min(self.tasks.unwrap_or(nodes))));
        spec.tasks_per_node = self.tasks_per_node.or(spec.tasks_per_node);
        if let Some(slurm) = spec.slurm.as_mut().filter(|_| self.nodes.is_some()) {
            slurm.nodes_max = self.nodes_max.filter(|most| Some(*most) > self.nodes);
        }
        if let Some(each) = self.tasks_per_node {
            spec.nodes = spec.nodes.or(Some(spec.tasks().div_ceil(each.max(1))));
            spec.set_variable("SLURM_NTASKS_PER_NODE", each);
        }
        let tasks = spec.tasks().max(1);
        if self.tasks.or(self.tasks_per_node).is_some() || spec.environment.contains_key("SLURM_NTASKS") {
            spec.set_variable("SLURM_NTASKS", tasks);
            spec.set_variable("SLURM_NPROCS", tasks);
        }
        if let Some(cpus) = self.cpus_per_task.or(self.cpus.map(|all| all.div_ceil(tasks))) {
            // Slurm's jobs request such memory for each cpu.
            if spec.slurm.is_some() && spec.cpus > 0.0 {
                spec.mem *= f64::from(cpus) / spec.cpus;
            }
            spec.cpus = cpus.into();
            spec.set_variable("SLURM_CPUS_PER_TASK", cpus);
        }
        let sharing = spec.tasks_per_node.unwrap_or(tasks.div_ceil(spec.nodes.unwrap_or(1).max(1))).max(1);
        self.apply_memory(spec, sharing);
        if let Some(gpus) = self.gpus_per_node {
            spec.gpus = if spec.slurm.is_some() { 0.0 } else { gpus.div_ceil(sharing).into() };
            spec.slurm.iter_mut().for_each(|slurm| {
                slurm.gpus_per_node = gpus;
                slurm.gpu_spread = None;
            });
            spec.environment.retain(|name, _| !name.starts_with("SLURM_GPUS"));
        }
        if let Some(gres) = self.gres {
            let parts = if spec.slurm.is_some() { 1 } else { sharing.into() };
            spec.gres = gres.into_iter().map(|(name, amount)| (name, amount.div_ceil(parts))).collect();
        }
        if let Some(licenses) = self.licenses {
            spec.licenses = licenses;
        }
    }

    /// `sharing` is the number of tasks on one agent.
    fn apply_memory(&self, spec: &mut Spec, sharing: u32) {
        let (memory, mem) = match (self.mem_per_cpu, self.mem_per_node) {
            (Some(each), _) => (Memory::PerTask, each as f64 * spec.cpus),
            (None, Some(all)) if spec.slurm.is_none() => (Memory::PerTask, all as f64 / f64::from(sharing)),
            (None, Some(0)) => (Memory::All, 0.0),
            (None, Some(all)) => (Memory::PerNode(all), 0.0),
            (None, None) => return,
        };
        spec.set_memory(memory, mem);
    }
}

impl Spec {
    /// Sets how its memory is determined and the MiB per task, with the variables that tell the job.
    pub fn set_memory(&mut self, memory: Memory, mem: f64) {
        self.mem = mem;
        let Some(slurm) = &mut self.slurm else { return };
        slurm.memory = memory;
        self.environment.retain(|name, _| !name.starts_with("SLURM_MEM_PER_"));
        match memory {
            Memory::PerNode(each) => self.set_variable("SLURM_MEM_PER_NODE", each),
            Memory::PerTask => self.set_variable("SLURM_MEM_PER_CPU", (mem / self.cpus.max(1.0)) as u64),
            Memory::Share | Memory::All => {}
        }
    }

    /// Corrects one of the variables in which Slurm's commands repeat their options.
    fn set_variable(&mut self, name: &str, value: impl Into<u64>) {
        if self.slurm.is_some() {
            self.environment.insert(name.to_owned(), value.into().to_string());
        }
    }
}
