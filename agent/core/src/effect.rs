//! The effects that the agent's logic returns, and that the shell carries out.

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

/// The number of a journal record. The numbering restarts at 1 each time the agent's process starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// An action that the shell must carry out. The shell is the code around this crate, and does all I/O. It carries out
/// the effects for one [`Recipient`] in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// The shell must write this journal record before it carries out the effect. With `None`, the effect does not
    /// wait.
    ///
    /// An effect for a master may also have to wait for a sync of the journal. See
    /// [`Durability::safe`](crate::Durability::safe).
    pub after: Option<LogIndex>,
    pub body: Body,
}

/// The recipient of an effect. Order only matters among effects with the same recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Recipient {
    Journal,
    Master(LinkId),
    Executor(ConnectionId),
    /// The processes and directories of the agent's machine.
    Machine,
    ReadModel,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Write this fact to the journal. The indexes count up without gaps.
    Append(LogIndex, Fact),
    ToMaster(LinkId, FromAgent),
    /// Close a connection to a master, and look for the leader again.
    CloseLink(LinkId, Closed),
    /// Send this message to an executor. If the message launches tasks, the shell fills in their sandbox paths.
    ToExecutor(ConnectionId, ToExecutor),
    CloseExecutor(ConnectionId, ExecutorCloseReason),
    StartExecutor(Box<ExecutorStart>),
    /// Watch an executor that was started before the agent restarted, and report when the executor has exited.
    WatchExecutor {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
    },
    /// Kill an executor's process, and report its exit. For a custom executor, also kill all processes that the
    /// executor has started.
    KillExecutor {
        framework: FrameworkId,
        executor: ExecutorId,
        /// Identifies one start of the executor.
        token: String,
    },
    /// The task has ended, so its sandbox may be removed after the retention time.
    RetireSandbox(Box<PastTask>),
    /// Remove the data of a volume, and report the result.
    WipeVolume(VolumeId),
    /// Look up a Unix user, and report the result.
    LookUpUser {
        name: String,
        /// True if the master has requested the lookup. False if a launch has failed because this user was unknown, and
        /// the agent is checking whether the user exists by now.
        for_master: bool,
    },
    Changed(Change),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Closed {
    Replaced,
    /// The master has a lower epoch than another master that the agent has seen.
    Deposed {
        epoch: Epoch,
        /// The highest epoch that the agent has seen.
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
    /// The agent replaces this executor process by a newer process, which takes over the tasks. The old process exits
    /// and leaves the tasks running.
    Superseded,
    /// The agent does not know the executor. The executor stops its tasks and exits.
    Unknown,
    /// The executor has sent a message before it subscribed, or has subscribed twice.
    ProtocolError(&'static str),
    Replaced,
}

/// A change for the read model, which is the copy of the agent's state that answers queries. A change either carries
/// the whole new record of an object, or says that the object was removed.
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
    /// The resources that tasks and custom executors use.
    pub used: Resources,
    /// Whether the master on the current connection has accepted the agent's registration.
    pub registered: bool,
    /// The agent's conditions, the worst first.
    pub conditions: Vec<AgentCondition>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskView {
    /// The task's description, or `None` once the task has ended.
    pub info: Option<Arc<TaskInfo>>,
    pub executor: ExecutorId,
    pub role: Role,
    pub latest: TaskStatus,
    pub unacknowledged: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorView {
    /// The resources that the executor uses in addition to those of its tasks.
    pub resources: Resources,
    pub connected: bool,
    /// The executor's process id, or 0 if it is not known yet.
    pub pid: u32,
    /// The number of the executor's tasks that have not ended.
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
