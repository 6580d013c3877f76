//! Utilisation and waiting times of a workload, with and without backfill and preemption.

mod replay;
mod workload;

use crate::harness::figures::{Figures, percentile};
use anyhow::{Context, Result};
use replay::{Rules, SHORT_SECONDS};
use std::{fs, path::Path};
use workload::Workload;

/// The CPUs of the synthetic cluster.
const CPUS: u32 = if cfg!(debug_assertions) { 128 } else { 1024 };

const VARIANTS: [(&str, Rules); 4] = [
    ("_in_order", Rules { backfill: false, preemption: false }),
    ("_backfill", Rules { backfill: true, preemption: false }),
    ("_preemption", Rules { backfill: false, preemption: true }),
    ("_both", Rules { backfill: true, preemption: true }),
];

pub(crate) fn run(figures: &Figures, log: Option<&Path>) -> Result<()> {
    let workload = match log {
        Some(path) => read(path).with_context(|| format!("cannot read {}", path.display()))?,
        None => Workload::synthetic(CPUS),
    };
    figures.print("cpus", f64::from(workload.cpus), "1");
    figures.print("jobs", workload.jobs.len() as f64, "1");
    figures.print("skipped_jobs", workload.skipped as f64, "1");
    for (suffix, rules) in VARIANTS {
        let figures = figures.with_suffix(suffix);
        let outcome = replay::run(&workload, rules)?;
        let mut waits: Vec<f64> = outcome.waits.iter().map(|seconds| *seconds as f64 / 60.0).collect();
        let short = workload.jobs.iter().zip(&waits).filter(|(job, _)| job.time_limit <= SHORT_SECONDS);
        let short: Vec<f64> = short.map(|(_, wait)| *wait).collect();
        figures.print("utilisation", 100.0 * outcome.utilisation, "%");
        figures.print("mean_wait", mean(&waits), "min");
        figures.print("median_wait", percentile(&mut waits, 0.5), "min");
        figures.print("p95_wait", percentile(&mut waits, 0.95), "min");
        figures.print("longest_wait", percentile(&mut waits, 1.0), "min");
        figures.print("mean_wait_of_short_jobs", mean(&short), "min");
        figures.print("preemptions", outcome.preemptions as f64, "1");
    }
    Ok(())
}

/// The headers of old logs are not always UTF-8.
fn read(path: &Path) -> Result<Workload> {
    Workload::parse(&String::from_utf8_lossy(&fs::read(path)?))
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}
