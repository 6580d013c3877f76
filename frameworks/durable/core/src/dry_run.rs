//! The question and the answer of a dry run, which changes nothing.

use proto_types::{
    AgentCondition, AgentId, AgentInfo, FrameworkId, Offer, OfferId, Resources, Role, TaskId, agent::Unavailability,
    resources::Limits,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scenario {
    /// The agents that are taken away. Their tasks end as in a drain.
    pub without: BTreeSet<AgentId>,
    /// The other connected and active agents.
    pub agents: BTreeMap<AgentId, FreeResources>,
    /// How much more each role may get. A role without an entry is unlimited.
    pub headrooms: BTreeMap<Role, Limits>,
    /// Whether running jobs may finish on the agents that are taken away.
    pub let_jobs_finish: bool,
    /// The demands of services for which the master is collecting room, by framework and id.
    pub demands: BTreeMap<(FrameworkId, String), DemandProgress>,
    /// The agents whose conditions exclude some work. An agent that takes no work at all is also missing from `agents`.
    pub unfit: BTreeMap<AgentId, UnfitAgent>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfitAgent {
    pub hostname: String,
    pub conditions: Vec<AgentCondition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DemandProgress {
    /// Whether the tasks that block the demand have kept running for a while, and the master is stopping none of them.
    pub is_stalled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FreeResources {
    pub info: Arc<AgentInfo>,
    /// The resources that no task uses, for all roles.
    pub free: Resources,
    /// The agent's planned downtime, if it has one.
    pub unavailability: Option<Unavailability>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskOutcome {
    /// A replacement starts on an agent, and takes these resources there.
    Moves(AgentId, Resources),
    /// Like `Moves`, but the task stops before its replacement starts, although its framework moves tasks itself.
    Restarts(AgentId, Resources),
    /// No agent can take the task. The text explains that to people, with numbers.
    Unplaceable(String),
    /// The task needs no replacement, for example because it is already being stopped.
    Unneeded,
}

pub type TaskOutcomes = Vec<(TaskId, TaskOutcome)>;

impl Scenario {
    /// Simulated offers of everything that a role may use, one per agent, in the order of the agents' ids.
    #[must_use]
    pub fn offers(&self, framework: &FrameworkId, role: &Role) -> Vec<Offer> {
        let offer = |(agent, available): (&AgentId, &FreeResources)| {
            Some(Offer {
                id: OfferId::new(agent.as_str()).ok()?,
                framework: framework.clone(),
                role: role.clone(),
                agent: agent.clone(),
                agent_info: Arc::clone(&available.info),
                resources: available.free.usable_by(role),
                unavailability: available.unavailability,
            })
        };
        self.agents.iter().filter_map(offer).collect()
    }

    pub fn take(&mut self, agent: &AgentId, resources: &Resources) {
        if let Some(available) = self.agents.get_mut(agent) {
            available.free = available.free.minus(resources);
        }
    }

    pub fn release(&mut self, agent: &AgentId, resources: &Resources) {
        if let Some(available) = self.agents.get_mut(agent) {
            available.free.add(resources);
        }
    }
}
