//! `proffer status`: the state of the cluster, and problems that come and go.

use anyhow::{Context, Result};
use e2e::{
    cluster::{
        auth::Auth,
        manual::{ManualCluster, address, says},
    },
    external::zookeeper::Ensemble,
    process::Process,
};
use nix::sys::signal::Signal;
use serde_json::Value;

/// The library of Debian's faketime. The dynamic linker expands `$LIB`.
const FAKETIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";

/// Waits until the status has a problem of this kind, and returns the problem.
async fn problem(site: &ManualCluster, kind: &str) -> Result<Value> {
    let find = |output: &str| {
        let status: Value = serde_json::from_str(output).ok()?;
        status["problems"].as_array()?.iter().find(|problem| problem["kind"] == kind).cloned()
    };
    find(&site.eventually("status --json", |output| find(output).is_some()).await?).context("the problem")
}

async fn kill(process: &mut Process) -> Result<()> {
    process.signal(Signal::SIGKILL)?;
    process.ended().await.map(drop)
}

fn watch(site: &ManualCluster) -> Result<Process> {
    let arguments = ["status", "-w"].map(str::to_owned);
    Process::start_with("watch", site.home(), site.binary(), &arguments, &site.environment())
}

#[harness::test]
async fn an_unreachable_agent_is_a_problem_until_its_remedy_is_run() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("--ping-interval 500ms --ping-misses 4").await?;
    let token = site.run("token create agent --quiet").await?;
    let mut agent = site.agent("agent", &format!("--hostname rack2-07 --join {token}"))?;
    site.connected(1).await?;
    let healthy = site.run("status").await?;
    let console = format!("console     https://{}/", site.masters);
    for part in [&console, "4 of 4 free, 0 requested", "1 GiB of 1 GiB free", "embedded", "No problems."] {
        assert!(healthy.contains(part), "{part}: {healthy}");
    }
    let without_view = site.run("user add joe --may framework:joe --quiet").await?;
    assert!(site.refusal(&without_view, "status").await?.contains("view"));

    kill(&mut agent).await?;
    let problem = problem(&site, "agent_unreachable").await?;
    assert_eq!(problem["subjects"][0]["name"], "rack2-07");
    let ran = site.run_as("", "status").await?;
    assert!(ran.code == Some(1) && ran.output.contains("warning: Agent rack2-07 is unreachable"), "{ran:?}");
    assert!(ran.output.contains("0 connected, 1 away"), "{ran:?}");

    site.run(problem["remedy"].as_str().and_then(|remedy| remedy.strip_prefix("proffer ")).context("remedy")?).await?;
    site.eventually("status", |status| status.ends_with("No problems.")).await.map(drop)
}

#[harness::test]
async fn a_service_is_listed_and_is_a_problem_while_it_is_down() -> Result<()> {
    let site = ManualCluster::new()?;
    let listen = address()?;
    let _master = site.found("").await?;
    let line = format!("marathon --listen {listen} --join {}", site.run("token create service --quiet").await?);
    let mut marathon = site.start("marathon", &line)?;
    site.eventually("status --json", |output| {
        let status: Value = serde_json::from_str(output).unwrap_or_default();
        let has_framework = status["servers"][0]["framework_id"].as_str().is_some_and(|id| !id.is_empty());
        has_framework && status["cluster"]["frameworks"]["connected"] == 1
    })
    .await?;

    kill(&mut marathon).await?;
    let problem = problem(&site, "server_down").await?;
    assert_eq!(problem["subjects"][0]["id"], listen);
    assert!(problem["reason"].as_str().is_some_and(|why| why.contains("scheduler has lost")), "{problem}");

    let _marathon = site.start("marathon", &line)?;
    site.eventually("status", |status| status.contains(&listen) && status.ends_with("No problems.")).await.map(drop)
}

#[harness::test]
async fn a_server_that_dies_with_the_master_is_a_problem_until_it_is_removed() -> Result<()> {
    let site = ManualCluster::new()?;
    let mut master = site.found("").await?;
    let token = site.run("token create service --quiet").await?;
    let marathon = address()?;
    let line = format!("dns --listen 127.0.0.1:0 --http-port 0 --marathon {marathon} --join {token}");
    let listed = async |is_wanted: &dyn Fn(&[Value]) -> bool| -> Result<Vec<Value>> {
        let read = |output: &str| serde_json::from_str::<Vec<Value>>(output).unwrap_or_default();
        Ok(read(&site.eventually("server list --json", |output| is_wanted(&read(output))).await?))
    };
    let mut dns = site.start("dns", &line)?;
    let first = listed(&|servers| servers.len() == 2).await?.remove(1);
    kill(&mut dns).await?;
    let mut dns = site.start("dns", &line)?;
    let is_restarted = |server: &Value| server["role"] == "dns" && server["address"] != first["address"];
    let mut servers = listed(&|servers| servers.iter().any(is_restarted)).await?;
    assert_eq!(servers.len(), 2, "another port makes no other server: {servers:?}");
    let dead = servers.remove(1);

    // A removal is answered when the whole list is stored.
    let mut spare = site.start("spare", &line)?;
    let is_spare = |server: &Value| server["role"] == "dns" && server["address"] != dead["address"];
    let servers = listed(&|servers| servers.iter().any(is_spare)).await?;
    kill(&mut spare).await?;
    let spare = servers.iter().find(|server| is_spare(server)).and_then(|server| server["url"].as_str());
    site.run(&format!("server remove {}", spare.context("the spare server")?)).await?;

    kill(&mut master).await?;
    kill(&mut dns).await?;
    let _master = site.found("").await?;
    let problem = problem(&site, "server_down").await?;
    assert!(problem["subjects"][0]["id"] == dead["address"] && problem["severity"] == "critical", "{problem}");
    let remedy = problem["remedy"].as_str().and_then(|remedy| remedy.strip_prefix("proffer ")).context("remedy")?;
    site.run(remedy).await?;
    assert!(site.refusal("", remedy).await?.contains("no such server"));
    assert!(site.refusal("", &format!("server remove {}", site.masters)).await?.contains("leading master"));
    assert!(site.run("status").await?.ends_with("No problems."));
    Ok(())
}

#[harness::test]
async fn a_watcher_sees_a_wrong_clock_a_missing_zookeeper_server_and_the_next_leader() -> Result<()> {
    harness::require!(Program("faketime"));
    let ensemble = Ensemble::start(1).await?;
    let site = ManualCluster::new()?;
    let second = address()?;
    let stopped = address()?;
    let zk = format!("--zk zk://{},{stopped}/proffer", ensemble.hosts()[0]);
    let mut first = site.found(&zk).await?;
    let token = site.run("token create master --quiet").await?;
    let line = format!("master --secure --listen {second} {zk} --join {token} --dir second");
    let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
    let ahead = [("LD_PRELOAD", FAKETIME), ("FAKETIME", "+90"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")];
    let mut environment = site.environment();
    environment.extend(ahead.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let _second = Process::start_with("second", site.home(), site.binary(), &arguments, &environment)?.watched();
    let clock = problem(&site, "clock_difference").await?;
    assert!(clock["subjects"][0]["id"] == second && clock["message"].to_string().contains("s ahead"), "{clock}");

    let mut watcher = watch(&site)?;
    says(&watcher, &format!("standby     {second}, version")).await?;
    says(&watcher, "1 of 2 servers available").await?;
    says(&watcher, &format!("ZooKeeper server {stopped} is unavailable")).await?;
    first.signal(Signal::SIGTERM)?;
    first.ended().await?;
    says(&watcher, &format!("leader      {second}")).await?;
    says(&watcher, &format!("The master server at {} is down", site.masters)).await?;
    watcher.signal(Signal::SIGINT)?;
    watcher.ended().await.map(drop)
}

#[harness::test]
async fn a_new_process_knows_that_the_leader_changes_often() -> Result<()> {
    let site = ManualCluster::new()?;
    let absent = site.run_as("", "status").await?;
    assert!(absent.code == Some(2) && absent.errors.contains("no master answers"), "{absent:?}");
    let start = || site.start("master", &format!("master --listen {}", site.masters));
    for _ in 0..3 {
        let mut master = start()?;
        site.eventually("status", |status| status.ends_with("No problems.")).await?;
        master.signal(Signal::SIGTERM)?;
        master.ended().await?;
    }
    let _master = start()?;
    let problem = problem(&site, "leader_changes").await?;
    assert!(problem["reason"].to_string().contains("3 times"), "{problem}");
    let remedy = problem["remedy"].as_str().and_then(|remedy| remedy.strip_prefix("proffer ")).context("remedy")?;
    assert!(site.run(remedy).await?.contains(&site.masters));

    let metrics = Auth::Open.http().get(&site.masters, "/metrics")?.send().await?.text().await?;
    for line in [r#"kind="leader_changes",severity="warning"} 1"#, r#"kind="crash_loop",severity="critical"} 0"#] {
        assert!(metrics.contains(&format!("proffer_problems{{{line}")), "{line}: {metrics}");
    }
    Ok(())
}
