//! Offers of one agent's resources to one role of a framework, and the filters for declined offers.

use crate::{AgentId, AgentInfo, FrameworkId, OfferId, Resources, Role, agent::Unavailability};
use std::{sync::Arc, time::Duration};

/// An offer of resources on one agent.
///
/// The master checks the resources again when the framework accepts the offer. It rejects a task that does not fit at
/// that time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Offer {
    /// The offer's id. No other offer has the same id, not even an offer from an earlier or later leader.
    pub id: OfferId,
    /// The framework that gets the offer.
    pub framework: FrameworkId,
    /// The framework's role for which the resources are offered.
    pub role: Role,
    /// The agent that has the resources.
    pub agent: AgentId,
    /// The agent's description.
    pub agent_info: Arc<AgentInfo>,
    /// The offered resources.
    pub resources: Resources,
    /// The agent's planned maintenance, if any.
    pub unavailability: Option<Unavailability>,
}

/// How long the master withholds declined resources if the framework sets no time.
pub const REFUSE_DEFAULT: Duration = Duration::from_secs(5);
/// The longest time for which the master withholds declined resources, as in Mesos. Longer times are cut to this.
pub const REFUSE_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// Tells the master how long to withhold the resources that a framework declines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Filters {
    /// For this long, the master does not offer the framework the declined resources again, nor any subset of them. A
    /// duration of zero sets no filter.
    pub refuse: Duration,
}

impl Default for Filters {
    fn default() -> Self {
        Self { refuse: REFUSE_DEFAULT }
    }
}
