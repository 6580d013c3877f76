//! The policy: shown and replaced.

use super::{Failure, body, caller::Identified, jobs::LeaderTerm, openapi::route};
use crate::{agents::Agent, driver::Message, term::Term};
use axum::{Extension, Json, body::Body, http::StatusCode};
use batch_core::{
    Command, Input, Spec,
    policy::{AgentPartitions, PolicyChange, PolicyEffect, PolicyState},
};
use framework_durable::now;
use proffer_server::openapi::Description;
use std::{sync::Arc, time::Duration};
use tokio::{task::spawn_blocking, time::timeout};

/// The longest wait for the list of agents. Jobs and policies are accepted while no master answers.
const MASTER_TIMEOUT: Duration = Duration::from_millis(500);

/// The greatest age of a list of agents that agrees with what is known, and of one that corrects it.
const AGES: [Duration; 2] = [Duration::from_secs(2), Duration::ZERO];

pub(super) async fn show(
    Extension(term): LeaderTerm,
    Identified(caller): Identified,
) -> Result<Json<PolicyState>, Failure> {
    let view = term.view();
    caller.require_policy_view(&view)?;
    Ok(Json(PolicyState { version: view.policy_version, policy: (*view.policy).clone() }))
}

pub(super) async fn apply(
    Extension(term): LeaderTerm,
    caller: Identified,
    Extension(audited): Extension<proffer_server::gate::Caller>,
    body: Body,
) -> Result<Json<PolicyEffect>, Failure> {
    audited.set_audit_object("job policy");
    let body = body::allowed(caller.0.require_operator(&term.view(), "change the policy"), body)?;
    let change: PolicyChange = body::json(body, body::POLICY, "policy change").await?;
    if change.dry_run {
        audited.set_audit_object("job policy (dry run)");
    }
    let (before, policy) = (term.view(), change.policy.clone());
    term.ask(caller.command(Command::ApplyPolicy(Box::new(change)))).await?;
    let version = term.view().policy_version;
    let agents = agents(&term, AGES[0]).await.unwrap_or_default();
    let effect = spawn_blocking(move || {
        let agents: Vec<_> = agents.iter().map(|agent| &agent.info).collect();
        PolicyEffect { version, ..before.effect_of(policy, &agents, now().wall.0) }
    });
    effect.await.map(Json).map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}

/// Tells the core which partitions the agents define, if a job names one that the policy does not have.
pub(super) async fn learn_partitions(term: &Term, spec: &Spec) {
    let view = term.view();
    if spec.partitions().all(|name| view.policy.partitions.contains_key(name)) {
        return;
    }
    let known = view.partition_names();
    let is_admitted = known.is_empty() || spec.partitions().all(|name| known.contains(name));
    let mut found = AgentPartitions::default();
    for age in AGES {
        let Some(agents) = agents(term, age).await else { return };
        found = AgentPartitions::of(agents.iter().map(|agent| &agent.info));
        if is_admitted && found == *view.agent_partitions {
            return;
        }
    }
    term.inbox().put(Message::Input(Input::AgentPartitions(found))).await;
}

/// None if the master does not tell, or has no agents yet.
async fn agents(term: &Term, age: Duration) -> Option<Arc<[Agent]>> {
    timeout(MASTER_TIMEOUT, Box::pin(term.agents.list(age))).await.ok()?.ok().filter(|agents| !agents.is_empty())
}

pub(super) fn describe(api: &mut Description) {
    route(api, "GET /v1/policy", "Shows the policy.").answer::<PolicyState>(200, "The policy and its version.");
    route(api, "PUT /v1/policy", "Replaces the policy. It fails with status 409 if `version` is not in force.")
        .body::<PolicyChange>()
        .answer::<PolicyEffect>(200, "What changes.");
}
