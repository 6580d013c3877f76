//! The requests and answers that show or replace the policy.

use super::Policy;
use crate::JobId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The policy that is in force.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PolicyState {
    /// How often a policy has been applied.
    pub version: u64,
    /// The policy.
    pub policy: Policy,
}

/// A request to replace the policy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyChange {
    /// The version that was edited. The request is refused if another is in force. Default: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The whole new policy.
    pub policy: Policy,
    /// Whether to show the effect without changing anything. Default: false.
    #[serde(default)]
    pub dry_run: bool,
}

/// What a new policy changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PolicyEffect {
    /// The version that is in force after the request.
    pub version: u64,
    /// What is added, changed and removed, one line each.
    pub changes: Vec<String>,
    /// The number of waiting jobs that it affects.
    pub affected: u64,
    /// The first 100 of them.
    pub jobs: Vec<AffectedJob>,
}

/// A waiting job that a new policy affects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AffectedJob {
    /// The job's number.
    pub id: JobId,
    /// Its owner.
    pub user: String,
    /// What changes for it.
    pub effect: String,
}
