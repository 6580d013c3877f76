//! The tasks of a user's framework are found by their names.

use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::{Scheduler, shell},
    cluster::Plan,
    roles::{dns::NameServer, marathon::Marathon},
    wait::until,
};
use proffer_proto::v1::{
    Discovery, DiscoveryPort, ExplainSubjectRequest, FrameworkInfo, SubscribeRequest, TaskInfo, TaskState,
    TeardownFrameworkRequest, explain_subject_request::Subject, operator_service_client::OperatorServiceClient,
};

/// Starts a framework with one task, which has the name `cache-0` and the port `redis`.
async fn run_server(master: &str, framework: &str) -> Result<Scheduler> {
    let info = FrameworkInfo { name: framework.to_owned(), failover_timeout_ms: Some(600_000), ..Default::default() };
    let request = SubscribeRequest { framework: Some(info), ..Default::default() };
    let mut scheduler = Scheduler::subscribe_with(master, request).await?;
    let ports = vec![DiscoveryPort { number: 6379, name: "redis".to_owned(), ..Default::default() }];
    let discovery = Some(Discovery { name: "cache-0".to_owned(), ports, ..Default::default() });
    scheduler.run(TaskInfo { discovery, ..shell("server", "exec sleep 600") }).await?;
    scheduler.reaches("server", TaskState::TaskRunning).await?;
    Ok(scheduler)
}

#[harness::test]
async fn tasks_with_a_discovery_keep_their_names_through_a_failover() -> Result<()> {
    harness::require!(Program("dig"));
    let mut plan = Plan::agents(1, "cpus:2;mem:512");
    plan.agents[0].extend(["--hostname", "127.0.0.1"].map(str::to_owned));
    let mut cluster = plan.start().await?;
    let master = cluster.address.clone();
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &master, &[]).await?;
    let names = NameServer::start(directory, cluster.binary(), &master, &marathon.api.address)?;
    let found = async |count: usize, name: &str, kind: &str| {
        let lines = || async { names.dig(&[name, kind]).ok().filter(|lines| lines.len() == count) };
        until(&format!("{name} has {count} {kind}"), lines).await
    };

    // Each scheduler leaves at once, so that it holds no offer.
    let intruder = run_server(&master, "vip").await?.subscribed.framework_id;
    let cache = run_server(&master, "cache").await?.subscribed.framework_id;
    assert_eq!(found(1, "cache-0.cache.proffer", "A").await?, ["127.0.0.1"]);
    let services = found(1, "_cache-0._tcp.cache.proffer", "SRV").await?;
    assert_eq!(names.dig(&["_redis._cache-0._tcp.cache.proffer", "SRV"])?, services);
    let target = services[0].strip_prefix("0 1 6379 ").context("the port")?;
    assert_eq!(names.dig(&[target])?, ["127.0.0.1"]);

    assert!(names.dig(&["cache-0.vip.proffer"])?.is_empty());
    let mut operator = OperatorServiceClient::new(cluster.auth.channel(&master).await?);
    let question = ExplainSubjectRequest { subject: Some(Subject::FrameworkId(intruder)) };
    let reasons = operator.explain_subject(question).await?.into_inner().reasons;
    assert!(reasons.iter().any(|reason| reason.code == "no_dns_names"), "{reasons:?}");

    // The new master does not hear of the task. The name of a new scheduler shows that its list has arrived.
    cluster.kill_agent(0).await?;
    cluster.restart_master().await?;
    let info = FrameworkInfo { name: "late".to_owned(), webui_url: "http://127.0.0.1:1".into(), ..Default::default() };
    let request = SubscribeRequest { framework: Some(info), ..Default::default() };
    let subscribe = || async { Scheduler::subscribe_with(&master, request.clone()).await.ok() };
    let _late = until("the new master leads", subscribe).await?;
    found(1, "late.proffer", "A").await?;
    assert_eq!(names.dig(&["_cache-0._tcp.cache.proffer", "SRV"])?, services);

    cluster.agents[0] = cluster.start_agent(0)?;
    let mut operator = OperatorServiceClient::new(cluster.auth.channel(&master).await?);
    let removal = TeardownFrameworkRequest { framework_id: cache };
    operator.teardown_framework(removal).await?;
    found(0, "cache-0.cache.proffer", "A").await?;
    Ok(())
}
