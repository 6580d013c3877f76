//! Deletes the records of jobs that ended long ago.

use super::Key;
use crate::{Batch, Job};
use batch_api::JobId;
use std::{collections::BTreeSet, sync::Arc};

/// So many bytes of a job's script and environment count as much as one element.
const RECORD_BYTES: usize = 8 << 10;

/// So many steps count as much as one element.
const RECORD_STEPS: usize = 10;

impl Job {
    /// How much it counts against [`crate::Config::keep_max`].
    #[must_use]
    pub fn records(&self) -> usize {
        self.elements.len() + 1 + self.steps / RECORD_STEPS + self.spec.weight() / RECORD_BYTES
    }
}

impl Batch {
    /// Forgets jobs that were over long ago, and the oldest of those whose elements are too many; none for which another
    /// waits.
    pub(crate) fn forget_old(&mut self) {
        self.forget_records();
        self.note_idle_agents();
        let keep = u64::try_from(self.config.keep.as_millis()).unwrap_or(u64::MAX);
        let ended = |job: &Arc<Job>| Some((job.ended_ms()?, job.id, job.records()));
        let mut over: Vec<(u64, JobId, usize)> = self.view.jobs.values().filter_map(ended).collect();
        over.sort_unstable();
        let mut kept: usize = over.iter().map(|(_, _, size)| size).sum();
        for (ended_ms, id, size) in over {
            let is_old = kept > self.config.keep_max || ended_ms.saturating_add(keep) <= self.now.wall.0;
            if is_old && self.may_leave(id) {
                self.remove_job(id);
                kept -= size;
            }
        }
        let runs: BTreeSet<&str> = self
            .attempts
            .keys()
            .filter_map(|id| self.view.jobs.get(&id.job)?.elements.get(&id.index))
            .flat_map(|element| element.ranks.iter().map(|rank| rank.agent.as_str()))
            .collect();
        self.known_agents.retain(|agent, _| runs.contains(agent.as_str()) || self.nodes.has(agent));
        for user in self.view.shares.forget_decayed(self.now.wall.0) {
            self.outbox.remove(&Key::Usage(user));
        }
    }

    /// Whether nothing needs an ended job in the store any more.
    pub(super) fn may_leave(&self, id: JobId) -> bool {
        !self.dependencies.is_awaited(id) && !self.view.backlog.has_job(id)
    }
}
