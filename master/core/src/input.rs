//! The inputs of the master's core.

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

/// Identifies one control stream of an agent. The shell numbers links in rising order, and never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// Identifies one event stream of a scheduler. The shell never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// Identifies a unary call that waits for its reply. The shell never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Time has passed. The shell sends this at least once per [`crate::config::TICK`].
    Tick,
    /// Runs an allocation round if anything has changed. The shell limits how often it sends this input.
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
        /// Whether the shell closed the stream because the scheduler read too slowly.
        too_slow: bool,
    },
    Call {
        call: CallId,
        principal: Principal,
        /// Whether explanations may name other users' frameworks.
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
    /// Whether this input can only change tasks and amounts of resources. Such an input does not change the state or
    /// the settings of any framework, agent or role.
    ///
    /// The answer is not reliable while an agent drains. The end of a task can then complete the drain, which changes
    /// the agent's state.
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
        /// The task's framework. The caller may omit the framework if only one framework has a task with the id `task`.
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
    /// Reserves resources of an agent for a role.
    Reserve {
        agent: AgentId,
        /// The new reservation. It replaces an existing one with the same id.
        reservation: Box<ReservationInfo>,
    },
    /// Ends a reservation, and removes the data of the reservation's volumes.
    Unreserve {
        agent: AgentId,
        reservation: ReservationId,
    },
    /// Destroys the data of one volume.
    RemoveVolume(AgentId, VolumeId),
    /// Asks whether the master knows all volumes. The reply is `VolumesIncomplete` while agents may still report
    /// volumes that the registry has lost.
    CheckVolumeReports,
    KillTask {
        /// The task's framework. The caller may omit the framework if only one framework has a task with the id `task`.
        framework: Option<FrameworkId>,
        task: TaskId,
        policy: KillPolicy,
    },
    TeardownFramework(FrameworkId),
    /// Makes this user the owner of a framework and of the framework's reservations.
    HandOverFramework(FrameworkId, Principal),
    /// The owner of a framework gives it to this user. The user must have agreed first.
    HandOverOwnFramework(FrameworkId, Principal),
    /// The caller agrees to become the new owner of this framework.
    AcceptFramework(FrameworkId),
    /// Gives all frameworks and reservations of the user `from` to the user `to`.
    HandOverAll {
        from: Principal,
        to: Principal,
    },
    /// Stops offering an agent's resources. Its tasks keep running.
    DeactivateAgent(AgentId),
    /// Stops offering an agent's resources, and stops its tasks.
    DrainAgent {
        agent: AgentId,
        /// The longest time that a task gets to drain and stop. If it is `None`, each task's kill policy applies.
        max_grace: Option<Duration>,
        /// After this time, the master kills the remaining tasks without a grace period. `None` means no deadline.
        deadline: Option<Duration>,
        /// Whether to mark the agent as gone once it is drained.
        mark_gone: bool,
        let_jobs_finish: bool,
    },
    ReactivateAgent(AgentId),
    /// Removes an agent permanently.
    MarkAgentGone(AgentId),
    ScheduleMaintenance {
        agents: Vec<AgentId>,
        unavailability: Unavailability,
    },
    /// Cancels the planned maintenance of these agents. Maintenance that has already begun ends now.
    CancelMaintenance(Vec<AgentId>),
    /// Stores encrypted records about users, tokens and machines. Each pair has a key and a record, and a record of
    /// `None` removes the key.
    StoreAccess(Vec<(String, Option<Arc<[u8]>>)>),
    StoreServers(Vec<ServerChange>),
    /// Replaces the budgets of all job policies. Each policy comes with the name of its batch framework.
    ///
    /// The core keeps the budgets only in memory. The shell stores them, together with the records about users.
    SetBudgets(Vec<(String, access::budget::Budgets)>),
    /// Reads the resource usage of tasks that are not batch jobs. The reply omits the billing periods that ended at or
    /// before the given time.
    ReadOtherWork(proto_types::time::Wall),
    /// Reads the resource usage of tasks that are not batch jobs, for a batch framework that wants to bill that usage.
    BillOtherWork {
        after: proto_types::time::Wall,
        framework: String,
        ends_period: bool,
    },
    /// Finds the link to a volume's agent, for an export or an import.
    LocateVolume {
        agent: AgentId,
        volume: proto_types::VolumeId,
    },
    /// Finds a task's agent, so that the shell can ask that agent for files.
    LocateTask {
        /// The task's framework. The caller may omit the framework if only one framework has a task with the id `task`.
        framework: Option<FrameworkId>,
        task: TaskId,
        /// The agent on which the caller believes that the task ran. If the master no longer knows the task and
        /// `framework` is set, the master returns this agent.
        agent: Option<AgentId>,
    },
}

/// An operator's change of a role. A field that is `None` keeps its value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RoleChange {
    /// The role's weight, in thousandths.
    pub weight_milli: Option<u64>,
    /// An empty value removes the limit.
    pub limit: Option<Limits>,
    /// An empty value removes the guarantee.
    pub guarantee: Option<Quantities>,
    /// Makes the role reclaimable. The duration is the grace period of the role's tasks when the master kills them to
    /// meet another role's guarantee. `Some(None)` means that the role is no longer reclaimable.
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
    /// Answers `KillTask`. The value is the id of the killed task's framework.
    Killed(FrameworkId),
    Located {
        framework: FrameworkId,
        agent: AgentId,
        /// The agent's link, if the agent is connected.
        link: Option<LinkId>,
    },
    VolumeLocated {
        link: LinkId,
        /// The volume's size in MiB, if the volume has a reservation.
        size: Option<proto_types::Scalar>,
    },
    /// Answers `KillTask` and `LocateTask` if the task is unknown, but may be on an agent that has not registered with
    /// this leader yet.
    Recovering,
    VolumesIncomplete,
    Done,
}
