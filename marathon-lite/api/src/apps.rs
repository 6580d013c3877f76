//! Marathon's apps and their tasks: `/v2/apps`.

use crate::WithJson;
use serde::{Deserialize, de::IgnoredAny};
use serde_json::Number;
use std::collections::BTreeMap;

/// The answer to `GET /v2/apps`.
#[derive(Debug, Clone, Deserialize)]
pub struct AppList {
    /// The answer to `GET /v2/apps/{group}/*` calls this list `*`.
    #[serde(alias = "*")]
    pub apps: Vec<WithJson<App>>,
}

/// The answer to `GET /v2/apps/{id}`.
#[derive(Debug, Clone, Deserialize)]
pub struct SingleApp {
    pub app: WithJson<App>,
}

/// The answer to `GET /v2/apps/{id}/tasks`.
#[derive(Debug, Clone, Deserialize)]
pub struct TaskList {
    pub tasks: Vec<Task>,
}

/// The answer to `GET /v2/apps/{id}/versions`. For pods and groups, the answer is the list alone.
#[derive(Debug, Clone, Deserialize)]
pub struct AppVersions {
    /// The newest version comes first.
    pub versions: Vec<String>,
}

/// An app's definition, with the counts, tasks and deployments that the route embeds.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct App {
    pub id: String,
    pub version: String,
    pub cmd: Option<String>,
    pub args: Option<Vec<String>>,
    pub user: Option<String>,
    pub instances: u64,
    pub cpus: Option<Number>,
    pub mem: Option<Number>,
    pub container: Option<Container>,
    pub labels: BTreeMap<String, String>,
    pub secrets: BTreeMap<String, IgnoredAny>,
    pub health_checks: Vec<IgnoredAny>,
    pub deployments: Vec<IgnoredAny>,
    pub tasks_running: u64,
    pub tasks_healthy: u64,
    pub tasks_unhealthy: u64,
    pub tasks: Vec<Task>,
}

impl App {
    #[must_use]
    pub fn docker(&self) -> Option<&Docker> {
        self.container.as_ref()?.docker.as_ref()
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Container {
    pub docker: Option<Docker>,
    pub volumes: Vec<Volume>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Docker {
    pub image: Option<String>,
    pub parameters: Vec<DockerParameter>,
}

/// An option of `docker run`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct DockerParameter {
    pub key: String,
}

/// A volume in the definition of an app or pod.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Volume {
    pub container_path: Option<String>,
    /// Pods call this field `host`.
    #[serde(alias = "host")]
    pub host_path: Option<String>,
    pub persistent: Option<IgnoredAny>,
    pub external: Option<IgnoredAny>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Task {
    pub id: String,
    /// A state of Mesos, such as `TASK_RUNNING`.
    pub state: Option<String>,
    pub host: Option<String>,
    pub ports: Vec<u16>,
    pub version: Option<String>,
    pub staged_at: Option<String>,
    pub started_at: Option<String>,
    /// Some releases of Marathon write null for a check without a result.
    pub health_check_results: Vec<Option<HealthCheckResult>>,
}

impl Task {
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.state.as_deref() == Some("TASK_RUNNING")
    }

    /// Whether the task passes all its health checks, if any of them has a result.
    #[must_use]
    pub fn is_healthy(&self) -> Option<bool> {
        let mut results = self.health_check_results.iter().flatten().peekable();
        results.peek()?;
        Some(results.all(|result| result.alive))
    }
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct HealthCheckResult {
    pub alive: bool,
}

/// Marathon's `lastTaskFailure`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct TaskFailure {
    pub message: String,
    pub state: String,
    pub timestamp: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_nulls_of_a_real_marathon_are_read() {
        let task = json!({"id": "a.1", "startedAt": null, "healthCheckResults": [null, {"alive": false}]});
        let app = json!({"id": "/a", "cmd": null, "args": null, "user": null, "container": null, "tasks": [task]});
        let app = App::deserialize(app).unwrap();
        assert_eq!(app.tasks[0].is_healthy(), Some(false));
        assert_eq!(Task::deserialize(json!({"healthCheckResults": [null]})).unwrap().is_healthy(), None);
    }
}
