//! Offers that frameworks decline.

use super::cluster::{Cluster, task};
use crate::{
    Cost,
    measure::{empty_caches, median},
};
use anyhow::{Result, ensure};
use proto_types::Role;

const AGENT: &str = "cpus:24;mem:4096;disk:4096;ports:[31000-32000]";

/// Every framework declines each of 50 agents. All rounds and all calls are measured.
pub(super) fn decline_50_agents(frameworks: usize) -> Result<Cost> {
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(frameworks, &Role::any());
    cluster.add_agents(50, AGENT)?;
    let cost = cluster.time(Cluster::decline_everything);
    ensure!(cluster.seen.offers == 50 * frameworks);
    Ok(cost)
}

/// Each round follows the declines immediately.
pub(super) fn warm_round(agents: usize) -> Result<Cost> {
    round_after_declines(agents, || ())
}

/// Each round starts with empty processor caches.
pub(super) fn cold_round(agents: usize) -> Result<Cost> {
    round_after_declines(agents, empty_caches)
}

/// The median of six rounds of Mesos's benchmark DeclineOffers, with one framework for ten agents.
fn round_after_declines(agents: usize, before_round: fn()) -> Result<Cost> {
    const ROUNDS: usize = 6;
    let frameworks = (agents / 10).max(ROUNDS + 1);
    let ports: Vec<String> = (31_000..31_030).step_by(2).map(|port| format!("{port}-{port}")).collect();
    let used = format!("cpus:16;mem:2014;disk:1024;ports:[{},31030-32000]", ports.join(","));
    let mut cluster = Cluster::new()?;
    cluster.add_frameworks(frameworks, &Role::any());
    for index in 0..agents {
        let running = cluster.running(index % frameworks, &Role::any(), task(index, &used)?);
        cluster.register(None, AGENT, vec![running])?;
    }
    cluster.allocate();
    let mut costs = Vec::new();
    for _ in 0..ROUNDS {
        cluster.decline();
        before_round();
        costs.push(cluster.time(Cluster::allocate));
        ensure!(cluster.seen.offers == agents);
    }
    Ok(median(costs))
}
