//! Sleeping tasks whose descriptions are almost as large as allowed.

use crate::{
    clients::scheduler::{Scheduler, launch, shell},
    cluster::{Cluster, running::Running},
};
use anyhow::{Result, ensure};
use proffer_proto::v1::{Discovery, TaskInfo, TaskState};

/// The size of each description in bytes, about.
pub const BYTES: usize = 490_000;

/// Tasks that fit into one request.
const PER_ACCEPT: usize = 8;

/// Resources of an agent that has room for this many tasks.
#[must_use]
pub fn resources(count: usize) -> String {
    format!("cpus:{count};mem:{}", count * 16)
}

/// Starts the tasks `t0`, `t1` and so on, and waits until they run.
pub async fn start(scheduler: &mut Scheduler, count: usize) -> Result<()> {
    for first in (0..count).step_by(PER_ACCEPT) {
        let tasks = (first..count).take(PER_ACCEPT).map(task).collect();
        let offer = scheduler.offer().await?;
        let verdicts = scheduler.accept(&offer, vec![launch(tasks)]).await?;
        ensure!(verdicts.iter().all(|verdict| verdict.rejection.is_none()), "a task was rejected: {verdicts:?}");
    }
    all_report_running(scheduler, count).await
}

/// Waits for this many updates, all of which must say RUNNING.
pub async fn all_report_running(scheduler: &mut Scheduler, count: usize) -> Result<()> {
    for _ in 0..count {
        let status = scheduler.update().await?;
        ensure!(status.state() == TaskState::TaskRunning, "a task does not run: {status:?}");
    }
    Ok(())
}

/// Waits until the agents are registered, and checks the number of their tasks.
///
/// # Errors
/// An agent does not register, or the master counts another number.
pub async fn registered(cluster: &Cluster, count: usize) -> Result<()> {
    cluster.connected().await?;
    let known: usize = cluster.list_agents().await?.iter().map(|agent| agent.tasks as usize).sum();
    ensure!(known == count, "the master knows {known} of {count} tasks");
    Ok(())
}

/// Variables travel as far as the launcher. The rest of the size is in a nested field, which batching must count too.
fn task(number: usize) -> TaskInfo {
    let mut task = shell(&format!("t{number}"), "exec sleep 100000");
    let fifth = |name: &str| (name.to_owned(), "x".repeat(BYTES / 5));
    task.command.get_or_insert_default().environment = ["A", "B", "C", "D"].map(fifth).into();
    task.discovery = Some(Discovery { labels: [fifth("e")].into(), ..Discovery::default() });
    task
}
