//! Lists jobs and agents for Slurm's commands.

use super::{Failure, audit, caller::Identified, jobs::read};
use crate::{agents::Agent, term::Term};
use axum::{
    Extension, Json,
    body::Bytes,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use batch_core::listing::{Amounts, Node, NodeState, Selection};
use framework_durable::now;
use proffer_proto::{
    convert::resources_from_wire,
    v1::{AgentDuty, AgentState},
};
use proto_types::{ResourceName, Resources};
use std::{sync::Arc, time::Duration};
use tokio::{task::spawn_blocking, time::timeout};

/// The greatest age of the list of agents that jobs are compared with.
const AGENTS_AGE: Duration = Duration::from_secs(2);

/// The longest wait for the master in a list of jobs, which can do without it.
const JOBS_TIMEOUT: Duration = Duration::from_millis(300);

/// The longest wait for the master in a list of agents.
const NODES_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) async fn jobs(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    body: Bytes,
) -> Result<Response, Failure> {
    caller.require_lists(&term.view())?;
    let selection: Selection = read(&body, "selection")?;
    let agents =
        timeout(JOBS_TIMEOUT, term.agents.list(AGENTS_AGE)).await.ok().and_then(Result::ok).unwrap_or_default();
    let view = term.view();
    for (job, _) in selection.jobs.iter().filter_map(|target| view.resolve(target.number)) {
        audit::require_view(&audited, &caller, &view, job)?;
    }
    // A long list must not delay the scheduler.
    let listed = spawn_blocking(move || {
        let agents: Vec<_> = agents.iter().map(|agent| &agent.info).collect();
        view.list(&caller, &selection, &agents, now()).map(|listing| Json(listing).into_response())
    });
    let answer = listed.await.map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    answer.map_err(|error| Failure::new(StatusCode::BAD_REQUEST, error.to_string()))
}

pub(crate) async fn nodes(
    Extension(term): Extension<Arc<Term>>,
    Identified(caller): Identified,
) -> Result<Json<Vec<Node>>, Failure> {
    caller.require_lists(&term.view())?;
    let failed = |why: String| Failure::unavailable(format!("cannot get the agents from a master: {why}"));
    let answer =
        timeout(NODES_TIMEOUT, term.agents.list(Duration::ZERO)).await.map_err(|late| failed(late.to_string()))?;
    Ok(Json(answer.map_err(|error| failed(error.to_string()))?.iter().map(node).collect()))
}

fn node(Agent { info, record }: &Agent) -> Node {
    let total = amounts(&info.resources);
    let in_use = resources_from_wire(record.used.clone(), "used").unwrap_or_default();
    let (used, quantities) = (amounts(&in_use), info.resources.quantities());
    let custom = quantities.iter().filter(|(name, _)| matches!(name, ResourceName::Custom(_))).map(|(name, all)| {
        (name.as_str().to_owned(), (all.milli() / 1000, in_use.scalar(name).milli().div_ceil(1000)))
    });
    let is_in_service = matches!(record.duty(), AgentDuty::Active | AgentDuty::Unspecified);
    let state = match (record.state(), is_in_service) {
        _ if record.silent_since_ms.is_some() => NodeState::Down,
        (AgentState::Connected, true) if used.cpus == 0 => NodeState::Idle,
        (AgentState::Connected, true) if used.cpus < total.cpus => NodeState::Mixed,
        (AgentState::Connected, true) => NodeState::Allocated,
        (AgentState::Connected, false) if record.tasks > 0 => NodeState::Draining,
        (AgentState::Connected, false) => NodeState::Drained,
        _ => NodeState::Down,
    };
    Node {
        name: info.hostname.clone(),
        state,
        total,
        used,
        custom: custom.collect(),
        disk: info.resources.scalar(&ResourceName::Disk).milli() / 1000,
        features: info.attributes.0.iter().map(|one| format!("{}={}", one.name, one.value)).collect(),
        since_ms: record.since_ms,
    }
}

fn amounts(resources: &Resources) -> Amounts {
    let names = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus];
    let [cpus, mem, gpus] = names.map(|name| resources.scalar(&name).milli().div_ceil(1000));
    Amounts { cpus, mem, gpus }
}
