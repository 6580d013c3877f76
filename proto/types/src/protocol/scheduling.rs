//! The messages between a master and a scheduler. `proto/v1/scheduler.proto` is their wire form.

pub use super::explanation::{Explanation, ReasonLine};
use crate::{
    AgentId, ClusterId, Epoch, ExecutorId, Filters, FrameworkId, FrameworkInfo, KillPolicy, Offer, OfferId, RequestId,
    ReservationId, ReservationInfo, Resources, Role, SchedulerId, SessionId, TaskId, TaskStatus, VolumeId,
    capabilities::Capabilities,
    constraints::OfferConstraints,
    control::TaskControl,
    demand::{OfferDetails, ReleaseRequest, SetDemands},
    drain::{AgentNotices, DrainPolicy},
    reconcile::{Answer, Query},
    stored_state::Changes,
    task::Launch,
    verdict::TaskVerdict,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Opens a scheduler's event stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscribe {
    /// The framework's description. If it has an id, this scheduler takes over that framework.
    pub framework: FrameworkInfo,
    /// Orders the schedulers of a framework. The master refuses a lower incarnation than the registered one, and a
    /// higher one takes over. With equal incarnations, the later subscription takes over.
    pub incarnation: u64,
    /// Tells apart schedulers with the same incarnation. Without this id, the master compares their sessions.
    pub scheduler: Option<SchedulerId>,
    /// The cluster that has issued the framework's id.
    pub cluster: Option<ClusterId>,
    /// Which offers the scheduler wants, and how many at a time.
    pub wants: Wants,
    /// Where an earlier stream broke off.
    pub resume: Option<Resume>,
    /// What happens to the framework's tasks when their agent drains.
    pub drain_policy: DrainPolicy,
    /// Whether the scheduler takes offers below the master's minimum.
    pub small_offers: bool,
    /// Whether the scheduler wants no offers of reservations that schedulers have made.
    pub skips_reservations: bool,
    /// Whether this is a named framework, which the master finds or creates by its name.
    pub by_name: bool,
    /// The latest version of the stored state that the scheduler has read or written, or `None` if it was never active.
    pub state_version: Option<u64>,
}

/// Which offers a framework wants, and how many offers and updates it can take at a time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wants {
    /// The roles that get no offers until the scheduler revives them.
    pub suppressed: Vec<Role>,
    /// The offer constraints of each role. A role without an entry takes all offers.
    pub constraints: BTreeMap<Role, OfferConstraints>,
    /// How many offers and updates the scheduler can take at a time.
    pub credit: Credit,
}

/// How many offers and updates a scheduler can take at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credit {
    /// The maximum number of outstanding offers.
    pub offers: u32,
    /// The maximum number of unacknowledged updates.
    pub updates: u32,
}

/// The highest credit for offers and for updates. It is also the default.
pub const CREDIT_MAX: u32 = 100_000;

impl Default for Credit {
    fn default() -> Self {
        Self { offers: CREDIT_MAX, updates: CREDIT_MAX }
    }
}

/// Where an event stream broke off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resume {
    /// The session of the broken stream.
    pub session: SessionId,
    /// The number of the last event that arrived.
    pub after_event: u64,
}

/// An event for a scheduler, with its number in the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberedEvent {
    /// The event's number, which counts up from 1 without gaps. A heartbeat repeats the previous number.
    pub number: u64,
    /// The master's epoch.
    pub epoch: Epoch,
    /// The event itself.
    pub event: Event,
}

/// An event that a master sends to a scheduler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Another scheduler of the named framework is active. The master repeats this event instead of sending heartbeats.
    Standby {
        /// The framework's id.
        framework: FrameworkId,
        /// The longest time until the next event.
        heartbeat_interval: Duration,
    },
    /// A part of a named framework's state. All parts come directly before its first `Subscribed`.
    StoredState {
        /// The number of writes so far.
        version: u64,
        /// The entries of this part.
        entries: Changes,
    },
    /// The master has accepted the subscription. Only `Standby`, `StoredState` and `Closed` can come before this event.
    Subscribed {
        /// The framework's id.
        framework: FrameworkId,
        /// The session id, which the scheduler must send with every call.
        session: SessionId,
        /// The cluster.
        cluster: ClusterId,
        /// The maximum time between two heartbeats.
        heartbeat_interval: Duration,
        /// Whether the stream continues where it broke off. If not, all earlier offers are invalid.
        resumed: bool,
        /// The master's version.
        version: String,
        /// The optional parts of the protocol that the master understands.
        capabilities: Capabilities,
    },
    /// New offers, and the details of those that have some.
    Offers(Vec<Offer>, Vec<OfferDetails>),
    /// Offers that are no longer valid.
    Rescinded(Vec<OfferId>),
    /// Status updates. The updates of each task are in order.
    Updates(Vec<TaskStatus>),
    /// Bytes from an executor.
    Message {
        /// The executor's agent.
        agent: AgentId,
        /// The executor's id.
        executor: ExecutorId,
        /// The message's content.
        data: Vec<u8>,
    },
    /// An agent or one of its executors is lost. This is only informational.
    Failure {
        /// The agent.
        agent: AgentId,
        /// The executor, or `None` if the whole agent is lost.
        executor: Option<ExecutorId>,
        /// The reason, as text for users.
        message: String,
    },
    /// Drains and maintenance of agents.
    AgentNotices(AgentNotices),
    /// All tasks that the scheduler is asked to end.
    Release(Vec<ReleaseRequest>),
    /// Shows that the connection is alive.
    Heartbeat,
    /// The stream ends after this.
    Closed {
        /// The reason, on which the scheduler branches.
        reason: CloseReason,
        /// The reason, as text for users.
        message: String,
    },
}

/// Why a stream ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloseReason {
    /// Another scheduler of the framework has taken over. This scheduler must not subscribe again.
    Superseded,
    /// The same scheduler opened another stream.
    Reconnected,
    /// The framework was torn down. The scheduler must not subscribe again.
    Removed,
    /// The scheduler read too slowly.
    TooSlow,
    /// The master is no longer the leader.
    LeadershipLost,
}

/// A scheduler's request within its session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Accepts offers, and launches tasks on them.
    Accept(Accept),
    /// Declines offers.
    Decline {
        /// The ids of the offers.
        offers: Vec<OfferId>,
        /// How long the master withholds the declined resources.
        filters: Filters,
    },
    /// Ends the suppression and clears the filters of these roles. An empty list means all roles.
    Revive(Vec<Role>),
    /// Stops offers for these roles. An empty list means all roles.
    Suppress(Vec<Role>),
    /// Replaces the framework's demands.
    SetDemands(SetDemands),
    /// Kills tasks.
    Kill {
        /// The ids of the tasks.
        tasks: Vec<TaskId>,
        /// How long the tasks get to stop.
        policy: KillPolicy,
    },
    /// Acknowledges updates, for each task up to a number.
    Acknowledge(Vec<(TaskId, u64)>),
    /// Asks for the current state of tasks.
    Reconcile {
        /// The tasks to ask about. An empty list means all tasks.
        queries: Vec<Query>,
        /// When asking about all tasks, the answer continues after this task. Without it, the answer starts at the
        /// first task.
        after: Option<TaskId>,
    },
    /// Sends bytes to an executor.
    SendMessage {
        /// The executor's agent.
        agent: AgentId,
        /// The executor's id.
        executor: ExecutorId,
        /// The message's content.
        data: Vec<u8>,
    },
    /// Changes a running task of the built-in executor.
    ControlTask {
        /// The task's agent.
        agent: AgentId,
        /// The state that the task should have.
        control: TaskControl,
    },
    /// Ends a custom executor with its tasks.
    ShutdownExecutor {
        /// The executor's agent.
        agent: AgentId,
        /// The executor's id.
        executor: ExecutorId,
    },
    /// Reserves resources of an agent for a role of the framework.
    Reserve {
        /// The agent that has the resources.
        agent: AgentId,
        /// The reservation. It replaces one with the same id.
        reservation: Box<ReservationInfo>,
    },
    /// Removes a reservation, and the data of its volumes.
    Unreserve {
        /// The agent that has the reservation.
        agent: AgentId,
        /// The reservation's id.
        reservation: ReservationId,
    },
    /// Destroys a volume with its data.
    DestroyVolume {
        /// The volume's agent.
        agent: AgentId,
        /// The volume's id.
        volume: VolumeId,
    },
    /// Changes the stored state of a named framework.
    WriteState {
        /// The version after this write.
        version: u64,
        /// The new values.
        changes: Changes,
    },
    /// Shows that the scheduler is alive.
    KeepAlive,
    /// Replaces the framework's description and its [`Wants`].
    UpdateFramework {
        /// The new description.
        framework: Box<FrameworkInfo>,
        /// Which offers the scheduler wants, and how many at a time.
        wants: Wants,
    },
    /// Removes the framework for good.
    Teardown,
    /// Asks why the framework or a task waits.
    Explain(Subject),
}

/// A call that accepts offers, and launches tasks on them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accept {
    /// The call's id. A retry with the same id gets the first answer.
    pub request: RequestId,
    /// The offers and launches, grouped by agent.
    pub acceptances: Vec<Acceptance>,
    /// Whether the master rejects all tasks if it rejects one.
    pub all_or_nothing: bool,
    /// The positions of malformed tasks, which were left out when the call was decoded. They count as rejected. The
    /// code that decoded the call adds their verdicts to the answer.
    pub malformed: BTreeSet<TaskPosition>,
}

/// The position of a task in an [`Accept`], counted before malformed tasks were left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskPosition {
    /// The index of the acceptance in the call.
    pub acceptance: usize,
    /// The index of the launch in that acceptance.
    pub launch: usize,
    /// The index of the task in that launch.
    pub task: usize,
}

impl TaskPosition {
    /// Whether both positions are in the same launch.
    #[must_use]
    pub fn launches_with(self, other: Self) -> bool {
        (self.acceptance, self.launch) == (other.acceptance, other.launch)
    }
}

/// Offers of one agent, and the launches that use them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acceptance {
    /// The offers, all of one agent.
    pub offers: Vec<OfferId>,
    /// The launches, in order. An empty list declines the offers.
    pub launches: Vec<Launch>,
    /// The filters for the resources that the launches leave unused.
    pub filters: Filters,
}

/// The object that [`Call::Explain`] asks about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The framework itself.
    Framework,
    /// A task that was launched.
    Task(TaskId),
    /// A hypothetical task, which is described by its resources.
    Shape {
        /// The resources that the task would need on one agent.
        resources: Resources,
        /// The task's role. The default is the framework's first role.
        role: Option<Role>,
    },
}

/// The maximum number of tasks in one `Accept`. With more, the answer would not fit into a message.
pub const ACCEPT_TASKS_MAX: usize = 5000;

/// The maximum size of one `Accept` in bytes, as [`crate::weight`] estimates it. It is well below a message's limit of
/// 4 MiB.
pub const ACCEPT_BYTES_MAX: usize = 3 * 1024 * 1024;

/// The master's answer to a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Answers `Accept` with one verdict for each task, in order.
    Verdicts(Vec<TaskVerdict>),
    /// Answers `Decline` with the number of offers that were still outstanding.
    Declined(u32),
    /// Answers `Kill` for the tasks that the master does not know, or `Reconcile` for all tasks that it asks about.
    Answers {
        /// The answers that fit into one message.
        answers: Vec<Answer>,
        /// Whether further answers did not fit.
        more: bool,
        /// For a query about all tasks, whether the master still waits for agents that may have further tasks.
        incomplete: bool,
    },
    /// Answers `SendMessage`, `ControlTask` and `ShutdownExecutor`. The value says whether the agent was connected.
    Sent(bool),
    /// Answers `Explain`.
    Explanation(Explanation),
    /// Answers all other calls.
    Done,
}

/// Why a call or a subscription was refused as a whole.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The request itself is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The path of the invalid field.
        field: String,
        /// What is wrong and what would be right.
        message: String,
    },
    /// The session is not the framework's current one.
    #[error("session {0} is not current; subscribe again")]
    StaleSession(SessionId),
    /// Another scheduler of the framework has taken over.
    #[error("{}", superseded(*.current, *.given))]
    Superseded {
        /// The incarnation of the registered scheduler.
        current: u64,
        /// The incarnation of the refused scheduler.
        given: u64,
    },
    /// The framework was removed, or its id was never issued.
    #[error("framework {0} is not registered here: it was torn down, or its failover timeout passed")]
    FrameworkRemoved(FrameworkId),
    /// The framework belongs to another cluster.
    #[error("this is cluster {here}, but the framework belongs to cluster {theirs}")]
    WrongCluster {
        /// The master's cluster.
        here: ClusterId,
        /// The framework's cluster.
        theirs: ClusterId,
    },
    /// The named object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The principal may not do this.
    #[error("{0}")]
    Unauthorized(String),
    /// The requested resources are not free, or the object is in use.
    #[error("{0}")]
    Conflict(String),
    /// The name matches several objects.
    #[error("{0}")]
    Ambiguous(String),
}

/// Marks a temporary conflict. It is a fixed part of the protocol, because [`Refusal`] cannot get another field, and
/// because masters and commands before 0.6 use the same words.
const TEMPORARY_MARK: &str = "; try again later";

impl Refusal {
    /// A conflict that is expected to end by itself.
    #[doc(hidden)]
    #[must_use]
    pub fn temporary(cause: impl std::fmt::Display) -> Self {
        Self::Conflict(format!("{cause}{TEMPORARY_MARK}"))
    }

    /// Whether the same call may succeed later, although nobody has changed anything.
    #[doc(hidden)]
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Conflict(message) if message.ends_with(TEMPORARY_MARK))
    }
}

/// The message for a scheduler that another one has replaced.
#[must_use]
pub fn superseded(current: u64, given: u64) -> String {
    if current == given {
        return format!(
            "another scheduler of this framework subscribed later with the same incarnation, {given}; use a higher \
             incarnation at each start"
        );
    }
    format!("a scheduler with incarnation {current} has taken over; this one has {given}")
}

// This alias keeps the name of 0.2 working.
#[doc(hidden)]
pub use TaskPosition as TaskPlace;
