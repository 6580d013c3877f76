//! Which agents a partition has.

use super::Policy;
use crate::{Batch, View, slurm::PARTITION, store::Key};
use proto_types::{
    AgentInfo,
    partition::{has_agent, items, lists},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, sync::Arc};

/// The partitions that agents define with their attribute. They are stored, because offers only show agents with room.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AgentPartitions {
    names: BTreeSet<String>,
    /// Whether some agents have the attribute, and others don't.
    is_mixed: bool,
}

impl AgentPartitions {
    /// Those of a cluster with these agents.
    #[must_use]
    pub fn of<'a>(agents: impl Iterator<Item = &'a AgentInfo> + Clone) -> Self {
        let names: BTreeSet<String> = agents.clone().flat_map(named_by).collect();
        Self { is_mixed: !names.is_empty() && agents.into_iter().any(|agent| lists(agent).next().is_none()), names }
    }
}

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
        let mut names = named_by(agent);
        names.extend(self.partitions.keys().cloned().chain([PARTITION.to_owned()]));
        names.into_iter().filter(|name| self.in_partition(name, agent)).collect()
    }

    /// The partition of jobs that name none.
    #[must_use]
    pub fn default_partition(&self) -> Option<&str> {
        self.partitions.iter().find(|(_, partition)| partition.default).map(|(name, _)| name.as_str())
    }
}

fn named_by(agent: &AgentInfo) -> BTreeSet<String> {
    lists(agent).flat_map(|list| items(&list).map(str::to_owned).collect::<Vec<_>>()).collect()
}

impl View {
    /// Whether the names of partitions mean anything. If not, every job may run on every agent.
    #[must_use]
    pub fn has_partitions(&self) -> bool {
        !self.policy.partitions.is_empty() || !self.agent_partitions.names.is_empty()
    }

    /// Whether the jobs of a partition may run on an agent.
    #[must_use]
    pub fn in_partition(&self, name: &str, agent: &AgentInfo) -> bool {
        !self.has_partitions() || self.policy.in_partition(name, agent)
    }

    /// Whether a job may name this partition while no master lists the agents.
    #[must_use]
    pub fn accepts_partition(&self, name: &str) -> bool {
        if self.has_partitions() {
            self.partition_names().contains(name)
        } else {
            self.knows_agent_partitions || name == PARTITION
        }
    }

    /// The partitions that jobs may name. Empty if they may name any.
    #[must_use]
    pub fn partition_names(&self) -> BTreeSet<&str> {
        let main = (self.agent_partitions.is_mixed && self.policy.partitions.is_empty()).then_some(PARTITION);
        self.policy.partitions.keys().chain(&self.agent_partitions.names).map(String::as_str).chain(main).collect()
    }
}

impl Batch {
    /// Learns the partitions of an agent that is offered.
    pub(crate) fn note_partitions(&mut self, agent: &AgentInfo) {
        let known = &self.view.agent_partitions;
        if lists(agent).any(|list| items(&list).any(|name| !known.names.contains(name))) {
            let is_mixed = known.is_mixed || self.known.values().any(|other| lists(other).next().is_none());
            self.set_agent_partitions(AgentPartitions { names: &known.names | &named_by(agent), is_mixed });
        } else if !known.is_mixed && !known.names.is_empty() && lists(agent).next().is_none() {
            self.set_agent_partitions(AgentPartitions { names: known.names.clone(), is_mixed: true });
        }
    }

    pub(crate) fn set_agent_partitions(&mut self, partitions: AgentPartitions) {
        if !self.view.knows_agent_partitions || partitions != *self.view.agent_partitions {
            self.view.knows_agent_partitions = true;
            self.outbox.put(&Key::AgentPartitions, crate::store::json(&partitions));
            self.view.agent_partitions = Arc::new(partitions);
            self.on_policy_change();
        }
    }
}
