//! Fetches the agents, and derives the values that `sinfo` and `scontrol` both show.

use super::{entry::outdated, layout::natural};
use crate::{BatchClient, Failure};
use batch_core::{
    listing::{Node, NodeState},
    slurm::hostlist,
};

/// All agents, by name.
pub(crate) async fn fetch(client: &BatchClient) -> Result<Vec<Node>, Failure> {
    let mut nodes = client.nodes().await.map_err(outdated)?;
    nodes.sort_by_cached_key(|node| order(&node.name));
    Ok(nodes)
}

/// The sort key of a hostname.
pub(crate) fn order(host: &str) -> (String, i128) {
    natural(host.to_owned())
}

pub(crate) fn host_list(nodes: &[Node]) -> String {
    hostlist::compress(&nodes.iter().map(|node| &node.name).collect::<Vec<_>>())
}

/// A number of the agent's GPUs, such as `gpu:a100:2`. Empty if the agent has none.
pub(crate) fn gres(node: &Node, count: u64) -> String {
    match node.features.iter().find_map(|feature| feature.strip_prefix("gpu_model=")) {
        _ if node.total.gpus == 0 => String::new(),
        Some(model) => format!("gpu:{model}:{count}"),
        None => format!("gpu:{count}"),
    }
}

/// The cpus that a job could get now.
pub(super) fn free_cpus(node: &Node) -> u64 {
    if node.state.reason().is_some() { 0 } else { node.total.cpus.saturating_sub(node.used.cpus) }
}

/// Slurm's base state, followed by its flags.
pub(crate) fn states(node: &Node) -> Vec<&'static str> {
    match node.state {
        NodeState::Down => vec!["down", "not_responding"],
        NodeState::Drained => vec!["idle", "drain"],
        NodeState::Draining => vec![if node.used.cpus < node.total.cpus { "mixed" } else { "allocated" }, "drain"],
        state => vec![state.names()[0]],
    }
}
