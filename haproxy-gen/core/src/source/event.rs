//! Events of Marathon's stream, as far as they say something about traffic.

use super::{
    AppId, HealthState, InvalidResponse, Task, TaskId, TaskState,
    json::{JsonNode, Malformed},
    read_task::{addresses_at, host_ports_at, short_text},
};
use serde_json::Value;
use std::collections::BTreeSet;

/// The events that say something about traffic; a subscriber needs no others.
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
    /// A task is in a new state: with what it has if it gets traffic in it, else it is out of the way.
    Task {
        app: AppId,
        id: TaskId,
        task: Option<Task>,
        is_unreachable: bool,
    },
    Health {
        app: AppId,
        /// The instance's id, which is the task's or begins it.
        instance: String,
        alive: bool,
    },
    /// Something about these apps is different, or they are gone.
    AppsChanged(BTreeSet<AppId>),
    Changed,
    /// Of no concern for traffic.
    Other,
}

/// Reads the data of one event.
///
/// # Errors
/// If it is not JSON, or lacks what every event of its kind has: then all apps must be asked for.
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
        // A deployment that names no apps may be about any.
        "deployment_info" | "deployment_step_success" | "deployment_success" | "deployment_failed" => {
            Ok(deployed(&root).map_or(Event::Changed, Event::AppsChanged))
        }
        // Said to a subscriber that was away for too long.
        "events_lost" => Ok(Event::Changed),
        _ => Ok(Event::Other),
    }
}

/// The apps that a deployment is about; none if its plan cannot be read.
fn deployed(root: &JsonNode<'_>) -> Option<BTreeSet<AppId>> {
    let plan = root.get("plan")?;
    let steps = plan.get("steps")?;
    let mut apps = BTreeSet::new();
    for (index, step) in plan.list("steps").ok()? {
        let step = steps.element(index, step);
        let actions = step.get("actions")?;
        for (index, action) in step.list("actions").ok()? {
            // Those about pods name none.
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
