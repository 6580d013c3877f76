//! Imitated GPUs: tasks are told theirs and cannot open others, and the engine hands on what it is told.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, launch, scalar, shell},
    cluster::{Cluster, Plan},
    docker::PoolPlan,
    external::{docker_engine::Engine, image},
};
use proffer_proto::v1::{Container, Docker, ExecutorInfo, TaskInfo, TaskState, container, operation};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::{PermissionsExt, chown, symlink},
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

#[harness::test]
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

#[harness::test]
async fn containers_get_different_gpus_from_the_engine() -> Result<()> {
    e2e::require!(Root, Mounts, Cgroups, Program("dockerd"));
    let directory = harness::directory("files")?;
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

#[harness::test]
async fn containers_of_the_front_get_the_gpus_of_their_claims_at_every_start() -> Result<()> {
    e2e::require_pool!();
    let plan = PoolPlan { agents: 1, resources: "cpus:4;mem:4096;gpus:3", front: "--wait 10s", ..PoolPlan::default() };
    let mut pool = plan.start().await?;
    let directory = pool.engines[0].socket().parent().context("the engine has a directory")?.to_owned();
    install_hook(&directory)?;
    pool.engines[0].restart(nix::sys::signal::Signal::SIGTERM).await?;
    let docker = &pool.docker;
    docker.eventually("docker run --rm $IMAGE sh -c 'echo $NVIDIA_VISIBLE_DEVICES'", "void").await?;
    let start = |name: &str, gpus: &str| format!("docker run -d --name {name} --gpus {gpus} $IMAGE sleep 600");
    for line in [start("one", "1") + " && docker kill one", start("two", "all") + " && docker kill two"] {
        docker.run(&line).await?;
        pool.claims_are(&[]).await?;
    }
    docker.run("docker start two").await?;
    docker.prints("proffer run --gpus 2 -- sh -c 'echo $NVIDIA_VISIBLE_DEVICES' 2>/dev/null", "0,2").await?;
    docker.run(&start("named", "device=2")).await?;
    docker.fails("docker start one", 1, "GPU 2 is in use by another task").await?;
    let seen = fs::read_to_string(directory.join("bin/seen"))?;
    assert_eq!(seen.matches(char::is_numeric).collect::<Vec<_>>(), ["2", "1", "1", "2"]);
    Ok(())
}

#[harness::test]
async fn only_a_task_with_a_gpu_gets_the_group_of_the_device_files() -> Result<()> {
    e2e::require!(Root);
    let root = harness::directory("files")?;
    imitate_nvidia(root.path(), 0, None)?;
    let file = root.path().join("dev/nvidia0");
    fs::write(&file, "")?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o660))?;
    chown(&file, None, Some(993))?;
    let cluster = with_gpu_root(root.path(), &[]).await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let task = |id: &str, gpus| {
        let mut task = opening(id, &root.path().join("dev/nvidia"), "$(id -un)", gpus);
        task.command.get_or_insert_default().user = Some("nobody".to_owned());
        task
    };
    run(&mut scheduler, vec![task("one", 1), task("none", 0)]).await?;
    let lines = printed(&cluster, &scheduler, &["one", "none"]).await?;
    assert_eq!([&lines["one"], &lines["none"]], ["0 nobody", " nobody"]);
    Ok(())
}

/// Harmless devices that stand for GPUs.
const STAND_INS: [&str; 3] = ["/dev/zero", "/dev/full", "/dev/random"];

fn imitate(root: &Path, description: &str, text: &str, file: &str, stand_in: Option<&str>) -> Result<()> {
    for path in [description, file] {
        fs::create_dir_all(root.join(path).parent().context("it is in a directory")?)?;
    }
    fs::write(root.join(description), text)?;
    Ok(stand_in.map_or(Ok(()), |device| symlink(device, root.join(file)))?)
}

fn imitate_nvidia(root: &Path, minor: usize, stand_in: Option<&str>) -> Result<()> {
    let text = format!("GPU UUID: \t GPU-{minor}x\nDevice Minor: \t {minor}\n");
    let description = format!("proc/driver/nvidia/gpus/0000:0{minor}:00.0/information");
    imitate(root, &description, &text, &format!("dev/nvidia{minor}"), stand_in)
}

/// An agent that looks for GPUs below this directory.
async fn with_gpu_root(root: &Path, flags: &[&str]) -> Result<Cluster> {
    fs::set_permissions(root, fs::Permissions::from_mode(0o777))?;
    let mut plan = Plan::agents(1, "cpus:4;mem:1024");
    plan.agents[0]
        .extend(["--gpu-root", &root.display().to_string()].iter().chain(flags).map(|flag| (*flag).to_owned()));
    plan.start().await
}

/// Prints the last digits of the files that it can open, and then the variables.
fn opening(id: &str, files: &Path, variables: &str, gpus: u64) -> TaskInfo {
    let files = files.display();
    let open = format!("for n in 0 1 2; do (true <{files}$n) 2>/dev/null && printf $n; done");
    with_gpus(shell(id, &format!("echo \"$({open}) {variables}\"; sleep 1000")), gpus)
}

#[harness::test]
async fn processes_can_only_open_their_own_gpus_and_count_them_from_zero() -> Result<()> {
    e2e::require!(Root, Cgroups);
    let root = harness::directory("files")?;
    for (minor, device) in STAND_INS.into_iter().enumerate() {
        imitate_nvidia(root.path(), minor, Some(device))?;
    }
    let variables = "$CUDA_VISIBLE_DEVICES $PROFFER_GPU_INDEXES $NVIDIA_VISIBLE_DEVICES";
    let task = |id: &str, gpus| opening(id, &root.path().join("dev/nvidia"), variables, gpus);
    let restricted = ["0 0 0 GPU-0x", "12 0,1 1,2 GPU-1x,GPU-2x", "   void"];
    let open = ["012 0 0 GPU-0x", "012 1,2 1,2 GPU-1x,GPU-2x", "012   void"];
    for (flag, expected) in
        [("--isolation=cgroups", restricted), ("--isolation=posix", open), ("--unrestricted-gpus", open)]
    {
        let cluster = with_gpu_root(root.path(), &[flag]).await?;
        let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
        run(&mut scheduler, vec![task("one", 1), task("two", 2), task("none", 0)]).await?;
        let lines = printed(&cluster, &scheduler, &["one", "two", "none"]).await?;
        assert_eq!(["one", "two", "none"].map(|id| lines[id].as_str()), expected, "{flag}");
    }
    Ok(())
}

#[harness::test]
async fn processes_and_containers_get_their_own_amd_gpus() -> Result<()> {
    e2e::require!(Root, Cgroups, Docker);
    image::busybox(&image::engine().await?).await?;
    let root = harness::directory("files")?;
    for (node, device) in STAND_INS.into_iter().enumerate() {
        let description = format!("sys/class/kfd/kfd/topology/nodes/{node}/properties");
        let text = format!("simd_count 304\ndrm_render_minor 13{node}\n");
        imitate(root.path(), &description, &text, &format!("dev/dri/renderD13{node}"), Some(device))?;
    }
    symlink("/dev/null", root.path().join("dev/kfd"))?;
    let cluster = with_gpu_root(root.path(), &[]).await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let variables = "$ROCR_VISIBLE_DEVICES ${CUDA_VISIBLE_DEVICES-unset}";
    let task = |id: &str, gpus| opening(id, &root.path().join("dev/dri/renderD13"), variables, gpus);
    // The files are not in the container's /dev, and its other file systems may forbid opening devices.
    let listing = shell("", &format!("cd {}/dev; echo $(find . -type c | sort); sleep 1000", root.path().display()));
    let container = TaskInfo { command: listing.command, ..contained("container", 1) };
    run(&mut scheduler, vec![container, task("process", 2)]).await?;
    let lines = printed(&cluster, &scheduler, &["container", "process"]).await?;
    assert_eq!((lines["container"].as_str(), lines["process"].as_str()), ("./dri/renderD130 ./kfd", "12 0,1 unset"));
    Ok(())
}

#[harness::test]
async fn a_custom_executor_opens_gpus_only_once_it_has_a_task_with_one() -> Result<()> {
    e2e::require!(Root, Cgroups);
    let root = harness::directory("files")?;
    imitate_nvidia(root.path(), 0, Some(STAND_INS[0]))?;
    let cluster = with_gpu_root(root.path(), &["--executor-registration-timeout=1h"]).await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    let place = root.path().display();
    let line = format!("while :; do (true <{place}/dev/nvidia0); echo $? >{place}/status; sleep 0.1; done");
    let executor = ExecutorInfo { id: "own".to_owned(), command: shell("", &line).command, ..ExecutorInfo::default() };
    for (id, gpus, expected) in [("without", 0, "2\n"), ("with", 1, "0\n")] {
        let mut launch = launch(vec![with_gpus(shell(id, "unused"), gpus)]);
        if let Some(operation::Operation::Launch(launch)) = &mut launch.operation {
            launch.executor = Some(executor.clone());
        }
        let offer = scheduler.offer().await?;
        assert_eq!(scheduler.accept(&offer, vec![launch]).await?[0].rejection, None);
        let status = || fs::read_to_string(root.path().join("status")).ok().filter(|status| status == expected);
        e2e::wait::until("the executor has tried its GPU", || async { status() }).await?;
    }
    scheduler.kill("without").await?;
    scheduler.kill("with").await
}

#[harness::test]
async fn gpus_without_device_files_are_a_problem() -> Result<()> {
    let root = harness::directory("files")?;
    imitate_nvidia(root.path(), 0, None)?;
    let cluster = with_gpu_root(root.path(), &["--usage-interval=1s"]).await?;
    e2e::wait::until("status names the missing file", || async {
        let mut status = tokio::process::Command::new(cluster.binary());
        status.args(["status", "--master", &cluster.address]).envs(cluster.auth.environment());
        let printed = String::from_utf8(status.output().await.ok()?.stdout).ok()?;
        printed.contains("has GPUs without device files").then_some(())
    })
    .await
}

#[harness::test]
async fn nvidia_smi_loads_the_driver_after_a_boot() -> Result<()> {
    let root = harness::directory("files")?;
    let place = root.path().display();
    let card = root.path().join("sys/bus/pci/devices/0000:00:00.0");
    imitate_nvidia(&root.path().join("loaded"), 0, Some(STAND_INS[0]))?;
    fs::create_dir_all(&card)?;
    fs::write(card.join("vendor"), "0x10de\n")?;
    fs::write(card.join("class"), "0x030200\n")?;
    fs::write(root.path().join("nvidia-smi"), format!("#!/bin/sh\nmv {place}/loaded/* {place}\n"))?;
    fs::set_permissions(root.path().join("nvidia-smi"), fs::Permissions::from_mode(0o755))?;
    let mut plan = Plan::agents(1, "cpus:4;mem:1024");
    plan.agents[0].push(format!("--gpu-root={place}"));
    plan.environment.push(("PATH".to_owned(), format!("{place}:/usr/bin:/bin")));
    let cluster = plan.start().await?;
    let offer = Scheduler::subscribe(&cluster.address, "e2e").await?.offer().await?;
    assert!(offer.resources.iter().any(|resource| resource.name == "gpus"), "{offer:?}");
    Ok(())
}
