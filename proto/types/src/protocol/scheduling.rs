//! The messages between a master and a scheduler. `proto/v1/scheduler.proto` is their wire form.

pub use super::{
    explanation::{Explanation, ReasonLine},
    refusal::{Refusal, superseded},
};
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
    /// The scheduler's incarnation number, which decides which of a framework's schedulers is in charge. The master
    /// refuses a scheduler whose number is lower than that of the registered scheduler. A scheduler with a higher
    /// number takes over. If the numbers are equal, the scheduler that subscribes later takes over.
    pub incarnation: u64,
    /// An id that the scheduler chooses when it starts.
    ///
    /// If a subscription has the same `incarnation` as the previous one, the master uses this id to decide whether the
    /// same scheduler has reconnected. Without the id, it is only the same scheduler if `resume` names the framework's
    /// latest session.
    pub scheduler: Option<SchedulerId>,
    /// The cluster that has issued the framework's id.
    pub cluster: Option<ClusterId>,
    /// Which offers the scheduler wants, and how many at a time.
    pub wants: Wants,
    /// The point at which an earlier event stream broke off, if the scheduler wants to continue from there.
    pub resume: Option<Resume>,
    /// What happens to the framework's tasks when their agent drains.
    pub drain_policy: DrainPolicy,
    /// Whether the scheduler also wants very small offers, such as only the ports of a full agent. By default, the
    /// master makes no offers below a minimum of CPUs or memory.
    pub small_offers: bool,
    /// If this is true, the framework's offers do not include reservations that schedulers have made. They still
    /// include reservations that operators have made.
    pub skips_reservations: bool,
    /// Whether this is a named framework, which the master finds or creates by its name.
    pub by_name: bool,
    /// For a named framework, the latest version of its stored state that this scheduler has read or written.
    ///
    /// This is `None` if the scheduler has never been the framework's active scheduler. The master then sends the whole
    /// state when the scheduler becomes active.
    pub state_version: Option<u64>,
}

/// Which offers a framework wants, and how many offers and updates it can take at a time.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wants {
    /// The roles that get no offers until the scheduler sends `Revive` for them.
    pub suppressed: Vec<Role>,
    /// The offer constraints of each role. A role without an entry takes all offers.
    pub constraints: BTreeMap<Role, OfferConstraints>,
    /// The limits on the scheduler's unanswered offers and unacknowledged status updates.
    pub credit: Credit,
}

/// Limits how many offers and status updates a scheduler has to handle at a time. At a limit, the master sends no more
/// until the scheduler has answered offers or acknowledged updates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credit {
    /// The maximum number of outstanding offers.
    pub offers: u32,
    /// The maximum number of unacknowledged updates.
    pub updates: u32,
}

/// The highest value that each field of a `Credit` may have. It is also the default for both fields.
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
    /// The event's number, which counts up from 1 without gaps. A heartbeat gets no number of its own, and repeats the
    /// number of the previous event.
    pub number: u64,
    /// The master's epoch.
    pub epoch: Epoch,
    /// The event itself.
    pub event: Event,
}

/// An event that a master sends to a scheduler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// This scheduler is on standby, because another scheduler of the same named framework is active. The master
    /// repeats this event instead of sending heartbeats.
    Standby {
        /// The framework's id.
        framework: FrameworkId,
        /// The longest time until the next event.
        heartbeat_interval: Duration,
    },
    /// A part of the state that the master stores for a named framework. The master sends all parts directly before the
    /// scheduler's first `Subscribed` event.
    StoredState {
        /// The version of the state, which is the number of writes so far.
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
        /// Whether this stream continues where the previous stream broke off. If it does not, all earlier offers are
        /// invalid.
        resumed: bool,
        /// The master's version.
        version: String,
        /// The optional parts of the protocol that the master understands.
        capabilities: Capabilities,
    },
    /// New offers, followed by further details about some of these offers.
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
    /// All tasks that the master currently asks the scheduler to end.
    Release(Vec<ReleaseRequest>),
    /// Shows that the connection is alive.
    Heartbeat,
    /// The master closes the stream after this event.
    Closed {
        /// The reason, as a code that decides what the scheduler does next.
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
    /// The scheduler read its events too slowly.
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
    /// Resumes offers for these roles, and clears their filters. An empty list means all roles.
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
    /// Acknowledges status updates. For each listed task, this covers all updates up to the given sequence number.
    Acknowledge(Vec<(TaskId, u64)>),
    /// Asks for the current state of tasks.
    Reconcile {
        /// The tasks to ask about. An empty list means all tasks.
        queries: Vec<Query>,
        /// The cursor for paging through all tasks: the answer starts after this task. With `None`, the answer starts
        /// at the first task.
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
    /// Shuts down a custom executor and stops its tasks.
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
        /// The reservation. If the agent already has a reservation with the same id, this reservation replaces it.
        reservation: Box<ReservationInfo>,
    },
    /// Removes a reservation, and the data of its volumes.
    Unreserve {
        /// The agent that has the reservation.
        agent: AgentId,
        /// The reservation's id.
        reservation: ReservationId,
    },
    /// Destroys a persistent volume and removes its data.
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
    /// The call's id. If the scheduler retries the call with the same id, the master repeats its first answer.
    pub request: RequestId,
    /// The offers and launches, grouped by agent.
    pub acceptances: Vec<Acceptance>,
    /// Whether the master rejects all tasks of the call if it rejects any one of them.
    pub all_or_nothing: bool,
    /// The positions of the tasks that could not be decoded because they were malformed.
    ///
    /// These tasks are missing from `acceptances`, and the master treats them as rejected. The master's reply has no
    /// verdicts for them, so the code that decoded the call must add these verdicts.
    pub malformed: BTreeSet<TaskPosition>,
}

/// The position of a task in an [`Accept`]. The indexes refer to the call as it was sent, including any malformed
/// tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskPosition {
    /// The index of the acceptance in the call.
    pub acceptance: usize,
    /// The index of the launch within the acceptance.
    pub launch: usize,
    /// The index of the task within the launch.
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
    /// The offered resources that the launches leave unused are declined. This says how long the master waits before it
    /// offers them to the framework again.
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

/// The maximum number of tasks in one `Accept`. The reply has a verdict for each task, and with more tasks it would not
/// fit into a message.
pub const ACCEPT_TASKS_MAX: usize = 5000;

/// The maximum size of one `Accept` in bytes, as [`crate::weight`] estimates the size. This is well below the limit of
/// 4 MiB per message.
pub const ACCEPT_BYTES_MAX: usize = 3 * 1024 * 1024;

/// The master's answer to a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Answers `Accept` with one verdict for each task, in order.
    Verdicts(Vec<TaskVerdict>),
    /// Answers `Decline`. The value says how many of the declined offers were still valid.
    Declined(u32),
    /// Answers `Reconcile` with an entry for each task in the query. Also answers `Kill`, with an entry for each task
    /// that the master does not know.
    Answers {
        /// The answers that fit into one message.
        answers: Vec<Answer>,
        /// Whether there are further answers that did not fit into this message.
        more: bool,
        /// Whether the list may be incomplete, because the master still waits for agents that may have further tasks.
        /// This is only set for a query about all tasks.
        incomplete: bool,
    },
    /// Answers `SendMessage`, `ControlTask` and `ShutdownExecutor`. The value says whether the agent was connected.
    Sent(bool),
    /// Answers `Explain`.
    Explanation(Explanation),
    /// Answers all other calls.
    Done,
}

// This alias lets code that uses the name from release 0.2 still compile.
#[doc(hidden)]
pub use TaskPosition as TaskPlace;
