//! The messages between a master and an agent. `proto/v1/agent.proto` is their wire form.

use crate::{
    AgentCondition, AgentId, AgentInfo, ClusterId, Epoch, ExecutorId, FrameworkId, KillPolicy, Resources, Role,
    TaskInfo, TaskKey, TaskOptions, TaskStatus, VolumeId, VolumeInfo,
    capabilities::Capabilities,
    control::TaskControl,
    task::{ExecutorInfo, Launch},
};
use std::{sync::Arc, time::Duration};

/// Why the master kills a task that the scheduler has not asked it to kill.
///
/// The agent copies the cause into the task's status updates. The master cannot add the cause itself, because it may no
/// longer know the cause when these updates arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KillCause {
    /// The task uses resources that are needed to fulfil the guarantee of another role.
    Reclaim,
    /// The agent is being drained.
    Drain,
}

/// A message from an agent to a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromAgent {
    /// The agent's description, tasks and executors. This is the agent's first message on a connection. The agent sends
    /// it again when the description changes.
    Register(Box<Registration>),
    /// Status updates. The updates of each task are in order.
    Updates(Vec<(FrameworkId, TaskStatus)>),
    /// The answer to a ping. The agent also sends a pong without a ping when the conditions of its machine change.
    Pong {
        /// The number of the latest ping.
        number: u64,
        /// All current conditions of the agent's machine.
        conditions: Vec<AgentCondition>,
        /// See [`Boot::generation`].
        generation: u64,
    },
    /// The answer to [`ToAgent::LookUpUser`].
    UserLookedUp {
        /// The name of the user that the master asked about.
        name: String,
        /// Whether the machine knows that user.
        is_known: bool,
    },
    /// Bytes from an executor.
    Message(ExecutorMessage),
    /// An executor ended.
    ExecutorExited {
        /// The executor's framework.
        framework: FrameworkId,
        /// The executor's id.
        executor: ExecutorId,
        /// How the executor ended, as text for users.
        message: String,
    },
    /// The agent has removed the data of these volumes.
    VolumesWiped(Vec<VolumeId>),
    /// The ended tasks whose sandboxes the agent still has, sorted by the time at which the tasks ended.
    Past(Vec<PastTask>),
}

/// An ended task, as its agent remembers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastTask {
    /// The task's framework and id.
    pub key: TaskKey,
    /// The executor that ran the task.
    pub executor: ExecutorId,
    /// The role for which the task's resources were offered.
    pub role: Role,
    /// The task's name, as users see it.
    pub name: String,
    /// The task's resources.
    pub resources: Resources,
    /// The task's terminal update.
    pub latest: TaskStatus,
    /// The task's owner, app and job. All other options are unset. These three decide who may read the files of the
    /// ended task.
    pub options: TaskOptions,
}

impl PastTask {
    /// The maximum length, in bytes, of a message or name in the record of an ended task.
    const MESSAGE_MAX: usize = 1024;

    /// Creates the record of an ended task. Long texts are shortened. The last update's data and labels are dropped,
    /// because they are private to the framework.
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

/// The number of a special ping. Reading a large registration takes time, and the master sends this ping meanwhile to
/// show the agent that the master is still alive.
pub const REGISTRATION_PING: u64 = 0;

/// An agent's description, tasks and executors. The agent sends these each time it connects to a master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registration {
    /// The agent's id, or `None` if the agent has no id yet. The master then chooses an id.
    pub id: Option<AgentId>,
    /// The agent's cluster, or `None` if the agent has not joined a cluster yet.
    pub cluster: Option<ClusterId>,
    /// The agent's description.
    pub info: AgentInfo,
    /// The highest [`Epoch`] that the agent has seen from any master. If the receiving master has a lower epoch, it is
    /// no longer the leader.
    pub epoch: Epoch,
    /// The agent's tasks that have not ended, or that have unacknowledged updates.
    pub tasks: Vec<AgentTask>,
    /// The agent's running executors.
    pub executors: Vec<AgentExecutor>,
    /// The newest format of task descriptions that the agent can read. See [`crate::TASK_FORMAT`].
    pub task_format: u32,
    /// The optional parts of the protocol that the agent understands.
    pub capabilities: Capabilities,
    /// The resources of tasks that have recently ended with [`TaskOptions::keep_place`]. The agent reports them so that
    /// a newly elected master also holds them back for replacement tasks.
    pub places: Vec<KeptPlace>,
    /// The persistent volumes on the agent's disk.
    pub volumes: Vec<VolumeInfo>,
    /// All current conditions of the agent's machine.
    pub conditions: Vec<AgentCondition>,
    /// Identifies the machine's current boot.
    ///
    /// If an agent's disk is copied to another machine, both machines register with the same agent id. The master tells
    /// them apart by this field.
    pub boot: Boot,
}

/// Identifies the current boot of an agent's machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Boot {
    /// The kernel's boot id, or empty if it is unknown.
    pub id: String,
    /// Whether a master has already refused this agent with [`RefusedReason::Copy`], because another machine uses the
    /// same agent id.
    ///
    /// The agent reports this itself, because a newly elected master would not know of that refusal.
    pub was_refused_as_copy: bool,
    /// The generation of the agent's work directory, or 0 if it is unknown. The number only grows, and is on the disk
    /// before the agent reports it. So only an old copy of the directory can report a lower number than the agent did.
    pub generation: u64,
}

/// The resources of an ended task. The master holds them back, so that a replacement task can use them. A framework
/// requests this with [`TaskOptions::keep_place`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptPlace {
    /// The ended task.
    pub key: TaskKey,
    /// The role for which the task's resources were offered.
    pub role: Role,
    /// The task's resources.
    pub resources: Resources,
    /// How much longer the master holds the resources back.
    pub remaining: Duration,
}

/// A task as its agent knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentTask {
    /// The task's framework and id.
    pub key: TaskKey,
    /// The executor that runs the task.
    pub executor: ExecutorId,
    /// The role for which the task's resources were offered.
    pub role: Role,
    /// The task's description, or `None` once the task has ended.
    pub info: Option<Arc<TaskInfo>>,
    /// The task's latest update, whether it is acknowledged or not.
    pub latest: TaskStatus,
    /// The task's unacknowledged updates, in order.
    pub unacknowledged: Vec<TaskStatus>,
}

/// An executor as its agent knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentExecutor {
    /// The executor's framework.
    pub framework: FrameworkId,
    /// The executor's description. The built-in executor claims no resources for itself.
    pub info: ExecutorInfo,
    /// The role of the offer from which the executor got its resources.
    pub role: Role,
}

/// Bytes from or for an executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorMessage {
    /// The executor's framework.
    pub framework: FrameworkId,
    /// The executor's id.
    pub executor: ExecutorId,
    /// The message's content.
    pub data: Vec<u8>,
}

/// A message from a master to an agent. The master sends its epoch with each message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToAgent {
    /// The master has admitted the agent, and has stored the admission in the registry.
    Registered {
        /// The agent's id.
        id: AgentId,
        /// The cluster's id.
        cluster: ClusterId,
        /// The maximum time between two pings.
        ping_interval: Duration,
        /// After this many missed pings, the agent looks for the leader again.
        ping_misses: u32,
        /// After a change of leader, each agent waits for a random time of up to this duration before it registers, so
        /// that the agents don't all register at once.
        reconnect_within: Duration,
        /// The maximum number of recently ended tasks that the agent should report.
        past_tasks_max: u32,
    },
    /// The master does not admit the agent, and closes the connection.
    Refused {
        /// The reason, as a code that decides what the agent does next.
        reason: RefusedReason,
        /// The reason, as text for operators.
        message: String,
    },
    /// Start these tasks.
    Launch(Box<AgentLaunch>),
    /// Kill these tasks.
    Kill {
        /// The tasks' framework.
        framework: FrameworkId,
        /// The ids of the tasks.
        tasks: Vec<crate::TaskId>,
        /// How long the tasks get to stop.
        policy: KillPolicy,
        /// The longest time that stopping one task may take. It limits the sum of the two times in the [`KillPolicy`],
        /// and overrides the settings of the task and the agent.
        ///
        /// If a custom executor has not stopped the tasks shortly after that time, the agent kills the executor. This
        /// also ends all other tasks of that executor.
        max_grace: Option<Duration>,
        /// Set if the master itself has decided on the kill, for a drain or for another role's guarantee.
        cause: Option<KillCause>,
    },
    /// Acknowledges status updates. For each listed task, the agent need not resend the updates up to the given number.
    Acknowledge(Vec<(TaskKey, u64)>),
    /// Checks that the agent is alive. The agent answers with a pong that has the same number.
    Ping(u64),
    /// Stop all tasks and executors of a framework that was removed.
    ShutdownFramework(FrameworkId),
    /// Stop this custom executor and its tasks. The master only sends this to agents with the capability
    /// `ExecutorShutdown`.
    ShutdownExecutor(FrameworkId, ExecutorId),
    /// Bytes for an executor.
    Message(ExecutorMessage),
    /// Change a running task of this framework. The master only sends this to agents with the capability `TaskControl`.
    ControlTask(FrameworkId, TaskControl),
    /// Remove the data of these destroyed volumes.
    WipeVolumes(Vec<VolumeId>),
    /// Check whether the machine knows this Unix user. The master only sends this to agents with the capability
    /// `UserLookups`.
    LookUpUser(String),
}

/// Tasks for an agent to start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentLaunch {
    /// The tasks' framework.
    pub framework: FrameworkId,
    /// The default Unix user, for tasks that do not name their own user.
    pub user: Option<String>,
    /// The role for which the resources were offered.
    pub role: Role,
    /// The tasks and their executor.
    pub launch: Launch,
}

/// Why an agent is not admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusedReason {
    /// The agent and the master belong to different clusters. The agent keeps its tasks running, and tries to register
    /// again.
    WrongCluster,
    /// An operator has marked the agent as GONE. The agent stops its tasks, and the agent's id cannot be used again.
    Gone,
    /// The agent's description is invalid.
    Invalid,
    /// The master is no longer the leader.
    NotLeader,
    /// Another machine is registered with the same agent id, and that machine still answers the master. Or the agent's
    /// work directory is an old copy.
    Copy,
}

// These aliases let code that uses the names from release 0.2 still compile.
#[doc(hidden)]
pub use {AgentExecutor as HeldExecutor, AgentTask as HeldTask};
