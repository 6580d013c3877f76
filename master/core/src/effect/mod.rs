//! The core's effects: log entries, messages, replies and change events.

pub(crate) mod output;
mod volumes;

pub use volumes::{VolumeDetails, VolumeState, VolumeView};

use crate::input::{CallId, ConnectionId, LinkId, OperatorReply};
use imbl::OrdSet;
use proto_types::{
    AgentId, AgentInfo, Epoch, ExecutorId, FrameworkId, FrameworkInfo, KillPolicy, Offer, OfferId, Principal,
    ReservationInfo, Resources, Role, TaskInfo, TaskKey, TaskStatus,
    agent::{AdminState, Unavailability},
    drain::DrainPolicy,
    link::ToAgent,
    registry::RegistryChange,
    resources::{Limits, Quantities},
    scheduling::{NumberedEvent, Refusal, Reply},
    time::Wall,
};
use std::{sync::Arc, time::Duration};

/// The number of a change of the registry, from 1 for the first of this term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// Something to be done by the shell. Effects to one recipient leave in the order made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// It may leave only once this change of the registry is stored; none: at once.
    pub after: Option<LogIndex>,
    pub body: Body,
}

/// Whom an effect is for. Order matters among effects to one recipient only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Recipient {
    Log,
    Shell,
    Agent(LinkId),
    Scheduler(ConnectionId),
    Caller(CallId),
    ReadModel,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Store this; indices count up without gaps. Boxed, because it is rare and would double the size of every effect.
    Append(LogIndex, Box<RegistryChange>),
    ToAgent(LinkId, ToAgent),
    CloseLink(LinkId),
    ToScheduler(ConnectionId, Arc<NumberedEvent>),
    /// Refuse a subscription: the stream ends with this error.
    RefuseSubscription(ConnectionId, Refusal),
    /// End a scheduler's stream, after what was sent before.
    CloseConnection(ConnectionId),
    Reply(CallId, Result<Reply, Refusal>),
    OperatorReply(CallId, Result<OperatorReply, Refusal>),
    Changed(Change),
    EndTerm(Epoch),
}

impl Effect {
    #[must_use]
    pub fn recipient(&self) -> Recipient {
        match &self.body {
            Body::Append(..) => Recipient::Log,
            Body::ToAgent(link, _) | Body::CloseLink(link) => Recipient::Agent(*link),
            Body::ToScheduler(connection, _)
            | Body::RefuseSubscription(connection, _)
            | Body::CloseConnection(connection) => Recipient::Scheduler(*connection),
            Body::Reply(call, _) | Body::OperatorReply(call, _) => Recipient::Caller(*call),
            Body::Changed(_) => Recipient::ReadModel,
            Body::EndTerm(_) => Recipient::Shell,
        }
    }
}

/// A change of the state, for whoever shows it: the whole new record of what changed, or that it is no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Agent(AgentId, Arc<AgentView>),
    Framework(FrameworkId, Arc<FrameworkView>),
    /// A task is new or changed. Tasks that are over and acknowledged stay for a while.
    Task(TaskKey, Arc<TaskView>),
    Offer(OfferId, Arc<Offer>),
    Role(Role, Arc<RoleView>),
    AgentRemoved(AgentId),
    FrameworkForgotten(FrameworkId),
    TaskForgotten(TaskKey),
    OfferRemoved(OfferId),
    RoleRemoved(Role),
}

/// Whether the master can reach an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AgentState {
    Connected,
    Disconnected,
    /// It did not answer for too long.
    Unreachable,
    /// It is known from the registry and has not come back yet.
    Recovered,
    /// An operator said that it is gone.
    Gone,
}

impl AgentState {
    pub const ALL: [Self; 5] = [Self::Connected, Self::Disconnected, Self::Unreachable, Self::Recovered, Self::Gone];

    /// Its name, for lists and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Connected => "connected",
            Self::Disconnected => "disconnected",
            Self::Unreachable => "unreachable",
            Self::Recovered => "recovered",
            Self::Gone => "gone",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentView {
    pub info: Arc<AgentInfo>,
    pub state: AgentState,
    pub since: Wall,
    /// What is reserved on it at run time.
    pub reservations: Vec<Arc<ReservationInfo>>,
    pub volume_details: VolumeDetails,
    /// What operators want of it.
    pub duty: AdminState,
    /// What is wrong with its machine, the worst first. Empty unless it is connected.
    pub conditions: Vec<proto_types::AgentCondition>,
    /// When a condition that keeps work away last began or ended.
    pub conditions_since: Wall,
    /// Since when it is known not to answer a ping, although it is connected.
    pub silent_since: Option<Wall>,
    /// When it will not be there; none: nothing is planned.
    pub unavailability: Option<Unavailability>,
    /// Used by tasks and executors.
    pub used: Resources,
    pub services: ServiceUse,
    pub offered: Resources,
    /// Tasks that are not over.
    pub tasks: u32,
    /// Who registered it last.
    pub principal: Principal,
    /// Empty until it has registered in this term.
    pub capabilities: proto_types::capabilities::Capabilities,
}

/// What services use of an agent. Waiting does not free it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceUse {
    /// The tasks that keep their places.
    pub all: Quantities,
    /// The tasks of apps that run on every agent.
    pub on_every_agent: Quantities,
    /// Other tasks that a demand has found to outlast [`crate::Config::keep_room_for`].
    pub old: Quantities,
}

impl AgentView {
    /// Whether it has not registered with this leader. Only a registration lists its capabilities and its tasks.
    #[must_use]
    pub fn may_hold_unknown_tasks(&self) -> bool {
        self.state != AgentState::Gone && self.capabilities.iter().next().is_none()
    }

    #[must_use]
    pub fn condition_kinds(&self) -> std::collections::BTreeSet<proto_types::ConditionKind> {
        self.conditions.iter().map(|condition| condition.kind).collect()
    }

    #[must_use]
    pub fn is_silent(&self) -> bool {
        self.state == AgentState::Connected && self.silent_since.is_some()
    }

    /// Whether the master has no news of its tasks.
    #[must_use]
    pub fn is_away(&self) -> bool {
        self.state != AgentState::Connected || self.silent_since.is_some()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameworkView {
    /// Its description, with its id.
    pub info: Arc<FrameworkInfo>,
    pub connected: bool,
    /// Which scheduler.
    pub incarnation: u64,
    pub drain_policy: DrainPolicy,
    /// When it is removed if its scheduler does not come back.
    pub deadline: Option<Wall>,
    /// Roles without offers.
    pub suppressed: OrdSet<Role>,
    /// Used by its tasks and executors.
    pub used: Quantities,
    pub offered: Quantities,
    /// Tasks that are not over.
    pub tasks: u32,
    /// How often in a row its offers expired without a word from its scheduler.
    pub ignored_offers: u32,
    /// Who registered it.
    pub principal: Principal,
    /// The user from whom an operator has taken it over.
    pub first_owner: Option<Principal>,
    pub registered: Wall,
    pub removed: bool,
    pub waits: Arc<Waits>,
    /// None: it has no lasting name.
    pub named: Option<NamedView>,
    /// When connected schedulers were last superseded by a higher incarnation, the earliest first.
    pub takeovers: Vec<Wall>,
    /// Lower for an owner who has used its name for longer. Only the order lasts beyond this term.
    pub name_rank: u64,
}

/// What the master shows of a framework with a lasting name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedView {
    /// The active scheduler's session.
    pub session: Option<proto_types::SessionId>,
    /// The machine of each standby, the next one to take over last.
    pub standbys: Vec<String>,
    pub state_bytes: u64,
    /// The bytes that the state of all frameworks together may have.
    pub store_budget: u64,
}

/// What the master shows of the demands of one framework.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Waits {
    pub progress: Vec<DemandProgress>,
    pub blocked: Vec<BlockedDemand>,
    pub long: Vec<LongWait>,
}

/// A demand that later work keeps passing, or for which room has long been idle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LongWait {
    pub id: String,
    pub waited: std::time::Duration,
    /// How many tasks have started meanwhile.
    pub passed_by: u64,
    /// What is kept for it.
    pub idle: Quantities,
    /// The name of the framework with the oldest task in its way.
    pub holder: Option<String>,
    /// [`crate::Config::keep_room_for`], if the tasks in its way have outlasted that.
    pub given_up_after: Option<std::time::Duration>,
}

/// A demand of a service for which the master is collecting room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DemandProgress {
    pub id: String,
    /// Whether it has waited for a while, and the master stops none of them.
    pub is_stalled: bool,
}

/// A demand of a service, or within a guarantee, that has waited long for the room of another framework.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedDemand {
    /// None: the scheduler sets no demands, and `resources` is what the guarantee of `role` lacks.
    pub id: Option<String>,
    pub role: Role,
    pub resources: Quantities,
    /// The name of the framework that holds most of the room.
    pub holder: String,
    pub holder_role: Role,
    pub is_reclaimable: bool,
    /// The guarantee that would cover the demand. None: the present one does.
    pub guarantee_needed: Option<Quantities>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskView {
    /// Its description; none where only its updates are known.
    pub info: Option<Arc<TaskInfo>>,
    pub agent: AgentId,
    pub hostname: String,
    pub executor: ExecutorId,
    pub latest: TaskStatus,
    pub unacknowledged: u32,
    /// Whether it is a successor that waits for its turn.
    pub is_waiting: bool,
    /// The policy with which this leader has asked for its kill. None: it has not.
    pub kill: Option<KillPolicy>,
    pub role: Role,
    pub principal: Principal,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleView {
    /// In thousandths.
    pub weight_milli: u64,
    /// The most that it and the roles below it may have.
    pub limit: Limits,
    /// What is kept free for them as long as they have less.
    pub guarantee: Quantities,
    /// The time that their tasks get to end if a guarantee needs the room.
    pub reclaimable: Option<Duration>,
    /// What agents have reserved for them, used or not.
    pub reserved: Quantities,
    /// Used and offered, with the roles below.
    pub allocated: Quantities,
    /// Its dominant share, in thousandths of the cluster.
    pub share_milli: u64,
    pub frameworks: OrdSet<FrameworkId>,
}
