//! `proffer job logs`.

use super::{
    output_file::OutputFile,
    target::{Target, find_job},
};
use crate::{master_option, task::logs, usage};
use anyhow::Result;
use batch_api::{JobDetail, RunDetail};
use batch_commands::BatchOption;
use clap::Args;
use std::process::ExitCode;

/// What `job logs` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    #[command(flatten)]
    output: logs::Output,
    /// Task to show, counted from 0, if the job has several tasks that start together.
    #[arg(short, long, default_value_t = 0)]
    rank: usize,
    /// The job, by name or number. For one array element, write 12_3.
    #[arg(value_name = "JOB")]
    job: String,
}

pub(super) async fn run(Options { batch, output, rank, job }: Options) -> Result<ExitCode> {
    let client = batch.client()?;
    let job = find_job(&client, &job).await?;
    let detail: JobDetail = client.get(&[&job.job.to_string()], &[]).await?;
    let run = find(&detail, &job)?;
    let Some(task) = run.tasks.get(rank) else {
        let tasks = proto_types::wording::count(run.tasks.len() as u64, "task");
        return Err(usage(format!("--rank: job {job} has {tasks}, counted from 0")));
    };
    let mut operator = master_option::operator(batch.masters()?);
    let own = (detail.framework.clone(), task.id.clone(), task.agent.clone());
    let path = match detail.file(run, rank, output.stderr) {
        Some(path) if !["/dev/stdout", "/dev/stderr"].contains(&path.as_str()) => path,
        stream => {
            let stderr = stream.map_or(output.stderr, |path| path == "/dev/stderr");
            return logs::print(&mut operator, own, logs::Output { stderr, ..output })
                .await
                .map(|()| ExitCode::SUCCESS);
        }
    };
    let file = OutputFile { detail: &detail, index: run.index, task, path: &path };
    let Some(why) = file.print(&client, &mut operator, output).await? else { return Ok(ExitCode::SUCCESS) };
    // The task's own streams may say why the job could not create the file.
    let _ = logs::print(&mut operator, own, logs::Output { follow: false, ..output }).await;
    let message = format!("job {job} writes to {path} on {}, which cannot be read here: {why}", task.host);
    anyhow::bail!("{}", proffer_client::printable::lines(&message))
}

/// The one run that is meant.
fn find<'a>(detail: &'a JobDetail, job: &Target) -> Result<&'a RunDetail> {
    let is_meant = |run: &&RunDetail| job.elements.as_ref().is_none_or(|chosen| chosen.has(run.index));
    let mut runs = detail.runs.iter().filter(is_meant).filter(|run| !run.tasks.is_empty());
    match (runs.next(), runs.next()) {
        (Some(run), None) => Ok(run),
        (Some(run), Some(_)) => {
            Err(usage(format!("job {job} has several array elements; name one, such as {}_{}", job.job, run.index)))
        }
        (None, _) => {
            if let Some(problem) = job.missing_part(detail) {
                return Err(usage(problem));
            }
            let why = detail.job.why.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            anyhow::bail!("job {job} has not started{why}")
        }
    }
}
