//! The attempts at inputs, and the order in which they start.

use proffer_framework::{Reason, TaskId, TaskState, TaskStatus};
use std::collections::BTreeMap;

/// An attempt at an input.
#[derive(Debug, Clone, Default)]
pub(crate) struct Attempt {
    pub(crate) index: usize,
    /// Earlier attempts whose command failed.
    pub(crate) failures: u32,
    /// Earlier attempts that the cluster lost.
    pub(crate) losses: u32,
    /// Earlier attempts that never started. They count against no limit.
    pub(crate) unstarted: u32,
    /// Earlier attempts that the master stopped for another role. They count against no limit either.
    pub(crate) reclaims: u32,
    /// Whether the master has begun to stop this attempt for another role.
    pub(crate) is_reclaimed: bool,
    pub(crate) agent: String,
    /// The first task of its chain, if it is a successor.
    pub(crate) successor_of: Option<TaskId>,
    pub(crate) running_since: Option<u64>,
}

impl Attempt {
    /// The number of this attempt, which is part of the task's id.
    pub(crate) fn number(&self) -> u32 {
        1 + self.failures + self.losses + self.unstarted + self.reclaims
    }

    /// After a failover of the master, only the update before the last one may say why the task was killed.
    pub(crate) fn note(&mut self, status: &TaskStatus) {
        self.is_reclaimed |= status.reason == Some(Reason::ContainerPreempted);
        if status.state == TaskState::Running {
            self.running_since.get_or_insert(status.timestamp.0);
        }
    }

    /// Whether this update ends a task that its machine could not start, or a successor that was still waiting. A drain,
    /// for example, kills those too.
    pub(crate) fn ends_unstarted(&self, status: &TaskStatus) -> bool {
        let has_run = self.running_since.is_some() || status.exit_code.is_some() || status.signal.is_some();
        let is_result = matches!(status.state, TaskState::Finished | TaskState::Failed | TaskState::Error);
        status.machine_fault().is_some() || self.successor_of.is_some() && !has_run && !is_result
    }
}

/// The attempts that wait for an offer. First attempts come before retries, each in the order of the inputs.
#[derive(Debug, Default)]
pub(crate) struct Queue(BTreeMap<(u32, usize), Attempt>);

impl Queue {
    pub(crate) fn of(inputs: usize) -> Self {
        Self((0..inputs).map(|index| ((0, index), Attempt { index, ..Attempt::default() })).collect())
    }

    pub(crate) fn push(&mut self, attempt: Attempt) {
        let place = (attempt.failures + attempt.losses, attempt.index);
        self.0.insert(place, Attempt { successor_of: None, running_since: None, is_reclaimed: false, ..attempt });
    }

    pub(crate) fn pop(&mut self) -> Option<Attempt> {
        self.0.pop_first().map(|(_, attempt)| attempt)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::executor::report;

    #[test]
    fn an_unstarted_input_keeps_its_place_and_a_retry_comes_last() {
        let mut queue = Queue::of(3);
        let (first, second) = (queue.pop().unwrap(), queue.pop().unwrap());
        queue.push(Attempt { failures: 1, ..first });
        queue.push(Attempt { unstarted: 1, ..second });
        let order: Vec<_> = std::iter::from_fn(|| queue.pop()).map(|next| (next.index, next.number())).collect();
        assert_eq!(order, [(1, 2), (2, 1), (0, 2)]);
    }

    #[test]
    fn an_attempt_stays_reclaimed_until_it_is_queued_again() {
        let (task, mut attempt, mut queue) = (TaskId::new("t").unwrap(), Attempt::default(), Queue::default());
        attempt.note(&TaskStatus { reason: Some(Reason::ContainerPreempted), ..report(&task, TaskState::Killing, "") });
        attempt.note(&report(&task, TaskState::Killed, ""));
        assert!(attempt.is_reclaimed);
        queue.push(Attempt { reclaims: 1, ..attempt });
        assert_eq!(queue.pop().map(|next| (next.number(), next.is_reclaimed)), Some((2, false)));
    }

    #[test]
    fn only_a_waiting_successor_ends_unstarted() {
        let task = TaskId::new("t").unwrap();
        let waiting = Attempt { successor_of: Some(task.clone()), ..Attempt::default() };
        let killed = report(&task, TaskState::Killed, "");
        assert!(waiting.ends_unstarted(&killed) && waiting.ends_unstarted(&report(&task, TaskState::Dropped, "")));
        assert!(!waiting.ends_unstarted(&report(&task, TaskState::Failed, "")));
        assert!(!Attempt::default().ends_unstarted(&killed));
        assert!(!Attempt { running_since: Some(1), ..waiting.clone() }.ends_unstarted(&killed));
        assert!(!waiting.ends_unstarted(&TaskStatus { signal: Some(15), ..killed }));
    }
}
