//! `proffer agents`.

use super::{
    ListOptions, show,
    usage::{self, Measured},
};
use crate::output::{Listed, ago, amounts, resources};
use anyhow::Result;
use proffer_framework::operator::{Operator, v1};
use proto_types::subject::SubjectKind;
use serde_json::{Value, json};
use std::process::ExitCode;

impl Listed for Measured<v1::AgentRecord> {
    const COLUMNS: &'static [&'static str] =
        &["agent", "hostname", "state", "since", "#tasks", "total", "used", "offered", usage::CPUS, usage::MEMORY];

    fn cells(&self) -> Vec<String> {
        let agent = &self.item;
        let info = agent.info.clone().unwrap_or_default();
        vec![
            agent.id.clone(),
            info.hostname,
            condition(agent),
            ago(agent.since_ms),
            agent.tasks.to_string(),
            amounts(&info.resources),
            amounts(&agent.used),
            amounts(&agent.offered),
            usage::cpus(self.usage.as_ref()),
            usage::memory(self.usage.as_ref()),
        ]
    }

    fn json(&self) -> Value {
        let agent = &self.item;
        let info = agent.info.clone().unwrap_or_default();
        json!({
            "id": agent.id, "hostname": info.hostname, "address": info.address, "state": state(agent),
            "duty": duty(agent), "since_ms": agent.since_ms, "disk_full": agent.disk_full, "drain": agent.drain.map(drain),
            "conditions": agent.conditions.iter().map(proffer_proto::json::condition).collect::<Vec<_>>(),
            "silent_since_ms": agent.silent_since_ms,
            "unavailability": agent.unavailability.map(unavailability), "tasks": agent.tasks, "total": resources(&info.resources),
            "used": resources(&agent.used), "offered": resources(&agent.offered), "region": info.region,
            "zone": info.zone, "version": info.version, "isolation": info.isolation,
            "attributes": attributes(&info.attributes),
            "reservations": agent.reservations.iter().map(proffer_proto::json::reservation).collect::<Vec<_>>(),
            "usage": self.usage.as_ref().map(usage::json),
        })
    }
}

fn state(agent: &v1::AgentRecord) -> String {
    agent.state().as_str_name().replace("AGENT_STATE_", "")
}

fn duty(agent: &v1::AgentRecord) -> String {
    agent.duty().as_str_name().replace("AGENT_DUTY_", "")
}

/// What is the matter with an agent: what operators want of it, and where it stands if that is not here.
pub(crate) fn condition(agent: &v1::AgentRecord) -> String {
    let condition = match (agent.state(), agent.duty()) {
        _ if agent.silent_since_ms.is_some() => format!("{}, NOT ANSWERING", duty(agent)),
        (v1::AgentState::Connected, _) => duty(agent),
        (_, v1::AgentDuty::Active) => state(agent),
        _ => format!("{}, {}", duty(agent), state(agent)),
    };
    // A master before 0.5 only knows full disks.
    match agent.conditions.first().map(|worst| worst.kind.as_str()).or(agent.disk_full.then_some("disk_full")) {
        Some(kind) => format!("{condition}, {}", kind.replace('_', " ").to_uppercase()),
        None => condition,
    }
}

fn drain(drain: v1::AgentDrain) -> Value {
    json!({
        "max_grace_ms": drain.max_grace_ms, "deadline_ms": drain.deadline_ms, "mark_gone": drain.mark_gone,
        "maintenance": drain.maintenance,
    })
}

/// What is planned, for programs.
pub(crate) fn unavailability(planned: v1::Unavailability) -> Value {
    json!({ "start_ms": planned.start_ms, "end_ms": planned.end_ms })
}

fn attributes(attributes: &[v1::Attribute]) -> Vec<Value> {
    use v1::attribute::Value as Wire;
    let value = |attribute: &v1::Attribute| match &attribute.value {
        Some(Wire::ScalarMilli(milli)) => json!(*milli as f64 / 1000.0),
        Some(Wire::Text(text)) => json!(text),
        Some(Wire::Ranges(ranges)) => json!(ranges.ranges.iter().map(|r| [r.begin, r.end]).collect::<Vec<_>>()),
        None => Value::Null,
    };
    attributes.iter().map(|attribute| json!({ "name": attribute.name, "value": value(attribute) })).collect()
}

pub(crate) async fn run(options: ListOptions) -> Result<ExitCode> {
    let fetch = async |operator: &mut Operator| {
        let agents = operator.agents().await?;
        Ok(usage::beside(operator, agents, &usage::request(SubjectKind::Agent), |agent| ("", &agent.id)).await)
    };
    show(&options, v1::WatchKind::Agents, fetch).await
}
