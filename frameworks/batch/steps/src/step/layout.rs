//! Turns a step and its slots into the description of each task.

use super::{GpuBinding, MpiSupport, Step};
use crate::{
    Allocation,
    protocol::messages::{Grant, Mpi, Share, Stream, Task},
};
use batch_api::slurm::{Placeholders, Variables, repeated};
use std::{
    net::ToSocketAddrs,
    path::{Path, PathBuf},
    sync::Arc,
};

/// A step with the places of its ranks.
pub(super) struct Layout<'a> {
    pub(super) step: &'a Step,
    pub(super) job: &'a Arc<Allocation>,
    pub(super) mpi: &'a MpiSupport,
    grant: &'a Grant,
    /// For each rank: its agent among those of the step, and its number on that agent.
    pub(super) places: Vec<(u32, u32)>,
    template: Task,
    /// The environment on each agent of the step.
    variables: Vec<Variables>,
}

/// Where one standard stream of one task leads.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Route {
    Nowhere,
    Own,
    /// To a file that this process opens.
    Local(PathBuf),
    /// To a file that the agent opens.
    Remote(String),
}

impl<'a> Layout<'a> {
    pub(super) fn new(
        step: &'a Step,
        job: &'a Arc<Allocation>,
        grant: &'a Grant,
        places: Vec<(u32, u32)>,
        mpi: &'a MpiSupport,
    ) -> Self {
        let template = Task {
            directory: Some(step.directory.clone()),
            append: step.append,
            mpi: mpi.protocol(),
            ..Task::new(Vec::new())
        };
        let mut layout = Self { step, job, mpi, grant, places, template, variables: Vec::new() };
        let mut ranks = vec![Vec::new(); grant.shares.len()];
        layout.places.iter().enumerate().for_each(|(rank, (node, _))| ranks[*node as usize].push(rank.to_string()));
        let shared = layout.shared_variables();
        let on_agent = |ranks: Vec<String>| {
            shared.clone().into_iter().chain([("SLURM_GTIDS".to_owned(), ranks.join(","))]).collect()
        };
        layout.variables = ranks.into_iter().map(on_agent).collect();
        layout
    }

    pub(super) const fn size(&self) -> usize {
        self.places.len()
    }

    /// Whether the failure of one task ends the others. Open MPI's `mpirun` always does that.
    pub(super) fn ends_on_failure(&self) -> bool {
        self.step.kill_on_bad_exit || matches!(self.mpi, MpiSupport::OpenMpi(_))
    }

    /// The step's name, `JOB.STEP`.
    pub(super) fn name(&self) -> String {
        format!("{}.{}", self.step.variable("SLURM_JOB_ID"), self.grant.step)
    }

    /// The position of a rank's agent in the job.
    pub(super) fn node(&self, rank: usize) -> usize {
        self.share(rank).node
    }

    /// The hostname of a rank's agent.
    pub(super) fn host(&self, rank: usize) -> &str {
        &self.job.hosts[self.node(rank)].name
    }

    fn share(&self, rank: usize) -> &Share {
        &self.grant.shares[self.places[rank].0 as usize]
    }

    /// The routes of a rank's standard input, output and error.
    pub(super) fn routes(&self, rank: usize) -> [Route; 3] {
        let step = self.step;
        [step.input.as_ref(), step.output.as_ref(), step.error.as_ref().or(step.output.as_ref())].map(|pattern| {
            let pattern = if step.terminal { "0" } else { pattern.map_or("all", String::as_str) };
            match pattern.parse::<usize>().ok().filter(|chosen| *chosen < self.size()) {
                Some(chosen) if chosen == rank => Route::Own,
                Some(_) => Route::Nowhere,
                None if pattern.eq_ignore_ascii_case("all") => Route::Own,
                None if pattern.eq_ignore_ascii_case("none") => Route::Nowhere,
                None => self.file(pattern, rank),
            }
        })
    }

    /// Agents open the files that differ by task or agent, which may be on their local disks.
    fn file(&self, pattern: &str, rank: usize) -> Route {
        let variable = |name| self.step.variable(name);
        let own = Placeholders {
            job: variable("SLURM_JOB_ID").parse().unwrap_or(0),
            array: variable("SLURM_ARRAY_JOB_ID").parse().ok().zip(variable("SLURM_ARRAY_TASK_ID").parse().ok()),
            name: variable("SLURM_JOB_NAME"),
            user: variable("SLURM_JOB_USER"),
            host: self.host(rank),
            node: self.places[rank].0,
            rank: rank as u32,
            step: Some(self.grant.step),
            restarts: variable("SLURM_RESTART_COUNT").parse().unwrap_or(0),
        };
        let name = own.expand(pattern);
        let is_shared = name == Placeholders { host: "", node: u32::MAX, rank: u32::MAX, ..own }.expand(pattern);
        if is_shared { Route::Local(Path::new(&self.step.directory).join(name)) } else { Route::Remote(name) }
    }

    /// The task of a rank with these streams.
    pub(super) fn task(&self, rank: usize, [input, output, error]: [Stream; 3]) -> Task {
        let step = self.step;
        let share = self.share(rank);
        let local = self.places[rank].1 as usize;
        let part =
            |all: &[u32], each: u32| all.iter().copied().skip(local * each as usize).take(each as usize).collect();
        // Overlapping steps would all meet on the first cores.
        let binds = step.bind.unwrap_or(share.is_whole) && (share.is_whole || !step.request.overlap);
        let own = (step.request.gpus_per_task > 0).then_some(GpuBinding::PerTask(step.request.gpus_per_task));
        // A step that reserves no GPUs chooses among all of the job.
        let of_job =
            |position: u32| share.gpus.get(position as usize % share.gpus.len().max(1)).map_or(position, |gpu| *gpu);
        let gpus = match step.gpu_binding.as_ref().or(own.as_ref()).and_then(|rule| rule.positions(local as u32)) {
            Some(positions) if !step.hide_gpus => Some(positions.into_iter().map(of_job).collect()),
            _ => Some(share.gpus.clone()).filter(|gpus| !gpus.is_empty() || step.hide_gpus),
        };
        Task {
            place: Some((self.grant.step, rank as u32)),
            command: step.commands.get(rank).unwrap_or(&step.command).clone(),
            input,
            output,
            error,
            terminal: (step.terminal && rank == 0).then(super::terminal::size),
            cpus: if binds { part(&share.cpus, step.request.cpus_per_task) } else { Vec::new() },
            gpus,
            cpus_on_node: Some(share.cpus.len()).filter(|cpus| step.is_exact && *cpus > 0),
            ..self.template.clone()
        }
    }

    /// The environment of a rank.
    pub(super) fn variables(&self, rank: usize) -> Variables {
        let (node, local) = self.places[rank];
        let mut variables = self.variables[node as usize].clone();
        for (name, value) in [("PROCID", rank as u32), ("LOCALID", local), ("NODEID", node)] {
            variables.extend(["SLURM_", "PROFFER_"].map(|prefix| (format!("{prefix}{name}"), value.to_string())));
        }
        if self.template.mpi != Mpi::None {
            let pmi =
                [("PMI_RANK", rank.to_string()), ("PMI_SIZE", self.size().to_string()), ("PMI_JOBID", self.name())];
            variables.extend(pmi.map(|(name, value)| (name.to_owned(), value)));
        }
        if matches!(self.mpi, MpiSupport::PmixByDefault(_)) {
            // MPICH 5 aborts if it finds the variables of both protocols and has to choose.
            variables.entry("MPIR_CVAR_PMI_VERSION".to_owned()).or_insert_with(|| "1".to_owned());
        }
        variables
    }

    fn shared_variables(&self) -> Variables {
        let shares = &self.grant.shares;
        let hosts: Vec<&str> = shares.iter().map(|share| self.job.hosts[share.node].name.as_str()).collect();
        // PyTorch scripts take this address for that of rank 0.
        let launcher = self.step.variables.get("SLURMD_NODENAME").map_or(hosts[0], String::as_str);
        let address = (launcher, 0).to_socket_addrs().ok().and_then(|all| all.map(|one| one.ip()).min());
        let address = address.filter(|ip| !ip.is_loopback()).map_or_else(|| launcher.to_owned(), |ip| ip.to_string());
        let facts: [(&[&str], String); 6] = [
            (&["SLURM_LAUNCH_NODE_IPADDR", "SLURM_SRUN_COMM_HOST"], address),
            (&["SLURM_STEP_ID", "SLURM_STEPID"], self.grant.step.to_string()),
            (&["SLURM_STEP_NODELIST"], hosts.join(",")),
            (&["SLURM_STEP_NUM_NODES", "SLURM_NNODES"], hosts.len().to_string()),
            (&["SLURM_STEP_NUM_TASKS", "SLURM_NTASKS", "SLURM_NPROCS", "PROFFER_NTASKS"], self.size().to_string()),
            (&["SLURM_STEP_TASKS_PER_NODE", "SLURM_TASKS_PER_NODE"], repeated(shares.iter().map(|share| share.tasks))),
        ];
        let mut variables = self.step.variables.clone();
        // These belong to an outer step.
        variables.retain(|name, _| !["PMI_FD", "PMI_RANK", "PMI_SIZE", "PMI_JOBID"].contains(&name.as_str()));
        for (names, value) in facts {
            variables.extend(names.iter().map(|name| ((*name).to_owned(), value.clone())));
        }
        variables
    }
}
