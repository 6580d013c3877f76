//! A large cluster whose leader is killed: agents in a process of their own, each with a connection and tasks, find the
//! new leader through a real ZooKeeper and come back to it. On a secured cluster each has a certificate.

use super::simulated;
use crate::harness::{
    clusters::{Masters, size},
    enrolment,
    figures::median,
    watcher::Watchers,
};
use anyhow::{Context, Result};
use coordination::Detector;
use e2e::wait::WAIT_TIMEOUT;
use nix::sys::signal::Signal;
use proffer_framework::Scalar;
use std::time::Instant;

const AGENTS: usize = size(10_000);

const TASKS_PER_AGENT: usize = 10;

const FRAMEWORKS: usize = 10;

/// Cpus of an agent, of which each task has one.
const CPUS: u64 = 16;

/// The medians of the runs, in seconds.
pub(super) struct Run {
    /// From the moment at which ZooKeeper shows the new leader to the first offer.
    pub(super) first: f64,
    /// To the moment at which the last agent has been offered.
    pub(super) last: f64,
}

/// Gives one master a standby and agents, and kills the leader so many times.
pub(super) async fn run(mut masters: Masters, count: usize) -> Result<Run> {
    masters.add_standby().await?;
    let certificates = serde_json::to_vec(&enrolment::enrol(&masters.auth, AGENTS).await?)?;
    std::fs::write(masters.directory().join(simulated::CERTIFICATES_FILE), certificates)
        .context("store the agents' certificates")?;
    let detector = Detector::new(masters.address.parse().context("address of ZooKeeper")?);
    let mut watchers = Watchers::subscribe(&masters.address, FRAMEWORKS).await?;
    let frameworks: Vec<String> = watchers.frameworks.iter().map(ToString::to_string).collect();
    let program = std::env::current_exe().context("find this program")?;
    let arguments = simulated::arguments(&masters.address, AGENTS, CPUS, TASKS_PER_AGENT, &frameworks);
    let _agents = masters.start_beside("agents", &program, &arguments)?;
    let free = Scalar::from_units(CPUS - TASKS_PER_AGENT as u64);
    watchers.offered(AGENTS, free).await.context("the agents register")?;
    let mut firsts = Vec::new();
    let mut lasts = Vec::new();
    for _ in 0..count {
        let leader = detector.leader(WAIT_TIMEOUT).await?;
        masters.end(&leader.address, Signal::SIGKILL).await?;
        detector.other_than(&leader.address).await;
        let elected = Instant::now();
        let (first, last) = watchers.offered(AGENTS, free).await.context("the agents come back")?;
        let since = |at: Instant| at.saturating_duration_since(elected).as_secs_f64();
        masters.add_standby().await?;
        firsts.push(since(first));
        lasts.push(since(last));
    }
    Ok(Run { first: median(&mut firsts), last: median(&mut lasts) })
}
