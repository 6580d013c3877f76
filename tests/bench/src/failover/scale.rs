//! One master with 50,000 simulated agents and 500,000 tasks: its memory, its rounds, its answers and its failover.

use super::simulated;
use crate::harness::{
    clusters::{Masters, size},
    figures::{Figures, median},
    watcher::Watchers,
};
use anyhow::{Context, Result};
use coordination::Detector;
use e2e::{cluster::auth::Auth, wait::WAIT_TIMEOUT};
use nix::sys::signal::Signal;
use proffer_framework::Scalar;
use std::time::Instant;
use tokio::process::Command;

const AGENTS: usize = size(50_000);
const TASKS_PER_AGENT: usize = 10;
const FRAMEWORKS: usize = 10;
const CPUS: u64 = 16;

/// The time of a round, in the master's metrics.
const ROUND: &str = "proffer_master_allocation_round_seconds";

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    // The watchers hold their offers. If those expired, the master would stop making further ones.
    let mut masters = Masters::start(2, &["--offer-timeout", "1h"]).await?;
    std::fs::write(masters.directory().join(simulated::CERTIFICATES_FILE), "[]")?;
    let detector = Detector::new(masters.address.parse().context("address of ZooKeeper")?);
    let mut watchers = Watchers::subscribe(&masters.address, FRAMEWORKS).await?;
    let frameworks: Vec<String> = watchers.frameworks.iter().map(ToString::to_string).collect();
    let arguments = simulated::arguments(&masters.address, AGENTS, CPUS, TASKS_PER_AGENT, &frameworks);
    let _agents = masters.start_beside("agents", &std::env::current_exe()?, &arguments)?;
    let free = Scalar::from_units(CPUS - TASKS_PER_AGENT as u64);
    watchers.offered(AGENTS, free).await.context("the agents register")?;
    let mut samples: [Vec<f64>; 6] = Default::default();
    for _ in 0..runs {
        let leader = detector.leader(WAIT_TIMEOUT).await?;
        masters.end(&leader.address, Signal::SIGKILL).await?;
        let leader = detector.other_than(&leader.address).await.address;
        let elected = Instant::now();
        let (_, last) = watchers.offered(AGENTS, free).await.context("the agents come back")?;
        let (status, page) = answer_times(&masters, &leader).await?;
        let (mean, longest) = round_times(&leader).await?;
        let memory = crate::idle::mebibytes(masters.pid(&leader)?);
        let values = [last.saturating_duration_since(elected).as_secs_f64(), memory, mean, longest, status, page];
        samples.iter_mut().zip(values).for_each(|(all, value)| all.push(value));
        masters.add_standby().await?;
    }
    let names = [
        ("failover", "s"),
        ("memory", "MiB"),
        ("mean_round", "ms"),
        ("rounds_within", "ms"),
        ("status", "ms"),
        ("first_page", "ms"),
    ];
    for ((name, unit), all) in names.into_iter().zip(&mut samples) {
        figures.print(name, median(all), unit);
    }
    Ok(())
}

/// The milliseconds of `proffer status`, and of the console's first page.
async fn answer_times(masters: &Masters, leader: &str) -> Result<(f64, f64)> {
    let start = Instant::now();
    // Its exit code only says whether the cluster has problems.
    Command::new(masters.binary()).args(["status", "--master", leader]).output().await.context("run proffer status")?;
    let status = start.elapsed();
    let start = Instant::now();
    Auth::Open.http().get(leader, "/")?.header("accept", "text/html").send().await?.error_for_status()?.bytes().await?;
    Ok((status.as_secs_f64() * 1000.0, start.elapsed().as_secs_f64() * 1000.0))
}

/// The mean of the leader's rounds, and the lowest bound of its histogram that none has exceeded, in milliseconds.
async fn round_times(leader: &str) -> Result<(f64, f64)> {
    let metrics = Auth::Open.http().get(leader, "/metrics")?.send().await?.error_for_status()?.text().await?;
    let lines = || metrics.lines().filter_map(|line| line.strip_prefix(ROUND)?.rsplit_once(' '));
    let value = |name| lines().find(|(rest, _)| *rest == name).map(|(_, value)| value).context("find the rounds");
    let count = value("_count")?;
    let sum = value("_sum")?.parse::<f64>()?;
    let bound =
        lines().filter(|(_, value)| *value == count).find_map(|(rest, _)| rest.split('"').nth(1)?.parse::<f64>().ok());
    Ok((sum / count.parse::<f64>()? * 1000.0, bound.unwrap_or(f64::INFINITY) * 1000.0))
}
