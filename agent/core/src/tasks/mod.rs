//! The table of tasks.

pub(crate) mod forgotten;
mod kill;
mod launch;
pub(crate) mod places;
pub(crate) mod successors;
pub(crate) mod unacknowledged;
mod updates;

use crate::{LogIndex, TaskView, timers::TimerKey};
use proto_types::{ExecutorId, GpuDevice, KillPolicy, Role, TaskInfo, TaskState, TaskStatus, link::KillCause};
use std::sync::Arc;
use unacknowledged::UpdateQueue;

/// Identifies a task group. If one of its tasks fails, the others are killed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupId(pub(crate) u64);

/// Whether the agent has sent a task to its executor, and to which process of the executor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// The task waits for its executor, and was never sent.
    Queued,
    /// The agent has sent the task to the executor's current process.
    ///
    /// The journal does not record whether a task was sent. So a restarted agent assumes this state for each launch
    /// that it reads from the journal.
    Sent,
    /// The task may have been sent to an earlier process of the executor. The current process may adopt the task, but
    /// must not start it again.
    Orphaned,
}

/// A task that has not ended, or that still has unacknowledged updates.
#[derive(Debug)]
pub(crate) struct Task {
    /// The task's description, or `None` once the task has ended.
    pub(crate) info: Option<Arc<TaskInfo>>,
    pub(crate) executor: ExecutorId,
    pub(crate) role: Role,
    pub(crate) user: Option<String>,
    pub(crate) gpus: Vec<GpuDevice>,
    pub(crate) group: Option<GroupId>,
    pub(crate) delivery: Delivery,
    /// Whether the executor was restarted after the task's launch. If so, a snapshot of the journal lists the launch
    /// before the restart, so that a replay marks the task as `Delivery::Orphaned`.
    pub(crate) is_from_earlier_start: bool,
    pub(crate) latest: TaskStatus,
    /// The executor numbers the updates of each task. This is the number of the latest update that the agent has
    /// accepted. The agent resets the field to 0 each time the executor starts.
    pub(crate) number: u64,
    pub(crate) unacknowledged: UpdateQueue,
    pub(crate) sequence: u64,
    /// The journal record of the task's latest update, or the record of the task's launch if there is no update yet.
    pub(crate) written: Option<LogIndex>,
    /// The kill policy, if a kill was requested. After several requests, this holds the shortest drain time and the
    /// shortest grace period that any request asked for.
    pub(crate) kill: Option<KillPolicy>,
    /// The timer for the deadline by which a custom executor must have stopped the task. The field stays set after the
    /// timer has fired.
    pub(crate) kill_limit: Option<TimerKey>,
    /// Why the master kills the task, for example to drain the agent. This is `None` unless the master itself has
    /// decided on the kill.
    pub(crate) kill_cause: Option<KillCause>,
    pub(crate) retry: Option<TimerKey>,
    pub(crate) retries: u32,
}

impl Task {
    pub(crate) fn new(executor: ExecutorId, role: Role, latest: TaskStatus) -> Self {
        Self {
            info: None,
            executor,
            role,
            user: None,
            gpus: Vec::new(),
            group: None,
            delivery: Delivery::Queued,
            is_from_earlier_start: false,
            latest,
            number: 0,
            unacknowledged: UpdateQueue::default(),
            sequence: 0,
            written: None,
            kill: None,
            kill_limit: None,
            kill_cause: None,
            retry: None,
            retries: 0,
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.latest.state.is_terminal()
    }

    pub(crate) fn push(&mut self, status: TaskStatus) {
        self.sequence = status.sequence;
        self.latest = status.clone();
        self.unacknowledged.push(status);
        if self.is_over() {
            self.info = None;
            self.kill = None;
        }
    }

    pub(crate) fn view(&self) -> TaskView {
        TaskView {
            info: self.info.clone(),
            executor: self.executor.clone(),
            role: self.role.clone(),
            latest: self.latest.clone(),
            unacknowledged: self.unacknowledged.len(),
        }
    }
}

/// Whether an executor may report this state. Only agents and masters report the other states.
pub(crate) fn may_report(state: TaskState) -> bool {
    match state {
        TaskState::Starting
        | TaskState::Running
        | TaskState::Killing
        | TaskState::Finished
        | TaskState::Failed
        | TaskState::Killed
        | TaskState::Error
        | TaskState::Dropped => true,
        TaskState::Staging
        | TaskState::Unreachable
        | TaskState::Gone
        | TaskState::GoneByOperator
        | TaskState::Unknown => false,
    }
}
