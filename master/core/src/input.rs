//! Everything that a master reacts to.

use crate::{Audience, DemandExplanation, DemandQuery, RoleShare};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, Principal, ReservationId, ReservationInfo, Role, SessionId, TaskId, VolumeId,
    agent::Unavailability,
    link::FromAgent,
    resources::{Limits, Quantities},
    scheduling::{Call, Subscribe},
    server::ServerChange,
};
use std::{sync::Arc, time::Duration};

/// A link of an agent: one control stream, numbered by the shell, never used twice, later ones higher.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// An event stream of a scheduler, numbered by the shell, never used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// A unary call waiting for its reply, numbered by the shell, never used twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed. Comes at least every [`crate::config::TICK`].
    Tick,
    /// Allocate to whom it may concern, if anything changed. The shell paces this.
    Allocate,
    Agent {
        link: LinkId,
        principal: Principal,
        message: FromAgent,
    },
    AgentLinkClosed {
        link: LinkId,
    },
    /// A scheduler opened its event stream.
    Subscribe {
        connection: ConnectionId,
        principal: Principal,
        request: Box<Subscribe>,
    },
    SchedulerClosed {
        connection: ConnectionId,
        /// Whether the shell cut it off because the scheduler read too slowly.
        too_slow: bool,
    },
    Call {
        call: CallId,
        principal: Principal,
        /// Whether explanations may name the frameworks of others.
        may_view: bool,
        session: SessionId,
        body: Call,
    },
    Operate {
        call: CallId,
        principal: Principal,
        body: OperatorCall,
    },
}

impl Input {
    /// Whether it leaves the states and settings of frameworks, agents and roles as they are, unless an agent drains.
    pub(crate) fn changes_only_tasks_and_amounts(&self) -> bool {
        matches!(
            self,
            Self::Allocate
                | Self::Agent { message: FromAgent::Updates(_), .. }
                | Self::Call {
                    body: Call::Accept(_)
                        | Call::Decline { .. }
                        | Call::Acknowledge(_)
                        | Call::SetDemands(_)
                        | Call::WriteState { .. }
                        | Call::KeepAlive,
                    ..
                }
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperatorCall {
    ExplainFramework(FrameworkId, Audience),
    ExplainDemand(FrameworkId, DemandQuery, Audience),
    ExplainTask {
        /// Whose; none: of the only framework that has it.
        framework: Option<FrameworkId>,
        task: TaskId,
    },
    ExplainRole(Role, Audience),
    ExplainAgent(AgentId),
    ListShares,
    UpdateRole {
        role: Role,
        change: Box<RoleChange>,
    },
    /// Sets resources of an agent aside for a role.
    Reserve {
        agent: AgentId,
        /// What; one of the same id is changed.
        reservation: Box<ReservationInfo>,
    },
    /// Gives them back. Data on their volumes is removed.
    Unreserve {
        agent: AgentId,
        reservation: ReservationId,
    },
    /// Destroys the data of one volume.
    RemoveVolume(AgentId, VolumeId),
    /// Answers `VolumesIncomplete` while agents may still report volumes that the registry has lost.
    CheckVolumeReports,
    KillTask {
        /// Whose; none: of the only framework that has it.
        framework: Option<FrameworkId>,
        task: TaskId,
        policy: KillPolicy,
    },
    TeardownFramework(FrameworkId),
    /// Gives a framework with its reservations to this user.
    HandOverFramework(FrameworkId, Principal),
    /// The same for its owner, who needs that user's agreement.
    HandOverOwnFramework(FrameworkId, Principal),
    /// The caller agrees to get this framework from its owner.
    AcceptFramework(FrameworkId),
    /// Gives all frameworks and reservations of a user to another one.
    HandOverAll {
        from: Principal,
        to: Principal,
    },
    /// Has no more offers made of an agent; its tasks run on.
    DeactivateAgent(AgentId),
    /// Has no more offers made of an agent, and ends its tasks.
    DrainAgent {
        agent: AgentId,
        /// The longest that a task gets to be drained and to end; none: what each task says.
        max_grace: Option<Duration>,
        /// How long from now until what is left is killed hard; none: for ever.
        deadline: Option<Duration>,
        /// Whether the agent is gone for good once it is drained.
        mark_gone: bool,
        let_jobs_finish: bool,
    },
    ReactivateAgent(AgentId),
    /// Says that an agent never comes back.
    MarkAgentGone(AgentId),
    ScheduleMaintenance {
        agents: Vec<AgentId>,
        unavailability: Unavailability,
    },
    /// Takes back what is planned for agents, or ends the maintenance that has begun.
    CancelMaintenance(Vec<AgentId>),
    /// Stores encrypted records about users, tokens and machines by their keys, and removes those that are none.
    StoreAccess(Vec<(String, Option<Arc<[u8]>>)>),
    StoreServers(Vec<ServerChange>),
    /// Replaces the budgets of all policies. They are stored among the records about users.
    SetBudgets(Vec<(String, access::budget::Budgets)>),
    /// Reads the usage outside of batch jobs, without the periods that had ended by this time.
    ReadOtherWork(proto_types::time::Wall),
    /// The same for a batch framework that wants to bill it.
    BillOtherWork {
        after: proto_types::time::Wall,
        framework: String,
        ends_period: bool,
    },
    /// Finds the link for an export or an import.
    LocateVolume {
        agent: AgentId,
        volume: proto_types::VolumeId,
    },
    /// Where is this task? So that the shell can ask its agent for files.
    LocateTask {
        /// Whose; none: of the only framework that has it.
        framework: Option<FrameworkId>,
        task: TaskId,
        /// Where it ran, as the caller believes; with the framework it will do if the task is not known any more.
        agent: Option<AgentId>,
    },
}

/// What an operator changes about a role. What is none stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RoleChange {
    /// In thousandths.
    pub weight_milli: Option<u64>,
    /// Empty: no limit.
    pub limit: Option<Limits>,
    /// Empty: no guarantee.
    pub guarantee: Option<Quantities>,
    /// The time that the role's tasks get to end if a guarantee needs their room. `Some(None)`: they stay.
    pub reclaimable: Option<Option<Duration>>,
    /// Whether guarantees may add up to more than the cluster has.
    pub force: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperatorReply {
    Explanation(proto_types::scheduling::Explanation),
    Demand(DemandExplanation),
    Shares(Vec<RoleShare>),
    OtherWork(crate::OtherWork),
    /// Of `KillTask`: whose task it is.
    Killed(FrameworkId),
    Located {
        framework: FrameworkId,
        agent: AgentId,
        /// On which link; none: the agent is not connected.
        link: Option<LinkId>,
    },
    VolumeLocated {
        link: LinkId,
        /// In MiB. None: the volume has no reservation.
        size: Option<proto_types::Scalar>,
    },
    /// Of `KillTask` and `LocateTask`: the task is not known, but an agent that is yet to return may have it.
    Recovering,
    VolumesIncomplete,
    Done,
}
