//! Services through marathon-lite's API: made one by one, listed, scaled and replaced.

pub(crate) mod autoscaling;
mod creation;
pub(crate) mod idle_site;
mod listing;
mod replacement;
mod scaling;
pub(crate) mod secrets;

use crate::harness::{
    agents::{Agent, Agents, Lifetime},
    clusters,
    figures::Figures,
};
use anyhow::Result;
use e2e::{
    cluster::{Cluster, running::Running},
    roles::marathon::{Api, Marathon},
};
use proffer_proto::v1::AgentState;
use serde_json::{Value, json};

/// Simulated agents. Each has a thousand ports.
const AGENTS: usize = 100;

/// Cpus of each.
const CPUS: u64 = 16;

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    let setup = Setup::start().await?;
    creation::measure(figures, &setup.marathon.api).await?;
    listing::measure(figures, &setup.marathon.api).await?;
    drop(setup);
    replacement::measure(figures, runs).await?;
    scaling::measure(figures, runs).await
}

/// marathon-lite on agents that are as fast as their messages, so that it is what is measured. Everything ends when this
/// is dropped.
struct Setup {
    marathon: Marathon,
    _agents: Agents,
    _cluster: Cluster,
}

impl Setup {
    async fn start() -> Result<Self> {
        let cluster = clusters::plan(0, "").start().await?;
        let agents = (0..AGENTS).map(|index| Agent::new(index, CPUS).with_ports());
        let agents = Agents::register(&cluster.address, agents, Lifetime::UntilKilled).await?;
        cluster.wait_for_agents(AgentState::Connected, AGENTS).await?;
        // Apps are made faster than anybody deploys them.
        let marathon = start_marathon(&cluster, &["--max-running-deployments", "10000"]).await?;
        Ok(Self { marathon, _agents: agents, _cluster: cluster })
    }
}

async fn start_marathon(cluster: &Cluster, flags: &[&str]) -> Result<Marathon> {
    Marathon::start("marathon", cluster.home(), cluster.binary(), &cluster.address, flags).await
}

/// An app as small as services are.
fn app(id: &str, instances: u32) -> Value {
    json!({"id": id, "args": ["sleep", "1000"], "cpus": 0.1, "mem": 16, "instances": instances})
}

/// Waits until so many instances run in all.
async fn run_all(api: &Api, instances: u64) -> Result<()> {
    let running = |apps: &Value| {
        let running = apps["apps"].as_array()?.iter().filter_map(|app| app["tasksRunning"].as_u64());
        (running.sum::<u64>() == instances).then_some(())
    };
    api.shows(&format!("{instances} instances run"), "/v2/apps", running).await
}
