//! `proffer job wait`.

use super::target::{Target, find_job};
use crate::{interrupts::Interrupts, output, usage};
use anyhow::Result;
use batch_api::{
    End, JobDetail, Outcome, RunDetail,
    listing::{self, Listing, Selection, State},
};
use batch_commands::{BatchClient, BatchOption, Refusal, with_reasons};
use clap::Args;
use proffer_client::outage::Outage;
use reqwest::Method;
use std::{process::ExitCode, time::Duration};
use tokio::time::sleep;

const COMPLETED: &str = "COMPLETED";

/// The time between two questions, where the framework does not announce the end.
const POLL: Duration = Duration::from_millis(300);

/// What `job wait` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    /// The job, by name or number. For parts of an array, write 12_3 or 12_1-5.
    #[arg(value_name = "JOB")]
    job: String,
}

pub(super) async fn run(Options { batch, job }: Options) -> Result<ExitCode> {
    let client = batch.client()?;
    let target = find_job(&client, &job).await?;
    until_over(&client, &target).await
}

/// Waits until a job, or the named part of its array, has ended. Ctrl-C ends the waiting, not the job.
pub(super) async fn until_over(client: &BatchClient, target: &Target) -> Result<ExitCode> {
    with_reasons(client, target.job, Some("proffer"), Box::pin(watch(client, target))).await
}

async fn watch(client: &BatchClient, target: &Target) -> Result<ExitCode> {
    let mut interrupts = Interrupts::listen()?;
    let mut seen = false;
    let mut outage = Outage::unlimited();
    loop {
        match ended(client, target).await {
            Ok(Some(detail)) => return report(target, detail),
            Ok(None) => {
                seen = true;
                outage.end();
            }
            Err(error) if seen && error.is_passing() => output::outage::report(&mut outage, "the batch framework"),
            Err(error) => return Err(error.into()),
        }
        let news = async {
            // The framework only announces the end of a whole job.
            if target.elements.is_some() || client.progress(target.job, "over").await.is_err() {
                sleep(POLL).await;
            }
        };
        tokio::select! {
            () = news => {}
            () = interrupts.next() => {
                eprintln!("proffer: job {target} continues; `proffer job cancel {target}` cancels it");
                return Ok(ExitCode::from(130));
            }
        }
    }
}

/// The job with its runs, if nothing of the target waits or runs any more.
async fn ended(client: &BatchClient, target: &Target) -> Result<Option<JobDetail>, Refusal> {
    let number = target.job.to_string();
    if target.elements.is_none() {
        let detail: JobDetail = client.get(&[&number], &[("brief", "true".to_owned())]).await?;
        return Ok(detail.job.ended_ms.is_some().then_some(detail));
    }
    let jobs = vec![listing::Target { number: target.job, elements: target.elements.clone() }];
    let live = Selection { jobs, states: Some(State::LIVE.to_vec()), ..Selection::default() };
    let body = serde_json::to_value(live).unwrap_or_default();
    let listing: Listing = client.ask(Method::POST, &["listing"], &[], Some(&body)).await?;
    if !listing.rows.is_empty() {
        return Ok(None);
    }
    client.get(&[&number], &[]).await.map(Some)
}

/// Prints how the target has ended. Returns the exit code of its first failed run, or 1 if it has failed otherwise.
fn report(target: &Target, mut detail: JobDetail) -> Result<ExitCode> {
    if let Some(mistake) = target.missing_part(&detail) {
        return Err(usage(mistake));
    }
    let mut state = detail.job.state.clone();
    let mut why = detail.job.why.take();
    if let Some((elements, array)) = target.elements.as_ref().zip(detail.spec.array.as_ref()) {
        detail.runs.retain(|run| elements.has(run.index));
        state = state_of_part(&detail.runs, array.indices().filter(|index| elements.has(*index)).count());
        why = None;
    }
    let is_completed = state == COMPLETED;
    let mut ends = detail.runs.iter().filter_map(|run| run.end.as_ref());
    let failure = ends.find(|end| !is_completed && end.outcome.name() == state).map(End::describe);
    let why = why.or(failure).map(|why| format!(" ({why})")).unwrap_or_default();
    eprintln!("job {target}: {state}{why}");
    if is_completed {
        return Ok(ExitCode::SUCCESS);
    }
    let codes = detail.runs.iter().filter_map(|run| run.end.as_ref()?.exit_code);
    let code = codes.filter(|code| *code != 0).find_map(|code| u8::try_from(code).ok());
    Ok(ExitCode::from(code.unwrap_or(1)))
}

/// The outcome of some ended elements. An element has no run if it was cancelled before its start.
fn state_of_part(runs: &[RunDetail], elements: usize) -> String {
    match runs.iter().find(|run| run.state != COMPLETED) {
        Some(run) => run.state.clone(),
        None if runs.len() < elements => Outcome::Cancelled.name().to_owned(),
        None => COMPLETED.to_owned(),
    }
}
