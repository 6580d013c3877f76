//! What accounting costs of the rate of `jobs`, and how long `sacct` takes with ten million records in SQLite.

use super::{jobs::elements_per_second, slurm::milliseconds};
use crate::harness::{
    clusters::{self, size},
    figures::{Figures, median},
};
use anyhow::{Context, Result};
use batch_api::JobId;
use batch_core::accounting::Record;
use e2e::{cluster::running::Running, roles::batch::Batch, wait::until};
use history::{JobFilter, JobRecord, JobStore};
use std::time::Instant;

const RECORDS: u64 = size(10_000_000) as u64;
const RECORDS_PER_INSERT: u64 = 5000;
const USERS: u64 = 100;

/// The records are spread over the year 2025.
const FIRST_MS: u64 = 1_735_689_600_000;
const YEAR_MS: u64 = 365 * 86_400_000;

/// The run times of the jobs, in turns.
const RUN_MINUTES: [u64; 7] = [1, 5, 20, 45, 120, 600, 2000];

const SACCT: &str = "sacct -n -u user7 -S 2025-06-01 -E 2025-06-02";

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut with = Vec::new();
    let mut without = Vec::new();
    for run in 0..runs {
        // The order changes, so that neither side always follows the other's writes to the disk.
        for accounting in [run % 2 == 0, run % 2 != 0] {
            let rate = rate(accounting).await?;
            if accounting { &mut with } else { &mut without }.push(rate);
        }
    }
    let with = median(&mut with);
    let without = median(&mut without);
    figures.print("elements_per_second", with, "1/s");
    figures.print("elements_per_second_without", without, "1/s");
    figures.print("cost", 100.0 * (1.0 - with / without), "%");
    search(figures).await
}

async fn rate(accounting: bool) -> Result<f64> {
    let cores = std::thread::available_parallelism().context("count the cores")?;
    let cluster = clusters::plan(1, &format!("cpus:{cores};mem:4096")).start().await?;
    let batch = Batch::start_with_flags(&cluster, &[&format!("--accounting={accounting}")]).await?;
    let rate = elements_per_second(&batch.api, 0.1).await;
    drop(batch);
    clusters::end(cluster);
    rate
}

/// Runs one job, multiplies its record, and searches the records.
async fn search(figures: &Figures) -> Result<()> {
    let cluster = clusters::plan(1, "cpus:2;mem:4096").start().await?;
    let batch = Batch::start(&cluster).await?;
    let time = async |line: &str, calls| milliseconds(&batch, cluster.home(), "env", line, calls).await;
    time("sbatch -W --wrap true", 1).await?;
    let file = cluster.home().join("batch/history/accounting.sqlite");
    let store = JobStore::new(&file, None, "batch")?;
    let all = JobFilter { numbers: Vec::new(), owners: Vec::new(), period: 0..=u64::from(u32::MAX) * 1000, limit: 1 };
    let sample = until("the job is recorded", async || store.query(&all).await.ok()?.pop()).await?;
    let body = serde_json::from_str(&sample.body)?;
    let begun = Instant::now();
    for first in (0..RECORDS).step_by(RECORDS_PER_INSERT as usize) {
        let copies = (first..RECORDS.min(first + RECORDS_PER_INSERT)).map(|number| copy(&sample, &body, number));
        store.insert(&copies.collect::<Result<Vec<_>>>()?).await?;
    }
    figures.print("records", RECORDS as f64, "1");
    figures.print("records_stored_per_second", RECORDS as f64 / begun.elapsed().as_secs_f64(), "1/s");
    figures.print("bytes_per_record", file.metadata()?.len() as f64 / RECORDS as f64, "bytes");
    time(&format!("({SACCT} -X | tee found | grep COMPLETED)"), 1).await.context("sacct finds no job")?;
    let found = std::fs::read_to_string(cluster.home().join("found"))?.lines().count();
    figures.print("jobs_of_one_user_and_day", found as f64, "1");
    figures.print("sacct_of_one_user_and_day", time(SACCT, 21).await?, "ms");
    figures.print("sacct_of_one_job", time(&format!("sacct -j {}", RECORDS / 2), 21).await?, "ms");
    Ok(())
}

/// The record of another job, user and time.
fn copy(sample: &JobRecord, body: &Record, number: u64) -> Result<JobRecord> {
    let job = 1000 + number;
    let owner = format!("user{}", number % USERS);
    let submitted_ms = FIRST_MS + number * (YEAR_MS / RECORDS);
    let start_ms = submitted_ms + 1000;
    let end_ms = start_ms + 60_000 * RUN_MINUTES[number as usize % RUN_MINUTES.len()];
    let Record { mut request, mut row, attempt, is_restored } = body.clone();
    request.user.clone_from(&owner);
    row.job = JobId(job);
    row.submitted_ms = submitted_ms;
    row.start_ms = Some(start_ms);
    row.end_ms = Some(end_ms);
    let body = serde_json::to_string(&Record { request, row, attempt, is_restored })?;
    Ok(JobRecord { job, number: job, owner, submitted_ms, start_ms, end_ms, body, ..sample.clone() })
}
