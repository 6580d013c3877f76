//! Which agents a partition has.

use super::Policy;
use crate::slurm::PARTITION;
use proto_types::{
    AgentInfo,
    partition::{has_agent, items, lists},
};
use std::collections::BTreeSet;

impl Policy {
    /// Whether an agent belongs to a partition. While the policy has no partitions, agents without the attribute belong
    /// to `main`.
    #[must_use]
    pub fn in_partition(&self, name: &str, agent: &AgentInfo) -> bool {
        let partition = self.partitions.get(name);
        let hosts = partition.and_then(|one| one.agents.as_deref());
        let constraints = partition.map_or(&[][..], |one| &one.constraints);
        has_agent(name, hosts, constraints.iter(), agent)
            || (name == PARTITION && self.partitions.is_empty() && lists(agent).next().is_none())
    }

    /// The partitions of an agent, in alphabetical order.
    #[must_use]
    pub fn partitions_of(&self, agent: &AgentInfo) -> Vec<String> {
        let mut names = partitions_named_by(agent);
        names.extend(self.partitions.keys().cloned().chain([PARTITION.to_owned()]));
        names.into_iter().filter(|name| self.in_partition(name, agent)).collect()
    }

    /// The partition of jobs that name none.
    #[must_use]
    pub fn default_partition(&self) -> Option<&str> {
        self.partitions.iter().find(|(_, partition)| partition.default).map(|(name, _)| name.as_str())
    }
}

/// The partitions in an agent's attribute.
pub fn partitions_named_by(agent: &AgentInfo) -> BTreeSet<String> {
    lists(agent).flat_map(|list| items(&list).map(str::to_owned).collect::<Vec<_>>()).collect()
}
