//! The usage of real tasks: in `proffer top`, lists, series, metrics and the agent's page.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Cluster, Plan},
    external::image::{self, BUSYBOX},
    roles::marathon::Marathon,
    wait::until,
};
use proffer_client::credentials::Credential;
use proffer_proto::v1::{self, usage_service_client::UsageServiceClient};
use serde_json::{Value, json};
use tokio::process::Command;

const MIB: u64 = 1 << 20;

/// Writes 3 MiB to its sandbox, holds 16 MiB, keeps two children, and computes in bursts.
const BUSY: &str = "head -c 3145728 /dev/urandom > data; held=$(head -c 16777216 /dev/zero | tr '\\0' x); \
    sleep 1000 & sleep 1000 & while :; do i=0; while [ $i -lt 20000 ]; do i=$((i+1)); done; sleep 0.2; done";

/// Runs a command as the administrator, or with another token.
async fn run(cluster: &Cluster, token: Option<&str>, line: &str) -> Result<String> {
    let mut command = Command::new(cluster.binary());
    command.args(line.split_whitespace()).envs(cluster.auth.environment()).env("PROFFER_MASTER", &cluster.address);
    let ended = command.envs(token.map(|token| ("PROFFER_TOKEN", token))).kill_on_drop(true).output().await?;
    ensure!(ended.status.success(), "{line}: {}", String::from_utf8_lossy(&ended.stderr));
    Ok(String::from_utf8(ended.stdout)?.trim().to_owned())
}

async fn rows(cluster: &Cluster, token: Option<&str>, line: &str) -> Result<Vec<Value>> {
    Ok(serde_json::from_str(&run(cluster, token, &format!("{line} --json")).await?)?)
}

/// Waits until a list has this many rows that pass the test.
async fn listed(cluster: &Cluster, line: &str, count: usize, passes: impl Fn(&Value) -> bool) -> Result<Vec<Value>> {
    let passing = || async {
        let rows: Vec<_> = rows(cluster, None, line).await.ok()?.into_iter().filter(&passes).collect();
        (rows.len() == count).then_some(rows)
    };
    match until(line, passing).await {
        Err(error) => Err(error.context(run(cluster, None, line).await?)),
        rows => rows,
    }
}

fn used(row: &Value, amount: &str) -> u64 {
    row["used"][amount].as_u64().unwrap_or(0)
}

async fn get(cluster: &Cluster, address: &str, path: &str) -> Result<String> {
    Ok(cluster.auth.http().get(address, path)?.send().await?.error_for_status()?.text().await?)
}

async fn start(mut plan: Plan) -> Result<(Cluster, Marathon)> {
    plan.agents.iter_mut().for_each(|flags| flags.push("--usage-interval=1s".to_owned()));
    let cluster = plan.start().await?;
    let marathon =
        Marathon::start("marathon", cluster.directory.path(), cluster.binary(), &cluster.address, &[]).await?;
    Ok((cluster, marathon))
}

#[harness::test]
async fn processes_are_measured_with_and_without_cgroups() -> Result<()> {
    let mut plan = Plan::agents(2, "cpus:1;mem:512");
    plan.agents[1].push("--isolation=posix".to_owned());
    let (mut cluster, marathon) = start(plan).await?;
    let app = json!({ "id": "/shop/busy", "cmd": BUSY, "cpus": 0.75, "mem": 128, "instances": 2 });
    marathon.api.post("/v2/apps", &app).await?;
    let is_busy = |row: &Value, instances: u64| {
        row["used"]["cpus"].as_f64().is_some_and(|cpus| cpus > 0.01 && cpus < 1.2 * instances as f64)
            && (16 * MIB..128 * MIB).contains(&(used(row, "memory_bytes") / instances))
            && used(row, "disk_bytes") / instances / MIB == 3
            && (3..=5).contains(&(used(row, "threads") / instances))
            && row["requested"]["memory_bytes"] == 128 * MIB * instances
    };
    let tasks = listed(&cluster, "top", 2, |row| is_busy(row, 1)).await?;
    for sum in ["top apps", "top frameworks"] {
        listed(&cluster, sum, 1, |row| is_busy(row, 2)).await?;
    }
    listed(&cluster, "top executors", 2, |row| used(row, "memory_bytes") > 0).await?;
    listed(&cluster, "tasks", 2, |row| is_busy(&row["usage"], 1)).await?;
    let agents = listed(&cluster, "agents", 2, |row| used(&row["usage"], "threads") > 6).await?;
    let table = run(&cluster, None, "top --sort mem -n 1").await?;
    assert!(table.lines().count() == 2 && table.contains("/0.75 ") && table.contains("MiB/128MiB"), "{table}");

    let metrics = get(&cluster, &cluster.address, "/metrics").await?;
    let mut lines = metrics.lines().filter(|line| line.starts_with("proffer_app_cpu_requested_cores{"));
    assert!(lines.any(|line| line.ends_with("app=\"/shop/busy\"} 1.5")), "{metrics}");
    let agent = agents[0]["address"].as_str().context("the agent's address")?;
    assert!(get(&cluster, agent, "/metrics").await?.contains("\nproffer_agent_tasks_memory_used_bytes "));
    let page = get(&cluster, agent, "/").await?;
    assert!(page.contains("of 128 MiB") && page.contains(&cluster.address), "{page}");
    assert!(get(&cluster, agent, "/?q=idle").await?.contains("Nothing matches the filter."));

    users_only_see_their_own(&cluster, &tasks[0]).await?;

    cluster.restart_agent(0).await?;
    cluster.restart_master().await?;
    listed(&cluster, "top", 2, |row| is_busy(row, 1)).await?;
    marathon.api.delete("/v2/apps/shop/busy").await?;
    listed(&cluster, "top apps", 0, |_| true).await?;
    listed(&cluster, "top", 0, |_| true).await?;
    assert!(!series(&cluster, None, &tasks[0]).await?.is_empty(), "an ended task keeps its series");
    Ok(())
}

async fn users_only_see_their_own(cluster: &Cluster, task: &Value) -> Result<()> {
    for (user, path, is_own) in [("ann", "/shop", true), ("bob", "/blog", false)] {
        let token = run(cluster, None, &format!("user add {user} --may deploy:{path} --quiet")).await?;
        for (line, own) in [("top", 2), ("top apps", 1), ("top agents", 0), ("top executors", 0), ("top frameworks", 0)]
        {
            assert_eq!(rows(cluster, Some(&token), line).await?.len(), if is_own { own } else { 0 }, "{user}: {line}");
        }
        assert_eq!(series(cluster, Some(&token), task).await?.is_empty(), !is_own, "{user}");
    }
    Ok(())
}

async fn series(cluster: &Cluster, token: Option<&str>, task: &Value) -> Result<Vec<v1::UsagePoint>> {
    let channel = match token {
        Some(token) => {
            proffer_client::channel::to_master(&cluster.address, &Credential::of_token(token.parse()?, "in a test"))
                .await?
        }
        None => cluster.auth.channel(&cluster.address).await?,
    };
    let text = |field: &str| task[field].as_str().unwrap_or_default().to_owned();
    let subject =
        v1::Subject { kind: text("kind"), id: text("id"), framework_id: text("framework_id"), name: String::new() };
    let request = v1::GetUsageSeriesRequest { subject: Some(subject) };
    Ok(UsageServiceClient::new(channel).get_usage_series(request).await?.into_inner().points)
}

#[harness::test]
async fn a_container_is_measured_with_its_own_network() -> Result<()> {
    e2e::require!(Docker);
    image::busybox(&image::engine().await?).await?;
    let (cluster, marathon) = start(Plan::agents(1, "cpus:1;mem:512")).await?;
    let container = json!({ "type": "DOCKER", "docker": { "image": BUSYBOX } });
    let command = "held=$(busybox head -c 4194304 /dev/zero | busybox tr '\\0' x); sleep 1000 & \
        while :; do i=0; while [ $i -lt 10000 ]; do i=$((i+1)); done; sleep 0.2; done";
    let networks = json!([{ "mode": "container/bridge" }]);
    let app =
        json!({ "id": "/boxed", "cmd": command, "cpus": 0.5, "mem": 64, "container": container, "networks": networks });
    marathon.api.post("/v2/apps", &app).await?;
    let is_measured = |row: &Value| {
        row["used"]["cpus"].as_f64().is_some_and(|cpus| cpus > 0.01 && cpus < 1.2)
            && (3 * MIB..64 * MIB).contains(&used(row, "memory_bytes"))
            && (2..=5).contains(&used(row, "threads"))
            && row["used"]["sent_bytes_per_second"].is_u64()
    };
    listed(&cluster, "top", 1, is_measured).await?;
    marathon.api.delete("/v2/apps/boxed").await?;
    listed(&cluster, "top", 0, |_| true).await.map(drop)
}
