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

/// The number of a registry change. The first change of each term has the number 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

/// An action for the shell, which is the server that does all I/O for this core. The shell must send the effects for
/// one recipient in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// The shell holds the effect back until this registry change is stored. If this is `None`, the effect
    /// does not wait.
    pub after: Option<LogIndex>,
    pub body: Body,
}

/// The recipient of an effect. Order only matters among the effects for one recipient.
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
    /// Stores a registry change in the log. The log indexes have no gaps. The change is boxed, because this variant is
    /// rare and would otherwise double the size of every effect.
    Append(LogIndex, Box<RegistryChange>),
    ToAgent(LinkId, ToAgent),
    CloseLink(LinkId),
    ToScheduler(ConnectionId, Arc<NumberedEvent>),
    /// Refuses a scheduler's subscription, and ends the scheduler's stream with this error.
    RefuseSubscription(ConnectionId, Refusal),
    /// Ends a scheduler's stream after all earlier events on the stream have been sent.
    CloseConnection(ConnectionId),
    Reply(CallId, Result<Reply, Refusal>),
    OperatorReply(CallId, Result<OperatorReply, Refusal>),
    Changed(Change),
    /// Ends this master's term as the leader. The next term must have a higher epoch than the given epoch.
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

/// A change for the read model. It holds the whole new record, or says that the record was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Agent(AgentId, Arc<AgentView>),
    Framework(FrameworkId, Arc<FrameworkView>),
    /// A task is new or has changed. A task stays visible for a while after it has ended and its last
    /// update is acknowledged.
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
    /// The agent has not answered for too long.
    Unreachable,
    /// The agent is in the registry, but has not registered with this leader yet.
    Recovered,
    /// An operator has marked the agent as gone, or it was unreachable for too long.
    Gone,
}

impl AgentState {
    pub const ALL: [Self; 5] = [Self::Connected, Self::Disconnected, Self::Unreachable, Self::Recovered, Self::Gone];

    /// The state's name in lists and metrics.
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
    /// The agent's dynamic reservations.
    pub reservations: Vec<Arc<ReservationInfo>>,
    pub volume_details: VolumeDetails,
    /// The state that operators have asked for, such as draining.
    pub duty: AdminState,
    /// The faults of the agent's machine, the worst first. The list is empty unless the agent is connected.
    pub conditions: Vec<proto_types::AgentCondition>,
    /// The last time at which one of `conditions` began or ended. Conditions that are only warnings do not count.
    pub conditions_since: Wall,
    /// When the master noticed that the agent has stopped answering pings, although the agent's link is still open.
    pub silent_since: Option<Wall>,
    /// The agent's maintenance window, if one is planned.
    pub unavailability: Option<Unavailability>,
    /// The resources that tasks and executors use.
    pub used: Resources,
    pub services: ServiceUse,
    pub offered: Resources,
    /// The number of tasks that have not ended.
    pub tasks: u32,
    /// The principal that last registered the agent.
    pub principal: Principal,
    /// The optional parts of the protocol that the agent understands. The set is empty until the agent has
    /// registered in this term.
    pub capabilities: proto_types::capabilities::Capabilities,
}

/// The resources on an agent that belong to tasks which are not expected to end, such as the instances of apps. A
/// waiting task cannot expect these resources to become free.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServiceUse {
    /// The resources of the tasks that set `keep_place`. When such a task ends, the master saves its
    /// resources for a replacement.
    pub all: Quantities,
    /// The part of `all` that belongs to apps that run on every agent.
    pub on_every_agent: Quantities,
    /// The resources of other tasks that are unlikely to end soon. Such a task has no time limit, and has already run
    /// for longer than [`crate::Config::keep_room_for`].
    pub old: Quantities,
}

impl AgentView {
    /// Whether the agent may run tasks that this leader does not know. This is true until the agent registers with this
    /// leader, or is marked as gone.
    ///
    /// The leader learns an agent's capabilities from the registration. So an agent with an empty set of capabilities
    /// has not registered yet.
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

    /// Whether the agent is disconnected or silent, so that the master gets no updates about the agent's tasks.
    #[must_use]
    pub fn is_away(&self) -> bool {
        self.state != AgentState::Connected || self.silent_since.is_some()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FrameworkView {
    /// The framework's description, which includes its id.
    pub info: Arc<FrameworkInfo>,
    pub connected: bool,
    /// The incarnation of the latest scheduler.
    pub incarnation: u64,
    pub drain_policy: DrainPolicy,
    /// When the master will remove the framework, unless a scheduler subscribes before that time.
    pub deadline: Option<Wall>,
    /// The roles for which the framework wants no offers.
    pub suppressed: OrdSet<Role>,
    /// The resources that the framework's tasks and executors use.
    pub used: Quantities,
    pub offered: Quantities,
    /// The number of tasks that have not ended.
    pub tasks: u32,
    /// How many times in a row the scheduler has let offers expire without any answer.
    pub ignored_offers: u32,
    /// The framework's owner.
    pub principal: Principal,
    /// The user who owned the framework before an operator took it over.
    pub first_owner: Option<Principal>,
    pub registered: Wall,
    pub removed: bool,
    pub waits: Arc<Waits>,
    /// This is only set for a named framework, which schedulers find by its lasting name instead of by its id.
    pub named: Option<NamedView>,
    /// The most recent times at which a new scheduler replaced a connected scheduler, in chronological order.
    pub takeovers: Vec<Wall>,
    /// Decides who comes first if frameworks of several owners have the same name. The owner who has used the name
    /// longest has the lowest rank.
    ///
    /// After a failover, the ranks may be different numbers, but their order stays the same.
    pub name_rank: u64,
}

/// The additional view of a framework with a lasting name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedView {
    /// The active scheduler's session.
    pub session: Option<proto_types::SessionId>,
    /// The hostname of each standby scheduler. The last standby in the list takes over next.
    pub standbys: Vec<String>,
    pub state_bytes: u64,
    /// The maximum size of the stored state of all frameworks together, in bytes.
    pub store_budget: u64,
}

/// The view of one framework's waiting demands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Waits {
    pub progress: Vec<DemandProgress>,
    pub blocked: Vec<BlockedDemand>,
    pub long: Vec<LongWait>,
}

/// A demand that has waited for a long time. Either later tasks keep starting ahead of the demand, or the resources
/// that are saved for the demand have been idle for a long time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LongWait {
    pub id: String,
    pub waited: std::time::Duration,
    /// How many tasks have started while the demand waited.
    pub passed_by: u64,
    /// The resources that are kept idle for the demand.
    pub idle: Quantities,
    /// The name of the framework with the oldest task that blocks the demand.
    pub holder: Option<String>,
    /// This is set if the master has stopped keeping resources for the demand, because the tasks that block the demand
    /// have run for too long.
    ///
    /// The value is [`crate::Config::keep_room_for`], which says how long is too long.
    pub given_up_after: Option<std::time::Duration>,
}

/// A demand of a service, for which the master is collecting resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DemandProgress {
    pub id: String,
    /// Whether the demand seems stuck. It has waited for a while, and the master is not killing any task to free
    /// resources for it.
    pub is_stalled: bool,
}

/// A demand that has waited for a long time, because another framework holds the resources that the demand needs.
///
/// The master only reports two kinds of demands in this way: the demands of services, and demands that fit within a
/// role's guarantee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedDemand {
    /// The demand's id.
    ///
    /// This is `None` for a scheduler that sets no demands, but whose role cannot get its whole guarantee. `resources`
    /// is then the part of the guarantee that `role` cannot get.
    pub id: Option<String>,
    pub role: Role,
    pub resources: Quantities,
    /// The name of the framework that holds the largest part of the resources that the demand waits for.
    pub holder: String,
    pub holder_role: Role,
    pub is_reclaimable: bool,
    /// The guarantee that the role would need in order to cover the demand. This is `None` if the role's present
    /// guarantee is enough.
    pub guarantee_needed: Option<Quantities>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskView {
    /// The task's description. It is `None` if the master only knows the task's updates.
    pub info: Option<Arc<TaskInfo>>,
    pub agent: AgentId,
    pub hostname: String,
    pub executor: ExecutorId,
    pub latest: TaskStatus,
    pub unacknowledged: u32,
    /// Whether the task is a successor that has not started. A successor waits on its agent for the resources of the
    /// task before it.
    pub is_waiting: bool,
    /// The policy of the kill, if this leader has asked the agent to kill the task.
    pub kill: Option<KillPolicy>,
    pub role: Role,
    pub principal: Principal,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoleView {
    /// The role's weight, in thousandths.
    pub weight_milli: u64,
    /// The most that the role and its subroles may have together.
    pub limit: Limits,
    /// The role's guarantee. The master keeps the unused part of the guarantee free for the role and its subroles.
    pub guarantee: Quantities,
    /// This is set if the role is reclaimable, which means that the master may kill the role's tasks to meet another
    /// role's guarantee. The value is the grace period of those kills.
    pub reclaimable: Option<Duration>,
    /// The reservations of the role and its subroles, whether used or idle.
    pub reserved: Quantities,
    /// The used and offered resources of the role and its subroles.
    pub allocated: Quantities,
    /// The role's dominant share, in thousandths of the cluster.
    pub share_milli: u64,
    pub frameworks: OrdSet<FrameworkId>,
}
