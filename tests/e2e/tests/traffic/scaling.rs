//! Apps follow real traffic, real CPU use and an agent that joins.

use anyhow::Result;
use e2e::{
    clients::load::Load,
    cluster::{Plan, running::Running},
    ports::Ports,
    roles::{
        balancer::{Balancer, web},
        marathon::{Api, Marathon},
    },
};
use harness::hosts;
use proffer_proto::v1::AgentState;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Waits until an app has these numbers of tasks on its agents.
async fn runs(api: &Api, app: &str, expected: &[usize]) -> Result<()> {
    let is_so = |answer: &Value| {
        let mut agents: BTreeMap<&str, usize> = BTreeMap::new();
        for task in answer["tasks"].as_array()? {
            *agents.entry(task["slaveId"].as_str()?).or_default() += 1;
        }
        agents.values().eq(expected).then_some(())
    };
    api.shows(&format!("{app} has {expected:?} tasks on its agents"), &format!("/v2/apps{app}/tasks"), is_so).await
}

#[harness::test(multi_thread)]
async fn apps_follow_their_load_and_spread_to_a_new_agent() -> Result<()> {
    let mut plan = Plan::agents(2, "");
    let ports = Ports::claim()?;
    for (index, flags) in plan.agents.iter_mut().enumerate() {
        let own = ports.of_agent(index, 2);
        let resources = format!("cpus:4;mem:1024;ports:[{}-{}]", own.start, own.end - 1);
        *flags = ["--hostname", &hosts::name(1), "--resources", &resources].map(str::to_owned).into();
    }
    let mut cluster = plan.start().await?;
    cluster.kill_agent(1).await?;
    cluster.wait_for_agents(AgentState::Connected, 1).await?;
    let directory = cluster.directory.path();
    let marathon = Marathon::start("marathon", directory, cluster.binary(), &cluster.address, &[]).await?;
    let api = &marathon.api;
    let balancer = Balancer::start(directory, cluster.binary(), &marathon.api.address).await?;

    let mut app = web("web", "1", 1);
    app["autoscale"] = json!({"maxInstances": 2, "requestsPerSecond": 0.1});
    let busy = json!({"id": "/busy", "cmd": "while :; do /bin/sleep 0.05; done", "cpus": 0.1, "mem": 32,
                      "autoscale": {"maxInstances": 2, "cpuPercent": 0.1}});
    let everywhere = json!({"id": "/logs", "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "everyAgent": true});
    api.put("/v2/apps", &json!([app, busy, everywhere])).await?;
    api.settles().await?;
    runs(api, "/logs", &[1]).await?;
    balancer.served_by("/web", 1).await?;
    let load = Load::start(balancer.http, "web.org")?;
    balancer.served_by("/web", 2).await?;
    let why = api.get("/v2/explain/web").await?["scaling"].to_string();
    assert!(why.contains("which needs") && why.contains("scaled from 1 to 2"), "{why}");

    cluster.agents[1] = cluster.start_agent(1)?;
    runs(api, "/logs", &[1, 1]).await?;
    let plan = api.post("/v2/rebalance/web?dryRun=true", &Value::Null).await?;
    assert_eq!(plan["moves"].as_array().map(Vec::len), Some(1), "{plan}");
    assert_eq!(api.get("/v2/rebalance").await?, json!({"rebalancing": []}));
    api.post("/v2/rebalance/web", &Value::Null).await?;
    runs(api, "/web", &[1, 1]).await?;
    load.goes_on().await?;
    load.end().await?;

    let has_grown = |answer: &Value| (answer["app"]["tasksRunning"] == 2).then_some(());
    api.shows("/busy has grown", "/v2/apps/busy", has_grown).await
}
