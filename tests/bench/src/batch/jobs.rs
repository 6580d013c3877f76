//! A job with an array of short processes through the batch framework, from its submission to its end, on one agent; against
//! what `xargs` does in the same run. And how fast jobs are taken, each of them stored before it is answered.

use crate::{
    floor::xargs,
    harness::{
        clusters::{self, size},
        figures::{Figures, median},
    },
};
use anyhow::{Context, Result};
use e2e::roles::{batch::Batch, marathon::Api};
use serde_json::json;
use std::time::Instant;

const ELEMENTS: usize = size(10_000);

/// Jobs that are submitted one after the other.
const JOBS: usize = size(1000);

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut rates = Vec::new();
    let mut floors = Vec::new();
    let mut submissions = Vec::new();
    let mut narrow = Vec::new();
    let cores = std::thread::available_parallelism().context("count the cores")?;
    for _ in 0..runs {
        floors.push(xargs::processes_per_second(ELEMENTS)?);
        let cluster = clusters::plan(1, &format!("cpus:{cores};mem:4096")).start().await?;
        let batch = Batch::start(&cluster).await?;
        rates.push(elements_per_second(&batch.api, 0.1).await?);
        narrow.push(elements_per_second(&batch.api, 1.0).await?);
        submissions.push(submissions_per_second(&batch.api).await?);
        drop(batch);
        clusters::end(cluster);
    }
    let rate = median(&mut rates);
    let floor = median(&mut floors);
    figures.print("elements_per_second", rate, "1/s");
    figures.print("floor_per_second", floor, "1/s");
    figures.print("ratio_to_floor", rate / floor, "1");
    figures.print("elements_per_second_one_per_core", median(&mut narrow), "1/s");
    figures.print("ratio_to_floor_one_per_core", median(&mut narrow) / floor, "1");
    figures.print("submissions_per_second", median(&mut submissions), "1/s");
    Ok(())
}

pub(super) async fn elements_per_second(api: &Api, cpus: f64) -> Result<f64> {
    let job = json!({"command": ["true"], "cpus": cpus, "mem": 32, "array": format!("1-{ELEMENTS}")});
    let begun = Instant::now();
    let id = api.post("/v1/jobs", &job).await?["id"].as_u64().context("a job's number")?;
    let path = format!("/v1/jobs/{id}/progress?until=over");
    while api.get(&path).await?["progress"] != "over" {}
    Ok(ELEMENTS as f64 / begun.elapsed().as_secs_f64())
}

async fn submissions_per_second(api: &Api) -> Result<f64> {
    let job = json!({"command": ["true"], "held": true});
    let begun = Instant::now();
    for _ in 0..JOBS {
        api.post("/v1/jobs", &job).await?;
    }
    Ok(JOBS as f64 / begun.elapsed().as_secs_f64())
}
