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
    /// Started, not yet subscribed.
    Starting,
    Connected(ConnectionId),
    /// It lives, or may live, and should connect again.
    Disconnected,
    /// It died, and is started again when the timer is due.
    RestartBackoff,
    /// It was told to end. With a connection, as long as that lasts.
    ShuttingDown(Option<ConnectionId>),
    Killing,
}

#[derive(Debug)]
pub(crate) struct Executor {
    pub(crate) info: ExecutorInfo,
    pub(crate) role: Role,
    pub(crate) user: Option<String>,
    /// Those of its own account.
    pub(crate) gpus: Vec<GpuDevice>,
    pub(crate) token: String,
    pub(crate) phase: Phase,
    pub(crate) timer: Option<TimerKey>,
    /// Its tasks that are not over.
    pub(crate) tasks: BTreeSet<TaskId>,
    /// Starts in a row that came to nothing.
    pub(crate) restarts: u32,
    pub(crate) pid: u32,
    pub(crate) capabilities: Capabilities,
    /// Why its process is being killed, for the reports on its tasks.
    pub(crate) fault: Option<(Reason, String)>,
    /// How its process ended, while what it said last is still on its way.
    pub(crate) exited: Option<String>,
    pub(crate) connected_at: Option<Monotonic>,
    /// Whether it has reported the end of a task.
    pub(crate) has_ended_task: bool,
    /// Whether its process has exited with 0.
    pub(crate) has_succeeded: bool,
    /// The launches that wait for its end, and then start it again. The journal does not have them.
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

    /// The connection on which it takes tasks; none once it is known to be dead, for what it is given then is lost.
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

    /// How long before the next start after one that came to nothing: the first time at once.
    pub(crate) fn restart_delay(&self, backoff: Duration) -> Duration {
        match self.restarts {
            0 | 1 => Duration::ZERO,
            more => Backoff::new(backoff, backoff.saturating_mul(128)).pause_after(more - 2),
        }
    }
}

/// The executor built into Proffer. It uses no resources of its own account.
pub(crate) fn built_in() -> ExecutorInfo {
    ExecutorInfo {
        id: ExecutorId::built_in(),
        name: "built-in".to_owned(),
        command: Command::default(),
        resources: proto_types::Resources::default(),
        data: Vec::new(),
    }
}
