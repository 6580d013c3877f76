//! The unacknowledged updates of a task.

use proto_types::{
    TaskStatus,
    weight::{BATCH_MAX, Weigh},
};
use std::{collections::VecDeque, ops::Deref};

/// The limits on the number and total size of one task's unacknowledged updates. A task only reaches these limits if
/// its executor keeps reporting progress while the scheduler is disconnected.
const UPDATES_MAX: Bounds = Bounds { count: 64, weight: BATCH_MAX / 2 };

/// The higher limits that apply if any of a task's updates has content in its `data` field. That data may be a result
/// that the scheduler needs.
const UPDATES_WITH_DATA_MAX: Bounds = Bounds { count: 10_000, weight: 8 * BATCH_MAX };

struct Bounds {
    count: usize,
    weight: usize,
}

/// A task's updates, ordered by sequence number. The queue also tracks their total size, and how many carry data.
#[derive(Debug, Default)]
pub(crate) struct UpdateQueue {
    updates: VecDeque<TaskStatus>,
    weight: usize,
    with_data: usize,
}

impl Deref for UpdateQueue {
    type Target = VecDeque<TaskStatus>;

    fn deref(&self) -> &Self::Target {
        &self.updates
    }
}

impl UpdateQueue {
    pub(crate) fn push(&mut self, status: TaskStatus) {
        self.weight += status.weight();
        self.with_data += usize::from(!status.data.is_empty());
        self.updates.push_back(status);
    }

    /// Drops the updates up to and including this sequence number.
    pub(crate) fn acknowledge(&mut self, sequence: u64) {
        while let Some(status) = self.updates.pop_front_if(|status| status.sequence <= sequence) {
            self.weight -= status.weight();
            self.with_data -= usize::from(!status.data.is_empty());
        }
    }

    /// If the queue exceeds its limits, returns the sequence number up to which the caller must drop updates. Dropping
    /// these updates shrinks the queue to half of the limits. The newest update always stays, because it has the task's
    /// current state.
    pub(crate) fn surplus(&self) -> Option<u64> {
        let limits = if self.with_data > 0 { UPDATES_WITH_DATA_MAX } else { UPDATES_MAX };
        if self.updates.len() <= limits.count && self.weight <= limits.weight {
            return None;
        }
        let mut weight = 0;
        let fits = |status: &&TaskStatus| {
            weight += status.weight();
            weight <= limits.weight / 2
        };
        let kept = self.updates.iter().rev().take(limits.count / 2).take_while(fits).count().max(1);
        let last = (self.updates.len() - kept).checked_sub(1)?;
        Some(self.updates[last].sequence)
    }
}
