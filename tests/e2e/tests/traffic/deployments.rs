//! No request fails, whatever happens to a service and to those who look after it.

use anyhow::{Context, Result, ensure};
use e2e::{
    clients::load::{CLIENTS, Load, Outcome},
    cluster::{Plan, running::Running},
    ports::Ports,
    roles::{
        balancer::{Balancer, web},
        marathon::Marathon,
    },
    wait::until,
};
use harness::hosts;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_proto::v1::TaskState;
use serde_json::{Value, json};

#[harness::test(multi_thread)]
async fn no_request_fails_while_everything_changes() -> Result<()> {
    let mut plan = Plan::agents(2, "cpus:4;mem:1024;ports:[0-0]");
    for (flags, ports) in plan.agents.iter_mut().zip(["31000-31499", "31500-31999"]) {
        *flags = ["--hostname", &hosts::name(1), "--resources"].map(str::to_owned).into();
        flags.push(format!("cpus:4;mem:1024;ports:[{ports}]"));
    }
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let mut marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let mut balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;
    marathon.api.post("/v2/apps", &web("web", "1", 3)).await?;
    marathon.api.settles().await?;
    balancer.served_by("/web", 3).await?;
    let alone = async || balancer.workers().await.ok().filter(|all| all.len() == 1);
    let workers = e2e::wait::until("the worker from before the app has ended", alone).await?;
    let load = Load::start(balancer.http, "web.org")?;
    load.goes_on().await?;

    marathon.api.put("/v2/apps/web", &web("web", "2", 3)).await?;
    marathon.api.settles().await?;
    balancer.served_by("/web", 3).await?;
    for instances in [5, 2] {
        marathon.api.put("/v2/apps/web", &json!({"instances": instances})).await?;
        marathon.api.settles().await?;
        balancer.served_by("/web", instances).await?;
        load.goes_on().await?;
    }
    assert_eq!(balancer.workers().await?, workers, "none of this takes a reload");

    marathon.api.post("/v2/apps", &web("other", "1", 1)).await?;
    balancer.served_by("/other", 1).await?;
    let other = reqwest::Client::new().get(format!("http://127.0.0.1:{}/", balancer.http)).header("host", "other.org");
    assert_eq!(other.send().await?.text().await?, "1\n");
    load.goes_on().await?;

    marathon.restart().await?;
    load.goes_on().await?;
    marathon.api.put("/v2/apps/web", &json!({"instances": 3})).await?;
    balancer.served_by("/web", 3).await?;

    let before = balancer.workers().await?;
    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        balancer.restart(signal).await?;
        balancer.served_by("/web", 3).await?;
        load.goes_on().await?;
    }
    marathon.api.put("/v2/apps/web", &json!({"instances": 2})).await?;
    balancer.served_by("/web", 2).await?;
    let newest = before.first().copied();
    until("its HAProxy was taken over", || async {
        (balancer.workers().await.ok()?.first().copied() == newest).then_some(())
    })
    .await?;
    assert!(load.end().await? > 1000);

    let load = Load::start(balancer.http, "web.org")?;
    load.goes_on().await?;
    let task = cluster.list_tasks().await?.into_iter().find_map(|task| {
        let latest =
            task.latest.filter(|latest| latest.state() == TaskState::TaskRunning && task.id.starts_with("web."))?;
        Some((task.id, latest.container?.pid))
    });
    let (killed, pid) = task.context("an instance")?;
    kill(Pid::from_raw(i32::try_from(pid)?), Signal::SIGKILL)?;
    let is_replaced = |tasks: &Value| {
        let running = tasks["tasks"].as_array()?.iter().filter(|task| task["state"] == "TASK_RUNNING");
        (running.filter(|task| task["id"] != killed).count() == 2).then_some(())
    };
    marathon.api.shows("another instance takes its place", "/v2/apps/web/tasks", is_replaced).await?;
    balancer.served_by("/web", 2).await?;
    load.goes_on().await?;
    let Outcome { failures, .. } = load.outcome().await?;
    ensure!(failures.len() <= CLIENTS, "more than it was just doing: {failures:?}");
    Ok(())
}

#[harness::test(multi_thread)]
async fn an_instance_gets_no_request_before_it_is_ready() -> Result<()> {
    let ports = Ports::claim()?;
    let resources = format!("cpus:4;mem:1024;ports:[{}]", ports.range());
    let mut plan = Plan::agents(1, &resources);
    plan.agents[0].extend(["--hostname", &hosts::name(1)].map(str::to_owned));
    let cluster = plan.start().await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;
    let slow = |version| {
        let mut app = web("web", version, 1);
        // It listens at once, but answers 404 until it has warmed up.
        app["cmd"] = json!("(sleep 3; echo $VERSION > index.html) & exec /bin/busybox httpd -f -p $PORT0");
        app["portDefinitions"] = json!([{"port": 0, "name": "http-api"}]);
        app["healthChecks"] = json!([]);
        app["readinessChecks"] = json!([{"intervalSeconds": 2, "timeoutSeconds": 1}]);
        app
    };
    marathon.api.post("/v2/apps", &slow("1")).await?;
    marathon.api.settles().await?;
    balancer.served_by("/web", 1).await?;
    let load = Load::start(balancer.http, "web.org")?;
    marathon.api.put("/v2/apps/web", &slow("2")).await?;
    marathon.api.settles().await?;
    load.goes_on().await?;
    load.end().await.map(drop)
}
