//! The agents as jobs see them: without the part of apps that run on every agent.

use proto_types::{AgentInfo, Resource, resources::Quantities};
use std::sync::Arc;

/// An agent in the master's list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedAgent {
    pub(super) info: Arc<AgentInfo>,
    /// What other services use there. Waiting does not free it.
    pub(super) services: Quantities,
}

impl ListedAgent {
    /// `services` includes `on_every_agent`.
    #[must_use]
    pub fn new(info: &Arc<AgentInfo>, services: &Quantities, on_every_agent: &Quantities) -> Self {
        Self { info: rest_of_agent(info, on_every_agent), services: services.minus(on_every_agent) }
    }
}

/// The agent without these amounts. An exclusive job, or one that wants all memory, gets this rest.
#[must_use]
pub fn rest_of_agent(info: &Arc<AgentInfo>, on_every_agent: &Quantities) -> Arc<AgentInfo> {
    if on_every_agent.is_empty() {
        return Arc::clone(info);
    }
    let taken = on_every_agent.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect();
    Arc::new(AgentInfo { resources: info.resources.minus(&taken), ..AgentInfo::clone(info) })
}
