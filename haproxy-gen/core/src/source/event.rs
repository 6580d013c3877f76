//! Parses the events of Marathon's stream that matter for traffic.

use super::{
    AppId, HealthState, InvalidResponse, Task, TaskId, TaskState,
    json::{JsonNode, Malformed},
    read_task::{addresses_at, host_ports_at, short_text},
};
use serde_json::Value;
use std::collections::BTreeSet;

/// The types of events that matter for traffic. A subscriber needs no others.
pub const EVENT_TYPES: [&str; 11] = [
    "status_update_event",
    "health_status_changed_event",
    "app_terminated_event",
    "add_health_check_event",
    "remove_health_check_event",
    "api_post_event",
    "deployment_info",
    "deployment_step_success",
    "deployment_success",
    "deployment_failed",
    "events_lost",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A task has a new state. `task` is `None` if it gets no traffic in that state.
    Task { app: AppId, id: TaskId, task: Option<Task>, is_unreachable: bool },
    Health {
        app: AppId,
        /// The id of the task, or of its instance.
        instance: String,
        alive: bool,
    },
    /// These apps have changed, or were removed.
    AppsChanged(BTreeSet<AppId>),
    /// Any app may have changed.
    Changed,
    /// The event does not matter for traffic.
    Other,
}

/// Reads the data of one event.
///
/// # Errors
/// If the data is not JSON, or lacks a required field. The caller must then fetch all apps.
pub fn read_event(text: &[u8]) -> Result<Event, InvalidResponse> {
    let value: Value = serde_json::from_slice(text).map_err(|error| InvalidResponse::NotJson(error.to_string()))?;
    let root = JsonNode::root(&value);
    let kind = root.need("eventType")?;
    match kind.as_text()? {
        "status_update_event" => Ok(task_event(&root)?),
        "health_status_changed_event" => Ok(Event::Health {
            app: app_at(&root)?,
            instance: short_text(&root.get("taskId").map_or_else(|| root.need("instanceId"), Ok)?)?,
            alive: root.need("alive")?.as_bool()?,
        }),
        "app_terminated_event" | "add_health_check_event" | "remove_health_check_event" => {
            Ok(Event::AppsChanged([app_at(&root)?].into()))
        }
        "api_post_event" => match root.get("appDefinition").and_then(|app| app.text("id").ok().flatten()) {
            Some(id) => Ok(AppId::new(&id).map_or(Event::Changed, |app| Event::AppsChanged([app].into()))),
            None => Ok(Event::Changed),
        },
        // If the plan cannot be read, the deployment may affect any app.
        "deployment_info" | "deployment_step_success" | "deployment_success" | "deployment_failed" => {
            Ok(apps_of_deployment(&root).map_or(Event::Changed, Event::AppsChanged))
        }
        // A subscriber gets this event if it was away for too long.
        "events_lost" => Ok(Event::Changed),
        _ => Ok(Event::Other),
    }
}

/// Returns the apps that a deployment affects, or `None` if its plan cannot be read.
fn apps_of_deployment(root: &JsonNode<'_>) -> Option<BTreeSet<AppId>> {
    let plan = root.get("plan")?;
    let steps = plan.get("steps")?;
    let mut apps = BTreeSet::new();
    for (index, step) in plan.list("steps").ok()? {
        let step = steps.element(index, step);
        let actions = step.get("actions")?;
        for (index, action) in step.list("actions").ok()? {
            // An action on a pod names no app.
            if let Some(app) = actions.element(index, action).text("app").ok()? {
                apps.insert(AppId::new(&app).ok()?);
            }
        }
    }
    Some(apps)
}

fn app_at(root: &JsonNode<'_>) -> Result<AppId, Malformed> {
    let id = root.need("appId")?;
    AppId::new(id.as_text()?).map_err(|why| id.wrong(why.to_string()))
}

fn task_event(root: &JsonNode<'_>) -> Result<Event, Malformed> {
    let app = app_at(root)?;
    let id = TaskId(short_text(&root.need("taskId")?)?);
    let status = root.need("taskStatus")?;
    let Some(state) = TaskState::of(status.as_text()?) else {
        return Ok(Event::Task { app, id, task: None, is_unreachable: false });
    };
    let task = Task {
        id: id.clone(),
        host: short_text(&root.need("host")?)?,
        agent: root.text("slaveId")?,
        ports: host_ports_at(root)?,
        addresses: addresses_at(root)?,
        state,
        started: root.text("timestamp")?,
        version: root.text("version")?,
        verdict: HealthState::Unknown,
    };
    Ok(Event::Task { app, id, task: Some(task), is_unreachable: TaskState::is_unreachable(status.as_text()?) })
}
