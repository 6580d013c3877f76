//! Lists agents for Slurm's commands, and changes their states.

use super::{
    Failure, body,
    caller::Identified,
    jobs::{ChangeResult, LeaderTerm, changed},
};
use crate::{agents::Agent, term::Term};
use axum::{Extension, Json, body::Body};
use batch_api::{
    NodeUpdate,
    listing::{Amounts, Node, NodeReason, NodeState},
};
use batch_core::{Command, NodeChange, View};
use proffer_proto::{convert::resources_from_wire, v1::AgentState};
use proto_types::{
    ResourceName, Resources,
    attributes::{DOCKER_ENGINE, RESOLVER},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;

/// The longest wait for the master.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn list(
    Extension(term): LeaderTerm,
    Identified(caller): Identified,
) -> Result<Json<Vec<Node>>, Failure> {
    caller.require_lists(&term.view())?;
    let (agents, loads) = tokio::join!(agents(&term), term.agents.loads(&term.operator));
    let view = term.view();
    Ok(Json(
        agents?
            .iter()
            .map(|agent| Node { load_milli: loads.get(&agent.record.id).copied(), ..node(&view, agent) })
            .collect(),
    ))
}

pub(super) async fn update(
    Extension(term): LeaderTerm,
    caller: Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    body: Body,
) -> ChangeResult {
    let mut wanted = NodeChange::default();
    // A caller who may not do it learns nothing else.
    let body = body::allowed(wanted.authorise(&caller.0), body)?;
    wanted.update = body::json::<NodeUpdate>(body, body::USUAL, "update").await?;
    audited.set_audit_object(format!("node {:.200}", wanted.update.nodes));
    let agents = agents(&term).await?;
    wanted.agents = agents.iter().map(|agent| (agent.info.hostname.clone(), agent.record.id.clone())).collect();
    changed(term.ask_and_tell_master(caller.command(Command::UpdateNodes(Box::new(wanted)))).await?)
}

async fn agents(term: &Term) -> Result<Arc<[Agent]>, Failure> {
    let failed = |why: String| Failure::unavailable(format!("cannot get the agents from a master: {why}"));
    let answer = timeout(TIMEOUT, term.agents.list(Duration::ZERO)).await.map_err(|late| failed(late.to_string()))?;
    answer.map_err(|error| failed(error.to_string()))
}

fn node(view: &View, Agent { info, record }: &Agent) -> Node {
    let total = amounts(&info.resources);
    let in_use = resources_from_wire(record.used.clone(), "used").unwrap_or_default();
    let used = amounts(&in_use);
    let quantities = info.resources.quantities();
    let custom = quantities.iter().filter(|(name, _)| matches!(name, ResourceName::Custom(_))).map(|(name, all)| {
        (name.as_str().to_owned(), (all.milli() / 1000, in_use.scalar(name).milli().div_ceil(1000)))
    });
    let conditions = proffer_proto::convert::conditions_from_wire(&record.conditions);
    let reason = conditions.iter().find(|condition| !condition.kind.is_warning()).map(|condition| NodeReason {
        text: format!("{}. {}", condition.kind.title(), condition.reason()),
        user: "root".to_owned(),
        since_ms: record.conditions_since_ms,
    });
    let state = match (record.state(), record.is_in_service()) {
        _ if record.silent_since_ms.is_some() => NodeState::Down,
        (AgentState::Connected, true) if used.cpus == 0 => NodeState::Idle,
        (AgentState::Connected, true) if used.cpus < total.cpus => NodeState::Mixed,
        (AgentState::Connected, true) => NodeState::Allocated,
        (AgentState::Connected, false) if record.tasks > 0 => NodeState::Draining,
        (AgentState::Connected, false) => NodeState::Drained,
        _ => NodeState::Down,
    };
    // As in Slurm, features are what the operator has named.
    let features = info.attributes.0.iter().filter(|one| ![DOCKER_ENGINE, RESOLVER].contains(&one.name.as_str()));
    view.with_outage(Node {
        name: info.hostname.clone(),
        state,
        total,
        used,
        custom: custom.collect(),
        load_milli: None,
        disk: info.resources.scalar(&ResourceName::Disk).milli() / 1000,
        features: features.map(|one| format!("{}={}", one.name, one.value)).collect(),
        since_ms: record.since_ms,
        partitions: view.policy.partitions_of(info),
        reason,
        is_set_down: false,
    })
}

fn amounts(resources: &Resources) -> Amounts {
    let names = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus];
    let [cpus, mem, gpus] = names.map(|name| resources.scalar(&name).milli().div_ceil(1000));
    Amounts { cpus, mem, gpus }
}
