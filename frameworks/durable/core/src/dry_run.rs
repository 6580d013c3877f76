//! Dry runs: what a framework is asked, and what it answers. Nothing changes.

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
    /// The agents whose conditions keep work away. Those that take no work at all are missing in `agents`.
    pub unfit: BTreeMap<AgentId, UnfitAgent>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfitAgent {
    pub hostname: String,
    pub conditions: Vec<AgentCondition>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DemandProgress {
    /// Whether the tasks in its way have not ended for a while, and the master stops none of them.
    pub is_stalled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FreeResources {
    pub info: Arc<AgentInfo>,
    /// What no task uses, for all roles.
    pub free: Resources,
    /// When the agent will not be there, if that is planned.
    pub unavailability: Option<Unavailability>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskOutcome {
    /// A replacement starts on an agent, and takes these resources there.
    Moves(AgentId, Resources),
    /// The same, but the task stops first, although its framework moves tasks itself.
    Restarts(AgentId, Resources),
    /// It has no place to go. The reason is for people, with numbers.
    Unplaceable(String),
    /// It needs no replacement, for example because it is being stopped anyway.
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
