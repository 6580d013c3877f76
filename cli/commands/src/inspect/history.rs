//! `proffer history`: lists the events of one object or of the whole cluster.

use crate::{
    lookup::history,
    master_option::MasterOption,
    output::{self, Output},
    usage,
};
use anyhow::Result;
use clap::Args;
use proffer_client::{datetime, printable};
use proffer_framework::operator::{Operator, v1};
use serde_json::{Value, json};
use std::process::ExitCode;

/// Longer summaries and output lines are cut.
const LINE_CHARACTERS_MAX: usize = 500;

/// The kinds of events that Proffer records. Other frameworks may record their own.
const KINDS: &[&str] = &[
    "task_ended",
    "task_unreachable",
    "agent_state",
    "framework_state",
    "leader_elected",
    "registry_restored",
    "action",
    "events_lost",
    "deployment_started",
    "deployment_finished",
    "deployment_rolled_back",
    "deployment_failed",
    "deployment_replaced",
    "app_scaled",
    "job_submitted",
    "job_started",
    "job_retried",
    "job_requeued",
    "job_ended",
];

/// What `history` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// A task, app, pod, agent, job or framework, by id or name. It may have ended or been removed. Default: everything.
    #[arg(value_name = "OBJECT")]
    subject: Option<String>,
    /// Start of the period: yesterday, today, 2h, 2030-12-01 or 2030-12-01T02:00.
    #[arg(long, value_name = "TIME", value_parser = time)]
    since: Option<u64>,
    /// End of the period.
    #[arg(long, value_name = "TIME", value_parser = time)]
    until: Option<u64>,
    /// Show only failures.
    #[arg(long)]
    failed: bool,
    /// Show only events of these kinds, such as task_ended, agent_state, leader_elected or action.
    #[arg(long = "kind", value_name = "KIND", value_delimiter = ',')]
    kinds: Vec<String>,
    /// Maximum number of events. The latest ones are shown.
    #[arg(short = 'n', long, default_value_t = 100, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    limit: u32,
    /// Print JSON, with all details and the output of every task.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    master: MasterOption,
}

fn time(text: &str) -> Result<u64, String> {
    datetime::parse_past(text)
        .ok_or_else(|| "write yesterday, today, a time such as 2h, or 2030-12-01T02:00".to_owned())
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    if options.since.zip(options.until).is_some_and(|(since, until)| since > until) {
        return Err(usage("--since is later than --until".to_owned()));
    }
    let mut operator = options.master.operator();
    let mut kinds = Vec::new();
    for text in &options.kinds {
        kinds.push(kind(&mut operator, text.trim()).await?);
    }
    let subject = match &options.subject {
        Some(name) => Some(history::find_subject(&mut operator, name).await?),
        None => None,
    };
    let request = v1::ListEventsRequest {
        subject,
        since_ms: options.since,
        until_ms: options.until,
        kinds,
        failures_only: options.failed,
        ..v1::ListEventsRequest::default()
    };
    // One more tells whether older events exist.
    let mut events = latest(&mut operator, request, options.limit as usize + 1).await?;
    if events.len() > options.limit as usize {
        events.truncate(options.limit as usize);
        eprintln!("proffer: older events are left out; show them with -n or --until");
    }
    events.reverse();
    let is_one_task = options.subject.is_some() && events.windows(2).all(|pair| main_id(&pair[0]) == main_id(&pair[1]));
    if options.json {
        Output::new(true).value(&events.iter().map(as_json).collect())?;
    } else if events.is_empty() {
        output::text("no events")?;
    } else {
        events.iter().try_for_each(|event| output::text(&describe(event, is_one_task)))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The kind that a text means: one of Proffer's in any letter case, or one that the history has.
async fn kind(operator: &mut Operator, text: &str) -> Result<String> {
    let usual = text.to_lowercase().replace('-', "_");
    if KINDS.contains(&usual.as_str()) {
        return Ok(usual);
    }
    let request = v1::ListEventsRequest { kinds: vec![text.to_owned()], ..v1::ListEventsRequest::default() };
    if latest(operator, request, 1).await?.is_empty() {
        return Err(usage(format!("--kind: there is no kind {text:?}; use one of {}", KINDS.join(", "))));
    }
    Ok(text.to_owned())
}

/// At least `count` events if there are so many, the newest first.
async fn latest(
    operator: &mut Operator,
    mut request: v1::ListEventsRequest,
    count: usize,
) -> Result<Vec<v1::HistoryEvent>> {
    let mut events = Vec::new();
    loop {
        request.limit = u32::try_from(count - events.len()).unwrap_or(u32::MAX);
        let page = history::events(operator, &request).await?;
        events.extend(page.events);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() || events.len() >= count {
            return Ok(events);
        }
    }
}

fn main_id(event: &v1::HistoryEvent) -> Option<&str> {
    event.subjects.first().map(|subject| subject.id.as_str())
}

/// One line, and below it the task's last output if it failed or if `with_output` says so.
fn describe(event: &v1::HistoryEvent, with_output: bool) -> String {
    let is_named = event.principal.is_empty() || event.summary.contains(&event.principal);
    let by = if is_named { String::new() } else { format!(" (by {})", event.principal) };
    let line = |text: &str| printable::line(text, LINE_CHARACTERS_MAX).into_owned();
    let head = format!("{}  {}{}", datetime::show(event.time_ms), line(&event.summary), line(&by));
    let output = event.output.lines().filter(|_| event.is_failure || with_output);
    output.fold(head, |text, output| format!("{text}\n    | {}", line(&output.replace('\t', "    "))))
}

fn as_json(event: &v1::HistoryEvent) -> Value {
    let v1::HistoryEvent { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output } =
        event;
    let subject = |v1::Subject { kind, id, framework_id, name }: &v1::Subject| json!({ "kind": kind, "id": id, "framework_id": framework_id, "name": name });
    json!({
        "id": id, "time": datetime::show(*time_ms), "time_ms": time_ms, "kind": kind, "summary": summary,
        "subjects": subjects.iter().map(subject).collect::<Vec<_>>(), "is_failure": is_failure, "principal": principal,
        "owner": owner, "details": details, "output": output,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kinds_are_those_of_the_manual() {
        let page = include_str!("../../../../docs/reference/operate/history.md");
        let tables = page.split("| Kind | Recorded when |\n").skip(1);
        let rows = tables.flat_map(|table| table.lines().take_while(|line| line.starts_with('|')));
        assert_eq!(rows.filter_map(|row| row.split('`').nth(1)).collect::<Vec<_>>(), KINDS);
    }
}
