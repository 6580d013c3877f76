//! Resources that are set aside for a role, with volumes that outlive their tasks.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, launch, scalar, shell},
    cluster::{Cluster, Plan, running::Running},
    wait::until,
};
use proffer_proto::v1::{
    Directory, FrameworkInfo, PersistentVolume, ReservationInfo, ReserveResourcesRequest, SubscribeRequest, TaskInfo,
    TaskState, UnreserveResourcesRequest,
};

async fn subscribe(cluster: &Cluster) -> Result<Scheduler> {
    let roles = vec!["db".to_owned()];
    let framework = FrameworkInfo { name: "db".to_owned(), roles, ..FrameworkInfo::default() };
    let request = SubscribeRequest { framework: Some(framework), ..SubscribeRequest::default() };
    Scheduler::subscribe_with(&cluster.address, request).await
}

/// Runs a line of shell to its end on all that is reserved, with the volume in its sandbox.
async fn run(scheduler: &mut Scheduler, id: &str, line: &str) -> Result<()> {
    let (offer, resources) = loop {
        let offer = scheduler.offer().await?;
        let own = offer.resources.iter().filter(|one| one.reservation.as_ref().is_some_and(|of| of.id == "r"));
        let own: Vec<_> = own.cloned().collect();
        if !own.is_empty() {
            break (offer, own);
        }
    };
    let mut task = TaskInfo { resources, ..shell(id, line) };
    let command = task.command.as_mut().context("it has a command")?;
    let volume_id = Some("data".to_owned());
    command.directories = vec![Directory { path: "data".to_owned(), volume_id, ..Directory::default() }];
    let verdicts = scheduler.accept(&offer, vec![launch(vec![task])]).await?;
    assert!(verdicts.iter().all(|verdict| verdict.rejection.is_none()), "{verdicts:?}");
    scheduler.reaches(id, TaskState::TaskFinished).await.map(drop)
}

#[harness::test]
async fn a_volume_outlives_its_tasks_its_agents_process_and_the_master() -> Result<()> {
    let mut cluster = Plan::agents(1, "cpus:2;mem:512;disk:1000").start().await?;
    let agent_id = cluster.list_agents().await?.remove(0).id;
    let reservation = ReservationInfo {
        id: "r".to_owned(),
        role: "db".to_owned(),
        resources: vec![scalar("cpus", 1_000), scalar("mem", 64_000)],
        volumes: vec![PersistentVolume { id: "data".to_owned(), size_mib: 100 }],
    };
    let request = ReserveResourcesRequest { agent_id: agent_id.clone(), reservation: Some(reservation) };
    cluster.operator().await?.reserve_resources(request).await.context("reserve")?;
    run(&mut subscribe(&cluster).await?, "writes", "echo kept >data/file").await?;
    cluster.restart_agent(0).await?;
    cluster.restart_master().await?;
    cluster.connected().await?;
    run(&mut subscribe(&cluster).await?, "reads", "grep kept data/file").await?;
    let request = UnreserveResourcesRequest { agent_id, reservation_id: "r".to_owned() };
    cluster.operator().await?.unreserve_resources(request).await.context("unreserve")?;
    let files = cluster.agent_directory(0).join("volume-files");
    until("the data is removed", || async { (std::fs::read_dir(&files).ok()?.count() == 0).then_some(()) }).await
}
