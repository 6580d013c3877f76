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
    /// This registry replaces a registry that was lost. The master learns the lost state from the agents and frameworks
    /// that reconnect.
    ClusterAdopted {
        /// Ids from this epoch and from all earlier epochs were issued under the lost registry.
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
    },
    /// The master removed its record of an agent that was marked as GONE. The agent's id stays invalid.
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
    /// A reservation was removed, so every role may use the resources again. The reservation's volumes must be wiped.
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
    /// A framework was registered, its description changed, or a scheduler with a higher incarnation number took it
    /// over.
    FrameworkRegistered {
        /// The framework's description, including its id.
        info: Arc<FrameworkInfo>,
        /// The incarnation number of the framework's current scheduler. A scheduler with a higher number may take over.
        incarnation: u64,
        /// When the framework was first registered.
        registered: Wall,
        /// What happens to the framework's tasks when their agent drains.
        drain_policy: DrainPolicy,
        /// The framework's demands that reserve whole agents for a period of time. These demands are stored because a
        /// newly elected master must honour them even before the scheduler reconnects.
        periods: Vec<Demand>,
    },
    /// A framework got a permanent name by which its schedulers find it, or another scheduler became the active
    /// scheduler.
    FrameworkNamed {
        /// The framework's id.
        framework: FrameworkId,
        /// The active scheduler. Only this scheduler may reconnect without reading the framework's stored state again.
        scheduler: Option<SchedulerId>,
    },
    /// A named framework has changed the key-value state that the master stores for it. A large write is split into
    /// several of these facts, which are stored in one batch.
    StateWritten {
        /// The framework's id.
        framework: FrameworkId,
        /// The version after the write.
        version: u64,
        /// The new values.
        changes: Changes,
    },
    /// A framework got a new owner, which is the principal of this `RegistryChange`. No earlier owner may take the
    /// framework back.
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
        /// The role's guarantee, which may be empty.
        guarantee: Quantities,
        /// The master may kill this role's tasks when another role's guarantee needs their resources. This is the time
        /// between the master's warning and the kill. With `None`, the master never kills the tasks for that reason.
        reclaimable: Option<Duration>,
    },
    /// A server other than an agent is new, has changed, or was removed.
    ServerChanged(Box<ServerChange>),
    /// A record about users, tokens, machines or certificate authorities was stored or removed.
    AccessChanged {
        /// The record's key.
        key: String,
        /// The encrypted record, or `None` if the record was removed.
        sealed: Option<Arc<[u8]>>,
    },
}
