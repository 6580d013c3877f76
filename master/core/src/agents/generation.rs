//! Tracks the generation of each agent's work directory, to recognise a clone or a snapshot with old volumes.
//!
//! An agent only reports a generation that is on its disk. So a lower generation proves that another directory with
//! the same id has run later. The master admits a higher one, because the registry lags behind the agents, and may have
//! been restored.

use crate::Master;
use proto_types::{AgentId, Principal, link::Registration, registry::Fact, time::Monotonic};
use std::time::Duration;

/// How often the master stores the generation of a connected agent. Storing every pong would flood the log.
const STORE_INTERVAL: Duration = Duration::from_mins(10);

#[derive(Debug, Default)]
pub(crate) struct Generation {
    /// The highest generation that the agent has reported, or 0 if it is unknown.
    latest: u64,
    /// The generation in the registry.
    stored: u64,
    /// When this leader last stored a generation.
    stored_at: Option<Monotonic>,
}

impl Generation {
    pub(crate) const fn recovered(stored: u64) -> Self {
        Self { latest: stored, stored, stored_at: None }
    }

    /// The fact for a snapshot of the registry, if a generation is stored.
    pub(crate) fn fact(&self, agent: &AgentId) -> Option<Fact> {
        (self.stored > 0).then(|| Fact::AgentGenerationSeen { agent: agent.clone(), generation: self.stored })
    }
}

impl Master {
    /// Returns how far the registering work directory is behind the agent's, if it is and the agent has volumes.
    pub(super) fn age_of_old_copy(&self, id: &AgentId, registration: &Registration) -> Option<Duration> {
        let agent = self.agents.get(id)?;
        let reported = registration.boot.generation;
        // A copy that is older than a volume reports no volume, and would start it empty.
        let has_volumes = agent.has_volumes() || !registration.volumes.is_empty();
        let is_old = has_volumes && reported > 0 && reported < agent.generation.latest;
        is_old.then(|| Duration::from_millis(agent.generation.latest - reported))
    }

    /// Records the generation of an agent that has just been admitted. It replaces the known generation even if it is
    /// lower, because an operator may have accepted an old copy of the work directory.
    pub(super) fn admit_generation(&mut self, id: &AgentId, reported: u64) {
        let Some(agent) = self.agents.change_unseen(id) else { return };
        agent.generation.latest = reported;
        if reported < agent.generation.stored {
            self.store_generation(id);
        }
    }

    pub(crate) fn on_generation(&mut self, id: &AgentId, reported: u64) {
        let Some(agent) = self.agents.change_unseen(id) else { return };
        agent.generation.latest = agent.generation.latest.max(reported);
        if agent.generation.stored_at.is_none_or(|at| self.now.monotonic.since(at) >= STORE_INTERVAL) {
            self.store_generation(id);
        }
    }

    /// Brings the registry up to date. The master also does this when it loses an agent, because a copy may come next.
    pub(super) fn store_generation(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.change_unseen(id) else { return };
        let Generation { latest, stored, .. } = agent.generation;
        if latest == stored || latest > stored && !agent.has_volumes() {
            return;
        }
        agent.generation = Generation { latest, stored: latest, stored_at: Some(self.now.monotonic) };
        self.out.append(&Principal::anonymous(), Fact::AgentGenerationSeen { agent: id.clone(), generation: latest });
    }
}
