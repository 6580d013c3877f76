//! One table of images that an agent may or may not remove, for each kind of engine. Also an engine that cannot run
//! the containers of tasks.

use anyhow::{Result, ensure};
use bollard::query_parameters::InspectImageOptions;
use bollard::query_parameters::TagImageOptionsBuilder;
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::{Cluster, Plan, Security, running::Running},
    external::{
        docker_engine::{Engine, Kind},
        registry::{Access, LOGIN, Registry},
    },
    faults::disk::Disk,
    process::machine::{Machine, Network, TEST_HOST},
    wait::until,
};
use proffer_proto::v1::{Container, Docker, ListAgentsRequest, TaskInfo, TaskState, container};
use serde_json::json;
use std::{fs, os::unix::fs::PermissionsExt, path::Path};

const PUBLIC: u16 = 5000;
const PRIVATE: u16 = 5001;
/// The registry that goes down.
const DOWN: u16 = 5002;

const DISK_MIB: u32 = 300;

struct Row {
    repository: &'static str,
    port: u16,
    /// Whether its task brings credentials. The agent has none.
    has_login: bool,
    stays: bool,
}

/// An agent begins with the longest unused image. So it has decided on all rows once the last image is gone.
const TABLE: [Row; 9] = [
    Row { repository: "running", port: PUBLIC, has_login: false, stays: true },
    Row { repository: "tagged-by-hand", port: PUBLIC, has_login: false, stays: true },
    Row { repository: "deleted", port: PUBLIC, has_login: false, stays: true },
    Row { repository: "deleted-with-login", port: PUBLIC, has_login: true, stays: true },
    Row { repository: "unreachable", port: DOWN, has_login: false, stays: true },
    Row { repository: "unreachable-with-login", port: DOWN, has_login: true, stays: true },
    Row { repository: "private", port: PRIVATE, has_login: true, stays: true },
    Row { repository: "private-and-deleted", port: PRIVATE, has_login: true, stays: true },
    Row { repository: "public", port: PUBLIC, has_login: false, stays: false },
];

impl Row {
    fn image(&self) -> String {
        format!("localhost:{}/{}:1", self.port, self.repository)
    }

    fn task(&self, id: &str, line: &str) -> TaskInfo {
        let login = json!({"auths": {format!("localhost:{}", self.port): {"auth": LOGIN}}}).to_string();
        let docker = Docker { image: self.image(), credentials: self.has_login.then_some(login), ..Docker::default() };
        TaskInfo { container: Some(Container { kind: Some(container::Kind::Docker(docker)) }), ..shell(id, line) }
    }
}

async fn cluster_with(machine: &Machine, engine: &Engine) -> Result<Cluster> {
    let mut plan = Plan { security: Security::Insecure, host: TEST_HOST, ..Plan::agents(1, "cpus:4;mem:2048") };
    plan.machines = vec![machine.clone()];
    let flags = ["--docker-socket", &engine.socket().display().to_string(), "--gc-disk-headroom", "0.1"];
    plan.agents[0].extend(flags.map(str::to_owned));
    plan.start().await
}

/// `images` is the directory below the engine's own in which it keeps them. Only that gets a small disk.
async fn only_images_that_can_be_pulled_again_go(kind: Kind, images: &str) -> Result<()> {
    e2e::require!(Root, Mounts, Cgroups, NetworkNamespaces);
    let files = harness::directory("files")?;
    let data = files.path().join("engine/data");
    let images = files.path().join("engine").join(images);
    // Docker mounts its directory over itself unless that is a mount point, which would hide a disk below it.
    let _other_disk = (images != data).then(|| Disk::mount(&data, DISK_MIB)).transpose()?;
    let disk = Disk::mount(&images, DISK_MIB)?;
    let machine = Network::enter()?.add(1, files.path()).await?;
    let public = Registry::start(&machine, files.path(), PUBLIC, Access::Public).await?;
    let _private = Registry::start(&machine, files.path(), PRIVATE, Access::Private).await?;
    let down = Registry::start(&machine, files.path(), DOWN, Access::Public).await?;
    let engine = Engine::start_kind(&machine, &files.path().join("engine"), false, kind).await?;
    let cluster = cluster_with(&machine, &engine).await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    for row in &TABLE {
        public.publish(row.repository).await?;
        let (line, state) = match row.repository {
            "running" => ("sleep 600", TaskState::TaskRunning),
            _ => ("true", TaskState::TaskFinished),
        };
        scheduler.run(row.task(row.repository, line)).await?;
        scheduler.reaches(row.repository, state).await?;
    }
    let docker = engine.client()?;
    docker.tag_image(&TABLE[1].image(), Some(TagImageOptionsBuilder::default().repo("mine").tag("1").build())).await?;
    public.delete("deleted")?;
    public.delete("deleted-with-login")?;
    public.delete("private-and-deleted")?;
    drop(down);
    until("the ended containers are removed", async || {
        let all = bollard::query_parameters::ListContainersOptionsBuilder::default().all(true).build();
        (docker.list_containers(Some(all)).await.ok()?.len() == 1).then_some(())
    })
    .await?;

    leave_a_tenth(&disk, &images)?;
    let [.., last] = &TABLE;
    until("the last image is gone", async || {
        docker.inspect_image(&last.image(), None::<InspectImageOptions>).await.err()
    })
    .await?;
    for row in &TABLE {
        let has_stayed = docker.inspect_image(&row.image(), None::<InspectImageOptions>).await.is_ok();
        ensure!(has_stayed == row.stays, "{}: {}", row.repository, cluster.agents[0].printed());
    }
    scheduler.run(TABLE[2].task("again", "true")).await?;
    scheduler.reaches("again", TaskState::TaskFinished).await.map(drop)
}

fn leave_a_tenth(disk: &Disk, directory: &Path) -> Result<()> {
    let excess = disk.room()? - (u64::from(DISK_MIB) << 20) / 10;
    Ok(fs::write(directory.join("other-files"), vec![0; usize::try_from(excess)?])?)
}

#[harness::test]
async fn the_classic_store_keeps_last_copies() -> Result<()> {
    only_images_that_can_be_pulled_again_go(Kind::Classic, "data").await
}

#[harness::test]
async fn containerds_store_on_another_disk_keeps_last_copies() -> Result<()> {
    only_images_that_can_be_pulled_again_go(Kind::Containerd, "data/containerd").await
}

#[harness::test]
async fn podman_keeps_last_copies() -> Result<()> {
    only_images_that_can_be_pulled_again_go(Kind::Podman, "data").await
}

#[harness::test]
async fn an_engine_that_remaps_users_is_a_condition() -> Result<()> {
    e2e::require!(Root, Mounts, Cgroups, NetworkNamespaces);
    let files = harness::directory("files")?;
    // The engine checks that its remapped root can reach its data.
    fs::set_permissions(files.path(), PermissionsExt::from_mode(0o755))?;
    let machine = Network::enter()?.add(1, files.path()).await?;
    let engine = Engine::start_kind(&machine, &files.path().join("engine"), false, Kind::Remapped).await?;
    let cluster = cluster_with(&machine, &engine).await?;
    until("the master lists the condition", async || {
        let agents = cluster.operator().await.ok()?.list_agents(ListAgentsRequest { page: None }).await.ok()?;
        let conditions = agents.into_inner().agents.pop()?.conditions;
        conditions.into_iter().find(|condition| condition.kind == "unsuitable_engine")
    })
    .await?;
    let mut scheduler = Scheduler::subscribe(&cluster.address, "e2e").await?;
    scheduler.run(shell("process", "true")).await?;
    scheduler.reaches("process", TaskState::TaskFinished).await?;
    let refusal = scheduler.run(TABLE[0].task("container", "true")).await.unwrap_err().to_string();
    ensure!(refusal.contains("userns-remap"), "{refusal}");
    Ok(())
}
