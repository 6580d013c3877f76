//! The life of a secured cluster, by the commands of its operators: joining, renewing, revoking, recovering, and
//! securing a cluster that runs.

mod invalid;
mod leftover_tokens;
mod masters;
mod migration;
mod operators;
mod renewal;
mod resumption;
mod users;

use anyhow::{Context, Result};
use e2e::{cluster::manual::ManualCluster, process::Process};
use serde_json::Value;

/// A site with a master and one agent.
struct Small {
    agent: Process,
    master: Process,
    site: ManualCluster,
}

impl Small {
    async fn start(master_flags: &str) -> Result<Self> {
        let site = ManualCluster::new()?;
        let master = site.found(master_flags).await?;
        let agent = join_agent(&site, "agent").await?;
        site.connected(1).await?;
        Ok(Self { agent, master, site })
    }
}

async fn join_agent(site: &ManualCluster, name: &str) -> Result<Process> {
    site.agent(name, &format!("--join {}", site.run("token create agent --quiet").await?))
}

async fn json(site: &ManualCluster, line: &str) -> Result<Value> {
    Ok(serde_json::from_str(&site.run(&format!("{line} --json")).await?)?)
}

/// The record of the first machine of a kind.
fn machine(list: &str, kind: &str) -> Option<Value> {
    let machines: Vec<Value> = serde_json::from_str(list).ok()?;
    machines.into_iter().find(|machine| machine["principal"].as_str().is_some_and(|name| name.starts_with(kind)))
}

const MACHINES: &str = "token list --machines --json";

async fn agent_machine(site: &ManualCluster) -> Result<Value> {
    machine(&site.run(MACHINES).await?, "agent:").context("no agent has joined")
}

/// Starts a task that runs as long as the process, and returns its record once it does.
async fn start_lasting(site: &ManualCluster) -> Result<(Process, Value)> {
    let arguments = ["run", "--", "tail", "-f", "/dev/null"].map(str::to_owned);
    let run = Process::start_with("run", site.home(), site.binary(), &arguments, &site.environment())?;
    Ok((run, running_task(site).await?))
}

/// The id and the process of the one task that runs.
async fn running_task(site: &ManualCluster) -> Result<Value> {
    let tasks: Vec<Value> =
        serde_json::from_str(&site.eventually("tasks --json", |tasks| tasks.contains("RUNNING")).await?)?;
    let task = tasks.iter().find(|task| task.to_string().contains("RUNNING")).context("no task runs")?;
    Ok(serde_json::json!([task["id"], task["agent_id"], task["container"]]))
}

async fn kill(process: &mut Process) -> Result<()> {
    process.signal(nix::sys::signal::Signal::SIGKILL)?;
    process.ended().await.map(drop)
}
