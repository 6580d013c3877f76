//! From the stored form to an instance.

use super::{FORMAT, condition_of};
use crate::{
    instances::{CheckHealth, ContainerTask, Instance, OomKill, Readiness},
    stored::{Malformed, Read, Stored, moment, number, or_malformed, parse, path, text},
};
use proto_types::{AgentId, Attribute, Attributes, Scalar, TaskId, attributes::AttributeValue, resources::Ranges};
use serde_json::Value;
use std::sync::Arc;

/// The instance in stored bytes.
pub(crate) fn read_instance(id: &TaskId, bytes: &[u8]) -> Read<Instance> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    let format: u64 = stored.need("format", number)?;
    if format > FORMAT {
        return Err(Malformed::Format { found: format, known: FORMAT });
    }
    Ok(Instance {
        id: id.clone(),
        app: stored.need("app", path)?,
        config_version: stored.need("configVersion", moment)?,
        version: stored.need("version", moment)?,
        agent: stored.need("agent", |value| AgentId::new(value.as_str()?).ok())?,
        host: stored.need("host", text)?,
        attributes: Arc::new(Attributes(stored.each_if_any("attributes", |value| or_malformed(value, attribute))?)),
        region: stored.may("region", text)?,
        zone: stored.may("zone", text)?,
        host_ports: stored.each_if_any("hostPorts", |value| or_malformed(value, number))?,
        ip_addresses: stored.each_if_any("ipAddresses", |value| or_malformed(value, text))?,
        condition: stored.need("condition", condition_of)?,
        staged_at: stored.need("stagedAt", moment)?,
        started_at: stored.may("startedAt", moment)?,
        unreachable_since: stored.may("unreachableSince", moment)?,
        health: stored.each_if_any("health", health)?,
        readiness: Readiness { ready: stored.may("ready", Value::as_bool)?.unwrap_or(false), last_response: None },
        goal_stopped: stored.may("goalStopped", Value::as_bool)?.unwrap_or(false),
        on_draining_agent: false,
        reservation: stored.may("home", |value| value.as_str()?.parse().ok())?,
        volumes: stored.each_if_any("volumes", |value| or_malformed(value, text))?,
        containers: stored.each_if_any("containers", container)?,
        denied_task: None,
        oom_kill: stored.get("oomKill").map(oom_kill).transpose()?,
    })
}

fn oom_kill(value: &Value) -> Read<OomKill> {
    let stored = Stored::of(value)?;
    Ok(OomKill {
        task: stored.need("task", |value| TaskId::new(value.as_str()?).ok())?,
        at: stored.need("at", moment)?,
        message: stored.need("message", text)?,
    })
}

fn attribute(value: &Value) -> Option<Attribute> {
    let [name, kind, value] = value.as_array()?.as_slice() else { return None };
    let bounds = |pair: &Value| Some((pair.get(0)?.as_u64()?, pair.get(1)?.as_u64()?));
    let value = match kind.as_str()? {
        "scalar" => AttributeValue::Scalar(Scalar::from_milli(value.as_u64()?)),
        "ranges" => {
            let pairs = value.as_array()?.iter().map(bounds).collect::<Option<Vec<_>>>()?;
            AttributeValue::Ranges(Ranges::new(pairs).ok()?)
        }
        "text" => AttributeValue::Text(text(value)?),
        _ => return None,
    };
    Some(Attribute { name: text(name)?, value })
}

fn health(value: &Value) -> Read<CheckHealth> {
    let stored = Stored::of(value)?;
    Ok(CheckHealth {
        alive: stored.may("alive", Value::as_bool)?,
        consecutive_failures: stored.may("failures", number)?.unwrap_or(0),
        first_success: stored.may("firstSuccess", moment)?,
        last_success: stored.may("lastSuccess", moment)?,
        last_failure: stored.may("lastFailure", moment)?,
        last_failure_cause: stored.may("cause", text)?,
    })
}

fn container(value: &Value) -> Read<ContainerTask> {
    let stored = Stored::of(value)?;
    Ok(ContainerTask {
        name: stored.need("name", text)?,
        task: stored.need("task", |value| TaskId::new(value.as_str()?).ok())?,
        condition: stored.need("condition", condition_of)?,
        started_at: stored.may("startedAt", moment)?,
        healthy: stored.may("healthy", Value::as_bool)?,
        message: stored.may("message", text)?.unwrap_or_default(),
    })
}
