//! The partitions of the cluster, which the policy and the agents define.

use crate::{Batch, View, store::Key};
use batch_api::{policy::partitions_named_by, slurm::PARTITION};
use proto_types::{
    AgentInfo,
    partition::{items, lists},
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
        let names: BTreeSet<String> = agents.clone().flat_map(partitions_named_by).collect();
        Self { is_mixed: !names.is_empty() && agents.into_iter().any(|agent| lists(agent).next().is_none()), names }
    }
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
            let is_mixed = known.is_mixed || self.known_agents.values().any(|other| lists(other).next().is_none());
            self.set_agent_partitions(AgentPartitions { names: &known.names | &partitions_named_by(agent), is_mixed });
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
