//! The state of apps and pods, with its reasons: `/v2/explain`. Marathon has no such route.

use crate::{WithJson, apps::TaskFailure};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{collections::BTreeMap, ops::Not};

/// The answer to `GET /v2/explain`. It leaves out the apps and pods that have nothing to report.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ExplanationList {
    pub explanations: Vec<WithJson<BriefExplanation>>,
}

/// The facts about an app or pod that Marathon's own lists lack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct BriefExplanation {
    pub id: String,
    /// Only run-once apps and pods have this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runs: Option<Runs>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts: Option<Restarts>,
    /// Why the newest release has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_release: Option<String>,
    /// Whether load balancers report that most requests end with a server error.
    #[serde(skip_serializing_if = "Not::not")]
    pub requests_fail: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl BriefExplanation {
    /// Whether instances keep failing at the moment.
    #[must_use]
    pub fn is_crash_loop(&self) -> bool {
        self.restarts.as_ref().is_some_and(|restarts| restarts.is_loop)
    }
}

/// The answer to `GET /v2/explain/{id}`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    #[serde(flatten)]
    pub brief: BriefExplanation,
    /// The state in one line, with the most important reason.
    pub summary: String,
    /// Why the app does not run as it is defined. The most important reason comes first.
    #[serde(default)]
    pub reasons: Vec<String>,
    /// A sentence about each deployment that changes the app.
    #[serde(default)]
    pub deployments: Vec<String>,
    /// Sentences about how the number of instances is chosen, and about instances that move.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scaling: Vec<String>,
    /// Whether the app only lacks instances that autoscaling has added above its minimum.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_scaling_up: bool,
    /// Whether it is a run-once app that others depend on, and whose runs have not all ended. Commands wait for that.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub is_migrating: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release_state: Option<String>,
    /// The digests of each version's images, if the request has `images=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub images: Option<BTreeMap<String, Vec<String>>>,
}

/// The runs that have ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Runs {
    pub succeeded: u32,
    /// The runs that have failed and are not retried.
    pub failed: u32,
}

impl Runs {
    #[must_use]
    pub fn ended(self) -> u64 {
        u64::from(self.succeeded) + u64::from(self.failed)
    }
}

/// The restarts of instances since the configuration last changed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Restarts {
    pub count: u32,
    pub is_loop: bool,
    /// The latest failure, as Marathon's `lastTaskFailure`. [`Self::last_failure`] reads it.
    pub last: Value,
}

impl Restarts {
    #[must_use]
    pub fn last_failure(&self) -> Option<TaskFailure> {
        TaskFailure::deserialize(&self.last).ok()
    }
}
