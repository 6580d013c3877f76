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

/// The master applies the changes of a stage in their order.
#[derive(Debug)]
pub(crate) enum ClusterChange {
    /// The agent has a new earmark. From now on, its earmarks are filled after each of its changes.
    WatchAgent(AgentId),
    /// The agent's last earmark has ended.
    UnwatchAgent(AgentId),
    /// The agent's earmarks are filled again, although the agent has not changed.
    FillAgain(AgentId),
    /// An earmark keeps `after` instead of `before`. Kept room is charged to the framework in its role.
    Keep {
        agent: AgentId,
        framework: FrameworkId,
        role: Role,
        before: Resources,
        after: Resources,
    },
    /// The agent keeps these parts of unused guarantees, and no others.
    PlaceGuarantees {
        agent: AgentId,
        parts: Vec<GuaranteePart>,
    },
    /// The allocator looks at the agent again, also for frameworks that could not use it before.
    OfferAgain(AgentId),
    /// The guarantees of these roles are not lent to reclaimable roles.
    SetUnlent(BTreeSet<Role>),
    /// The allocator ranks each service with this weight.
    WeighServices(Vec<(Slot, ByScope<u64>)>),
    /// The registry stores these demands with a period in place of the framework's earlier ones.
    StorePeriods {
        framework: FrameworkId,
        periods: Vec<Demand>,
    },
    /// The agent is reserved for this framework and demand, or for nobody.
    Reserve {
        agent: AgentId,
        reserved_for: Option<(FrameworkId, String)>,
    },
    /// The offer is taken back, as if its framework had declined it.
    Rescind(Arc<Offer>),
    /// The offer ends early, as if it had expired at this time.
    ExpireOffer {
        offer: OfferId,
        at: Monotonic,
    },
    /// The framework hears which of its tasks it should end.
    RequestReleases {
        framework: FrameworkId,
        requests: Vec<ReleaseRequest>,
    },
    Kill {
        task: TaskKey,
        grace: Duration,
    },
    ShutDownExecutor(ExecutorKey),
    /// The agent's view shows that tasks which may never end use these amounts.
    ShowOldTasks {
        agent: AgentId,
        amounts: Quantities,
    },
    /// The framework's view shows these waits.
    ShowWaits {
        framework: FrameworkId,
        waits: Waits,
    },
}
