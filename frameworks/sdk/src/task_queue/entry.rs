//! A task in the queue, with what the queue knows about its launches.

use crate::{Reason, RejectionKind, TaskId, TaskInfo, TaskState, TaskStatus, queue_file::launch_id};

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) task: TaskInfo,
    /// How many task ids the launches of this task have used up. Each retry after an accepted launch needs a new id.
    pub(super) launches: u32,
    pub(super) reuses_id: bool,
    /// If this task was launched as a successor, this is the id of the task that it follows. That task runs first, and
    /// its successors wait on the agent for their turn.
    pub(super) follows: Option<TaskId>,
    pub(super) has_run: bool,
    /// Whether the task's launch was read from the queue's file, where an earlier scheduler had recorded it. That
    /// scheduler may have crashed before it sent the launch.
    pub(super) is_restored: bool,
}

impl Entry {
    pub(super) fn next_id(&self) -> Option<TaskId> {
        launch_id(&self.task.id, self.launches + 1)
    }

    /// Handles a rejected launch, and returns whether the task itself is at fault.
    ///
    /// The next launch normally reuses the rejected task id, because the scheduler may have stored that id. Only a
    /// launch that was rejected as invalid makes the task use a new id.
    pub(super) fn reject(&mut self, kind: RejectionKind) -> bool {
        let was_reused = std::mem::replace(&mut self.reuses_id, kind != RejectionKind::Invalid);
        if self.reuses_id {
            self.launches -= 1;
        }
        // If the rejected launch reused an id, the id may be the problem instead of the task. A reconciliation may have
        // reported the id as ended between the two launches. The id then counts as used, and a launch with a used id is
        // rejected as `Invalid`.
        kind == RejectionKind::Unauthorized || (kind == RejectionKind::Invalid && !was_reused)
    }

    /// Whether this status shows that the cluster has dropped the task before it ran, so that the queue should launch
    /// it again.
    ///
    /// For example, the task was waiting on its agent as a successor, and the agent was drained or lost.
    pub(super) fn was_dropped(&self, status: &TaskStatus) -> bool {
        let by_cluster = match status.state {
            TaskState::Dropped => true,
            TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator if self.is_restored => true,
            _ if self.follows.is_none() => false,
            TaskState::Killed => matches!(status.reason, Some(Reason::AgentDraining | Reason::ContainerPreempted)),
            TaskState::Finished | TaskState::Failed | TaskState::Error => false,
            state => state == TaskState::Unreachable || has_ended(state),
        };
        by_cluster && !self.has_run && status.exit_code.is_none() && status.signal.is_none()
    }
}

pub(super) fn has_ended(state: TaskState) -> bool {
    state.is_terminal() || state == TaskState::Unknown
}
