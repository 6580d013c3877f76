//! Keeps an executor's status updates until the agent has stored them.

use proffer_proto::convert::executor_messages::check_update_size;
use proto_types::{TaskId, TaskState, TaskStatus, executor_messages::NumberedStatus};
use std::collections::{BTreeMap, VecDeque};

/// The unacknowledged updates of all tasks.
#[derive(Debug, Default)]
pub(super) struct Updates {
    by_task: BTreeMap<TaskId, TaskUpdates>,
}

/// The updates of one task.
#[derive(Debug, Default)]
struct TaskUpdates {
    last_number: u64,
    has_ended: bool,
    unacknowledged: VecDeque<NumberedStatus>,
}

impl Updates {
    /// Starts to track a task. Returns false if the task is already tracked.
    pub(super) fn add_task(&mut self, task: &TaskId) -> bool {
        let known = self.by_task.contains_key(task);
        if !known {
            self.by_task.insert(task.clone(), TaskUpdates::default());
        }
        !known
    }

    /// Numbers an update, and keeps it until the agent acknowledges it. Returns `None` if the task is unknown. Also
    /// returns `None` if the task has ended, because no update may follow a terminal state.
    pub(super) fn add(&mut self, status: TaskStatus) -> Option<NumberedStatus> {
        let updates = self.by_task.get_mut(&status.task)?;
        if updates.has_ended {
            return None;
        }
        updates.last_number += 1;
        updates.has_ended = status.state.is_terminal();
        let numbered = within_limit(NumberedStatus { number: updates.last_number, status });
        updates.unacknowledged.push_back(numbered.clone());
        Some(numbered)
    }

    /// Drops the task's updates up to `number`, because the agent has stored these updates. If that includes the
    /// terminal update, the task is forgotten.
    pub(super) fn acknowledge(&mut self, task: &TaskId, number: u64) {
        let Some(updates) = self.by_task.get_mut(task) else { return };
        while updates.unacknowledged.front().is_some_and(|first| first.number <= number) {
            updates.unacknowledged.pop_front();
        }
        if updates.has_ended && updates.unacknowledged.is_empty() {
            self.by_task.remove(task);
        }
    }

    /// The tasks that have not ended.
    pub(super) fn active(&self) -> Vec<TaskId> {
        self.by_task.iter().filter(|(_, updates)| !updates.has_ended).map(|(task, _)| task.clone()).collect()
    }

    pub(super) fn unacknowledged(&self) -> Vec<NumberedStatus> {
        self.by_task.values().flat_map(|updates| updates.unacknowledged.iter().cloned()).collect()
    }

    /// Whether all tasks have ended and the agent has stored all updates.
    pub(super) fn is_finished(&self) -> bool {
        self.by_task.is_empty()
    }
}

/// Replaces an oversized update by a small update with an error message. An oversized update would make the agent
/// refuse the executor, and that would end all of the executor's tasks.
fn within_limit(update: NumberedStatus) -> NumberedStatus {
    let Err(invalid) = check_update_size(&update) else { return update };
    let TaskStatus { task, state, source, timestamp, healthy, exit_code, signal, .. } = update.status;
    let message =
        format!("dropped the content of a {state} update, which {}; use a file for large data", invalid.message);
    tracing::error!(%task, "{message}");
    // A task whose result is lost must not look successful.
    let state = if state == TaskState::Finished { TaskState::Failed } else { state };
    let status = TaskStatus { message, healthy, exit_code, signal, ..TaskStatus::new(task, state, source, timestamp) };
    NumberedStatus { number: update.number, status }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::report;

    #[test]
    fn reports_are_numbered_and_kept_until_acknowledged() {
        let mut updates = Updates::default();
        let task = TaskId::new("t").unwrap();
        assert!(updates.add_task(&task));
        assert!(!updates.add_task(&task), "asked for twice");
        assert_eq!(updates.add(report(&task, TaskState::Running, "")).unwrap().number, 1);
        assert_eq!(updates.add(report(&task, TaskState::Finished, "")).unwrap().number, 2);
        assert!(updates.add(report(&task, TaskState::Failed, "")).is_none(), "terminal states are final");
        updates.acknowledge(&task, 1);
        assert_eq!(updates.unacknowledged().len(), 1);
        assert!(updates.active().is_empty());
        updates.acknowledge(&task, 2);
        assert!(updates.is_finished());
        assert!(updates.add(report(&task, TaskState::Running, "")).is_none(), "it is forgotten");
    }

    #[test]
    fn an_oversized_result_fails_its_task_and_names_the_limit() {
        let mut updates = Updates::default();
        let task = TaskId::new("t").unwrap();
        updates.add_task(&task);
        let sent =
            updates.add(TaskStatus { data: vec![0; 40 << 20], ..report(&task, TaskState::Finished, "") }).unwrap();
        assert_eq!((sent.status.state, sent.status.data.len()), (TaskState::Failed, 0));
        assert!(sent.status.message.contains("at most 524288"), "{}", sent.status.message);
        assert_eq!(updates.unacknowledged(), [sent]);
    }
}
