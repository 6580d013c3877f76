//! Exclusive cores and usage reports, from the scheduler to the task and back.

use anyhow::Result;
use e2e::{
    clients::scheduler::{Scheduler, launch, scalar, shell},
    cluster::Plan,
};
use proffer_proto::v1::{TaskInfo, TaskState};

#[harness::test]
async fn a_task_gets_a_core_and_its_scheduler_gets_the_usage() -> Result<()> {
    run_pinned_and_measured(|task| {
        task.exclusive_cores = Some(true);
        task.report_usage = Some(true);
    })
    .await
}

#[harness::test]
async fn the_variables_do_the_same_as_the_fields() -> Result<()> {
    let variables = ["PROFFER_EXCLUSIVE_CORES", "PROFFER_REPORT_USAGE"].map(|name| (name.to_owned(), "1".to_owned()));
    run_pinned_and_measured(|task| task.command.get_or_insert_default().environment.extend(variables)).await
}

async fn run_pinned_and_measured(request: impl FnOnce(&mut TaskInfo)) -> Result<()> {
    let cluster = Plan::agents(1, "cpus:8;mem:1024").start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let mut task = shell("t", "test $(nproc) = 1 && test -n \"$PROFFER_CORES\"");
    task.resources = vec![scalar("cpus", 1000), scalar("mem", 32_000)];
    request(&mut task);
    let offer = scheduler.offer().await?;
    scheduler.accept(&offer, vec![launch(vec![task])]).await?;
    let mut status = scheduler.update().await?;
    while [TaskState::TaskStaging, TaskState::TaskStarting, TaskState::TaskRunning].contains(&status.state()) {
        status = scheduler.update().await?;
    }
    assert_eq!(status.state(), TaskState::TaskFinished, "{}", status.message);
    let peak = status.usage.expect("the update has the usage").memory_peak_bytes;
    assert_eq!(status.labels["usage.memory_peak_bytes"], peak.to_string());
    let labels: Vec<_> = status.labels.into_keys().collect();
    assert_eq!(labels, ["usage.cpu_system_ms", "usage.cpu_user_ms", "usage.memory_peak_bytes"]);
    Ok(())
}
