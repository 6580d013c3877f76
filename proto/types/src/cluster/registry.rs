//! The registry, which is the state that the masters store.
//!
//! The registry is a log of changes. Each change is a [`Fact`] that says what has happened, such as "an agent was
//! admitted". `proto/storage/v1/registry.proto` defines how the changes are stored.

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
    /// This registry replaces a registry that was lost. The master learns the lost state from the agents and frameworks
    /// that reconnect.
    ClusterAdopted {
        /// The lost registry has used epochs up to this one. An id that a master issues contains the master's epoch, so
        /// an id with this epoch or a lower one comes from the lost registry.
        above: Epoch,
    },
    /// An agent was admitted, or registered again with a changed description.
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
    /// An unreachable agent has reconnected.
    AgentMarkedReachable {
        /// The agent's id.
        agent: AgentId,
    },
    /// An agent was marked as GONE, by an operator or because it was unreachable for too long.
    AgentMarkedGone {
        /// The agent's id.
        agent: AgentId,
        /// When the agent was marked as GONE.
        since: Wall,
        /// Whether the agent was unreachable for too long. Otherwise, an operator has marked it.
        timed_out: bool,
    },
    /// An agent with persistent volumes has reported its generation. That is a growing number in its work directory, by
    /// which the master recognises an old copy of the directory.
    AgentGenerationSeen {
        /// The agent's id.
        agent: AgentId,
        /// See [`crate::link::Boot::generation`].
        generation: u64,
    },
    /// The master removed its record of an agent that was marked as GONE. Even so, no agent can register with this id
    /// again.
    AgentForgotten {
        /// The agent's id.
        agent: AgentId,
    },
    /// The master stopped offering an agent's resources. The agent's tasks keep running.
    AgentDeactivated {
        /// The agent's id.
        agent: AgentId,
    },
    /// A deactivated, draining or drained agent became active again. The master offers the agent's resources, and the
    /// agent's tasks no longer have to end.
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
    /// Resources of an agent were reserved for a role. If the agent already has a reservation with the same id, the new
    /// reservation replaces it. Volumes that only the old reservation had must then be wiped.
    AgentReserved {
        /// The agent's id.
        agent: AgentId,
        /// The new reservation.
        reservation: Arc<ReservationInfo>,
        /// Whether a scheduler rather than an operator made the reservation. `None` means that this is unknown.
        by_scheduler: Option<bool>,
        /// The framework that made the reservation. This is `None` if an operator made the reservation, or if the
        /// framework is unknown.
        framework: Option<FrameworkId>,
    },
    /// A reservation was removed, so every role may use its resources again. The agent must now delete the data of the
    /// reservation's volumes.
    AgentUnreserved {
        /// The agent's id.
        agent: AgentId,
        /// The id of the removed reservation.
        reservation: ReservationId,
    },
    /// These volumes were destroyed, and the agent must delete their data.
    ///
    /// A snapshot, which replaces the earlier entries of the log, also contains this fact. There, it lists the volumes
    /// whose data the agent has not deleted yet.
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
    /// A framework was registered, or its description changed. The master also stores this fact when a scheduler with a
    /// higher `incarnation` takes the framework over.
    FrameworkRegistered {
        /// The framework's description, including its id.
        info: Arc<FrameworkInfo>,
        /// The incarnation number of the framework's current scheduler. A scheduler with a higher number may take over.
        incarnation: u64,
        /// When the framework was first registered.
        registered: Wall,
        /// What happens to the framework's tasks when their agent drains.
        drain_policy: DrainPolicy,
        /// The framework's demands that have a [`Demand::period`]. Each of them reserves whole agents for that period.
        ///
        /// The master stores these demands because a newly elected master must keep the agents free even before the
        /// scheduler has reconnected.
        periods: Vec<Demand>,
    },
    /// A framework became a named framework, which means that its schedulers find it by its name. The master stores
    /// this fact again when another of these schedulers becomes the active one.
    FrameworkNamed {
        /// The framework's id.
        framework: FrameworkId,
        /// The active scheduler. If it loses its connection, it may continue with the state that it has in memory. Any
        /// other scheduler must first read the framework's stored state.
        scheduler: Option<SchedulerId>,
    },
    /// A named framework has changed the keys and values that the master stores for it.
    ///
    /// The master splits a large write into several `StateWritten` facts. It stores them in one batch, so that either
    /// all of them take effect or none.
    StateWritten {
        /// The framework's id.
        framework: FrameworkId,
        /// The version after the write.
        version: u64,
        /// The new values.
        changes: Changes,
    },
    /// A framework got a new owner. The new owner is the [`RegistryChange::principal`] that is stored with this fact.
    /// The earlier owners can no longer take the framework over.
    FrameworkHandedOver {
        /// The framework's id.
        framework: FrameworkId,
    },
    /// A framework's scheduler has disconnected.
    FrameworkDisconnected {
        /// The framework's id.
        framework: FrameworkId,
        /// The time that is left of the failover timeout. The timeout only counts down while the cluster has a leader.
        remaining: Duration,
    },
    /// A framework's scheduler has reconnected.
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
        /// The role's limit. An empty limit means that the role is unlimited.
        limit: Limits,
        /// The resources that are guaranteed to the role. Other roles must leave them free. If this is empty, the role
        /// has no guarantee.
        guarantee: Quantities,
        /// If this is set, the master may kill this role's tasks to free resources that are guaranteed to another role.
        ///
        /// The value is the time from the master's warning to the kill. With `None`, the master never kills the role's
        /// tasks for that reason.
        reclaimable: Option<Duration>,
    },
    /// The master's record of a server, such as a load balancer, was added, changed or removed. Agents have their own
    /// facts.
    ServerChanged(Box<ServerChange>),
    /// A record about users, tokens, machines or certificate authorities was stored or removed.
    AccessChanged {
        /// The record's key.
        key: String,
        /// The encrypted record, or `None` if the record was removed.
        sealed: Option<Arc<[u8]>>,
    },
}
