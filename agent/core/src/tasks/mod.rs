//! The table of tasks.

pub(crate) mod forgotten;
mod kill;
mod launch;
pub(crate) mod places;
pub(crate) mod successors;
pub(crate) mod unacknowledged;
mod updates;

use crate::{LogIndex, TaskView, timers::TimerKey};
use proto_types::{ExecutorId, GpuDevice, KillPolicy, Role, TaskInfo, TaskState, TaskStatus};
use std::sync::Arc;
use unacknowledged::UpdateQueue;

/// Tasks of one launch that live and die together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GroupId(pub(crate) u64);

/// Whether an executor may have seen a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// Never: it waits for its executor.
    Queued,
    /// It was handed to the present start of its executor, or may have been: the journal does not say.
    Sent,
    /// It was handed to an earlier start, or may have been: it must not be started again.
    Orphaned,
}

/// A task that is not over, or whose updates are not all acknowledged.
#[derive(Debug)]
pub(crate) struct Task {
    /// None once it is over.
    pub(crate) info: Option<Arc<TaskInfo>>,
    pub(crate) executor: ExecutorId,
    pub(crate) role: Role,
    pub(crate) user: Option<String>,
    pub(crate) gpus: Vec<GpuDevice>,
    pub(crate) group: Option<GroupId>,
    pub(crate) delivery: Delivery,
    /// Whether the journal has its launch before a later start of its executor: whoever reads it takes the task for
    /// orphaned.
    pub(crate) outlived: bool,
    pub(crate) latest: TaskStatus,
    /// The executor's number of its newest update that was taken; starts anew with each start of the executor.
    pub(crate) number: u64,
    pub(crate) unacknowledged: UpdateQueue,
    pub(crate) sequence: u64,
    /// The record of the newest update or of the launch.
    pub(crate) written: Option<LogIndex>,
    /// A kill that was asked for, with the least time that was ever given.
    pub(crate) kill: Option<KillPolicy>,
    /// By when a custom executor must have ended it; stays when that has come.
    pub(crate) kill_limit: Option<TimerKey>,
    /// Whether the master takes its room back for a guarantee.
    pub(crate) is_reclaimed: bool,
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
            outlived: false,
            latest,
            number: 0,
            unacknowledged: UpdateQueue::default(),
            sequence: 0,
            written: None,
            kill: None,
            kill_limit: None,
            is_reclaimed: false,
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

/// Whether an executor may report this state; the others are for agents and masters to say.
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
