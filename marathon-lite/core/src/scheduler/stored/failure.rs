//! The last failure of an app.

use crate::{
    instances::TaskFailure,
    stored::{Read, Stored, bytes, moment, parse, text},
};
use proto_types::{AgentId, TaskId, TaskState};
use serde_json::{Value, json};

pub(crate) fn failure(failure: &TaskFailure) -> Vec<u8> {
    bytes(&failure_value(failure))
}

pub(crate) fn read_failure(bytes: &[u8]) -> Read<TaskFailure> {
    failure_of(&parse(bytes)?)
}

pub(super) fn failure_value(failure: &TaskFailure) -> Value {
    let TaskFailure { task, state, message, host, agent, timestamp, version } = failure;
    json!({
        "task": task.as_str(), "state": state.name(), "message": message, "host": host,
        "agent": agent.as_ref().map(AgentId::as_str), "timestamp": timestamp.millis(), "version": version.millis(),
    })
}

pub(super) fn failure_of(value: &Value) -> Read<TaskFailure> {
    let stored = Stored::of(value)?;
    Ok(TaskFailure {
        task: stored.need("task", |value| TaskId::new(value.as_str()?).ok())?,
        state: stored.need("state", state_of)?,
        message: stored.need("message", text)?,
        host: stored.need("host", text)?,
        agent: stored.may("agent", |value| AgentId::new(value.as_str()?).ok())?,
        timestamp: stored.need("timestamp", moment)?,
        version: stored.need("version", moment)?,
    })
}

/// A task's state by its name.
fn state_of(value: &Value) -> Option<TaskState> {
    TaskState::ALL.into_iter().find(|state| Some(state.name()) == value.as_str())
}
