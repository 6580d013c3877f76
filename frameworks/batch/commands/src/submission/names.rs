//! Checks the names of hosts and custom resources against the cluster's agents.

use crate::{BatchClient, Refusal};
use batch_api::{Spec, listing::Node, slurm::hostlist};
use proto_types::refusal_code::RefusalCode;
use std::collections::BTreeSet;

/// Refuses a job that names something unknown. Returns a note if the agents cannot be listed.
pub(super) async fn check(
    client: &BatchClient,
    hosts: &BTreeSet<String>,
    spec: &Spec,
) -> Result<Option<String>, Refusal> {
    if hosts.is_empty() && spec.gres.is_empty() {
        return Ok(None);
    }
    let nodes = match client.nodes().await {
        // Jobs are accepted while no master answers, and by frameworks that list no agents.
        Err(refusal) if refusal.lacks_route() || is_unavailable(&refusal) => {
            return Ok(Some(format!("the names of agents and resources were not checked: {refusal}")));
        }
        nodes => nodes?,
    };
    let mut mistakes = hosts.iter().filter_map(|name| wrong_host(name, &nodes));
    let mistake = mistakes.next().or_else(|| spec.gres.keys().find_map(|name| wrong_resource(name, &nodes)));
    mistake.map_or(Ok(None), |message| Err(Refusal::new(RefusalCode::Invalid, message)))
}

const fn is_unavailable(refusal: &Refusal) -> bool {
    matches!(refusal.code(), Some(RefusalCode::Unavailable | RefusalCode::OutcomeUnknown))
}

fn wrong_host(name: &str, nodes: &[Node]) -> Option<String> {
    let meant: BTreeSet<&str> =
        nodes.iter().map(|node| &*node.name).filter(|host| hostlist::matches_host(name, host)).collect();
    let why = match meant.len() {
        0 => format!("no agent is called {name}; `sinfo -N` and `proffer agents` list them"),
        2.. if !meant.contains(name) => {
            format!("{name} may mean {}; add the domain", Vec::from_iter(meant).join(" or "))
        }
        _ => return None,
    };
    Some(format!("Invalid node name specified: {why}"))
}

fn wrong_resource(name: &str, nodes: &[Node]) -> Option<String> {
    let known: BTreeSet<&str> = nodes.iter().flat_map(|node| node.custom.keys()).map(String::as_str).collect();
    if known.contains(name) {
        return None;
    }
    let known = std::iter::once("gpu").chain(known).collect::<Vec<_>>().join(", ");
    Some(format!("Invalid generic resource (gres) specification: no agent has {name}; --gres takes {known}"))
}
