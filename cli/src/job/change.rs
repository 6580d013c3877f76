//! Changing jobs that were submitted.

use super::target::{Target, find_job};
use crate::usage;
use anyhow::Result;
use batch_commands::BatchOption;
use clap::Args;
use reqwest::Method;
use serde_json::Value;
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

pub(super) async fn cancel(targets: Targets) -> Result<ExitCode> {
    each(&targets, Method::DELETE, None, "cancelled", false).await
}

pub(super) async fn hold(targets: Targets) -> Result<ExitCode> {
    each(&targets, Method::POST, Some("hold"), "held", true).await
}

pub(super) async fn release(targets: Targets) -> Result<ExitCode> {
    each(&targets, Method::POST, Some("release"), "released", true).await
}

/// Whether a job may begin is said of all of it.
fn whole(targets: &[Target]) -> Result<()> {
    match targets.iter().find(|target| target.elements.is_some()) {
        Some(part) => Err(usage(format!("{part}: only whole jobs can be held or released; use job {}", part.job))),
        None => Ok(()),
    }
}

pub(super) async fn requeue(targets: Targets) -> Result<ExitCode> {
    each(&targets, Method::POST, Some("requeue"), "requeued", false).await
}

pub(super) async fn prioritise(Priority { batch, job, priority }: Priority) -> Result<ExitCode> {
    let query = [("value", priority.to_string())];
    let client = batch.client()?;
    let id = find_job(&client, &job).await?.job.to_string();
    client.ask::<Value>(Method::POST, &[&id, "priority"], &query, None).await?;
    eprintln!("job {id} has priority {priority}");
    Ok(ExitCode::SUCCESS)
}

/// Does something to each job. `only_whole`: it cannot be done to a part of one.
async fn each(
    targets: &Targets,
    method: Method,
    action: Option<&str>,
    done: &str,
    only_whole: bool,
) -> Result<ExitCode> {
    let client = targets.batch.client()?;
    let mut found = Vec::new();
    for name in &targets.jobs {
        found.push(find_job(&client, name).await?);
    }
    if only_whole {
        whole(&found)?;
    }
    for target in &found {
        let id = target.job.to_string();
        let path: Vec<&str> = [id.as_str()].into_iter().chain(action).collect();
        let query: Vec<(&str, String)> =
            target.elements.iter().map(|elements| ("elements", elements.to_string())).collect();
        let answer: Value = client.ask(method.clone(), &path, &query, None).await?;
        match answer["elements"].as_u64() {
            Some(0) => eprintln!("job {target}: nothing is left to be {done}"),
            _ => eprintln!("job {target} is {done}"),
        }
    }
    Ok(ExitCode::SUCCESS)
}
