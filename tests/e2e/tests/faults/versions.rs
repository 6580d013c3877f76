//! Masters, agents, executors and schedulers of the release of 2027-01-04 work with today's in every combination.

mod rolling;

use crate::faults::{
    plans::{World, plan, start},
    upgrades::replace,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::{self, past_release},
    cluster::{Security, running::Running},
    process::Process,
    roles::marathon::Marathon,
    site::Site,
    wait::until,
};
use serde_json::json;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use tokio::process::Command;

/// The commit of the release.
const RELEASE: &str = "44c55f30";

/// Both versions, and the file from which masters and agents are started.
struct Versions {
    past: PathBuf,
    today: PathBuf,
    installed: PathBuf,
}

/// The part of the cluster that one step upgrades.
#[derive(Clone, Copy)]
enum Part {
    Master,
    Agent(usize),
}

#[harness::test]
async fn a_new_master_works_with_past_agents_and_executors() -> Result<()> {
    upgrades([Part::Master, Part::Agent(0), Part::Agent(1)]).await
}

#[harness::test]
async fn a_past_master_works_with_new_agents_and_past_executors() -> Result<()> {
    upgrades([Part::Agent(0), Part::Agent(1), Part::Master]).await
}

#[harness::test]
async fn a_volume_of_the_past_release_keeps_its_data() -> Result<()> {
    let directory = harness::directory("files")?;
    let installed = directory.path().join("proffer");
    replace(&installed, &past_release::proffer(RELEASE)?)?;
    let mut plan = plan(1, "cpus:2;mem:1024;disk:100");
    plan.security = Security::Open;
    plan.binary = Some(installed.clone());
    let mut cluster = plan.start().await?;
    let mut marathon =
        Marathon::start("marathon", cluster.home(), &installed, &cluster.address, &["--role", "db"]).await?;
    let starts = directory.path().join("starts");
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    let app = json!({"id": "/db", "cpus": 0.1, "mem": 16, "container": {"type": "MESOS", "volumes": [volume]},
        "cmd": format!("echo >>data/starts; cp data/starts {}; exec sleep 1000", starts.display())});
    let has_started = async |times| (std::fs::read(&starts).ok()?.len() == times).then_some(());
    marathon.api.post("/v2/apps", &app).await?;
    until("the past release has written to the volume", async || has_started(1).await).await?;
    marathon.api.settles().await?;

    replace(&installed, &binary::proffer(binary::Profile::Dev)?)?;
    cluster.restart_master().await?;
    cluster.restart_agent(0).await?;
    marathon.restart().await?;
    marathon.api.delete("/v2/apps/db").await?;
    marathon.api.settles().await?;
    assert_eq!(marathon.api.get("/v2/volumes").await?["volumes"][0]["state"], "kept");
    marathon.api.post("/v2/apps", &app).await?;
    until("the new instance has found the data", async || has_started(2).await).await
}

#[harness::test]
async fn setup_adds_an_agent_to_a_past_master() -> Result<()> {
    let past = past_release::proffer(RELEASE)?;
    let site = Site::start().await?;
    let home = harness::directory("master")?;
    let arguments = ["master", "--listen", "10.0.0.1:5050", "--dir", "state"].map(str::to_owned);
    let _master = Process::start("master", home.path(), &past, &arguments)?.watched();
    let file = home.path().join("state/security/administrator.token");
    let token = until("the cluster is secured", async || std::fs::read_to_string(&file).ok()).await?;
    let agent = site.add("node1", "10.0.0.11").await?;
    let master = "--master 10.0.0.1:5050";
    let join =
        agent.run(&format!("PROFFER_TOKEN={} proffer token create agent --quiet {master}", token.trim())).await?;
    let said = agent.run(&format!("proffer setup agent {master} --join {join} 2>&1")).await?;
    // The master runs outside the site, so it cannot resolve the agent's name.
    assert!(said.contains("# 10.0.0.11 is an agent"), "{said}");
    Ok(())
}

/// Upgrades a cluster of the past release step by step. Schedulers of both versions have work done at each step.
async fn upgrades(parts: [Part; 3]) -> Result<()> {
    let directory = harness::directory("files")?;
    let installed = directory.path().join("proffer");
    let versions =
        Versions { past: past_release::proffer(RELEASE)?, today: binary::proffer(binary::Profile::Dev)?, installed };
    replace(&versions.installed, &versions.past)?;
    let mut plan = plan(2, "cpus:8;mem:4096");
    plan.security = Security::Open;
    plan.binary = Some(versions.installed.clone());
    let mut world = start(plan).await?;
    let mut marathons = Vec::new();
    for (name, program) in [("past", &versions.past), ("today", &versions.today)] {
        let home = world.cluster.directory.path();
        let master = world.cluster.address.as_str();
        marathons.push(Marathon::start(name, home, program, master, &["--framework-name", name]).await?);
    }
    let mut waiting = works(&mut world, &versions, &marathons, "past-").await?;
    replace(&versions.installed, &versions.today)?;
    for (step, part) in parts.into_iter().enumerate() {
        match part {
            Part::Agent(agent) => world.cluster.restart_agent(agent).await?,
            Part::Master => {
                world.cluster.restart_master().await?;
                world.resubscribe().await?;
            }
        }
        waiting.extend(works(&mut world, &versions, &marathons, &format!("step{step}-")).await?);
    }
    world.ends(&waiting).await
}

/// Tasks of both versions' schedulers run to their end, and apps of both marathon-lites are scaled; the tasks that this
/// starts stay, so that the executors of one version meet agents of the other.
async fn works(
    world: &mut World,
    versions: &Versions,
    marathons: &[Marathon],
    prefix: &str,
) -> Result<BTreeSet<String>> {
    world.observe().await?;
    for program in [&versions.past, &versions.today] {
        runs(program, &world.cluster.address).await?;
    }
    for marathon in marathons {
        let id = format!("/{}", prefix.trim_end_matches('-'));
        let app = json!({"id": id, "cmd": "sleep 1000", "cpus": 0.1, "mem": 16, "instances": 2});
        marathon.api.post("/v2/apps", &app).await?;
        marathon.api.settles().await?;
        marathon.api.delete(&format!("/v2/apps{id}?force=true")).await?;
        marathon.api.settles().await?;
    }
    world.launch_waiting(prefix, 2).await
}

async fn runs(program: &Path, master: &str) -> Result<()> {
    let arguments = ["run", "--cpus", "0.1", "--mem", "16", "--instances", "2", "--", "echo", "hello"];
    let output =
        Command::new(program).args(arguments).env("PROFFER_MASTER", master).output().await.context("run a task")?;
    let said = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success() && said.matches("hello").count() == 2, "{}: {said}{errors}", program.display());
    Ok(())
}
