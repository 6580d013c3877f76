//! Delivers each status update once, and acknowledges the update after the scheduler has handled it.

use crate::{Session, tasks::Admission};
use proto_types::{SchedulerEvent, TaskId, TaskStatus, status::MASTER_SEQUENCES};
use std::collections::{BTreeMap, VecDeque};

/// The acknowledgements that are not sent yet. An acknowledgement also covers the task's earlier updates from the same
/// source. The source is either the agent or the master.
#[derive(Debug, Default)]
pub(crate) struct Acknowledgements {
    /// The updates that were delivered, but that the scheduler may not have handled yet.
    delivered: Vec<(TaskId, u64)>,
    /// The acknowledgements that must wait until the master has stored a change of the framework's state. Each entry
    /// holds the awaited version of the state, the task, and the update's sequence number.
    unstored: VecDeque<(u64, TaskId, u64)>,
    ready: BTreeMap<(TaskId, bool), u64>,
    /// Whether the scheduler is still handling a status update or a reconciliation answer.
    is_handling: bool,
}

impl Acknowledgements {
    pub(crate) fn is_empty(&self) -> bool {
        self.delivered.is_empty() && self.unstored.is_empty() && self.ready.is_empty()
    }

    /// The number of acknowledgements that are ready to be sent.
    pub(crate) fn ready_count(&self) -> usize {
        self.ready.len()
    }

    /// Queues acknowledgements again after the Acknowledge call that carried them was lost.
    pub(crate) fn retry(&mut self, batch: Vec<(TaskId, u64)>) {
        for (task, sequence) in batch {
            self.add(task, sequence);
        }
    }

    pub(crate) fn take(&mut self, max: usize) -> Vec<(TaskId, u64)> {
        let mut batch = Vec::with_capacity(self.ready.len().min(max));
        while batch.len() < max {
            let Some(((task, _), sequence)) = self.ready.pop_first() else { break };
            batch.push((task, sequence));
        }
        batch
    }

    fn add(&mut self, task: TaskId, sequence: u64) {
        let highest = self.ready.entry((task, sequence >= MASTER_SEQUENCES)).or_default();
        *highest = sequence.max(*highest);
    }
}

impl Session {
    pub(crate) fn on_updates(&mut self, statuses: Vec<TaskStatus>) {
        let mut new_updates = Vec::with_capacity(statuses.len());
        for status in statuses {
            let has_pending_kill = self.tasks.has_pending_kill(&status.task);
            match self.tasks.admit(&status, self.config.explicit_acknowledgements) {
                Admission::Drop => {}
                Admission::Acknowledge(sequence) => self.acknowledgements.add(status.task, sequence),
                Admission::AfterEnd if self.acknowledgements.is_handling || !new_updates.is_empty() => {
                    self.acknowledgements.delivered.push((status.task, status.sequence));
                }
                Admission::AfterEnd => self.on_explicit_acknowledgement(status.task, status.sequence),
                Admission::Deliver => {
                    if has_pending_kill {
                        self.kill_if_wanted(&status);
                    }
                    new_updates.push(status);
                }
            }
        }
        self.deliver_updates(new_updates);
    }

    pub(crate) fn deliver_updates(&mut self, new_updates: Vec<TaskStatus>) {
        for status in new_updates {
            self.acknowledgements.is_handling = true;
            if !self.config.explicit_acknowledgements && status.sequence > 0 {
                self.acknowledgements.delivered.push((status.task.clone(), status.sequence));
            }
            self.deliver(SchedulerEvent::Update(status));
        }
    }

    /// Acknowledges the delivered updates, because the scheduler has handled them.
    pub(crate) fn on_handled(&mut self) {
        self.acknowledgements.is_handling = false;
        for (task, sequence) in std::mem::take(&mut self.acknowledgements.delivered) {
            self.on_explicit_acknowledgement(task, sequence);
        }
    }

    pub(crate) fn on_explicit_acknowledgement(&mut self, task: TaskId, sequence: u64) {
        match self.state.awaited_version() {
            _ if sequence == 0 => {}
            Some(version) => self.acknowledgements.unstored.push_back((version, task, sequence)),
            None => self.acknowledge(task, sequence),
        }
    }

    /// Call this when the master has stored version `stored` of the framework's state. Queues the acknowledgements that
    /// were waiting for this version or an earlier one.
    pub(crate) fn release_acknowledgements(&mut self, stored: u64) {
        while let Some((_, task, sequence)) =
            self.acknowledgements.unstored.pop_front_if(|(version, ..)| *version <= stored)
        {
            self.acknowledge(task, sequence);
        }
    }

    fn acknowledge(&mut self, task: TaskId, sequence: u64) {
        self.tasks.mark_handled(&task, sequence);
        self.acknowledgements.add(task, sequence);
    }
}
