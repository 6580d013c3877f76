//! An element that has run out of memory or time can request more in its next attempt.

use crate::{
    Batch, Element, Job,
    scheduler::{limits::max_memory, placement::Shape},
};
use batch_api::{Outcome, Spec, slurm::Memory, spec::RetryGrowth};
use proto_types::ResourceName;
use serde::{Deserialize, Serialize};
use std::{borrow::Cow, sync::Arc};

/// How often a request may grow if the job names no number of retries.
const GROWTHS_DEFAULT: u32 = 3;

/// The amounts that an element requests instead of those in its job's spec.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grown {
    /// MiB for each task, or for each agent if the job requests its memory like that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mem: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_limit_seconds: Option<u64>,
}

impl Element {
    /// The spec of the element's current attempt, or of its next one if it waits. It is the same `Arc` if nothing
    /// differs.
    #[must_use]
    pub fn spec_for_attempt(&self, spec: &Arc<Spec>) -> Arc<Spec> {
        if !self.differs_from_job() {
            return Arc::clone(spec);
        }
        let mut spec = Spec { time_limit_seconds: self.time_limit_seconds(spec), ..Spec::clone(spec) };
        for (kind, name) in self.earlier.iter().flat_map(|earlier| &earlier.names) {
            spec.set_name(kind, name.clone());
        }
        match (self.grown.and_then(|grown| grown.mem), spec.slurm.as_ref().map(|slurm| slurm.memory)) {
            (Some(mem), Some(Memory::PerNode(_))) => spec.set_memory(Memory::PerNode(mem), spec.mem),
            (Some(mem), _) => spec.set_memory(Memory::PerTask, mem as f64),
            (None, _) => {}
        }
        Arc::new(spec)
    }

    /// The element's time limit. Suspensions do not count against it.
    #[must_use]
    pub fn time_limit_seconds(&self, spec: &Spec) -> Option<u64> {
        let earlier = self.earlier.as_ref().and_then(|earlier| earlier.time_limit_seconds);
        earlier.or_else(|| self.grown?.time_limit_seconds).or(spec.time_limit_seconds).filter(|_| earlier != Some(0))
    }

    pub(crate) const fn differs_from_job(&self) -> bool {
        self.grown.is_some() || self.earlier.is_some()
    }
}

impl Job {
    /// The job as it would be with this element's spec.
    #[must_use]
    pub fn for_element(&self, element: Option<&Element>) -> Cow<'_, Self> {
        let Some(element) = element.filter(|element| element.differs_from_job()) else { return Cow::Borrowed(self) };
        let spec = element.spec_for_attempt(&self.spec);
        Cow::Owned(Self { shape: Arc::new(Shape::of(&spec)), spec, ..self.clone() })
    }
}

impl Batch {
    /// The larger request of the next attempt after this outcome. None if the job has not asked for growth, or is at
    /// its limit.
    pub(crate) fn grow(&self, job: &Job, element: &Element, outcome: Outcome) -> Option<Grown> {
        let retries = if job.spec.retries > 0 { job.spec.retries } else { GROWTHS_DEFAULT };
        let spec = element.spec_for_attempt(&job.spec);
        let before = element.grown.unwrap_or_default();
        match outcome {
            _ if element.failures >= retries => None,
            Outcome::OutOfMemory => {
                Some(Grown { mem: Some(self.more_memory(&job.user, &spec, element, spec.retry_mem?)?), ..before })
            }
            Outcome::Timeout => {
                let most = self.view.policy.max_time(&job.user, &spec).map_or(u32::MAX.into(), |time| time.0);
                let seconds = spec.retry_time?.after(spec.time_limit_seconds?, most)?;
                Some(Grown { time_limit_seconds: Some(seconds), ..before })
            }
            _ => None,
        }
    }

    /// Remembers the known agents while a job runs whose memory may grow. Idle agents are not offered during that time,
    /// but their sizes limit the growth.
    pub(crate) fn note_idle_agents(&mut self) {
        let running = self.attempts.keys().filter_map(|id| self.job(id.job));
        let oldest = running.filter(|job| job.spec.retry_mem.is_some()).map(|job| job.submitted_ms).min();
        let Some(oldest) = oldest else { return self.idle_agents.clear() };
        self.idle_agents.retain(|_, (known_ms, _)| *known_ms >= oldest);
        self.idle_agents
            .extend(self.known_agents.iter().map(|(agent, info)| (agent.clone(), (self.now.wall.0, Arc::clone(info)))));
    }

    /// The memory of the next attempt. The largest suitable agent and the limits bound it, because the job would
    /// otherwise wait for ever.
    fn more_memory(&self, user: &str, spec: &Spec, element: &Element, growth: RetryGrowth) -> Option<u64> {
        let fullest = element.ranks.iter().max_by_key(|rank| rank.mem)?;
        let same_agent = element.ranks.iter().filter(|rank| rank.agent == fullest.agent);
        let tasks = u64::from(same_agent.map(|rank| rank.slots).sum::<u32>().max(1));
        let (before, sharing) = match spec.slurm.as_ref().map(|slurm| slurm.memory) {
            Some(Memory::All) => return None,
            Some(Memory::PerNode(each)) => (each, 1),
            Some(Memory::Share) => (u64::from(fullest.mem) / tasks, tasks),
            Some(Memory::PerTask) | None => (spec.mem.ceil() as u64, tasks),
        };
        let idle = self
            .idle_agents
            .iter()
            .filter(|(agent, _)| !self.known_agents.contains_key(*agent))
            .map(|(_, (_, info))| info);
        let suitable = self.known_agents.values().chain(idle).filter(|agent| {
            let is_inside =
                spec.partition().is_none() || spec.partitions().any(|name| self.view.in_partition(name, agent));
            is_inside
                && self.view.is_among(spec, None, agent)
                && spec.constraints.iter().all(|constraint| constraint.admits(agent))
        });
        let mut sizes: Vec<u64> =
            suitable.map(|agent| agent.resources.scalar(&ResourceName::Mem).milli() / 1000).collect();
        sizes.sort_unstable_by(|left, right| right.cmp(left));
        // A job on several agents needs that much on each.
        let agents = element.ranks.chunk_by(|rank, next| rank.agent == next.agent).count();
        let most = sizes.get(agents - 1).filter(|size| **size > 0).map_or(u32::MAX.into(), |size| size / sharing);
        let is_per_node = spec.slurm.as_ref().is_some_and(|slurm| matches!(slurm.memory, Memory::PerNode(_)));
        let parts = if is_per_node { agents as u64 } else { spec.tasks().max(1).into() };
        let allowed = max_memory(&self.view.policy, user, spec, spec.partitions().next());
        growth.after(before, allowed.map_or(most, |allowed| most.min(allowed / parts)))
    }
}
