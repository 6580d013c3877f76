//! The policy: shown and replaced.

use super::{Failure, body, caller::Identified, jobs::LeaderTerm, openapi::route};
use crate::{driver::Message, term::Term};
use axum::{Extension, Json, body::Body, http::StatusCode};
use batch_api::{
    Spec,
    policy::{PolicyChange, PolicyEffect, PolicyState},
};
use batch_core::{Command, Input, policy::AgentPartitions};
use framework_durable::now;
use proffer_server::openapi::Description;
use std::time::Duration;
use tokio::task::spawn_blocking;

/// The longest wait for a newer list of agents.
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
    let before = term.view();
    let policy = change.policy.clone();
    let is_dry_run = change.dry_run;
    let command = caller.command(Command::ApplyPolicy(Box::new(change)));
    if is_dry_run {
        term.ask(command).await?;
    } else {
        term.ask_and_tell_master(command).await?;
    }
    let version = term.view().policy_version;
    let agents = term.known_agents(AGES[0], MASTER_TIMEOUT).await.unwrap_or_default();
    let effect = spawn_blocking(move || {
        let agents: Vec<_> = agents.iter().map(|agent| &agent.info).collect();
        PolicyEffect { version, ..before.effect_of(policy, &agents, now().wall.0) }
    });
    effect.await.map(Json).map_err(|error| Failure::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}

/// Tells the core which partitions the agents define, if a job names one that the policy does not have.
pub(super) async fn learn_partitions(term: &Term, spec: &Spec) -> Result<(), Failure> {
    let view = term.view();
    if spec.partitions().all(|name| view.policy.partitions.contains_key(name)) {
        return Ok(());
    }
    let is_known = spec.partitions().all(|name| view.accepts_partition(name));
    let mut found = None;
    for age in AGES {
        let Some(agents) = term.known_agents(age, MASTER_TIMEOUT).await else {
            let why = "the partition cannot be checked, because no master has listed the agents yet; try again";
            return if is_known { Ok(()) } else { Err(Failure::not_ready(why)) };
        };
        found = (!agents.is_empty()).then(|| AgentPartitions::of(agents.iter().map(|agent| &agent.info)));
        if is_known && view.knows_agent_partitions && found.as_ref() == Some(&*view.agent_partitions) {
            return Ok(());
        }
    }
    if let Some(found) = found {
        term.inbox().put(Message::Input(Input::AgentPartitions(found))).await;
    }
    Ok(())
}

pub(super) fn describe(api: &mut Description) {
    route(api, "GET /v1/policy", "Shows the policy.").answer::<PolicyState>(200, "The policy and its version.");
    route(api, "PUT /v1/policy", "Replaces the policy. It fails with status 409 if `version` is not in force.")
        .body::<PolicyChange>()
        .answer::<PolicyEffect>(200, "What changes.");
}
