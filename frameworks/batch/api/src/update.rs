//! The request that changes a job, as `scontrol update` does, and the answer to all changes.

use crate::{
    Resize,
    spec::{Array, Dependencies},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// New settings of a job. Those that are missing stay as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Update {
    /// The name.
    pub name: Option<String>,
    /// The time limit in seconds. 0 means unlimited.
    pub time_limit_seconds: Option<u64>,
    /// Seconds that are added to the time limit, or taken from it if negative.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub add_seconds: Option<i64>,
    /// New resources, for a job of which nothing runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resize>,
    /// Suspends the running job, or resumes it if false. This goes without other settings, except `elements`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
    /// Cancels the job with SIGKILL, without a grace period. This goes without other settings, except `elements`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub kill: bool,
    /// Holds the job so that its owner can release it. This goes without other settings, except `elements`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub user_hold: bool,
    /// The elements of its array that `suspended`, `kill` or `user_hold` means. Default: all.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub elements: Option<Array>,
    /// The jobs to wait for, which may be later ones.
    #[schema(value_type = Option<String>)]
    pub dependency: Option<Dependencies>,
    /// The earliest start, in milliseconds since 1970.
    pub begin_ms: Option<u64>,
    /// The most elements of its array that run at a time. 0 means unlimited.
    pub at_once: Option<u32>,
    /// Whether it may be requeued.
    pub requeue: Option<bool>,
    /// Elements of its array to hold, such as `1-5`. This goes without other settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub hold: Option<Array>,
    /// Elements of its array to release. This goes without other settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub release: Option<Array>,
    /// New texts for `slurm.labels`. An empty one is removed. Every job takes `partition`, `account`, `qos` and
    /// `reservation`.
    pub labels: BTreeMap<String, String>,
}

impl Update {
    #[must_use]
    pub fn of_hold(elements: Array, is_held: bool) -> Self {
        let (hold, release) = if is_held { (Some(elements), None) } else { (None, Some(elements)) };
        Self { hold, release, ..Self::default() }
    }
}

/// The answer to a change of jobs or agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// The number of affected elements or agents, or 1 for a setting of the whole job.
    pub elements: u32,
}
