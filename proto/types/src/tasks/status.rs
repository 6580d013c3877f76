//! Status updates of tasks.

use crate::{AgentId, ExecutorId, Labels, TaskId, TaskKey, TaskState, time::Wall};

/// The first sequence number for the status updates that a master creates. Agents use the numbers below it, so masters
/// and agents need not coordinate their numbers.
///
/// An acknowledgement only covers the updates in its own range. For example, acknowledging a master's update does not
/// acknowledge the agent's updates, although their numbers are lower.
pub const MASTER_SEQUENCES: u64 = 1 << 63;

/// Identifies one status update. The updates of each task are numbered from 1.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UpdateId {
    /// The task that the update is about.
    pub task: TaskKey,
    /// The update's sequence number.
    pub sequence: u64,
}

/// The component that has created a status update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Source {
    /// A master.
    Master,
    /// An agent.
    Agent,
    /// An executor.
    Executor,
}

/// Why a task is in its state. The reasons have the same names as in Mesos.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the names are the reasons, as Mesos's users know them")]
pub enum Reason {
    AgentDisconnected,
    AgentDraining,
    AgentReregistered,
    AgentRemoved,
    AgentRemovedByOperator,
    AgentRestarted,
    AgentUnknown,
    CommandExecutorFailed,
    ContainerLaunchFailed,
    ContainerLimitation,
    ContainerLimitationDisk,
    ContainerLimitationMemory,
    ContainerPreempted,
    ExecutorRegistrationTimeout,
    ExecutorReregistrationTimeout,
    ExecutorTerminated,
    FetchFailed,
    FrameworkRemoved,
    GcError,
    InvalidFrameworkId,
    InvalidOffers,
    MaxCompletionTimeReached,
    Reconciliation,
    ResourcesUnknown,
    TaskCheckStatusUpdated,
    TaskGroupInvalid,
    TaskHealthCheckStatusUpdated,
    TaskInvalid,
    TaskKilledDuringLaunch,
    TaskUnauthorized,
    TaskUnknown,
}

/// The known facts about a task's container or process.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ContainerStatus {
    /// The engine's id of the container. It is empty for a task without a container.
    pub container_id: String,
    /// The id of the task's first process on the agent, or 0 if it is unknown.
    pub pid: u32,
    /// The container's IP address, if the container has an address of its own.
    pub ip_address: Option<String>,
}

/// A status update of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskStatus {
    /// The task that the update is about.
    pub task: TaskId,
    /// The task's state.
    pub state: TaskState,
    /// The update's sequence number. It is 0 if the update needs no acknowledgement, for example because the update
    /// answers a reconciliation.
    pub sequence: u64,
    /// The component that has created the update.
    pub source: Source,
    /// Why the task is in this state, as a code for programs.
    pub reason: Option<Reason>,
    /// Why the task is in this state, as text for users.
    pub message: String,
    /// The task's agent.
    pub agent: Option<AgentId>,
    /// The task's executor.
    pub executor: Option<ExecutorId>,
    /// When the update was created.
    pub timestamp: Wall,
    /// The result of the health check. It is `None` if the task has no check, or no result yet.
    pub healthy: Option<bool>,
    /// The exit code of the task's first process, if it exited by itself.
    pub exit_code: Option<i32>,
    /// The signal that ended the task's first process.
    pub signal: Option<i32>,
    /// The task's container or process, if it is known.
    pub container: Option<ContainerStatus>,
    /// When the task's agent became unreachable.
    pub unreachable_since: Option<Wall>,
    /// Data from the executor for the framework's scheduler.
    pub data: Vec<u8>,
    /// The update's free-form labels.
    pub labels: Labels,
}

/// The label that holds [`TaskStatus::permission_error`] in memory. Protocol messages have a field for this flag.
///
/// `TaskStatus` cannot get such a field. The SDK exports the struct, so a new field would break the code of users.
const PERMISSION_ERROR_LABEL: &str = "proffer.permission_error";

/// The label that holds [`TaskStatus::awaits_owner`].
const AWAITS_OWNER_LABEL: &str = "proffer.awaits_owner";

impl TaskStatus {
    /// Creates an update in which all other fields are empty.
    #[must_use]
    pub fn new(task: TaskId, state: TaskState, source: Source, timestamp: Wall) -> Self {
        Self {
            task,
            state,
            sequence: 0,
            source,
            reason: None,
            message: String::new(),
            agent: None,
            executor: None,
            timestamp,
            healthy: None,
            exit_code: None,
            signal: None,
            container: None,
            unreachable_since: None,
            data: Vec::new(),
            labels: Labels::new(),
        }
    }

    /// Sets the reason and the message.
    #[must_use]
    pub fn because(mut self, reason: Reason, message: impl Into<String>) -> Self {
        self.reason = Some(reason);
        self.message = message.into();
        self
    }

    /// Whether the task's container has failed, and a text such as "permission denied" appears near the end of its
    /// output.
    #[must_use]
    pub fn permission_error(&self) -> bool {
        self.labels.contains_key(PERMISSION_ERROR_LABEL)
    }

    /// Makes [`Self::permission_error`] true.
    #[doc(hidden)]
    pub fn set_permission_error(&mut self) {
        self.labels.insert(PERMISSION_ERROR_LABEL.to_owned(), String::new());
    }

    /// Returns [`Self::permission_error`], and then clears that flag.
    #[doc(hidden)]
    pub fn take_permission_error(&mut self) -> bool {
        self.labels.remove(PERMISSION_ERROR_LABEL).is_some()
    }

    /// Whether a task stays STARTING until its owner acts, as after `docker create`. Such a task is not stuck.
    #[doc(hidden)]
    #[must_use]
    pub fn awaits_owner(&self) -> bool {
        self.labels.contains_key(AWAITS_OWNER_LABEL)
    }

    /// Makes [`Self::awaits_owner`] true.
    #[doc(hidden)]
    pub fn set_awaits_owner(&mut self) {
        self.labels.insert(AWAITS_OWNER_LABEL.to_owned(), String::new());
    }

    /// If the state is KILLING or KILLED, sets the reason to `AgentDraining`. An update with another state stays
    /// unchanged.
    #[doc(hidden)]
    pub fn mark_drained(&mut self) {
        if matches!(self.state, TaskState::Killing | TaskState::Killed) {
            self.reason = Some(Reason::AgentDraining);
        }
    }

    /// Records that the master has killed the task to free its resources for another role. This sets the reason and the
    /// message, but only if the state is KILLING or KILLED.
    #[doc(hidden)]
    pub fn mark_reclaimed(&mut self) {
        if matches!(self.state, TaskState::Killing | TaskState::Killed) {
            self.reason = Some(Reason::ContainerPreempted);
            self.message = String::from("its role is reclaimable, and another role needs the room for its guarantee");
        }
    }
}
