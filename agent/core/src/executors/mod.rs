//! The table of executors.

mod connections;
mod custom;
mod lifecycle;

use crate::{ConnectionId, effect::ExecutorView, journal::fact::ExecutorStart, timers::TimerKey};
use proto_types::{
    ExecutorId, GpuDevice, Role, TaskId,
    capabilities::Capabilities,
    retry::Backoff,
    status::Reason,
    task::{Command, ExecutorInfo},
    time::Monotonic,
};
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The executor was started, and has not subscribed yet.
    Starting,
    Connected(ConnectionId),
    /// The executor may still be running, and is expected to reconnect.
    Disconnected,
    /// The executor has died, and is restarted when its timer fires.
    RestartBackoff,
    /// The executor was told to exit. The value is the executor's connection, or `None` if it is not connected.
    ShuttingDown(Option<ConnectionId>),
    Killing,
}

#[derive(Debug)]
pub(crate) struct Executor {
    pub(crate) info: ExecutorInfo,
    pub(crate) role: Role,
    pub(crate) user: Option<String>,
    /// The GPUs that are assigned to the executor itself. The GPUs of its tasks are not included.
    pub(crate) gpus: Vec<GpuDevice>,
    pub(crate) token: String,
    pub(crate) phase: Phase,
    pub(crate) timer: Option<TimerKey>,
    /// The executor's tasks that have not ended.
    pub(crate) tasks: BTreeSet<TaskId>,
    /// How often in a row the executor has died. The count starts again after a stable run or a requested exit.
    pub(crate) restarts: u32,
    pub(crate) pid: u32,
    pub(crate) capabilities: Capabilities,
    /// Why the executor's process is being killed. The agent puts this reason into the status updates of the executor's
    /// tasks.
    pub(crate) fault: Option<(Reason, String)>,
    /// A text that says how the executor's process has ended. It is only set after the exit, while the agent waits for
    /// the executor's last messages.
    pub(crate) exited: Option<String>,
    pub(crate) connected_at: Option<Monotonic>,
    /// Whether the executor has reported the end of any task.
    pub(crate) has_ended_task: bool,
    /// Whether the executor's process has exited with 0.
    pub(crate) has_succeeded: bool,
    /// The launches that need a new executor with the same id, and therefore wait until this executor has exited. These
    /// launches are not in the journal.
    pub(crate) held: Vec<proto_types::link::AgentLaunch>,
}

impl Executor {
    pub(crate) fn new(start: ExecutorStart, phase: Phase) -> Self {
        Self {
            info: start.info,
            role: start.role,
            user: start.user,
            gpus: start.gpus,
            token: start.token,
            phase,
            timer: None,
            tasks: BTreeSet::new(),
            restarts: 0,
            pid: 0,
            capabilities: Capabilities::default(),
            fault: None,
            exited: None,
            connected_at: None,
            has_ended_task: false,
            has_succeeded: false,
            held: Vec::new(),
        }
    }

    pub(crate) fn is_built_in(&self) -> bool {
        self.info.id.is_built_in()
    }

    /// The connection over which the agent sends tasks to the executor. Returns `None` once the executor's process has
    /// exited, because a task that was sent to a dead process would be lost.
    pub(crate) fn connection(&self) -> Option<ConnectionId> {
        match self.phase {
            Phase::Connected(connection) if self.exited.is_none() => Some(connection),
            _ => None,
        }
    }

    pub(crate) fn any_connection(&self) -> Option<ConnectionId> {
        match self.phase {
            Phase::Connected(connection) | Phase::ShuttingDown(Some(connection)) => Some(connection),
            _ => None,
        }
    }

    pub(crate) fn view(&self) -> ExecutorView {
        ExecutorView {
            resources: self.info.resources.clone(),
            connected: self.any_connection().is_some(),
            pid: self.pid,
            tasks: self.tasks.len(),
            restarts: self.restarts,
        }
    }

    /// The delay before the executor's next restart. The delay is zero after the first death, and grows if the executor
    /// keeps dying.
    pub(crate) fn restart_delay(&self, backoff: Duration) -> Duration {
        match self.restarts {
            0 | 1 => Duration::ZERO,
            more => Backoff::new(backoff, backoff.saturating_mul(128)).pause_after(more - 2),
        }
    }
}

/// Describes the built-in executor, which claims no resources for itself.
pub(crate) fn built_in() -> ExecutorInfo {
    ExecutorInfo {
        id: ExecutorId::built_in(),
        name: "built-in".to_owned(),
        command: Command::default(),
        resources: proto_types::Resources::default(),
        data: Vec::new(),
    }
}
