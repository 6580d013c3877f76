//! `proffer agent list`, `drain`, `deactivate`, `reactivate` and `gone`.

use super::{
    reservation::{self, Reserve, Unreserve},
    reservation_list,
};
use crate::{
    dry_run,
    inspect::lists::{ListOptions, agents},
    lookup::{agent_ids, agent_name, agent_names, find_agents},
    master_option::MasterOption,
    volume::confirm::Confirmation,
};
use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use proffer_framework::operator::{Operator, v1};
use std::{process::ExitCode, time::Duration};
use tokio::time::timeout;

/// How often to check whether agents are drained without an event about them.
const REFRESH: Duration = Duration::from_secs(10);

/// What is done to agents.
#[derive(Debug, Subcommand)]
#[expect(private_interfaces, reason = "the binary only parses an action and runs it")]
pub enum Action {
    /// List the agents.
    List(ListOptions),
    /// Stop offering agents' resources and move their tasks elsewhere.
    Drain(Drain),
    /// Stop offering agents' resources. Their tasks keep running.
    Deactivate(Named),
    /// Put agents back into service.
    Reactivate(Named),
    /// Reserve resources of an agent for a role, with persistent volumes.
    Reserve(Reserve),
    /// List reservations with their owners, resources and volumes.
    Reservations(reservation_list::Options),
    /// Remove a reservation and destroy the data of its volumes.
    Unreserve(Unreserve),
    /// Remove agents permanently and report their tasks as gone. Their persistent volumes don't move.
    Gone(Gone),
}

/// Agents.
#[derive(Debug, Args)]
pub(crate) struct Named {
    #[command(flatten)]
    master: MasterOption,
    /// The agents, by id or hostname.
    #[arg(required = true, value_name = "AGENT")]
    agents: Vec<String>,
}

/// What `agent gone` takes.
#[derive(Debug, Args)]
pub(crate) struct Gone {
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// What `agent drain` takes.
#[derive(Debug, Args)]
pub(crate) struct Drain {
    #[command(flatten)]
    named: Named,
    /// Maximum time per task to drain and stop. Default: the task's own setting.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    max_grace: Option<Duration>,
    /// Kill the remaining tasks after this time. Default: no deadline.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    deadline: Option<Duration>,
    /// Let running jobs and run-once apps finish instead of stopping them. Services still move, and the deadline still
    /// holds.
    #[arg(long)]
    let_jobs_finish: bool,
    /// Remove the agents permanently after the drain.
    #[arg(long)]
    mark_gone: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    /// Wait until no task runs on the agents.
    #[arg(long)]
    wait: bool,
    /// Print where the tasks would move, but don't drain. Exits with 1 if a task would fit nowhere.
    #[arg(long)]
    dry_run: bool,
    /// Print the dry run as JSON.
    #[arg(long, requires = "dry_run")]
    json: bool,
}

pub async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::List(list) => return agents::run(list).await,
        Action::Drain(Drain { named, dry_run: true, json, let_jobs_finish, .. }) => {
            return dry_run::without(&named.master, &named.agents, let_jobs_finish, json).await;
        }
        Action::Drain(drain) => drain_all(drain).await?,
        Action::Deactivate(named) => {
            let mut operator = named.master.operator();
            for agent in find_agents(&mut operator, &named.agents).await? {
                operator.deactivate_agent(&agent.id).await?;
                eprintln!("agent {} is deactivated; its tasks keep running", agent_name(&agent));
            }
        }
        Action::Reactivate(named) => {
            let mut operator = named.master.operator();
            for agent in find_agents(&mut operator, &named.agents).await? {
                operator.reactivate_agent(&agent.id).await?;
                let when = if agent.state() == v1::AgentState::Connected { "" } else { " once it is connected" };
                eprintln!("agent {} is back in service{when}", agent_name(&agent));
            }
        }
        Action::Reserve(reserve) => reservation::reserve(reserve).await?,
        Action::Reservations(options) => reservation_list::run(options).await?,
        Action::Unreserve(unreserve) => reservation::unreserve(unreserve).await?,
        Action::Gone(Gone { named, confirmation }) => {
            let mut operator = named.master.operator();
            let agents = find_agents(&mut operator, &named.agents).await?;
            confirmation.before_marking_gone(&mut operator, &agents).await?;
            for agent in agents {
                operator.mark_agent_gone(&agent.id).await?;
                eprintln!("agent {} is marked gone, and its tasks are reported as gone", agent_name(&agent));
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn drain_all(drain: Drain) -> Result<()> {
    let mut operator = drain.named.master.operator();
    let agents = find_agents(&mut operator, &drain.named.agents).await?;
    dry_run::warn(&mut operator, &agents, drain.let_jobs_finish, "").await;
    if drain.mark_gone {
        drain.confirmation.before_marking_gone(&mut operator, &agents).await?;
    }
    for agent in &agents {
        let request = v1::DrainAgentRequest {
            agent_id: agent.id.clone(),
            max_grace_ms: drain.max_grace.map(milliseconds),
            deadline_ms: drain.deadline.map(milliseconds),
            mark_gone: drain.mark_gone,
        };
        match drain.let_jobs_finish {
            true => operator.drain_agent_after_jobs(request).await?,
            false => operator.drain_agent(request).await?,
        }
        let when = if agent.state() == v1::AgentState::Connected { "" } else { " as soon as it is connected" };
        eprintln!("agent {} will be drained{when}", agent_name(agent));
    }
    if drain.wait {
        wait(&mut operator, &agent_ids(&agents)).await?;
        eprintln!("no task runs on {}", agent_names(&agents));
    }
    Ok(())
}

/// Waits until nothing runs on the agents.
async fn wait(operator: &mut Operator, agents: &[String]) -> Result<()> {
    loop {
        let mut changes = operator.watch(&[v1::WatchKind::Agents]).await?;
        loop {
            if are_drained(&operator.agents().await?, agents)? {
                return Ok(());
            }
            match timeout(REFRESH, changes.message()).await {
                Ok(Ok(Some(_))) | Err(_) => {}
                Ok(Ok(None) | Err(_)) => break,
            }
        }
    }
}

/// Whether nothing runs on any of these; an error if one is not drained any more.
fn are_drained(listed: &[v1::AgentRecord], agents: &[String]) -> Result<bool> {
    let mut all = true;
    for id in agents {
        let Some(agent) = listed.iter().find(|agent| agent.id == *id) else {
            bail!("the master no longer knows agent {id}, so its tasks may still run");
        };
        match (agent.state(), agent.duty()) {
            (v1::AgentState::Gone, _) | (_, v1::AgentDuty::Drained) => {}
            (_, v1::AgentDuty::Draining) => all = false,
            _ => bail!("agent {} was reactivated before its drain finished", agent.id),
        }
    }
    Ok(all)
}

/// As the wire has it.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_waited_for_all_and_not_for_those_given_back() {
        let agent = |id: &str, duty: v1::AgentDuty, state: v1::AgentState| v1::AgentRecord {
            id: id.to_owned(),
            duty: duty.into(),
            state: state.into(),
            ..v1::AgentRecord::default()
        };
        let here = v1::AgentState::Connected;
        let gone = v1::AgentState::Gone;
        let names = ["A1".to_owned(), "A2".to_owned()];
        let with = |duty| [agent("A1", duty, here), agent("A2", v1::AgentDuty::Active, gone)];
        assert!(!are_drained(&with(v1::AgentDuty::Draining), &names).unwrap());
        assert!(are_drained(&with(v1::AgentDuty::Drained), &names).unwrap());
        assert!(are_drained(&[], &names).is_err());
        let error = are_drained(&with(v1::AgentDuty::Active), &names).unwrap_err().to_string();
        assert_eq!(error, "agent A1 was reactivated before its drain finished");
    }
}
