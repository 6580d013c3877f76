//! `/v2/apply` and `/v2/rollback`, and the plans with which they answer a dry run. Marathon has neither route.

use crate::{Definition, WithJson, apps::App, pods::Pod};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The body of `PUT /v2/apply`. The definitions stay as their user wrote them, because only the server checks them.
#[derive(Debug, Clone, Default, Serialize)]
pub struct ApplyRequest {
    pub apps: Vec<Value>,
    pub groups: Vec<Value>,
    pub pods: Vec<Value>,
}

impl ApplyRequest {
    #[must_use]
    pub fn of_app(app: Value) -> Self {
        Self { apps: vec![app], ..Self::default() }
    }
}

/// The answer to `PUT /v2/apply?dryRun=true`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ApplyPlan {
    /// The steps of the deployment, in Marathon's form.
    pub steps: Vec<Value>,
    pub changes: Vec<PlannedChange>,
    /// The ids of all apps and pods in the request. Earlier releases do not send them.
    pub named: Option<Vec<String>>,
    pub notes: Vec<String>,
    /// Where new instances would run, if the request has `placements=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placements: Option<Vec<WithJson<Placement>>>,
    /// Why the requested placements are missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placements_error: Option<String>,
}

/// The answer to `POST /v2/rollback/{id}?dryRun=true`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RollbackPlan {
    /// The version to which the rollback returns.
    pub version: Option<String>,
    pub changes: Vec<PlannedChange>,
    /// The apps and pods that would get a release that has failed or was undone.
    pub unproven: Vec<String>,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    App,
    Pod,
    Group,
}

impl Kind {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Pod => "pod",
            Self::Group => "group",
        }
    }
}

/// The change of one app, pod or group.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PlannedChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    app: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pod: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    /// The present definition. A new object has none.
    pub before: Option<Value>,
    /// The planned definition. A removed object has none.
    pub after: Option<Value>,
}

impl PlannedChange {
    #[must_use]
    pub fn new(kind: Kind, id: String, before: Option<Value>, after: Option<Value>) -> Self {
        let mut change = Self { before, after, ..Self::default() };
        match kind {
            Kind::App => change.app = Some(id),
            Kind::Pod => change.pod = Some(id),
            Kind::Group => change.group = Some(id),
        }
        change
    }

    /// The kind and the id of the changed object, unless a later release has added that kind.
    #[must_use]
    pub fn subject(&self) -> Option<(Kind, &str)> {
        let ids = [(Kind::App, &self.app), (Kind::Pod, &self.pod), (Kind::Group, &self.group)];
        ids.into_iter().find_map(|(kind, id)| Some((kind, id.as_deref()?)))
    }

    /// The present definition, if it is that of an app or pod.
    pub fn definition_before(&self) -> serde_json::Result<Option<Definition>> {
        self.read(self.before.as_ref())
    }

    /// The planned definition, if it is that of an app or pod.
    pub fn definition_after(&self) -> serde_json::Result<Option<Definition>> {
        self.read(self.after.as_ref())
    }

    fn read(&self, definition: Option<&Value>) -> serde_json::Result<Option<Definition>> {
        Ok(match (self.subject(), definition) {
            (Some((Kind::App, _)), Some(app)) => Some(App::deserialize(app)?.into()),
            (Some((Kind::Pod, _)), Some(pod)) => Some(Pod::deserialize(pod)?.into()),
            _ => None,
        })
    }
}

/// Where the new instances of an app or pod would run.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Placement {
    pub id: String,
    pub agents: Vec<AgentPlacement>,
    /// The number of instances that fit on no agent.
    pub unplaced: u32,
    /// Why instances do not fit. If all fit, it is empty or says why they would have to wait.
    pub reason: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AgentPlacement {
    pub agent_id: String,
    pub host: String,
    pub instances: u32,
}
