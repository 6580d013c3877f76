//! Deployments, their progress and their results: `/v2/deployments`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The response header that names the deployment that a request has begun.
pub const DEPLOYMENT_ID_HEADER: &str = "marathon-deployment-id";

/// An element of Marathon's list of running deployments.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Deployment {
    pub id: String,
    pub version: String,
    pub affected_apps: Vec<String>,
    pub affected_pods: Vec<String>,
    pub current_actions: Vec<Action>,
    /// The first step has the number 1.
    pub current_step: u32,
    pub total_steps: u32,
}

impl Deployment {
    /// The ids of the apps and pods that the deployment changes.
    pub fn affected(&self) -> impl Iterator<Item = &String> {
        self.affected_apps.iter().chain(&self.affected_pods)
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Action {
    /// Marathon's name of the action, such as `ScaleApplication`.
    pub action: String,
    /// The id of the app or pod.
    #[serde(rename = "app", alias = "pod")]
    pub target: String,
}

/// The answer to `GET /v2/deployments/{id}`, and an element of `GET /v2/deployments?ended=true`. Marathon has neither.
///
/// The state has no default, so that no other answer can pass for a success.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "camelCase")]
pub enum DeploymentStatus {
    Running(RunningDeployment),
    Succeeded(EndedDeployment),
    Failed(EndedDeployment),
    /// A later release has sent a state that this one does not know.
    #[serde(other)]
    Unknown,
}

impl DeploymentStatus {
    /// What the deployment leaves out, or does although its user may not expect it.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        match self {
            Self::Running(running) => &running.notes,
            Self::Succeeded(ended) | Self::Failed(ended) => &ended.notes,
            Self::Unknown => &[],
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RunningDeployment {
    /// The fields of Marathon's list. [`Self::listed`] reads them.
    #[serde(flatten)]
    pub marathon_fields: Value,
    #[serde(default)]
    pub progress: Vec<AppProgress>,
    #[serde(default)]
    pub notes: Vec<String>,
}

impl RunningDeployment {
    /// The deployment as Marathon lists it.
    pub fn listed(&self) -> serde_json::Result<Deployment> {
        Deployment::deserialize(&self.marathon_fields)
    }
}

/// The progress of one app or pod in a deployment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AppProgress {
    pub id: String,
    /// The wanted number of instances.
    pub instances: u32,
    /// The launched instances of the new version.
    pub launched: u32,
    /// The running instances of the new version.
    pub running: u32,
    /// The instances of the new version that are healthy and ready.
    pub serving: u32,
    /// The instances that still have to end.
    pub old: u32,
    /// The runs of the new version that have succeeded, if the app runs once.
    pub succeeded: u32,
    /// Why the app makes no progress.
    pub reasons: Vec<String>,
    /// Why the deployment no longer tries this release.
    pub failure: Option<String>,
    /// Describes the crash loop that keeps the deployment from finishing.
    pub crash_loop: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EndedDeployment {
    pub id: String,
    pub version: String,
    pub ended_at: String,
    /// Why the deployment has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The deployment that reverts this one's changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rolled_back_by: Option<String>,
    /// The deployment that has cancelled this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_missing_or_unknown_state_is_no_success() {
        assert!(DeploymentStatus::deserialize(json!({"id": "d"})).is_err());
        let later = DeploymentStatus::deserialize(json!({"id": "d", "state": "paused"}));
        assert!(matches!(later, Ok(DeploymentStatus::Unknown)), "{later:?}");
    }
}
