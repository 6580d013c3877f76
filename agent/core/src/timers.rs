//! The agent's timers, ordered by their deadlines.

use proto_types::{ExecutorId, FrameworkId, TaskKey, VolumeId, time::Monotonic};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Timer {
    MasterTimeout,
    /// The agent resends a task's unacknowledged updates.
    Retry(TaskKey),
    /// An executor has missed a deadline, or has been idle for too long. The executor's phase says which timeout it is.
    Executor(FrameworkId, ExecutorId),
    /// A custom executor was told to kill a task, and has not stopped the task in time.
    KillLimit(TaskKey),
    /// The successors that are queued behind this task have waited too long to start.
    Chain(TaskKey),
    /// The agent tries again to remove the data of a volume.
    Wipe(VolumeId),
}

/// Names a timer that was set, so that it can be cancelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimerKey(Monotonic, u64);

impl TimerKey {
    pub(crate) fn due(self) -> Monotonic {
        self.0
    }
}

#[derive(Debug, Default)]
pub(crate) struct Timers {
    due: BTreeMap<TimerKey, Timer>,
    created: u64,
}

impl Timers {
    pub(crate) fn set(&mut self, when: Monotonic, timer: Timer) -> TimerKey {
        self.created += 1;
        let key = TimerKey(when, self.created);
        self.due.insert(key, timer);
        key
    }

    pub(crate) fn cancel(&mut self, key: Option<TimerKey>) {
        if let Some(key) = key {
            self.due.remove(&key);
        }
    }

    pub(crate) fn pop(&mut self, now: Monotonic) -> Option<Timer> {
        let entry = self.due.first_entry().filter(|entry| entry.key().0 <= now)?;
        Some(entry.remove())
    }
}
