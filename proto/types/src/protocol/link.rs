//! The messages between a master and an agent. `proto/v1/agent.proto` is their wire form.

use crate::{
    AgentCondition, AgentId, AgentInfo, ClusterId, Epoch, ExecutorId, FrameworkId, KillPolicy, Resources, Role,
    TaskInfo, TaskKey, TaskOptions, TaskStatus, VolumeId, VolumeInfo,
    capabilities::Capabilities,
    control::TaskControl,
    task::{ExecutorInfo, Launch},
};
use std::{sync::Arc, time::Duration};

/// What an agent says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromAgent {
    /// Who it is and what it holds. First of all, and again when its description changes.
    Register(Box<Registration>),
    /// Updates of tasks, in order for each.
    Updates(Vec<(FrameworkId, TaskStatus)>),
    /// The answer to a ping, or news that the master does not have to ask for.
    Pong {
        /// As in the latest ping.
        number: u64,
        /// All present conditions of its machine.
        conditions: Vec<AgentCondition>,
    },
    /// The answer to [`ToAgent::LookUpUser`].
    UserLookedUp {
        /// As in the question.
        name: String,
        /// Whether the machine knows that user.
        is_known: bool,
    },
    /// Bytes from an executor.
    Message(ExecutorMessage),
    /// An executor ended.
    ExecutorExited {
        /// Whose.
        framework: FrameworkId,
        /// Which.
        executor: ExecutorId,
        /// How.
        message: String,
    },
    /// The data of these volumes is gone.
    VolumesWiped(Vec<VolumeId>),
    /// Tasks that are over and whose sandboxes it still has, those that ended first before others.
    Past(Vec<PastTask>),
}

/// A task that is over, as its agent remembers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastTask {
    /// Which.
    pub key: TaskKey,
    /// By which executor.
    pub executor: ExecutorId,
    /// For which role its resources were offered.
    pub role: Role,
    /// For people.
    pub name: String,
    /// Resources of the task.
    pub resources: Resources,
    /// How it ended.
    pub latest: TaskStatus,
    /// Those of its options that say whose it is, so that they can still read its files.
    pub options: TaskOptions,
}

impl PastTask {
    /// Longest message or name that is remembered, in bytes.
    const MESSAGE_MAX: usize = 1024;

    /// The part of a task that is worth remembering, without its framework's private data in the last report.
    #[must_use]
    pub fn new(
        key: TaskKey,
        executor: ExecutorId,
        role: Role,
        info: Option<&TaskInfo>,
        mut latest: TaskStatus,
    ) -> Self {
        let end = latest.message.floor_char_boundary(Self::MESSAGE_MAX);
        latest.message.truncate(end);
        latest.data.clear();
        latest.labels.clear();
        let name = info.map(|info| crate::weight::shortened(info.name.clone(), Self::MESSAGE_MAX)).unwrap_or_default();
        let resources = info.map(|info| info.resources.clone()).unwrap_or_default();
        let mut options = info.map(|info| info.options.ownership()).unwrap_or_default();
        options.owner.take_if(|owner| owner.len() > Self::MESSAGE_MAX);
        options.app_id.take_if(|app| app.len() > Self::MESSAGE_MAX);
        Self { key, executor, role, name, resources, latest, options }
    }
}

/// The number of the pings by which a master shows that it is still reading a large registration.
pub const REGISTRATION_PING: u64 = 0;

/// Who an agent is and what it holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// Its id; none: the master names it.
    pub id: Option<AgentId>,
    /// Its cluster; none: it belongs to none yet.
    pub cluster: Option<ClusterId>,
    /// Its description.
    pub info: AgentInfo,
    /// The highest epoch it has seen.
    pub epoch: Epoch,
    /// Its tasks that are not over, and those with unacknowledged updates.
    pub tasks: Vec<AgentTask>,
    /// Its executors that run.
    pub executors: Vec<AgentExecutor>,
    /// Which descriptions of tasks it can read, see [`crate::TASK_FORMAT`].
    pub task_format: u32,
    /// The optional parts of the protocol that it understands.
    pub capabilities: Capabilities,
    /// The places of ended tasks that still wait for a replacement.
    pub places: Vec<KeptPlace>,
    /// The persistent volumes on its disk.
    pub volumes: Vec<VolumeInfo>,
    /// All present conditions of its machine.
    pub conditions: Vec<AgentCondition>,
    /// What tells it from a copy of its disk.
    pub boot: Boot,
}

/// The running system of an agent's machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Boot {
    /// The kernel's boot id. Empty: unknown.
    pub id: String,
    /// Whether a master has refused this agent as a copy. A new leader would not know.
    pub was_refused_as_copy: bool,
}

/// The resources of an ended task with [`TaskOptions::keep_place`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptPlace {
    /// The ended task.
    pub key: TaskKey,
    /// For which role its resources were offered.
    pub role: Role,
    /// Its resources.
    pub resources: Resources,
    /// How much longer the master keeps them.
    pub remaining: Duration,
}

/// A task as its agent knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentTask {
    /// Which.
    pub key: TaskKey,
    /// By which executor.
    pub executor: ExecutorId,
    /// For which role its resources were offered.
    pub role: Role,
    /// Its description; none once it is over.
    pub info: Option<Arc<TaskInfo>>,
    /// Its newest report, acknowledged or not.
    pub latest: TaskStatus,
    /// Its unacknowledged updates, in order.
    pub unacknowledged: Vec<TaskStatus>,
}

/// An executor as its agent knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentExecutor {
    /// Whose.
    pub framework: FrameworkId,
    /// Which; the built-in one uses no resources of its own account.
    pub info: ExecutorInfo,
    /// For which role its resources were offered.
    pub role: Role,
}

/// Bytes from or for an executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorMessage {
    /// Whose.
    pub framework: FrameworkId,
    /// Which.
    pub executor: ExecutorId,
    /// What.
    pub data: Vec<u8>,
}

/// What a master says; the epoch goes beside it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToAgent {
    /// It is admitted, durably.
    Registered {
        /// Its id.
        id: AgentId,
        /// Its cluster.
        cluster: ClusterId,
        /// A ping comes at least so often.
        ping_interval: Duration,
        /// After so many missed ones the agent looks for the master anew.
        ping_misses: u32,
        /// Over how long the agents spread when another master leads.
        reconnect_within: Duration,
        /// Of how many tasks that are over the agent should tell.
        past_tasks_max: u32,
    },
    /// It is not admitted; the link ends.
    Refused {
        /// Why.
        reason: RefusedReason,
        /// For people.
        message: String,
    },
    /// Start these.
    Launch(Box<AgentLaunch>),
    /// End these.
    Kill {
        /// Whose.
        framework: FrameworkId,
        /// Which.
        tasks: Vec<crate::TaskId>,
        /// How long they get.
        policy: KillPolicy,
        /// The longest that any of them gets in all, whatever it or its agent says; a custom executor that does not end them
        /// then is killed with all that it holds. None: no limit.
        max_grace: Option<Duration>,
        /// Whether the master takes their room back for a guarantee.
        reclaims: bool,
    },
    /// Updates up to these numbers need not be sent again.
    Acknowledge(Vec<(TaskKey, u64)>),
    /// Are you there?
    Ping(u64),
    /// A framework is gone: end all that is its.
    ShutdownFramework(FrameworkId),
    /// End this custom executor with its tasks. Only for agents with that capability.
    ShutdownExecutor(FrameworkId, ExecutorId),
    /// Bytes for an executor.
    Message(ExecutorMessage),
    /// Change a running task of this framework. Only for agents with that capability.
    ControlTask(FrameworkId, TaskControl),
    /// Remove the data of these volumes: they are no more.
    WipeVolumes(Vec<VolumeId>),
    /// Does the machine know this Unix user? Only for agents with that capability.
    LookUpUser(String),
}

/// Tasks for an agent to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentLaunch {
    /// Whose.
    pub framework: FrameworkId,
    /// As whom, if a task names nobody.
    pub user: Option<String>,
    /// For which role the resources were offered.
    pub role: Role,
    /// What.
    pub launch: Launch,
}

/// Why an agent is not admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusedReason {
    /// It is of another cluster. It changes nothing and tries again.
    WrongCluster,
    /// An operator said that it is gone: it ends its tasks, its id is dead.
    Gone,
    /// Its description is wrong.
    Invalid,
    /// The master leads no more.
    NotLeader,
    /// Another machine has its id, and still answers.
    Copy,
}

// The names in 0.2.
#[doc(hidden)]
pub use {AgentExecutor as HeldExecutor, AgentTask as HeldTask};
