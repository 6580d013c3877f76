//! Offers that frameworks decline.

use super::cluster::{Cluster, task};
use crate::{Cost, measure::median};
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

/// The median of six rounds of Mesos's benchmark DeclineOffers, with one framework for ten agents.
pub(super) fn round_after_declines(agents: usize) -> Result<Cost> {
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
        costs.push(cluster.time(Cluster::allocate));
        ensure!(cluster.seen.offers == agents);
    }
    Ok(median(costs))
}
