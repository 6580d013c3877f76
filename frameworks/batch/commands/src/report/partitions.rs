//! The partitions with their agents, as `sinfo` and `scontrol` show them.

use super::nodes;
use crate::{BatchClient, Failure};
use batch_api::{
    listing::Node,
    policy::{Partition, Policy},
    slurm::PARTITION,
};
use std::{cmp::Reverse, collections::BTreeMap, rc::Rc};

/// Agents of one partition.
#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    pub(crate) name: String,
    pub(crate) partition: Rc<Partition>,
    pub(crate) nodes: Vec<Node>,
}

impl Group {
    /// Other agents of the same partition.
    pub(super) fn with(&self, nodes: Vec<Node>) -> Self {
        Self { name: self.name.clone(), partition: Rc::clone(&self.partition), nodes }
    }
}

/// All partitions.
pub(crate) async fn fetch(client: &BatchClient) -> Result<Vec<Group>, Failure> {
    let nodes = nodes::fetch(client).await?;
    Ok(of(client.policy().await?.policy, &nodes))
}

/// The partitions of the policy and those that agents name: the default first, and then by name.
pub(super) fn of(policy: Policy, nodes: &[Node]) -> Vec<Group> {
    let mut partitions = policy.partitions;
    let mut members: BTreeMap<&str, Vec<Node>> = BTreeMap::new();
    for node in nodes {
        node.partitions.iter().for_each(|name| members.entry(name).or_default().push(node.clone()));
    }
    if partitions.is_empty() && members.keys().all(|name| *name == PARTITION) {
        let partition = Rc::new(Partition { default: true, priority: 1, ..Partition::default() });
        return vec![Group { name: PARTITION.to_owned(), partition, nodes: nodes.to_vec() }];
    }
    for name in members.keys() {
        partitions.entry((*name).to_owned()).or_default();
    }
    let group = |(name, partition): (String, Partition)| Group {
        nodes: members.remove(name.as_str()).unwrap_or_default(),
        partition: Rc::new(partition),
        name,
    };
    let mut groups: Vec<Group> = partitions.into_iter().map(group).collect();
    groups.sort_by_key(|group| Reverse(group.partition.default));
    groups
}
