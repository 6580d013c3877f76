//! `proffer maintenance`: schedules, shows and cancels maintenance windows of agents.

use crate::{
    dry_run,
    inspect::lists::agents::{condition, unavailability},
    lookup::{agent_ids, agent_name, agent_names, find_agents},
    master_option::MasterOption,
    output::{Listed, Output},
    usage,
};
use anyhow::Result;
use clap::{Args, Subcommand};
use proffer_client::datetime;
use proffer_framework::operator::v1;
use serde_json::{Value, json};
use std::{
    process::ExitCode,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// What `maintenance` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Schedule maintenance. The master drains the agents at the start and reactivates them at the end. Jobs start only
    /// where they can end before it.
    Schedule(Schedule),
    /// List scheduled maintenance.
    #[command(name = "list", alias = "show")]
    Show(Show),
    /// Cancel scheduled maintenance, or end it early.
    #[command(aliases = ["rm", "remove"])]
    Cancel(Cancel),
}

/// What `maintenance schedule` takes.
#[derive(Debug, Args)]
struct Schedule {
    #[command(flatten)]
    master: MasterOption,
    /// Start: 2030-12-01T02:00:00 in the local time zone, or 2030-12-01T02:00:00Z. Default: now.
    #[arg(long, value_name = "DATE", value_parser = start, conflicts_with = "within")]
    start: Option<SystemTime>,
    /// Start after this delay.
    #[arg(long = "in", value_name = "TIME", value_parser = humantime::parse_duration)]
    within: Option<Duration>,
    /// Duration. Default: until you cancel the maintenance or reactivate the agent.
    #[arg(long = "for", value_name = "TIME", value_parser = humantime::parse_duration)]
    duration: Option<Duration>,
    /// The agents, by id or hostname.
    #[arg(required = true, value_name = "AGENT")]
    agents: Vec<String>,
}

/// What `maintenance list` takes.
#[derive(Debug, Args)]
struct Show {
    #[command(flatten)]
    master: MasterOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// What `maintenance cancel` takes.
#[derive(Debug, Args)]
struct Cancel {
    #[command(flatten)]
    master: MasterOption,
    /// The agents, by id or hostname.
    #[arg(required = true, value_name = "AGENT")]
    agents: Vec<String>,
}

/// An agent with something planned.
struct Planned {
    agent: v1::AgentRecord,
    unavailability: v1::Unavailability,
}

impl Listed for Planned {
    const COLUMNS: &'static [&'static str] = &["agent", "hostname", "start", "end", "state"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.agent.id.clone(),
            hostname(&self.agent),
            datetime::show(self.unavailability.start_ms),
            self.unavailability.end_ms.map_or_else(|| "-".to_owned(), datetime::show),
            condition(&self.agent),
        ]
    }

    fn json(&self) -> Value {
        json!({
            "agent_id": self.agent.id, "hostname": hostname(&self.agent), "state": condition(&self.agent),
            "unavailability": unavailability(self.unavailability),
        })
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::Schedule(options) => schedule(options).await?,
        Action::Show(options) => show(options).await?,
        Action::Cancel(options) => {
            let mut operator = options.master.operator();
            let agents = find_agents(&mut operator, &options.agents).await?;
            operator.cancel_maintenance(&agent_ids(&agents)).await?;
            let now = SystemTime::now();
            agents.iter().for_each(|agent| eprintln!("{}", cancelled(agent, milliseconds(now))));
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn schedule(options: Schedule) -> Result<()> {
    let now = SystemTime::now();
    let planned = plan(now, options.start, options.within, options.duration)?;
    let mut operator = options.master.operator();
    let agents = find_agents(&mut operator, &options.agents).await?;
    let when = if planned.start_ms > milliseconds(now) { "if the maintenance began now, " } else { "" };
    dry_run::warn(&mut operator, &agents, false, when).await;
    let request = v1::ScheduleMaintenanceRequest { agent_ids: agent_ids(&agents), unavailability: Some(planned) };
    operator.schedule_maintenance(request).await?;
    let end = planned.end_ms.map_or_else(String::new, |end| format!(" until {}", datetime::show(end)));
    eprintln!("maintenance of {} is planned from {}{end}", agent_names(&agents), datetime::show(planned.start_ms));
    Ok(())
}

/// The result of cancelling an agent's maintenance, of which `agent` is the state before.
fn cancelled(agent: &v1::AgentRecord, now: u64) -> String {
    let name = agent_name(agent);
    match agent.unavailability {
        None => format!("{name} had no maintenance planned; nothing changed"),
        Some(planned) if planned.start_ms <= now => {
            format!("the maintenance of {name} has ended; the agent is back in service")
        }
        Some(planned) => format!("the maintenance of {name} from {} is cancelled", datetime::show(planned.start_ms)),
    }
}

async fn show(options: Show) -> Result<()> {
    let agents = options.master.operator().agents().await?;
    let planned: Vec<Planned> = agents
        .into_iter()
        .filter_map(|agent| agent.unavailability.map(|unavailability| Planned { agent, unavailability }))
        .collect();
    Ok(Output::new(options.json).list(&planned)?)
}

/// What is planned, if it is not over already.
fn plan(
    now: SystemTime,
    start: Option<SystemTime>,
    within: Option<Duration>,
    duration: Option<Duration>,
) -> Result<v1::Unavailability> {
    let too_far = || usage("maintenance: the date is too far in the future; choose an earlier one");
    let start = start.or(now.checked_add(within.unwrap_or_default())).ok_or_else(too_far)?;
    let end = duration.map(|duration| start.checked_add(duration).ok_or_else(too_far)).transpose()?;
    if duration.is_some_and(|duration| duration < Duration::from_millis(1)) {
        return Err(usage("--for: must be at least 1ms; leave it out for maintenance without an end"));
    }
    if let Some(end) = end.filter(|end| *end <= now) {
        return Err(usage(format!(
            "--start: this maintenance is in the past; it would have ended at {}",
            datetime::show(milliseconds(end))
        )));
    }
    Ok(v1::Unavailability { start_ms: milliseconds(start), end_ms: end.map(milliseconds) })
}

fn milliseconds(time: SystemTime) -> u64 {
    u64::try_from(time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}

fn start(text: &str) -> Result<SystemTime, String> {
    let wrong = || "is not a date; use the form 2030-12-01T02:00:00 (local time) or 2030-12-01T02:00:00Z".to_owned();
    datetime::parse(text).map(|start| UNIX_EPOCH + Duration::from_millis(start)).ok_or_else(wrong)
}

fn hostname(agent: &v1::AgentRecord) -> String {
    agent.info.as_ref().map(|info| info.hostname.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_over_or_takes_no_time_is_not_planned() {
        let now = UNIX_EPOCH + Duration::from_secs(1_000_000);
        let second = Duration::from_secs(1);
        let planned = plan(now, None, Some(second), Some(second * 2)).unwrap();
        assert_eq!((planned.start_ms, planned.end_ms), (1_000_001_000, Some(1_000_003_000)));
        assert_eq!(plan(now, Some(now - second), None, None).unwrap().end_ms, None, "it has begun and does not end");
        let over = plan(now, Some(now - second * 2), None, Some(second)).unwrap_err().to_string();
        assert_eq!(
            over,
            format!("--start: this maintenance is in the past; it would have ended at {}", datetime::show(999_999_000))
        );
        assert!(plan(now, None, None, Some(Duration::ZERO)).unwrap_err().to_string().starts_with("--for: "));
    }

    #[test]
    fn what_was_cancelled_is_said() {
        let info = Some(v1::AgentInfo { hostname: "a3".to_owned(), ..v1::AgentInfo::default() });
        let agent = |start_ms: Option<u64>| v1::AgentRecord {
            id: "A2-3".to_owned(),
            info: info.clone(),
            unavailability: start_ms.map(|start_ms| v1::Unavailability { start_ms, end_ms: None }),
            ..v1::AgentRecord::default()
        };
        assert_eq!(cancelled(&agent(None), 5), "a3 (A2-3) had no maintenance planned; nothing changed");
        let planned = cancelled(&agent(Some(9_000)), 5);
        let start = datetime::show(9_000);
        assert_eq!(planned, format!("the maintenance of a3 (A2-3) from {start} is cancelled"));
        assert!(cancelled(&agent(Some(5)), 5).starts_with("the maintenance of a3 (A2-3) has ended"));
    }
}
