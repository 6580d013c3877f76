//! `proffer agent drain --dry-run` and `proffer status --without`: where the tasks of some agents would go.
//!
//! The master lists the affected tasks. Their frameworks then say, one after the other, where they would replace them. At
//! last the master checks these proposals against the roles' limits, and estimates the remaining tasks.

mod frameworks;
mod report;

use crate::{
    master_option::MasterOption,
    subject::{agent_ids, agent_name, find_agents},
};
use anyhow::Result;
use framework_durable::rehearsal::{client, explain_age};
use proffer_framework::{
    Refusal,
    operator::{Operator, OperatorError, v1},
};
use report::Report;
use std::process::ExitCode;

/// Prints what would become of the tasks of some agents. Exits with 1 if a task would have no place.
pub(crate) async fn without(master: &MasterOption, agents: &[String], json: bool) -> Result<ExitCode> {
    let mut operator = master.operator();
    let agents = match find_agents(&mut operator, agents).await {
        Ok(agents) => agents,
        Err(error) if error.is::<OperatorError>() => return Err(error),
        // The master hides agents from callers without `view`, so "there is no such agent" might mislead.
        Err(unknown) => return Err(refusal(&mut operator).await.unwrap_or(unknown)),
    };
    let mut request = v1::RehearseWithoutRequest { agent_ids: agent_ids(&agents), proposals: Vec::new() };
    let mut moves = rehearse(&mut operator, &request).await?;
    let mut notes = Vec::new();
    if !moves.is_empty() {
        (request.proposals, notes) = frameworks::ask(&operator.frameworks().await?, &request.agent_ids, &moves).await;
    }
    if !request.proposals.is_empty() {
        moves = rehearse(&mut operator, &request).await?;
    }
    let unheard = agents.iter().filter(|agent| agent.state() == v1::AgentState::Recovered);
    notes.extend(unheard.map(|agent| {
        format!("the tasks of {} are unknown, because it has not reconnected to the new leader", agent_name(agent))
    }));
    let report = Report { agents, moves, notes };
    report.print(json)?;
    Ok(if report.stranded() == 0 { ExitCode::SUCCESS } else { ExitCode::from(kit::exit::FAILED) })
}

async fn rehearse(operator: &mut Operator, request: &v1::RehearseWithoutRequest) -> Result<Vec<v1::Move>> {
    let call = |channel| async move { client(channel).rehearse_without(request.clone()).await.map_err(explain_age) };
    Ok(operator.call(call).await?.moves)
}

/// The master's refusal, if the caller may not do dry runs at all.
async fn refusal(operator: &mut Operator) -> Option<anyhow::Error> {
    let error = rehearse(operator, &v1::RehearseWithoutRequest::default()).await.err()?;
    matches!(error.downcast_ref(), Some(OperatorError::Refused(Refusal::Unauthorized(_)))).then_some(error)
}
