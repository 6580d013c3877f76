//! What a master stores, as facts in the past tense. `proto/storage/v1/registry.proto` is the stored form.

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

/// A change and who caused it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegistryChange {
    /// Who.
    pub principal: Principal,
    /// What.
    pub fact: Fact,
}

/// A fact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fact {
    /// The registry was begun in the place of one that was lost. What that one knew is learnt from those who come back.
    ClusterAdopted {
        /// Ids of this epoch and those before were given by the one that was lost.
        above: Epoch,
    },
    /// An agent was admitted, or came back with another description.
    AgentAdmitted {
        /// Its id.
        agent: AgentId,
        /// Its description.
        info: Arc<AgentInfo>,
    },
    /// An agent did not answer for too long.
    AgentMarkedUnreachable {
        /// Its id.
        agent: AgentId,
        /// Since when.
        since: Wall,
    },
    /// An agent came back.
    AgentMarkedReachable {
        /// Its id.
        agent: AgentId,
    },
    /// An operator said that an agent is gone.
    AgentMarkedGone {
        /// Its id.
        agent: AgentId,
        /// Since when.
        since: Wall,
    },
    /// An agent that is gone is forgotten; its id stays dead.
    AgentForgotten {
        /// Its id.
        agent: AgentId,
    },
    /// An agent is not offered any more; its tasks run on.
    AgentDeactivated {
        /// Its id.
        agent: AgentId,
    },
    /// An agent is offered again, and its tasks may stay.
    AgentReactivated {
        /// Its id.
        agent: AgentId,
    },
    /// An agent is not offered any more, and its tasks have to end.
    AgentDrainBegun {
        /// Its id.
        agent: AgentId,
        /// How.
        drain: Drain,
    },
    /// No task runs any more on an agent that was to be drained.
    AgentDrained {
        /// Its id.
        agent: AgentId,
    },
    /// Maintenance of an agent was planned, in the stead of what was planned before.
    AgentMaintenanceScheduled {
        /// Its id.
        agent: AgentId,
        /// When it will not be there.
        unavailability: Unavailability,
    },
    /// The maintenance of an agent is over or cancelled. A drain that it began ends with it.
    AgentMaintenanceEnded {
        /// Its id.
        agent: AgentId,
    },
    /// Resources of an agent were set aside for a role, in the stead of those of the same id. Data of volumes that this
    /// leaves out has to go.
    AgentReserved {
        /// Its id.
        agent: AgentId,
        /// What.
        reservation: Arc<ReservationInfo>,
        /// Whether a scheduler has made it, instead of an operator. None: unknown.
        by_scheduler: Option<bool>,
        /// The framework that has made it. None: an operator has, or it is unknown.
        framework: Option<FrameworkId>,
    },
    /// Resources of an agent are for everybody again. The data of their volumes has to go.
    AgentUnreserved {
        /// Its id.
        agent: AgentId,
        /// Which.
        reservation: ReservationId,
    },
    /// The data of these volumes has to go: what is left to be done of the facts before.
    AgentVolumesDiscarded {
        /// The agent's id.
        agent: AgentId,
        /// Which.
        volumes: Vec<VolumeId>,
    },
    /// An agent has removed the data of volumes.
    AgentVolumesWiped {
        /// Its id.
        agent: AgentId,
        /// Which.
        volumes: Vec<VolumeId>,
    },
    /// A framework was registered, changed, or taken over by a higher incarnation.
    FrameworkRegistered {
        /// Its description, with its id.
        info: Arc<FrameworkInfo>,
        /// Which scheduler.
        incarnation: u64,
        /// When it was first registered.
        registered: Wall,
        /// What happens to its tasks when their agent drains.
        drain_policy: DrainPolicy,
        /// Its demands with a period. A new leader needs them before the scheduler returns.
        periods: Vec<Demand>,
    },
    /// A framework has a lasting name, or another active scheduler.
    FrameworkNamed {
        /// Its id.
        framework: FrameworkId,
        /// The only scheduler that may return without reading the state again.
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
    /// A framework belongs to the change's principal alone, so no earlier owner may take it back.
    FrameworkHandedOver {
        /// Its id.
        framework: FrameworkId,
    },
    /// A framework's scheduler is away.
    FrameworkDisconnected {
        /// Whose.
        framework: FrameworkId,
        /// What is left of its failover timeout; it counts only while a leader leads.
        remaining: Duration,
    },
    /// A framework's scheduler is back.
    FrameworkConnected {
        /// Whose.
        framework: FrameworkId,
    },
    /// A framework is removed; its id is dead.
    FrameworkRemoved {
        /// Which.
        framework: FrameworkId,
    },
    /// A role got a weight, a limit or a guarantee.
    RoleUpdated {
        /// Which.
        role: Role,
        /// In thousandths.
        weight_milli: u64,
        /// Empty: no limit.
        limit: Limits,
        /// Empty: none.
        guarantee: Quantities,
        /// The time between the warning and the kill if a guarantee needs the room of its tasks. None: they stay.
        reclaimable: Option<Duration>,
    },
    /// A server other than an agent is new, has changed, or was removed.
    ServerChanged(Box<ServerChange>),
    /// A record about users, tokens, machines or certificate authorities was stored or removed.
    AccessChanged {
        /// Which.
        key: String,
        /// The record, encrypted; none: it was removed.
        sealed: Option<Arc<[u8]>>,
    },
}
