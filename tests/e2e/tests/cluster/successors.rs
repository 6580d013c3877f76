//! Successors take over the resources of the task before them.

use anyhow::{Result, bail};
use e2e::{
    clients::scheduler::{Scheduler, launch, shell},
    cluster::{Plan, running::Running},
};
use proffer_proto::v1::{TaskInfo, TaskState};
use std::fs;

/// Just enough for one task.
const ONE_TASK: &str = "cpus:0.1;mem:16";

/// Launches the first task with the others as its successors.
async fn launch_line(scheduler: &mut Scheduler, mut tasks: Vec<TaskInfo>) -> Result<()> {
    let first = tasks[0].id.clone();
    // One chain may mix the field with its old form.
    tasks[1].successor_of.clone_from(&first);
    for task in &mut tasks[2..] {
        task.labels.insert("proffer.successor_of".to_owned(), first.clone());
    }
    let offer = scheduler.offer().await?;
    let verdicts = scheduler.accept(&offer, vec![launch(tasks)]).await?;
    assert!(verdicts.iter().all(|verdict| verdict.rejection.is_none()), "{verdicts:?}");
    Ok(())
}

#[harness::test]
async fn successors_run_one_after_the_other_on_one_offer() -> Result<()> {
    let cluster = Plan::agents(1, ONE_TASK).start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    // On a busy machine successors may wait for too long, and a scheduler launches them again.
    for attempt in 0..20 {
        let file = cluster.home().join(format!("order{attempt}"));
        let line = |name| format!("echo {name} >>'{0}'; echo {name} >>'{0}'", file.display());
        let tasks = ["c", "a", "b"].map(|name| shell(&format!("{name}{attempt}"), &line(name)));
        launch_line(&mut scheduler, tasks.into()).await?;
        let mut ends = Vec::new();
        while ends.len() < 3 {
            ends.extend(Some(scheduler.update().await?.state()).filter(|state| *state != TaskState::TaskRunning));
        }
        if !ends.contains(&TaskState::TaskDropped) {
            assert_eq!(ends, [TaskState::TaskFinished; 3]);
            assert_eq!(fs::read_to_string(file)?, "c\nc\na\na\nb\nb\n");
            return Ok(());
        }
    }
    bail!("successors were dropped in every attempt")
}

#[harness::test]
async fn the_successor_of_a_long_task_is_dropped() -> Result<()> {
    let cluster = Plan::agents(1, ONE_TASK).start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    launch_line(&mut scheduler, vec![shell("long", "sleep 600"), shell("next", "true")]).await?;
    let status = scheduler.reaches("next", TaskState::TaskDropped).await?;
    assert_eq!(status.message, "this task waited 1s for task long to end, but that task was still running");
    scheduler.kill("long").await?;
    scheduler.reaches("long", TaskState::TaskKilled).await?;
    scheduler.offer().await?;
    Ok(())
}
