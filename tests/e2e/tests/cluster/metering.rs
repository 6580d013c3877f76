//! Exclusive cores and usage reports, from the scheduler to the task and back.

use anyhow::Result;
use e2e::{
    cluster::Plan,
    scheduler::{Scheduler, launch, scalar, shell},
};
use proffer_proto::v1::TaskState;

#[tokio::test]
async fn a_task_gets_a_core_and_its_scheduler_gets_the_usage() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:8;mem:1024").start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let mut task = shell("t", "test $(nproc) = 1 && test -n \"$PROFFER_CORES\"");
    task.resources = vec![scalar("cpus", 1000), scalar("mem", 32_000)];
    for name in ["PROFFER_EXCLUSIVE_CORES", "PROFFER_REPORT_USAGE"] {
        task.command.get_or_insert_default().environment.insert(name.to_owned(), "1".to_owned());
    }
    let offer = scheduler.offer().await?;
    scheduler.accept(&offer, vec![launch(vec![task])]).await?;
    let mut status = scheduler.update().await?;
    while [TaskState::TaskStaging, TaskState::TaskStarting, TaskState::TaskRunning].contains(&status.state()) {
        status = scheduler.update().await?;
    }
    assert_eq!(status.state(), TaskState::TaskFinished, "{}", status.message);
    let labels: Vec<_> = status.labels.into_keys().collect();
    assert_eq!(labels, ["usage.cpu_system_ms", "usage.cpu_user_ms", "usage.memory_peak_bytes"]);
    Ok(())
}
