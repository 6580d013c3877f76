//! `proffer agent drain --dry-run` and `proffer status --without`: where the tasks of some agents would go.
//!
//! The master lists the affected tasks. Their frameworks then say, one after the other, where they would replace them. At
//! last the master checks these proposals against the roles' limits, and estimates the remaining tasks.

mod frameworks;
mod report;

use crate::{
    lookup::{agent_ids, agent_name, find_agents},
    master_option::MasterOption,
    volume::confirm::docker_volumes_on,
};
use anyhow::Result;
use proffer_client::dry_run::{client, explain_old_master};
use proffer_framework::{
    Refusal,
    operator::{Operator, OperatorError, v1},
};
use proto_types::wording::{count, span};
use report::Report;
use std::{process::ExitCode, time::Duration};
use tokio::time::timeout;

/// How long a drain waits for its dry run.
const WARNING_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints what would become of the tasks of some agents. Exits with 1 if a task would have no place.
pub(crate) async fn without(
    master: &MasterOption,
    agents: &[String],
    let_jobs_finish: bool,
    json: bool,
) -> Result<ExitCode> {
    let mut operator = master.operator();
    let agents = match find_agents(&mut operator, agents).await {
        Ok(agents) => agents,
        Err(error) if error.is::<OperatorError>() => return Err(error),
        // The master hides agents from callers without `view`, so "there is no such agent" might mislead.
        Err(unknown) => return Err(refusal(&mut operator).await.unwrap_or(unknown)),
    };
    let report = report(&mut operator, agents, let_jobs_finish).await?;
    report.print(json)?;
    Ok(if report.unplaceable() == 0 { ExitCode::SUCCESS } else { ExitCode::from(proffer_client::exit::FAILED) })
}

/// Before a drain, warns about the tasks that would stop without a running replacement. `when` starts each sentence. A
/// failed dry run does not prevent the drain.
pub(crate) async fn warn(operator: &mut Operator, agents: &[v1::AgentRecord], let_jobs_finish: bool, when: &str) {
    // The replacements of an earlier drain already take the room that the dry run would look for.
    let moves_already = |agent: &&v1::AgentRecord| agent.drain.is_some();
    let agents: Vec<_> = agents.iter().filter(|agent| !moves_already(agent)).cloned().collect();
    if agents.is_empty() {
        return;
    }
    let unknown = |why: &str| vec![format!("cannot check whether the tasks have a place to go: {why}")];
    let warnings = match timeout(WARNING_TIMEOUT, Box::pin(report(operator, agents, let_jobs_finish))).await {
        Ok(Ok(report)) => report.warnings(when),
        Ok(Err(error)) => unknown(&proffer_client::exit::chain(&*error)),
        Err(_) => unknown(&format!("no answer within {}", span(WARNING_TIMEOUT))),
    };
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
}

async fn report(operator: &mut Operator, agents: Vec<v1::AgentRecord>, let_jobs_finish: bool) -> Result<Report> {
    let mut request = v1::RehearseWithoutRequest { agent_ids: agent_ids(&agents), proposals: Vec::new() };
    let mut moves = request_dry_run(operator, &request).await?;
    let mut answers = frameworks::Answers::default();
    if !moves.is_empty() {
        answers = frameworks::ask(&operator.frameworks().await?, &request.agent_ids, let_jobs_finish, &moves).await;
    }
    let frameworks::Answers { proposals, starts_first, mut notes } = answers;
    if !proposals.is_empty() {
        request.proposals = proposals;
        moves = request_dry_run(operator, &request).await?;
    }
    let unheard = agents.iter().filter(|agent| agent.state() == v1::AgentState::Recovered);
    notes.extend(unheard.map(|agent| {
        format!("the tasks of {} are unknown, because it has not reconnected to the new leader", agent_name(agent))
    }));
    if let [first, others @ ..] = &docker_volumes_on(operator, &agents).await[..] {
        let volumes = count(others.len() as u64 + 1, "Docker volume");
        notes.push(format!(
            "{volumes} cannot move, such as {} on {}; `proffer volume list` shows all",
            first.id, first.hostname
        ));
    }
    Ok(Report { agents, moves, starts_first, notes })
}

async fn request_dry_run(operator: &mut Operator, request: &v1::RehearseWithoutRequest) -> Result<Vec<v1::Move>> {
    let call =
        |channel| async move { client(channel).rehearse_without(request.clone()).await.map_err(explain_old_master) };
    Ok(operator.call(call).await?.moves)
}

/// The master's refusal, if the caller may not do dry runs at all.
async fn refusal(operator: &mut Operator) -> Option<anyhow::Error> {
    let error = request_dry_run(operator, &v1::RehearseWithoutRequest::default()).await.err()?;
    matches!(error.downcast_ref(), Some(OperatorError::Refused(Refusal::Unauthorized(_)))).then_some(error)
}
