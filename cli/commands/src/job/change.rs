//! Changing jobs that were submitted.

use super::target::find_job;
use anyhow::Result;
use batch_api::Changed;
use batch_commands::BatchOption;
use clap::Args;
use reqwest::Method;
use std::process::ExitCode;

/// Jobs that something is done to.
#[derive(Debug, Args)]
pub(crate) struct Targets {
    #[command(flatten)]
    batch: BatchOption,
    /// Jobs, by name or number. For parts of an array, write 12_3 or 12_1-5.
    #[arg(required = true, value_name = "JOB")]
    jobs: Vec<String>,
}

/// What `job priority` takes.
#[derive(Debug, Args)]
pub(crate) struct Priority {
    #[command(flatten)]
    batch: BatchOption,
    /// The job, by number or name.
    #[arg(value_name = "JOB")]
    job: String,
    /// New priority. Higher priorities start first.
    #[arg(allow_negative_numbers = true)]
    priority: i32,
}

#[derive(Clone, Copy)]
enum Action {
    Cancel,
    Hold,
    Release,
    Requeue,
}

pub(super) async fn cancel(targets: Targets) -> Result<ExitCode> {
    each(&targets, Action::Cancel, "cancelled").await
}

pub(super) async fn hold(targets: Targets) -> Result<ExitCode> {
    each(&targets, Action::Hold, "held").await
}

pub(super) async fn release(targets: Targets) -> Result<ExitCode> {
    each(&targets, Action::Release, "released").await
}

pub(super) async fn requeue(targets: Targets) -> Result<ExitCode> {
    each(&targets, Action::Requeue, "requeued").await
}

pub(super) async fn prioritise(Priority { batch, job, priority }: Priority) -> Result<ExitCode> {
    let query = [("value", priority.to_string())];
    let client = batch.client()?;
    let id = find_job(&client, &job).await?.job.to_string();
    client.ask::<Changed>(Method::POST, &[&id, "priority"], &query, None).await?;
    eprintln!("job {id} has priority {priority}");
    Ok(ExitCode::SUCCESS)
}

/// Does something to each job.
async fn each(targets: &Targets, action: Action, done: &str) -> Result<ExitCode> {
    let client = targets.batch.client()?;
    let mut found = Vec::new();
    for name in &targets.jobs {
        found.push(find_job(&client, name).await?);
    }
    for target in &found {
        let id = target.job.to_string();
        let query: Vec<(&str, String)> =
            target.elements.iter().map(|elements| ("elements", elements.to_string())).collect();
        let answer: Changed = match action {
            Action::Cancel => client.ask(Method::DELETE, &[&id], &query, None).await?,
            Action::Requeue => client.ask(Method::POST, &[&id, "requeue"], &query, None).await?,
            Action::Hold | Action::Release => {
                client.hold(target.job, target.elements.as_ref(), matches!(action, Action::Hold)).await?
            }
        };
        if answer.elements == 0 {
            eprintln!("job {target}: nothing is left to be {done}");
        } else {
            eprintln!("job {target} is {done}");
        }
    }
    Ok(ExitCode::SUCCESS)
}
