//! An agent runs tasks with 1 GiB of descriptions, while its executor, the agent and the master are killed in turn.

use crate::harness::{clusters, figures::Figures};
use anyhow::{Context, Result};
use e2e::{clients::scheduler::Scheduler, cluster::running::Running, process::descendants, workloads::large_tasks};
use nix::sys::signal::{Signal, kill};
use proffer_proto::v1::{AgentState, TaskState};
use std::time::Instant;

const TASKS: usize = clusters::size(2200);

pub(crate) async fn run(figures: &Figures) -> Result<()> {
    let mut cluster = clusters::plan(1, &large_tasks::resources(TASKS)).start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "bench").await?;
    figures.print("descriptions", ((TASKS * large_tasks::BYTES) >> 20) as f64, "MiB");
    let mut start = Instant::now();
    let mut lap = |name| {
        figures.print(name, start.elapsed().as_secs_f64(), "s");
        start = Instant::now();
    };

    large_tasks::start(&mut scheduler, TASKS).await?;
    lap("launch");

    let executor = descendants::in_role(cluster.directory.path(), "executor").context("no executor runs")?;
    kill(executor, Signal::SIGKILL)?;
    large_tasks::all_report_running(&mut scheduler, TASKS).await?;
    lap("executor_restart");

    cluster.kill_agent(0).await?;
    cluster.wait_for_agents(AgentState::Disconnected, 1).await?;
    cluster.agents[0] = cluster.start_agent(0)?;
    large_tasks::registered(&cluster, TASKS).await?;
    // A kill works only after the executor has reconnected.
    scheduler.kill("t0").await?;
    scheduler.reaches("t0", TaskState::TaskKilled).await?;
    lap("agent_restart");

    cluster.restart_master().await?;
    large_tasks::registered(&cluster, TASKS - 1).await?;
    lap("master_restart");
    Ok(())
}
