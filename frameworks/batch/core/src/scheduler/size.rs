//! The size of an element, as limits count it.

use super::{
    counts::Shortage,
    limits::{Measure, Need, limits_memory, max_memory, running_needs},
};
use crate::{Batch, Element, Job, Refused, View, commands::invalid};
use batch_api::{Spec, slurm::Memory};
use proto_types::{AgentInfo, ResourceName, resources::Quantities};

/// What one element has on all its agents.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(super) cpus_milli: u64,
    /// In MiB.
    pub(super) mem: u64,
    pub(super) gpus: u64,
    pub(super) nodes: u64,
}

/// The least memory of the agents that were offered to this leader, in MiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LeastMemory {
    per_cpu: u64,
    per_agent: u64,
}

impl Size {
    /// The least that an element gets by its description. It may get more if that depends on its agents.
    pub(crate) fn least(spec: &Spec) -> Self {
        let (each, once) = spec.needs();
        let nodes = spec.nodes.unwrap_or_else(|| spec.tasks().div_ceil(spec.tasks_per_node.unwrap_or(u32::MAX).max(1)));
        let total = |name| {
            let of_pieces = each.scalar(&name).milli().saturating_mul(spec.pieces().into());
            of_pieces.saturating_add(once.scalar(&name).milli().saturating_mul(nodes.into()))
        };
        Self {
            cpus_milli: if spec.lacks_cpus() { u64::from(spec.tasks()) * 1000 } else { total(ResourceName::Cpus) },
            mem: total(ResourceName::Mem) / 1000,
            gpus: total(ResourceName::Gpus) / 1000,
            nodes: nodes.into(),
        }
    }

    /// Whether this has more cpus or more GPUs.
    pub(crate) const fn exceeds(self, other: Self) -> bool {
        self.cpus_milli > other.cpus_milli || self.gpus > other.gpus
    }

    /// The sum of what an element would get on each of its agents.
    pub(crate) fn of_amounts(amounts: impl Iterator<Item = Quantities>) -> Self {
        amounts.fold(Self::default(), |sum, one| Self {
            cpus_milli: sum.cpus_milli + one.get(&ResourceName::Cpus).milli(),
            mem: sum.mem + one.get(&ResourceName::Mem).milli() / 1000,
            gpus: sum.gpus + one.get(&ResourceName::Gpus).milli() / 1000,
            nodes: sum.nodes + 1,
        })
    }

    /// What an active element has. The tasks that are adopted after a restore have no recorded amounts.
    pub(crate) fn of_element(job: &Job, element: &Element) -> Self {
        let least = Self::least(&job.spec);
        let requests = || element.ranks.iter().map(|rank| job.requested_by(rank));
        let gpus: u64 = element.ranks.iter().map(|rank| u64::from(rank.gpus)).sum();
        Self {
            cpus_milli: requests().map(|one| one.cpus_milli).sum::<u64>().max(least.cpus_milli),
            mem: requests().map(|one| one.memory_bytes >> 20).sum::<u64>().max(least.mem),
            gpus: gpus.max(least.gpus),
            ..least
        }
    }
}

impl View {
    /// The least that an element gets on the agents that are known.
    pub(crate) fn expected_size(&self, spec: &Spec) -> Size {
        let size = Size::least(spec);
        let Some(least) = self.least_memory.filter(|_| spec.memory_depends_on_agents()) else { return size };
        let takes_all = spec.exclusive || spec.slurm.as_ref().is_some_and(|slurm| slurm.memory == Memory::All);
        let mem = match takes_all {
            true => least.per_agent.saturating_mul(size.nodes),
            false if spec.lacks_cpus() => 0,
            false => least.per_cpu.saturating_mul(size.cpus_milli) / 1000,
        };
        Size { mem: mem.max(size.mem), ..size }
    }

    /// Refuses a job that the limits on one job keep out of all its partitions, or that would escape a limit on memory.
    pub(crate) fn require_size(&self, user: &str, spec: &Spec) -> Result<(), Refused> {
        let policy = &self.policy;
        let partitions = self.partitions_for(spec);
        let is_limited = |partition: &Option<&str>| max_memory(policy, user, spec, *partition).is_some();
        if partitions.iter().any(is_limited) && Size::least(spec).mem == 0 && !spec.memory_depends_on_agents() {
            return Err(invalid("mem", "the policy limits memory, so the job must request at least 1 MiB"));
        }
        let denies = spec.qos().and_then(|name| policy.qos.get(name)).is_some_and(|qos| qos.deny_on_limit);
        let is_denied = |need: &Need| {
            // No running jobs at all is how an operator pauses a queue.
            denies
                && need.is_too_large()
                && matches!(need.counter.measure, Measure::Cpus | Measure::Mem | Measure::Gpus)
        };
        let excess = |partition| {
            let needs = running_needs(policy, user, spec, partition, || Size::least(spec));
            needs.into_iter().find(|need| need.counter.measure.is_per_job() || is_denied(need))
        };
        let all: Option<Vec<Need>> = partitions.into_iter().map(excess).collect();
        let Some(need) = all.into_iter().flatten().next() else { return Ok(()) };
        let code = need.counter.reason().text();
        Err(Refused::Conflict(format!("{code}: {}", Shortage { need, used: 0, kept_for: None })))
    }
}

impl Batch {
    /// Learns the memory of an agent that is offered.
    pub(super) fn note_memory(&mut self, agent: &AgentInfo) {
        let [cpus, mem] = [ResourceName::Cpus, ResourceName::Mem].map(|name| agent.resources.scalar(&name).milli());
        let Some(per_cpu) = mem.checked_div(cpus) else { return };
        let before = self.view.least_memory.unwrap_or(LeastMemory { per_cpu, per_agent: mem / 1000 });
        let least = LeastMemory { per_cpu: before.per_cpu.min(per_cpu), per_agent: before.per_agent.min(mem / 1000) };
        if self.view.least_memory.replace(least) != Some(least) && limits_memory(&self.view.policy) {
            self.on_policy_change();
        }
    }
}
