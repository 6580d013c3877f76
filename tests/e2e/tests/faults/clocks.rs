//! The wall clocks of agents and masters jump, forwards and backwards; nothing is removed or expires for it.

use crate::faults::plans::{World, plan, start};
use anyhow::{Context, Result};
use e2e::{
    cluster::{manual::ManualCluster, running::Running},
    faults::clock::Clock,
    history,
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal::SIGKILL;
use proffer_proto::v1::{AgentState, FrameworkInfo, SubscribeRequest, TaskState};
use std::collections::BTreeSet;
use tokio::process::Command;

#[harness::test]
async fn a_master_whose_clock_jumps_removes_nothing() -> Result<()> {
    let clock = Clock::new()?;
    let mut plan = plan(2, "cpus:2;mem:512");
    plan.master_environment = clock.environment()?;
    let mut world = start(plan).await?;
    let mut ids = world.launch_waiting("t", 2).await?;
    // A second framework, whose scheduler goes away; it may do so for an hour.
    let framework =
        FrameworkInfo { name: "away".to_owned(), failover_timeout_ms: Some(3_600_000), ..FrameworkInfo::default() };
    let request = SubscribeRequest { framework: Some(framework.clone()), ..Default::default() };
    let away = e2e::clients::scheduler::Scheduler::subscribe_with(&world.cluster.address, request).await?;
    let away = away.subscribed.framework_id.clone();
    for (round, offset) in ["+2h", "-3h", "+0"].into_iter().enumerate() {
        clock.set(offset)?;
        let more = BTreeSet::from([format!("m{round}")]);
        world.launch(vec![world.task(&format!("m{round}"), "sleep 0.5")]).await?;
        world.all_reach(&more, TaskState::TaskFinished).await?;
        world.cluster.wait_for_agents(AgentState::Connected, 2).await?;
    }
    clock.set("+2h")?;
    world.cluster.restart_master().await?;
    world.resubscribe().await?;
    world.observe().await?;
    ids.extend(world.launch_waiting("u", 1).await?);
    let known = FrameworkInfo { id: away.clone(), ..framework };
    let request = SubscribeRequest { framework: Some(known), incarnation: 1, ..Default::default() };
    let back = e2e::clients::scheduler::Scheduler::subscribe_with(&world.cluster.address, request).await?;
    assert_eq!(back.subscribed.framework_id, away);
    drop(back);
    let seen = world.log.history().seen;
    let lost = [TaskState::TaskUnreachable, TaskState::TaskGone, TaskState::TaskKilled];
    assert!(seen.iter().all(|seen| !lost.contains(&seen.state)), "{seen:?}");
    world.ends(&ids).await
}

/// Waits until the agent has removed what it finds to be old, and so has looked at the sandboxes that are due. Those of executors
/// come last.
async fn looks_at_its_disk(world: &World) -> Result<()> {
    let old = world.cluster.agent_directory(0).join("executors/nobody/old");
    std::fs::create_dir_all(&old)?;
    std::fs::File::open(&old)?.set_modified(std::time::UNIX_EPOCH)?;
    until("the agent has looked at its disk", || async { (!old.exists()).then_some(()) }).await
}

#[harness::test]
async fn an_agent_whose_clock_jumps_ends_nothing() -> Result<()> {
    let clock = Clock::new()?;
    let mut plan = plan(1, "cpus:4;mem:1024");
    plan.environment = clock.environment()?;
    plan.agents[0].extend(["--disk-watch-interval", "200ms", "--gc-delay", "1m"].map(str::to_owned));
    let mut world = start(plan).await?;
    let mut limited = world.waiting("limited");
    limited.max_completion_time_ms = Some(3_600_000);
    world.launch(vec![limited]).await?;
    let mut ids = BTreeSet::from(["limited".to_owned()]);
    world.all_reach(&ids, TaskState::TaskRunning).await?;
    for (round, offset) in ["+2h", "-3h"].into_iter().enumerate() {
        clock.set(offset)?;
        ids.extend(world.launch_waiting(&format!("t{round}-"), 1).await?);
        looks_at_its_disk(&world).await?;
        world.cluster.restart_agent(0).await?;
        world.observe().await?;
    }
    let sandbox = world.cluster.sandbox(0, &world.scheduler.subscribed.framework_id, "limited");
    assert!(sandbox.exists(), "the sandbox of a task that runs stays");
    let seen = world.log.history().seen;
    assert!(seen.iter().all(|seen| !history::is_terminal(seen.state)), "{seen:?}");
    world.ends(&ids).await
}

/// Creates the cluster's authority eleven years ago.
async fn found_long_ago(site: &ManualCluster) -> Result<()> {
    let clock = Clock::new()?;
    let directory = site.home().join("master").display().to_string();
    clock.set("-11y")?;
    let environment = [site.environment(), clock.environment()?].concat();
    let arguments = ["master", "--secure", "--listen", &site.masters, "--dir", &directory].map(str::to_owned);
    let mut master = Process::start_with("founder", site.home(), site.binary(), &arguments, &environment)?;
    let is_logged_in = async || {
        let shown = Command::new(site.binary()).arg("whoami").envs(environment.clone()).output().await.ok()?;
        String::from_utf8_lossy(&shown.stdout).contains("administrator").then_some(())
    };
    until("the administrator is logged in", is_logged_in).await.with_context(|| master.printed())?;
    master.signal(SIGKILL)?;
    master.ended().await.map(drop)
}

#[harness::test]
async fn an_expired_authority_only_stops_other_clients_and_can_be_replaced() -> Result<()> {
    harness::require!(Program("curl"));
    let site = ManualCluster::new()?;
    found_long_ago(&site).await?;
    let _master = site.found("").await?;
    let _agent = site.agent("agent", &format!("--join {}", site.run("token create agent --quiet").await?))?;
    let curl_errors = async || {
        let file = site.home().join("ca.pem");
        let address = format!("https://{}/", site.masters);
        std::fs::write(&file, site.run("ca show").await?)?;
        let ran = Command::new("curl").args(["-sS", "--noproxy", "*", &address, "--cacert"]).arg(file).output().await?;
        anyhow::Ok(String::from_utf8(ran.stderr)?)
    };
    assert_eq!(site.run("run -- echo before").await?, "before");
    let errors = curl_errors().await?;
    assert!(errors.contains("certificate has expired"), "{errors}");
    let is_explained = |status: &str| status.contains("authority has expired") && status.contains("proffer ca replace");
    site.eventually("status", is_explained).await?;

    site.run("ca replace").await?;
    assert_eq!(curl_errors().await?, "");
    site.eventually("status", |status| status.contains("still need a new certificate: 0)")).await?;
    site.run("ca retire").await?;
    site.eventually("status", |status| status.contains("1 connected") && !status.contains("proffer ca ")).await?;
    assert_eq!(site.run("run -- echo after").await?, "after");
    Ok(())
}
