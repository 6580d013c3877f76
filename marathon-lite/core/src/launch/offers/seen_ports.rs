//! The ports that agents have, as far as offers and instances show. An offer does not tell what its agent has in all.

use proto_types::{AgentId, resources::Ranges};
use std::collections::BTreeMap;

/// The ports that were seen on each agent, free or used.
#[derive(Debug, Clone, Default)]
pub(crate) struct SeenPorts(BTreeMap<AgentId, Ranges>);

impl SeenPorts {
    /// An agent has these ports.
    pub(crate) fn see(&mut self, agent: &AgentId, ports: &Ranges) {
        match self.0.get_mut(agent) {
            Some(seen) if seen.contains(ports) => {}
            Some(seen) => *seen = seen.union(ports),
            None => drop(self.0.insert(agent.clone(), ports.clone())),
        }
    }

    /// All that were seen on an agent.
    pub(crate) fn of(&self, agent: &AgentId) -> Ranges {
        self.0.get(agent).cloned().unwrap_or_default()
    }

    /// The agent is gone.
    pub(crate) fn forget(&mut self, agent: &AgentId) {
        self.0.remove(agent);
    }
}
