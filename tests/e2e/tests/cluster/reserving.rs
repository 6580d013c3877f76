//! Resources that are set aside for a role, with volumes that outlive their tasks.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, launch, scalar, shell},
    cluster::{Cluster, Plan, running::Running},
    wait::until,
};
use proffer_proto::v1::{
    Directory, FrameworkInfo, ListVolumesRequest, Page, PersistentVolume, ReservationInfo, ReserveResourcesRequest,
    SubscribeRequest, TaskInfo, TaskState, UnreserveResourcesRequest,
};
use serde_json::{Value, json};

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

/// Runs a command while no marathon-lite answers.
fn proffer(cluster: &Cluster, line: &str) -> assert_cmd::assert::Assert {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let mut command = assert_cmd::Command::new(cluster.binary());
    command.env("PROFFER_MASTER", &cluster.address).env("PROFFER_MARATHON", closed.local_addr().unwrap().to_string());
    command.envs(cluster.auth().environment()).args(line.split(' ')).assert()
}

fn printed(cluster: &Cluster, line: &str) -> Value {
    serde_json::from_slice(&proffer(cluster, line).get_output().stdout).unwrap()
}

fn volumes(cluster: &Cluster) -> Value {
    let listed = printed(cluster, "volume list --json");
    listed.as_array().unwrap().iter().map(|one| json!([one["name"], one["size_mib"], one["state"]])).collect()
}

#[harness::test]
async fn data_returns_with_a_gone_agents_directory_and_only_volume_rm_destroys_it() -> Result<()> {
    let mut cluster = Plan::agents(1, "cpus:2;mem:512;disk:1000").start().await?;
    let reserve = |agent: &str| format!("agent reserve {agent} r --role db --resources cpus:1;mem:64");
    let gone = cluster.list_agents().await?.remove(0).id;
    proffer(&cluster, &format!("{} --volume data:100 --volume r.0:5", reserve(&gone))).success();
    run(&mut subscribe(&cluster).await?, "writes", "echo kept >data/file").await?;
    proffer(&cluster, &reserve(&gone)).success();
    assert_eq!(in_pages_of_one(&cluster).await?, ["data", "r.0"]);

    cluster.agents[0].expect_exit();
    let said = proffer(&cluster, &format!("agent drain {gone} --mark-gone")).success().get_output().stderr.clone();
    assert!(String::from_utf8(said)?.contains("volume data on"));
    cluster.agents[0].ended().await?;
    cluster.agent_flags(0).push("--join-anew".to_owned());
    cluster.agents[0] = cluster.start_agent(0)?;
    let remedy = until("status names the volume", || async {
        let status = printed(&cluster, "status --json");
        let problem = status["problems"].as_array()?.iter().find(|problem| problem["kind"] == "volume")?;
        Some(problem["remedy"].as_str()?.strip_prefix("proffer ")?.to_owned())
    })
    .await?;
    assert_eq!(volumes(&cluster), json!([["data", 100, "unreserved"], ["r.0", 5, "lost"]]));
    // A shell would remove the quotes.
    proffer(&cluster, &remedy.replace('\'', "")).success();
    proffer(&cluster, &reserve(remedy.split(' ').nth(2).context("it names the agent")?)).success();
    run(&mut subscribe(&cluster).await?, "reads", "grep kept data/file").await?;

    for (refused, advice) in [("volume rm dat", "give the full name"), ("volume rm r.0", "--force")] {
        assert!(String::from_utf8_lossy(&proffer(&cluster, refused).code(1).get_output().stderr).contains(advice));
    }
    proffer(&cluster, "volume rm data").success();
    assert_eq!(std::fs::read_dir(cluster.agent_directory(0).join("volume-files"))?.count(), 0);
    Ok(())
}

async fn in_pages_of_one(cluster: &Cluster) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    let mut token = String::new();
    loop {
        let request = ListVolumesRequest { page: Some(Page { size: 1, token }) };
        let page = cluster.operator().await?.list_volumes(request).await?.into_inner();
        ids.extend(page.volumes.into_iter().map(|volume| volume.id));
        token = page.next_page_token;
        if token.is_empty() {
            return Ok(ids);
        }
    }
}
