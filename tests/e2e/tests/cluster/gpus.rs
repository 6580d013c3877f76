//! GPUs that are no more than names: tasks are told theirs, and the engine hands on what it is told.

use anyhow::{Context, Result};
use e2e::{
    cluster::{Cluster, Plan},
    engine::Engine,
    image,
    scheduler::{Scheduler, launch, scalar, shell},
};
use proffer_proto::v1::{Container, Docker, TaskInfo, TaskState, container};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
};

/// Stands for NVIDIA's program, which the engine runs for each container with GPUs. It notes which ones the container gets.
const HOOK: &str = r#"#!/bin/sh
bundle=$(sed 's/.*"bundle":"\([^"]*\)".*/\1/')
grep -o '"NVIDIA_VISIBLE_DEVICES=[^"]*"' "$bundle/config.json" | tail -n 1 >>"$(dirname "$0")/seen"
"#;

const VARIABLES: &str = "echo \"$CUDA_VISIBLE_DEVICES $NVIDIA_VISIBLE_DEVICES\"";

fn with_gpus(mut task: TaskInfo, gpus: u64) -> TaskInfo {
    if gpus > 0 {
        task.resources.push(scalar("gpus", gpus * 1000));
    }
    task
}

/// Starts these tasks and waits until all of them run. Their resources are free again only after they are killed.
async fn run(scheduler: &mut Scheduler, tasks: Vec<TaskInfo>) -> Result<()> {
    let mut starting: BTreeSet<String> = tasks.iter().map(|task| task.id.clone()).collect();
    loop {
        // An offer of before a restart is void.
        let offer = scheduler.offer().await?;
        let verdicts = scheduler.accept(&offer, vec![launch(tasks.clone())]).await?;
        if verdicts.iter().all(|verdict| verdict.rejection.is_none()) {
            break;
        }
    }
    while !starting.is_empty() {
        let status = scheduler.update().await?;
        let is_early =
            [TaskState::TaskStaging, TaskState::TaskStarting, TaskState::TaskRunning].contains(&status.state());
        anyhow::ensure!(is_early, "task {} ended: {}", status.task_id, status.message);
        if status.state() == TaskState::TaskRunning {
            starting.remove(&status.task_id);
        }
    }
    Ok(())
}

/// The first line that each task prints.
async fn printed(cluster: &Cluster, scheduler: &Scheduler, ids: &[&str]) -> Result<BTreeMap<String, String>> {
    let mut lines = BTreeMap::new();
    for id in ids {
        let file = cluster.sandbox(0, &scheduler.subscribed.framework_id, id).join("stdout");
        let line = e2e::wait::until("a task prints its GPUs", || async {
            fs::read_to_string(&file).ok()?.lines().next().map(str::to_owned)
        });
        lines.insert((*id).to_owned(), line.await?);
    }
    Ok(lines)
}

#[tokio::test]
async fn processes_see_their_own_gpus_also_after_a_restart() -> Result<()> {
    let mut plan = Plan::agents(1, "cpus:4;mem:1024");
    plan.agents[0].extend(["--gpu-devices", "GPU-a,GPU-b,GPU-c"].map(str::to_owned));
    let mut cluster = plan.start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let task = |id: &str, gpus| with_gpus(shell(id, &format!("{VARIABLES}; sleep 1000")), gpus);
    run(&mut scheduler, vec![task("one", 1), task("two", 1), task("none", 0)]).await?;
    let lines = printed(&cluster, &scheduler, &["one", "two", "none"]).await?;
    assert_eq!((lines["one"].as_str(), lines["two"].as_str()), ("GPU-a GPU-a", "GPU-b GPU-b"));
    assert_eq!(lines["none"], " void");
    cluster.restart_agent(0).await?;
    run(&mut scheduler, vec![task("later", 1)]).await?;
    assert_eq!(printed(&cluster, &scheduler, &["later"]).await?["later"], "GPU-c GPU-c");
    Ok(())
}

fn contained(id: &str, gpus: u64) -> TaskInfo {
    let mut task = with_gpus(shell(id, "echo \"$NVIDIA_VISIBLE_DEVICES\"; sleep 1000"), gpus);
    let docker = Docker { image: image::BUSYBOX.to_owned(), ..Docker::default() };
    task.container = Some(Container { kind: Some(container::Kind::Docker(docker)) });
    task
}

fn install_hook(directory: &Path) -> Result<()> {
    let hook = directory.join("bin/nvidia-container-runtime-hook");
    fs::create_dir_all(directory.join("bin"))?;
    fs::write(&hook, HOOK)?;
    fs::set_permissions(&hook, fs::Permissions::from_mode(0o755)).context("make the hook a program")
}

#[tokio::test]
async fn containers_get_different_gpus_from_the_engine() -> Result<()> {
    e2e::require!(Root, Mounts, Cgroups, Program("dockerd"));
    let directory = tempfile::tempdir()?;
    install_hook(directory.path())?;
    let engine = Engine::start(directory.path(), false).await?;
    image::busybox(&engine.client()?).await?;
    // Without GPUs of its own, this machine has as many as it is told, known by their indexes.
    let mut plan = Plan::agents(1, "cpus:4;mem:1024;gpus:3");
    plan.agents[0].extend(["--docker-socket".to_owned(), engine.socket().display().to_string()]);
    let cluster = plan.start().await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    for (id, gpus) in [("one", 1), ("none", 0), ("two", 2)] {
        run(&mut scheduler, vec![contained(id, gpus)]).await?;
    }
    let lines = printed(&cluster, &scheduler, &["one", "none", "two"]).await?;
    assert_eq!(lines["none"], "void");
    let seen = fs::read_to_string(directory.path().join("bin/seen")).context("the engine ran the hook")?;
    let seen: Vec<&str> = seen.lines().map(|line| line.trim_matches('"')).collect();
    assert_eq!(seen, ["NVIDIA_VISIBLE_DEVICES=0", "NVIDIA_VISIBLE_DEVICES=1,2"]);
    let client = engine.client()?;
    let containers = client.list_containers(None::<bollard::query_parameters::ListContainersOptions>).await?;
    let mut devices = Vec::new();
    for container in containers {
        let id = container.id.context("a container has an id")?;
        let host = client.inspect_container(&id, None).await?.host_config.context("it has settings")?;
        devices.extend(host.device_requests.into_iter().flatten().filter_map(|request| request.device_ids));
    }
    devices.sort();
    assert_eq!(devices, [vec!["0".to_owned()], vec!["1".to_owned(), "2".to_owned()]]);
    Ok(())
}
