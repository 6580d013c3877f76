//! `proffer job show`.

use super::target::find_job;
use crate::output::{self, Output, ago};
use anyhow::Result;
use batch_api::{End, JobDetail, RunDetail};
use batch_commands::{BatchClient, BatchOption};
use clap::Args;
use proffer_client::{api_address::ApiAddress, datetime};
use std::{collections::BTreeSet, fmt::Write, process::ExitCode};

/// So many runs of an array are shown one by one.
const RUNS_MAX: usize = 20;

/// What `job show` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The job, by name or number. For parts of an array, write 12_3 or 12_1-5.
    #[arg(value_name = "JOB")]
    job: String,
}

pub(super) async fn run(Options { batch, json, job }: Options) -> Result<ExitCode> {
    let client = batch.client()?;
    let job = find_job(&client, &job).await?;
    let mut detail: JobDetail = client.get(&[&job.job.to_string()], &[]).await?;
    if let Some(elements) = &job.elements {
        detail.runs.retain(|run| elements.has(run.index));
    }
    if json {
        Output::new(true).value(&serde_json::to_value(&detail)?)?;
    } else {
        output::text(&describe(&detail))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The job of this number or name at a batch framework, for people and for programs.
pub(crate) async fn describe_at(address: ApiAddress, job: &str) -> Result<(String, serde_json::Value)> {
    let client = BatchClient::at(address)?;
    let number = find_job(&client, job).await?.job.to_string();
    let detail: JobDetail = client.get(&[&number], &[]).await?;
    Ok((describe(&detail), serde_json::to_value(&detail)?))
}

/// Whether the job with this number has not ended, or its framework is away and cannot tell.
pub(crate) async fn may_continue(url: &str, number: &str) -> bool {
    let Some(client) = url.parse().ok().and_then(|address| BatchClient::at(address).ok()) else { return false };
    let detail = client.get::<JobDetail>(&[number], &[]).await;
    detail.map_or_else(|refusal| refusal.is_passing(), |detail| detail.job.ended_ms.is_none())
}

/// A job for people.
fn describe(detail: &JobDetail) -> String {
    let job = &detail.job;
    let spec = &detail.spec;
    let mut text = format!("job {} {:?} of {}: {}", job.id, job.name, job.user, job.state);
    let mut line = |name: &str, value: String| {
        let _ = write!(text, "\n  {name:<10} {value}");
    };
    if let Some(why) = &job.why {
        line(if job.ended_ms.is_some() || job.elements.waiting() == 0 { "why" } else { "waits" }, why.clone());
    }
    if let Some(restarts) = job.restarts() {
        line("restarts", restarts);
    }
    if let Some(begin) = spec.begin_ms.filter(|_| job.begun_ms.is_none() && job.ended_ms.is_none()) {
        line("begins", format!("{} at the earliest", datetime::show(begin)));
    }
    let tasks = if spec.tasks() > 1 { format!(", {} tasks that start together", spec.tasks()) } else { String::new() };
    line("needs", format!("{}{tasks}", spec.resources()));
    spec.strategy.into_iter().for_each(|strategy| line("strategy", strategy.0.to_string()));
    let names = [
        ("partition", spec.partition()),
        ("account", spec.account()),
        ("qos", spec.qos()),
        ("reserved", spec.reservation()),
    ];
    for (kind, name) in names {
        name.into_iter().for_each(|name| line(kind, name.escape_debug().to_string()));
    }
    line("submitted", format!("{} ago, with priority {}", ago(job.submitted_ms), job.priority));
    if let Some(array) = &spec.array {
        let tally = job.elements;
        let failed = tally.over() - tally.completed - tally.cancelled;
        let failed = if failed > 0 { format!(", {failed} failed") } else { String::new() };
        let counts = format!("{} of {} ended{failed}, {} running", tally.over(), tally.total, tally.active);
        line("array", format!("{array}: {counts}"));
    }
    for run in detail.runs.iter().take(RUNS_MAX) {
        let name = if spec.array.is_some() { format!("{}_{}", job.id, run.index) } else { "run".to_owned() };
        line(&name, describe_run(run));
    }
    if detail.runs.len() > RUNS_MAX {
        line("...", format!("{} more; --json shows all", detail.runs.len() - RUNS_MAX));
    }
    text
}

fn describe_run(run: &RunDetail) -> String {
    let hosts: BTreeSet<&str> = run.tasks.iter().map(|task| task.host.as_str()).collect();
    let mut text = run.state.clone();
    if !hosts.is_empty() {
        let _ = write!(text, " on {}", hosts.into_iter().collect::<Vec<_>>().join(", "));
    }
    if run.attempt > 1 {
        let _ = write!(text, ", attempt {}", run.attempt);
    }
    if let Some(End { at_ms, exit_code, signal, message, .. }) = &run.end {
        let _ = write!(text, ", {} s", at_ms.saturating_sub(run.begun_ms) / 1000);
        match (exit_code, signal) {
            (_, Some(signal)) => drop(write!(text, ", signal {signal}")),
            (Some(code), None) => drop(write!(text, ", exit code {code}")),
            (None, None) => {}
        }
        if !message.is_empty() {
            let _ = write!(text, ": {message}");
        }
    }
    text
}
