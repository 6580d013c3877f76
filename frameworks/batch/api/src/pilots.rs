//! The request and answer that plan pilots: agents that run as jobs of another cluster.

use crate::{JobId, listing::Amounts};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The most pilots, and the most sizes of nodes, in one request.
pub const PILOTS_MAX: usize = 1000;

/// The pilots that exist, and those that could be started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PilotRequest {
    /// The largest pilot on each kind of node, in the order of preference.
    pub sizes: Vec<Amounts>,
    /// The attributes of the pilots' agents, such as `partition:cpu;site:a`.
    pub attributes: String,
    /// The Unix user of the pilots' agents.
    pub unix_user: String,
    /// The longest time limit that a job on a new pilot can have.
    pub seconds: u64,
    /// The pilots that are idle or have not started yet, in the order in which they are used.
    pub empty: Vec<EmptyPilot>,
    /// The number of other pilots.
    pub busy: usize,
    /// The most pilots at a time, up to 1000.
    pub most: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EmptyPilot {
    pub size: Amounts,
    /// The longest time limit that a job on it can have.
    pub seconds: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PilotPlan {
    /// The sizes of the pilots to submit.
    pub new: Vec<Amounts>,
    /// For each empty pilot, whether a waiting job needs it.
    pub needed: Vec<bool>,
    /// Whether suitable jobs are left, because the number of pilots is limited.
    pub is_short: bool,
    /// The first job that cannot run on a pilot, for each of the possible causes.
    pub unsuitable: Vec<UnsuitableJob>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnsuitableJob {
    pub job: JobId,
    pub why: String,
}

/// The attribute with the Unix user of a pilot's agent.
pub const USER_ATTRIBUTE: &str = "pilot_user";

/// The attribute with the one owner whose jobs a pilot runs, if they would get a Unix id of their own elsewhere.
pub const OWNER_ATTRIBUTE: &str = "pilot_owner";
