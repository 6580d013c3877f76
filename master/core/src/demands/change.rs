//! Everything that the planner can ask the master to do.

use super::{guarantees::GuaranteePart, victims::ExecutorKey};
use crate::{
    effect::Waits,
    roles::{shares::ByScope, slots::Slot},
};
use proto_types::{
    AgentId, FrameworkId, Offer, OfferId, Resources, Role, TaskKey,
    demand::{Demand, ReleaseRequest},
    resources::Quantities,
    time::Monotonic,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// A change that a stage of the planner asks for. The master applies the changes in the order in which the
/// stage lists them.
#[derive(Debug)]
pub(crate) enum ClusterChange {
    /// The agent has a new earmark. From now on, the master gives free resources to the agent's earmarks whenever the
    /// agent changes.
    WatchAgent(AgentId),
    /// The agent's last earmark has ended.
    UnwatchAgent(AgentId),
    /// The master gives free resources to the agent's earmarks again, although the agent has not changed.
    FillAgain(AgentId),
    /// An earmark now keeps the resources `after` instead of `before`. Kept resources count towards the shares and
    /// limits of the framework and its role.
    Keep {
        agent: AgentId,
        framework: FrameworkId,
        role: Role,
        before: Resources,
        after: Resources,
    },
    /// Sets the resources that the agent keeps free for unused guarantees. `parts` replaces the agent's earlier list.
    PlaceGuarantees {
        agent: AgentId,
        parts: Vec<GuaranteePart>,
    },
    /// The allocator tries to offer the agent again, even to frameworks that could not use the agent earlier.
    OfferAgain(AgentId),
    /// Sets the roles whose unused guarantees the master does not lend to reclaimable roles.
    SetUnlent(BTreeSet<Role>),
    /// Sets the weight in the allocator's ranking of each framework that works for several users, such as the
    /// batch framework.
    WeighServices(Vec<(Slot, ByScope<u64>)>),
    /// The master stores the framework's demands that reserve agents for a period, so that they survive a failover.
    /// `periods` replaces the stored list.
    StorePeriods {
        framework: FrameworkId,
        periods: Vec<Demand>,
    },
    /// The agent is reserved for this framework and demand, or for nobody.
    Reserve {
        agent: AgentId,
        reserved_for: Option<(FrameworkId, String)>,
    },
    /// The master rescinds the offer, and then acts as if the framework had declined the offer.
    Rescind(Arc<Offer>),
    /// The master ends the offer early, as if the offer had expired at the time `at`.
    ExpireOffer {
        offer: OfferId,
        at: Monotonic,
    },
    /// The master tells the framework which tasks the framework should end.
    RequestReleases {
        framework: FrameworkId,
        requests: Vec<ReleaseRequest>,
    },
    Kill {
        task: TaskKey,
        grace: Duration,
    },
    ShutDownExecutor(ExecutorKey),
    /// Publishes how much of the agent's resources is used by tasks that may never end.
    ShowOldTasks {
        agent: AgentId,
        amounts: Quantities,
    },
    /// Publishes what the framework is waiting for.
    ShowWaits {
        framework: FrameworkId,
        waits: Waits,
    },
}
