//! Everything that an agent does.

use crate::{
    input::{ConnectionId, LinkId},
    journal::fact::{ExecutorStart, Fact},
};
use proto_types::{
    AgentCondition, AgentId, AgentInfo, ClusterId, Epoch, ExecutorId, FrameworkId, Resources, Role, TaskInfo, TaskKey,
    TaskStatus, VolumeId,
    executor_messages::ToExecutor,
    link::{FromAgent, PastTask, RefusedReason},
};
use std::sync::Arc;

/// The number of a record of the journal, from 1 for the first of this run of the agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// Something to be done by the shell. Effects to one recipient leave in the order made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// It may leave only once this record is in the journal, and for a master only once it is as safe as
    /// [`Durability`](crate::Durability) says; none: at once.
    pub after: Option<LogIndex>,
    pub body: Body,
}

/// Whom an effect is for. Order matters among effects to one recipient only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Recipient {
    Journal,
    Master(LinkId),
    Executor(ConnectionId),
    /// The machine: processes and directories.
    Machine,
    ReadModel,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Write this; indices count up without gaps.
    Append(LogIndex, Fact),
    ToMaster(LinkId, FromAgent),
    /// End a link to a master and look for the leader anew.
    CloseLink(LinkId, Closed),
    /// Send this to an executor. The shell fills in the sandboxes of launches.
    ToExecutor(ConnectionId, ToExecutor),
    CloseExecutor(ConnectionId, ExecutorCloseReason),
    StartExecutor(Box<ExecutorStart>),
    /// An executor of an earlier run of the agent may live: say when it does not.
    WatchExecutor {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
        token: String,
    },
    /// Kill the process of an executor, and say when it is dead. Of a custom one all that it started dies too.
    KillExecutor {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Which start of it.
        token: String,
    },
    /// The task is over. Nothing needs its sandbox any more: it may be removed when its time has come.
    RetireSandbox(Box<PastTask>),
    /// Remove the data of a volume, and say what came of it.
    WipeVolume(VolumeId),
    /// Look up a Unix user, and say what came of it.
    LookUpUser {
        name: String,
        /// Whether the master has asked.
        for_master: bool,
    },
    Changed(Change),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Closed {
    Replaced,
    /// The master is not the newest that was seen.
    Deposed {
        epoch: Epoch,
        /// The highest seen.
        seen: Epoch,
    },
    Silent,
    Refused {
        reason: RefusedReason,
        message: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExecutorCloseReason {
    /// Another start of it has taken its tasks over: it ends without touching them.
    Superseded,
    /// The agent does not know it: it ends its tasks and itself.
    Unknown,
    /// It spoke before it subscribed, or twice.
    ProtocolError(&'static str),
    Replaced,
}

/// A change of the state, for whoever shows it: the whole new record of what changed, or that it is no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Agent(Box<AgentView>),
    Task(TaskKey, Box<TaskView>),
    TaskForgotten(TaskKey),
    Executor(FrameworkId, ExecutorId, ExecutorView),
    ExecutorEnded(FrameworkId, ExecutorId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentView {
    pub id: Option<AgentId>,
    pub cluster: Option<ClusterId>,
    pub epoch: Epoch,
    pub info: Arc<AgentInfo>,
    /// Used by tasks and custom executors.
    pub used: Resources,
    /// Whether a master has admitted it on the present link.
    pub registered: bool,
    /// The worst first.
    pub conditions: Vec<AgentCondition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskView {
    /// Its description; none once it is over.
    pub info: Option<Arc<TaskInfo>>,
    pub executor: ExecutorId,
    pub role: Role,
    pub latest: TaskStatus,
    pub unacknowledged: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorView {
    /// What it uses besides its tasks.
    pub resources: Resources,
    pub connected: bool,
    /// Its process id; 0: not known yet.
    pub pid: u32,
    /// The number of its tasks that are not over.
    pub tasks: usize,
    pub restarts: u32,
}

impl Effect {
    #[must_use]
    pub fn recipient(&self) -> Recipient {
        match &self.body {
            Body::Append(..) => Recipient::Journal,
            Body::ToMaster(link, _) | Body::CloseLink(link, _) => Recipient::Master(*link),
            Body::ToExecutor(connection, _) | Body::CloseExecutor(connection, _) => Recipient::Executor(*connection),
            Body::StartExecutor(_)
            | Body::WatchExecutor { .. }
            | Body::KillExecutor { .. }
            | Body::RetireSandbox(_)
            | Body::LookUpUser { .. }
            | Body::WipeVolume(_) => Recipient::Machine,
            Body::Changed(_) => Recipient::ReadModel,
        }
    }
}
