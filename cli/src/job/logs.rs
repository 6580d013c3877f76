//! `proffer job logs`.

use super::target::{Target, find_job};
use crate::{logs, master_option, reading::Screen, usage};
use anyhow::Result;
use batch_commands::{BatchClient, BatchOption};
use batch_core::{JobDetail, JobId, Progress, ShownRun};
use clap::Args;
use std::{
    fs::File,
    io::{self, Seek, SeekFrom},
    path::Path,
    process::ExitCode,
    time::Duration,
};

/// Poll interval for a followed file.
const LOOK: Duration = Duration::from_millis(200);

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
    // Without the file, the sandbox says why the job could not create it.
    if let Some(path) = run.error.as_ref().filter(|_| output.stderr).or(run.output.as_ref()).filter(|_| rank == 0) {
        match print_file(&client, &detail, run, path, output).await {
            Err(error)
                if error.downcast_ref().is_some_and(|error: &io::Error| error.kind() != io::ErrorKind::BrokenPipe) =>
            {
                let place = format!("{path} on {}", task.host);
                let place = kit::printable::lines(&place);
                eprintln!("proffer: job {job} writes to {place}, which cannot be read here: {error}");
            }
            printed => return printed.map(|()| ExitCode::SUCCESS),
        }
    }
    let task = (detail.framework.clone(), task.id.clone(), task.agent.clone());
    logs::print(&mut master_option::operator(batch.masters()?), task, output).await?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the output file of a job with Slurm's conventions.
async fn print_file(
    client: &BatchClient,
    detail: &JobDetail,
    run: &ShownRun,
    path: &str,
    output: logs::Output,
) -> Result<()> {
    let position = detail.spec.array.as_ref().and_then(|array| array.position(run.index));
    let number = JobId(detail.job.id.0 + position.map_or(0, |position| u64::from(position) + 1));
    let (mut offset, mut screen) = (None, Screen::new());
    loop {
        let is_last = !output.follow || matches!(client.progress(number, "now").await?, Progress::Over { .. });
        if is_last || Path::new(path).exists() {
            let mut file = File::open(path)?;
            let length = file.metadata()?.len();
            // A requeued job may have truncated the file.
            let start = offset
                .filter(|offset| *offset <= length)
                .unwrap_or(output.tail.map_or(0, |tail| length.saturating_sub(tail.into())));
            offset = Some(file.seek(SeekFrom::Start(start))? + io::copy(&mut file, &mut screen)?);
        }
        if is_last {
            return Ok(());
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// The mistake, if the job has no such part.
fn mistaken(detail: &JobDetail, job: &Target) -> Option<String> {
    let (elements, id) = (job.elements.as_ref()?, job.job);
    match &detail.spec.array {
        Some(array) if elements.indices().any(|index| array.has(index)) => None,
        Some(array) => Some(format!("job {id} has no part {elements}; its array is {array}")),
        None if detail.spec.tasks() > 1 => {
            Some(format!("job {id} is not an array; --rank {elements} chooses one of its tasks"))
        }
        None => Some(format!("job {id} is not an array; use {id} without an index")),
    }
}

/// The one run that is meant.
fn find<'a>(detail: &'a JobDetail, job: &Target) -> Result<&'a ShownRun> {
    let is_meant = |run: &&ShownRun| job.elements.as_ref().is_none_or(|chosen| chosen.has(run.index));
    let mut runs = detail.runs.iter().filter(is_meant).filter(|run| !run.tasks.is_empty());
    match (runs.next(), runs.next()) {
        (Some(run), None) => Ok(run),
        (Some(run), Some(_)) => {
            Err(usage(format!("job {job} has several array elements; name one, such as {}_{}", job.job, run.index)))
        }
        (None, _) => {
            if let Some(problem) = mistaken(detail, job) {
                return Err(usage(problem));
            }
            let why = detail.job.why.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
            anyhow::bail!("job {job} has not started{why}")
        }
    }
}
