//! Answers `--test-only`: checks a submission, and estimates when and where the job would start.

use super::{
    Failure,
    caller::Identified,
    jobs::{LeaderTerm, Submitter, read_spec},
};
use crate::{agents::Agent, problem_detector};
use axum::{Extension, Json, body::Body, extract::Query, http::StatusCode};
use batch_api::StartEstimate;
use batch_core::{Answer, Command, FreeAgent};
use framework_durable::now;
use proffer_proto::{
    convert::resources_from_wire,
    v1::{AgentState, DemandExplanation},
};
use proto_types::AgentId;
use std::time::Duration;
use tokio::{task::spawn_blocking, time::timeout};

/// The longest wait for the master.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn answer(
    Extension(term): LeaderTerm,
    caller: Identified,
    Extension(reader): Extension<proffer_server::gate::Caller>,
    Query(Submitter { user, .. }): Query<Submitter>,
    body: Body,
) -> Result<Json<StartEstimate>, Failure> {
    let mut spec = read_spec(&term, &caller, body).await?;
    term.secrets.pin(&term.view(), &caller.0, &mut spec).await?;
    super::policy::learn_partitions(&term, &spec).await?;
    let owner = caller.0.owner_of_submission(&term.view(), &user);
    let internal = |why: String| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, why);
    let Answer::Submitted(id) = term.ask(caller.command(Command::Test { user, spec: Box::new(spec.clone()) })).await?
    else {
        return Err(internal("internal error: the answer does not match the request".to_owned()));
    };
    let failed = |why: String| Failure::unavailable(format!("cannot get the agents from a master: {why}"));
    let asked = Box::pin(async {
        tokio::try_join!(
            problem_detector::describe(term.operator.clone(), &term.role),
            term.agents.list(Duration::ZERO)
        )
    });
    let answer = timeout(TIMEOUT, asked).await.map_err(|late| failed(late.to_string()))?;
    let (cluster, agents) = answer.map_err(|error| failed(error.to_string()))?;
    let view = term.view();
    let estimate = spawn_blocking(move || {
        let in_service = agents.iter().filter(|agent| view.is_in_service(&agent.info.hostname));
        let agents: Vec<_> = in_service.map(|agent| (agent, agent.rest())).collect();
        let agents: Vec<FreeAgent<'_>> = agents.iter().filter_map(|(agent, rest)| free(agent, rest)).collect();
        let estimate = view.estimate_start((id, &owner), spec.clone(), &cluster, &agents, now().wall);
        let StartEstimate::Starts { hosts, .. } = &estimate else { return (estimate, None) };
        let hosts = u32::try_from(hosts.len()).unwrap_or(u32::MAX);
        (estimate, view.planned_demand(&owner, spec, hosts, &agents, now().wall))
    });
    let (mut estimate, demand) = estimate.await.map_err(|error| internal(error.to_string()))?;
    if let Some((demand, mut explainer)) = demand.zip(term.explainer(&reader))
        && let Some(explanation) = explainer.planned(&demand).await
    {
        add_explanation(&mut estimate, explanation);
    }
    Ok(Json(estimate))
}

fn add_explanation(estimate: &mut StartEstimate, explanation: DemandExplanation) {
    let StartEstimate::Starts { start_ms, why, .. } = estimate else { return };
    let starts_now = start_ms.is_some_and(|start_ms| start_ms <= now().wall.0);
    if explanation.withheld || !starts_now {
        *why = Some(explanation.room).filter(|room| !room.is_empty());
        // The estimate has counted withheld room as free.
        *start_ms = start_ms.filter(|_| !starts_now);
    }
}

/// None unless the agent takes jobs.
fn free<'a>(Agent { info, record }: &Agent, rest: &'a proto_types::AgentInfo) -> Option<FreeAgent<'a>> {
    let id =
        AgentId::new(&record.id).ok().filter(|_| record.is_in_service() && record.state() == AgentState::Connected)?;
    let used = resources_from_wire(record.used.clone(), "used").ok()?;
    Some(FreeAgent { id, info: rest, free: info.resources.quantities().minus(&used.quantities()) })
}
