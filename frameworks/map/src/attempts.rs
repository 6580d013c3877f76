//! The attempts at inputs.

use proffer_framework::{Reason, TaskState, TaskStatus};

/// An attempt at an input.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attempt {
    pub(crate) index: usize,
    /// Earlier attempts whose command failed.
    pub(crate) failures: u32,
    /// Earlier attempts that the cluster lost.
    pub(crate) losses: u32,
    /// Earlier attempts that the master stopped for another role. They count against no limit.
    pub(crate) reclaims: u32,
    /// How often the queue has launched this attempt again.
    pub(crate) requeues: u32,
    /// Whether the master has begun to stop this attempt for another role.
    pub(crate) is_reclaimed: bool,
    /// The hostname of its agent.
    pub(crate) agent: String,
    pub(crate) running_since: Option<u64>,
}

impl Attempt {
    /// The number of this attempt, which is part of the task's id.
    pub(crate) fn number(&self) -> u32 {
        1 + self.failures + self.losses + self.reclaims
    }

    /// After a failover of the master, only the update before the last one may say why the task was killed.
    pub(crate) fn note(&mut self, status: &TaskStatus) {
        self.is_reclaimed |= status.reason == Some(Reason::ContainerPreempted);
        if status.state == TaskState::Running {
            self.running_since.get_or_insert(status.timestamp.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::{TaskId, executor::report};

    #[test]
    fn an_attempt_stays_reclaimed() {
        let task = TaskId::new("t").unwrap();
        let mut attempt = Attempt::default();
        attempt.note(&TaskStatus { reason: Some(Reason::ContainerPreempted), ..report(&task, TaskState::Killing, "") });
        attempt.note(&report(&task, TaskState::Killed, ""));
        assert!(attempt.is_reclaimed);
    }
}
