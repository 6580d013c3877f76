//! The state that a master stores, as facts in the past tense. `proto/storage/v1/registry.proto` is the stored form.

use crate::{
    AgentId, AgentInfo, Epoch, FrameworkId, FrameworkInfo, Principal, ReservationId, ReservationInfo, Role,
    SchedulerId, VolumeId,
    agent::{Drain, Unavailability},
    demand::Demand,
    drain::DrainPolicy,
    resources::{Limits, Quantities},
    server::ServerChange,
    stored_state::Changes,
    time::Wall,
};
use std::{sync::Arc, time::Duration};

/// A change of the registry, and the principal that caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryChange {
    /// The principal that caused the change.
    pub principal: Principal,
    /// The change itself.
    pub fact: Fact,
}

/// One entry of the registry's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// This registry replaced one that was lost. The master learns the lost state from the agents and frameworks that
    /// reconnect.
    ClusterAdopted {
        /// The lost registry issued the ids of this epoch and of all earlier ones.
        above: Epoch,
    },
    /// An agent was admitted, or came back with another description.
    AgentAdmitted {
        /// The agent's id.
        agent: AgentId,
        /// The agent's description.
        info: Arc<AgentInfo>,
    },
    /// An agent did not answer for too long.
    AgentMarkedUnreachable {
        /// The agent's id.
        agent: AgentId,
        /// When the agent became unreachable.
        since: Wall,
    },
    /// An agent came back.
    AgentMarkedReachable {
        /// The agent's id.
        agent: AgentId,
    },
    /// An operator marked an agent as gone.
    AgentMarkedGone {
        /// The agent's id.
        agent: AgentId,
        /// When the agent was marked as gone.
        since: Wall,
    },
    /// The record of a gone agent was removed. Its id stays invalid.
    AgentForgotten {
        /// The agent's id.
        agent: AgentId,
    },
    /// The master stopped offering an agent's resources. The agent's tasks keep running.
    AgentDeactivated {
        /// The agent's id.
        agent: AgentId,
    },
    /// The master offers an agent's resources again, and the agent's tasks may stay.
    AgentReactivated {
        /// The agent's id.
        agent: AgentId,
    },
    /// The master stopped offering an agent's resources, and the agent's tasks have to end.
    AgentDrainBegun {
        /// The agent's id.
        agent: AgentId,
        /// The settings of the drain.
        drain: Drain,
    },
    /// The last task on a draining agent ended.
    AgentDrained {
        /// The agent's id.
        agent: AgentId,
    },
    /// Maintenance of an agent was planned. It replaces any earlier plan.
    AgentMaintenanceScheduled {
        /// The agent's id.
        agent: AgentId,
        /// The period of the maintenance.
        unavailability: Unavailability,
    },
    /// The maintenance of an agent ended or was cancelled. A drain that the maintenance started ends too.
    AgentMaintenanceEnded {
        /// The agent's id.
        agent: AgentId,
    },
    /// Resources of an agent were reserved for a role. This replaces a reservation with the same id, and the volumes
    /// that the new one omits must be wiped.
    AgentReserved {
        /// The agent's id.
        agent: AgentId,
        /// The new reservation.
        reservation: Arc<ReservationInfo>,
        /// Whether a scheduler rather than an operator made the reservation. `None` means that this is unknown.
        by_scheduler: Option<bool>,
        /// The framework that made the reservation. It is `None` if an operator made it, or if the framework is
        /// unknown.
        framework: Option<FrameworkId>,
    },
    /// A reservation was removed, so every role may use its resources again. Its volumes must be wiped.
    AgentUnreserved {
        /// The agent's id.
        agent: AgentId,
        /// The id of the removed reservation.
        reservation: ReservationId,
    },
    /// These volumes must be wiped. Snapshots also use this fact for the wipes that are still pending.
    AgentVolumesDiscarded {
        /// The agent's id.
        agent: AgentId,
        /// The ids of the volumes.
        volumes: Vec<VolumeId>,
    },
    /// An agent has removed the data of volumes.
    AgentVolumesWiped {
        /// The agent's id.
        agent: AgentId,
        /// The ids of the wiped volumes.
        volumes: Vec<VolumeId>,
    },
    /// A framework was registered, changed, or taken over by a higher incarnation.
    FrameworkRegistered {
        /// The framework's description, including its id.
        info: Arc<FrameworkInfo>,
        /// The incarnation of the framework's current scheduler.
        incarnation: u64,
        /// When the framework was first registered.
        registered: Wall,
        /// What happens to the framework's tasks when their agent drains.
        drain_policy: DrainPolicy,
        /// The framework's demands that reserve agents for a period. A new leader needs them before the scheduler
        /// returns.
        periods: Vec<Demand>,
    },
    /// A framework got a lasting name, or its active scheduler changed.
    FrameworkNamed {
        /// The framework's id.
        framework: FrameworkId,
        /// The active scheduler. Only this one may reconnect without reading the stored state again.
        scheduler: Option<SchedulerId>,
    },
    /// The stored state of a named framework has changed. A large write has several of these in one batch.
    StateWritten {
        /// The framework's id.
        framework: FrameworkId,
        /// The version after the write.
        version: u64,
        /// The new values.
        changes: Changes,
    },
    /// A framework was handed over to the principal of this change. No earlier owner may take it back.
    FrameworkHandedOver {
        /// The framework's id.
        framework: FrameworkId,
    },
    /// A framework's scheduler is away.
    FrameworkDisconnected {
        /// The framework's id.
        framework: FrameworkId,
        /// The rest of the failover timeout. It only runs down while the cluster has a leader.
        remaining: Duration,
    },
    /// A framework's scheduler is back.
    FrameworkConnected {
        /// The framework's id.
        framework: FrameworkId,
    },
    /// A framework was removed. Its id cannot be used again.
    FrameworkRemoved {
        /// The framework's id.
        framework: FrameworkId,
    },
    /// A role got a weight, a limit or a guarantee.
    RoleUpdated {
        /// The changed role.
        role: Role,
        /// The role's weight, in thousandths.
        weight_milli: u64,
        /// The role's limit. An empty one means unlimited.
        limit: Limits,
        /// The role's guarantee, which may be empty.
        guarantee: Quantities,
        /// The time between the warning and the kill when another role's guarantee needs the room of this role's tasks.
        /// If it is `None`, these tasks are never reclaimed.
        reclaimable: Option<Duration>,
    },
    /// A server other than an agent is new, has changed, or was removed.
    ServerChanged(Box<ServerChange>),
    /// A record about users, tokens, machines or certificate authorities was stored or removed.
    AccessChanged {
        /// The record's key.
        key: String,
        /// The encrypted record, or `None` if it was removed.
        sealed: Option<Arc<[u8]>>,
    },
}
