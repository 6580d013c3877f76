//! `proffer job wait`.

use super::target::find_job;
use crate::{interrupts::Interrupts, output};
use anyhow::Result;
use batch_api::{End, JobDetail, JobId};
use batch_commands::{BatchClient, BatchOption, with_reasons};
use clap::Args;
use proffer_client::outage::Outage;
use std::{process::ExitCode, time::Duration};
use tokio::time::sleep;

/// Poll interval for a framework that is away, or too old to announce the end of a job.
const POLL: Duration = Duration::from_millis(300);

/// What `job wait` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    /// The job, by number or name.
    #[arg(value_name = "JOB")]
    job: String,
}

pub(super) async fn run(Options { batch, job }: Options) -> Result<ExitCode> {
    let client = batch.client()?;
    let job = find_job(&client, &job).await?;
    until_over(&client, job.job).await
}

/// Waits until a job is over. Ctrl-C ends the waiting, not the job.
pub(super) async fn until_over(client: &BatchClient, job: JobId) -> Result<ExitCode> {
    with_reasons(client, job, Some("proffer"), Box::pin(watch(client, job))).await
}

async fn watch(client: &BatchClient, job: JobId) -> Result<ExitCode> {
    let mut interrupts = Interrupts::listen()?;
    let mut seen = false;
    let mut outage = Outage::unlimited();
    loop {
        match client.get::<JobDetail>(&[&job.to_string()], &[("brief", "true".to_owned())]).await {
            Ok(detail) if detail.job.ended_ms.is_some() => return Ok(report(&detail)),
            Ok(_) => {
                seen = true;
                outage.end();
            }
            Err(error) if seen && error.is_passing() => output::outage::report(&mut outage, "the batch framework"),
            Err(error) => return Err(error.into()),
        }
        let news = async {
            if client.progress(job, "over").await.is_err() {
                sleep(POLL).await;
            }
        };
        tokio::select! {
            () = news => {}
            () = interrupts.next() => {
                eprintln!("proffer: job {job} continues; `proffer job cancel {job}` cancels it");
                return Ok(ExitCode::from(130));
            }
        }
    }
}

/// How it ended: its exit code, that of its first run that failed, or 1 if it ended otherwise.
fn report(detail: &JobDetail) -> ExitCode {
    let job = &detail.job;
    let is_completed = job.state == "COMPLETED";
    let mut ends = detail.runs.iter().filter_map(|run| run.end.as_ref());
    let failure = ends.find(|end| !is_completed && end.outcome.name() == job.state).map(End::describe);
    let why = job.why.clone().or(failure).map(|why| format!(" ({why})")).unwrap_or_default();
    eprintln!("job {}: {}{why}", job.id, job.state);
    if is_completed {
        return ExitCode::SUCCESS;
    }
    let codes = detail.runs.iter().filter_map(|run| run.end.as_ref()?.exit_code);
    let code = codes.filter(|code| *code != 0).find_map(|code| u8::try_from(code).ok());
    ExitCode::from(code.unwrap_or(1))
}
