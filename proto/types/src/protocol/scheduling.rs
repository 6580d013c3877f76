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
    /// The framework; with an id, this scheduler takes over.
    pub framework: FrameworkInfo,
    /// Which scheduler of the framework: lower than the registered one is refused, higher takes over. Of equal ones, the
    /// later takes over.
    pub incarnation: u64,
    /// Tells equal ones apart. None: their sessions do.
    pub scheduler: Option<SchedulerId>,
    /// The cluster that the framework's id is of.
    pub cluster: Option<ClusterId>,
    /// What it wants.
    pub wants: Wants,
    /// Where an earlier stream broke off.
    pub resume: Option<Resume>,
    /// What happens to its tasks when their agent drains.
    pub drain_policy: DrainPolicy,
    /// Whether it takes offers below the master's minimum.
    pub small_offers: bool,
    /// Whether it gets no offers of reservations that schedulers have made.
    pub skips_reservations: bool,
    /// Whether the framework's name is a lasting one.
    pub by_name: bool,
    /// The latest version of the stored state that the scheduler has read or written. None: it was never active.
    pub state_version: Option<u64>,
}

/// What offers a framework wants and how much it can take.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wants {
    /// Roles without offers until revived.
    pub suppressed: Vec<Role>,
    /// Which offers, by role; a role without an entry takes all.
    pub constraints: BTreeMap<Role, OfferConstraints>,
    /// How much at once.
    pub credit: Credit,
}

/// How much a scheduler can take at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Credit {
    /// Offers outstanding.
    pub offers: u32,
    /// Updates unacknowledged.
    pub updates: u32,
}

/// What a scheduler may have at once at most, and if it says nothing.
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

/// Something a scheduler must know, numbered within its session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberedEvent {
    /// From 1, without gaps; heartbeats repeat the last.
    pub number: u64,
    /// The master's epoch.
    pub epoch: Epoch,
    /// What happened.
    pub event: Event,
}

/// Something a scheduler must know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Another scheduler of the named framework is active. This repeats instead of heartbeats.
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
    /// The subscription stands. Only the two events above and `Closed` can come before it.
    Subscribed {
        /// The framework's id.
        framework: FrameworkId,
        /// Goes into every call.
        session: SessionId,
        /// The cluster.
        cluster: ClusterId,
        /// A heartbeat comes at least so often.
        heartbeat_interval: Duration,
        /// Whether the stream goes on where it broke off; if not, earlier offers are gone.
        resumed: bool,
        /// The master's version.
        version: String,
        /// The optional parts of the protocol that the master understands.
        capabilities: Capabilities,
    },
    /// New offers, and the details of those that have some.
    Offers(Vec<Offer>, Vec<OfferDetails>),
    /// Offers that are no more.
    Rescinded(Vec<OfferId>),
    /// Updates of tasks, in order for each.
    Updates(Vec<TaskStatus>),
    /// Bytes from an executor.
    Message {
        /// Where it is.
        agent: AgentId,
        /// Which.
        executor: ExecutorId,
        /// What it says.
        data: Vec<u8>,
    },
    /// An agent, or one executor of it, is lost. For information.
    Failure {
        /// The agent.
        agent: AgentId,
        /// The executor; none: the whole agent.
        executor: Option<ExecutorId>,
        /// Why.
        message: String,
    },
    /// Drains and maintenance of agents.
    AgentNotices(AgentNotices),
    /// All tasks that the scheduler is asked to end.
    Release(Vec<ReleaseRequest>),
    /// Nothing; the connection is alive.
    Heartbeat,
    /// The stream ends after this.
    Closed {
        /// Why.
        reason: CloseReason,
        /// For people.
        message: String,
    },
}

/// Why a stream ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloseReason {
    /// Another scheduler of the framework took over. Final.
    Superseded,
    /// The same scheduler opened another stream.
    Reconnected,
    /// The framework was torn down. Final.
    Removed,
    /// The scheduler read too slowly.
    TooSlow,
    /// The master leads no more.
    LeadershipLost,
}

/// Something a scheduler asks for within its session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Uses offers.
    Accept(Accept),
    /// Refuses offers.
    Decline {
        /// Which.
        offers: Vec<OfferId>,
        /// How long they are kept away.
        filters: Filters,
    },
    /// Ends suppression and filters of roles; none: of all.
    Revive(Vec<Role>),
    /// Stops offers for roles; none: for all.
    Suppress(Vec<Role>),
    /// Replaces the framework's demands.
    SetDemands(SetDemands),
    /// Kills tasks.
    Kill {
        /// Which.
        tasks: Vec<TaskId>,
        /// How long they get.
        policy: KillPolicy,
    },
    /// Acknowledges updates, for each task up to a number.
    Acknowledge(Vec<(TaskId, u64)>),
    /// Asks about tasks.
    Reconcile {
        /// Which; none: all.
        queries: Vec<Query>,
        /// Of all, those after this one; none: from the first.
        after: Option<TaskId>,
    },
    /// Sends bytes to an executor.
    SendMessage {
        /// Where it is.
        agent: AgentId,
        /// Which.
        executor: ExecutorId,
        /// What.
        data: Vec<u8>,
    },
    /// Changes a running task of the built-in executor.
    ControlTask {
        /// Where it runs.
        agent: AgentId,
        /// Its wanted state.
        control: TaskControl,
    },
    /// Ends a custom executor with its tasks.
    ShutdownExecutor {
        /// Where it is.
        agent: AgentId,
        /// Which.
        executor: ExecutorId,
    },
    /// Sets resources of an agent aside for a role of the framework.
    Reserve {
        /// Of which agent.
        agent: AgentId,
        /// What; one of the same id is changed.
        reservation: Box<ReservationInfo>,
    },
    /// Gives them back. Data on their volumes is removed.
    Unreserve {
        /// Of which agent.
        agent: AgentId,
        /// Which.
        reservation: ReservationId,
    },
    /// Destroys a volume with its data.
    DestroyVolume {
        /// Its agent.
        agent: AgentId,
        /// Its id.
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
    /// Replaces the framework's description and wants.
    UpdateFramework {
        /// The description.
        framework: Box<FrameworkInfo>,
        /// What it wants.
        wants: Wants,
    },
    /// Removes the framework for good.
    Teardown,
    /// Asks why.
    Explain(Subject),
}

/// Uses offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Accept {
    /// A retry with the same id gets the first answer.
    pub request: RequestId,
    /// What is done with which offers.
    pub acceptances: Vec<Acceptance>,
    /// Whether everything is done or nothing.
    pub all_or_nothing: bool,
    /// Tasks that are left out because they are malformed. They count as refused; who reads the call tells their verdicts.
    pub malformed: BTreeSet<TaskPosition>,
}

/// Where a task stands in an [`Accept`], counted before anything was left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TaskPosition {
    /// The number of its acceptance.
    pub acceptance: usize,
    /// The number of its launch in there.
    pub launch: usize,
    /// Its own number in there.
    pub task: usize,
}

impl TaskPosition {
    /// Whether both stand in the same launch.
    #[must_use]
    pub fn launches_with(self, other: Self) -> bool {
        (self.acceptance, self.launch) == (other.acceptance, other.launch)
    }
}

/// What is done with offers of one agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acceptance {
    /// The offers, all of one agent.
    pub offers: Vec<OfferId>,
    /// What is launched, in order; none: the offers are refused.
    pub launches: Vec<Launch>,
    /// For what is left over.
    pub filters: Filters,
}

/// What is asked about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// The framework itself.
    Framework,
    /// A task that was launched.
    Task(TaskId),
    /// A task that might be.
    Shape {
        /// What it needs on one agent.
        resources: Resources,
        /// For which role; none: the framework's first.
        role: Option<Role>,
    },
}

/// Tasks of one `Accept` at most: more would make its answer larger than a message.
pub const ACCEPT_TASKS_MAX: usize = 5000;

/// Bytes of one `Accept` at most, as [`crate::weight`] estimates them: well below the 4 MiB of a message.
pub const ACCEPT_BYTES_MAX: usize = 3 * 1024 * 1024;

/// What came of a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// Of `Accept`: one verdict for each task, in order.
    Verdicts(Vec<TaskVerdict>),
    /// Of `Decline`: how many were still outstanding.
    Declined(u32),
    /// Of `Kill`: the tasks not known. Of `Reconcile`: all asked about.
    Answers {
        /// As many as one message carries.
        answers: Vec<Answer>,
        /// Whether there are more of them.
        more: bool,
        /// Of a question about all tasks: whether agents that may have further tasks are still expected.
        incomplete: bool,
    },
    /// Of `SendMessage`, `ControlTask` and `ShutdownExecutor`: whether the agent was connected.
    Sent(bool),
    /// Of `Explain`.
    Explanation(Explanation),
    /// Of the rest.
    Done,
}

/// Why a call or a subscription was refused as a whole.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The request itself is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The field.
        field: String,
        /// What is wrong and what would be right.
        message: String,
    },
    /// The session is not the framework's present one.
    #[error("session {0} is not current; subscribe again")]
    StaleSession(SessionId),
    /// Another scheduler of the framework has taken over.
    #[error("{}", superseded(*.current, *.given))]
    Superseded {
        /// The registered one.
        current: u64,
        /// The one that is refused.
        given: u64,
    },
    /// The framework's id is dead or was never given.
    #[error("framework {0} is not registered here: it was torn down, or its failover timeout passed")]
    FrameworkRemoved(FrameworkId),
    /// The framework is of another cluster.
    #[error("this is cluster {here}, but the framework belongs to cluster {theirs}")]
    WrongCluster {
        /// This one.
        here: ClusterId,
        /// The framework's.
        theirs: ClusterId,
    },
    /// No such thing.
    #[error("{0}")]
    NotFound(String),
    /// The principal may not do this.
    #[error("{0}")]
    Unauthorized(String),
    /// What is asked for is not free, or in use.
    #[error("{0}")]
    Conflict(String),
    /// Several things fit.
    #[error("{0}")]
    Ambiguous(String),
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

// The name in 0.2.
#[doc(hidden)]
pub use TaskPosition as TaskPlace;
