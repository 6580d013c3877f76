//! Fetches the agents, and derives the values that `sinfo` and `scontrol` both show.

use super::{entry::outdated, format::layout::natural};
use crate::{BatchClient, Failure};
use batch_api::{
    listing::{Node, NodeState},
    slurm::{PARTITION, hostlist},
    spec::GPU_MODEL,
};

/// The model of an agent's GPUs, if this feature states it.
fn gpu_model(feature: &str) -> Option<&str> {
    feature.strip_prefix(GPU_MODEL)?.strip_prefix('=')
}

/// All agents, by name.
pub(crate) async fn fetch(client: &BatchClient) -> Result<Vec<Node>, Failure> {
    let mut nodes = client.nodes().await.map_err(outdated)?;
    nodes.sort_by_cached_key(|node| order(&node.name));
    // Earlier releases name no partitions.
    if nodes.iter().all(|node| node.partitions.is_empty()) && client.policy().await?.policy.partitions.is_empty() {
        nodes.iter_mut().for_each(|node| node.partitions.push(PARTITION.to_owned()));
    }
    Ok(nodes)
}

/// Whether a user's name, which may lack the domain, means this agent.
pub(crate) fn is_named(node: &Node, name: &str) -> bool {
    hostlist::matches_host(name, &node.name)
}

/// The sort key of a hostname.
pub(crate) fn order(host: &str) -> (String, i128) {
    natural(host.to_owned())
}

pub(crate) fn host_list(nodes: &[Node]) -> String {
    hostlist::compress(&nodes.iter().map(|node| &node.name).collect::<Vec<_>>())
}

/// The agent's attributes as `--constraint` takes them. One that only says yes is a plain feature.
pub(crate) fn features(node: &Node) -> String {
    let listed = node.features.iter().filter(|feature| node.total.gpus == 0 || gpu_model(feature).is_none());
    let names = listed.map(|feature| match feature.split_once('=') {
        Some((name, value)) if ["yes", "true"].iter().any(|word| value.eq_ignore_ascii_case(word)) => name,
        _ => feature.as_str(),
    });
    names.collect::<Vec<_>>().join(",")
}

/// The agent's GPUs and custom resources, such as `gpu:a100:2,nvme:500`.
pub(crate) fn gres(node: &Node) -> String {
    generic(node, |(all, _)| all)
}

/// The part of them that is in use.
pub(super) fn gres_used(node: &Node) -> String {
    generic(node, |(_, used)| used)
}

/// The name of an agent's GPUs, such as `gpu:a100`.
pub(crate) fn gpu_name(node: &Node) -> String {
    let model = node.features.iter().find_map(|feature| gpu_model(feature));
    model.map_or_else(|| "gpu".to_owned(), |model| format!("gpu:{model}"))
}

/// The busy processors of an agent's machine.
pub(crate) fn load(node: &Node) -> String {
    node.load_milli.map_or_else(|| "N/A".to_owned(), |milli| format!("{}.{:02}", milli / 1000, milli % 1000 / 10))
}

fn generic(node: &Node, choose: fn((u64, u64)) -> u64) -> String {
    let name = gpu_name(node);
    let gpus = (node.total.gpus > 0).then_some((&name, (node.total.gpus, node.used.gpus)));
    let all = gpus.into_iter().chain(node.custom.iter().map(|(name, amounts)| (name, *amounts)));
    all.map(|(name, amounts)| format!("{name}:{}", choose(amounts))).collect::<Vec<_>>().join(",")
}

/// The least MiB per cpu that a job gets on these agents if it names no memory.
pub(crate) fn default_memory(nodes: &[Node]) -> Option<u64> {
    nodes.iter().filter_map(|node| node.total.mem.checked_div(node.total.cpus)).min()
}

pub(crate) fn is_responding(node: &Node) -> bool {
    node.state != NodeState::Down || node.is_set_down
}

/// The cpus that a job could get now.
pub(super) fn free_cpus(node: &Node) -> u64 {
    if node.state.reason().is_some() { 0 } else { node.total.cpus.saturating_sub(node.used.cpus) }
}

/// Slurm's base state, followed by its flags.
pub(crate) fn states(node: &Node) -> Vec<&'static str> {
    match node.state {
        NodeState::Down if node.is_set_down => vec!["down"],
        NodeState::Down => vec!["down", "not_responding"],
        NodeState::Drained => vec!["idle", "drain"],
        NodeState::Draining => vec![if node.used.cpus < node.total.cpus { "mixed" } else { "allocated" }, "drain"],
        state => vec![state.names()[0]],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::listing::Amounts;

    #[test]
    fn attributes_are_features_and_custom_resources_are_gres() {
        let node = Node {
            name: "n1".to_owned(),
            state: NodeState::Mixed,
            total: Amounts { cpus: 8, mem: 16000, gpus: 2 },
            used: Amounts { gpus: 1, ..Amounts::default() },
            custom: [("nvme".to_owned(), (500, 20))].into(),
            load_milli: None,
            disk: 0,
            features: ["big=yes", "fast=True", "gpu_model=a100", "rack=r1", "ssd=no"].map(str::to_owned).into(),
            since_ms: 0,
            partitions: Vec::new(),
            reason: None,
            is_set_down: false,
        };
        assert_eq!(features(&node), "big,fast,rack=r1,ssd=no");
        assert_eq!([gres(&node), gres_used(&node)], ["gpu:a100:2,nvme:500", "gpu:a100:1,nvme:20"]);
    }
}
