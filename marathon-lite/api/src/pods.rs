//! Marathon's pods: `/v2/pods`.

use crate::apps::Volume;
use serde::{Deserialize, de::IgnoredAny};
use std::collections::BTreeMap;

/// A pod's definition.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Pod {
    pub id: String,
    pub version: String,
    pub user: Option<String>,
    pub scaling: Option<Scaling>,
    pub containers: Vec<Container>,
    pub volumes: Vec<Volume>,
    pub labels: BTreeMap<String, String>,
    pub secrets: BTreeMap<String, IgnoredAny>,
}

impl Pod {
    /// The wanted number of instances. Marathon's default is one.
    #[must_use]
    pub fn instances(&self) -> u64 {
        self.scaling.as_ref().and_then(|scaling| scaling.instances).unwrap_or(1)
    }
}

#[derive(Debug, Clone, Deserialize)]
pub struct Scaling {
    pub instances: Option<u64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Container {
    pub name: String,
}

/// The answer to `GET /v2/pods/{id}::status`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct PodStatus {
    pub id: String,
    pub spec: Pod,
    pub status: String,
    pub instances: Vec<InstanceStatus>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct InstanceStatus {
    pub id: String,
    pub status: String,
    pub status_since: String,
    pub agent_hostname: Option<String>,
    pub containers: Vec<ContainerStatus>,
}

impl InstanceStatus {
    /// Whether the instance runs and is healthy.
    #[must_use]
    pub fn is_stable(&self) -> bool {
        self.status == "STABLE"
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ContainerStatus {
    pub name: String,
    /// A state of Mesos, such as `TASK_RUNNING`.
    pub status: String,
}
