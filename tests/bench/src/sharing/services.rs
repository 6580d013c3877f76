//! How soon a service gets its instances back while jobs fill the cluster.

use super::{
    Figure, TASK_SECONDS, in_thread,
    setup::{CPUS, ENDLESS, Setup, succeed},
};
use crate::harness::figures::median;
use anyhow::{Context, Result};
use e2e::{cluster::running::Running, process::descendants::kill_all_below, roles::marathon::Marathon};
use proffer_proto::v1::AgentState;
use serde_json::json;
use std::time::Duration;

const RESTARTS: usize = 5;

const INSTANCES: usize = 4;
/// The instances and one more agent. Without reclaimable jobs, that agent would be idle.
const GUARANTEE: &str = "cpus:8;mem:1024";
const GRACE_SECONDS: f64 = 2.0;

pub(super) async fn measure_restarts() -> Result<Vec<Figure>> {
    let (empty, full) = tokio::try_join!(in_thread(|| restart_seconds(false)), in_thread(|| restart_seconds(true)))?;
    Ok(vec![
        ("restart_empty".to_owned(), empty, "s"),
        ("restart_full".to_owned(), full, "s"),
        ("restart_ratio_to_empty".to_owned(), full / empty, "1"),
    ])
}

async fn restart_seconds(is_full: bool) -> Result<f64> {
    let setup = Setup::start(if is_full { "restart_full" } else { "restart_empty" }).await?;
    let _marathon = start_service(&setup, 1, &TASK_SECONDS.to_string()).await?;
    if is_full {
        submit_jobs(&setup).await?;
        setup.timeline.wait_for_starts("job", CPUS - 1).await?;
    }
    let before = setup.timeline.times("instance", "end").len();
    if setup.timeline.wait_for_starts("instance", before + 1 + RESTARTS).await.is_err() {
        return Ok(f64::INFINITY);
    }
    let [starts, ends] = ["start", "end"].map(|event| setup.timeline.times("instance", event));
    Ok(median(&mut starts[1..].iter().zip(ends).skip(before).map(|(start, end)| start - end).collect::<Vec<_>>()))
}

pub(super) async fn measure_agent_loss() -> Result<Vec<Figure>> {
    let mut setup = Setup::start("agent_loss").await?;
    succeed(setup.proffer(&format!("role set services --guarantee {GUARANTEE}"))).await?;
    succeed(setup.proffer(&format!("role set jobs --reclaimable {GRACE_SECONDS}s"))).await?;
    let _marathon = start_service(&setup, INSTANCES, ENDLESS).await?;
    let agents = Box::pin(setup.cluster.list_agents()).await?;
    let busiest = agents.into_iter().max_by_key(|agent| agent.tasks).context("no agent")?;
    let index = busiest.info.context("no host name")?.hostname.trim_start_matches('n').parse()?;
    submit_jobs(&setup).await?;
    tokio::time::sleep(Duration::from_secs_f64(TASK_SECONDS)).await;
    let before = setup.allocated_percent().await?;
    setup.cluster.kill_agent(index).await?;
    kill_all_below(&setup.cluster.agent_directory(index));
    let detected = wait_for_detection(&setup).await?;
    let wait = setup.timeline.wait_since(detected, "instance", INSTANCES + busiest.tasks as usize).await;
    Ok(vec![
        ("agent_loss_allocated".to_owned(), before.min(setup.allocated_percent().await?), "%"),
        ("agent_loss_wait_beyond_grace".to_owned(), wait - GRACE_SECONDS, "s"),
    ])
}

/// Returns the master's own time, so it can ask seldom and leave the CPUs to the other clusters.
async fn wait_for_detection(setup: &Setup) -> Result<f64> {
    let mut pace = tokio::time::interval(Duration::from_secs(1));
    loop {
        pace.tick().await;
        let agents = Box::pin(setup.cluster.list_agents()).await?;
        if let Some(lost) = agents.iter().find(|agent| agent.state() == AgentState::Unreachable) {
            return Ok(lost.since_ms as f64 / 1000.0);
        }
    }
}

/// Each instance has one CPU, and fails after so many seconds.
async fn start_service(setup: &Setup, instances: usize, seconds: &str) -> Result<Marathon> {
    let cluster = &setup.cluster;
    let flags = ["--role", "services"];
    let marathon =
        Box::pin(Marathon::start("marathon", cluster.home(), cluster.binary(), &cluster.address, &flags)).await?;
    let command = format!("'{}' {seconds}; exit 1", setup.timeline.task("instance").join("' '"));
    // A backoff would hide the wait for room.
    let app = json!({"id": "/web", "cmd": command, "cpus": 1, "mem": 128, "instances": instances, "backoffSeconds": 0});
    marathon.api.post("/v2/apps", &app).await?;
    setup.timeline.wait_for_starts("instance", instances).await?;
    Ok(marathon)
}

async fn submit_jobs(setup: &Setup) -> Result<()> {
    succeed(setup.job("job", &format!("--array 1-{}", 2 * CPUS), ENDLESS)).await
}
