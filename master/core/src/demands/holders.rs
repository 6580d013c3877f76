//! Finds the frameworks whose tasks use the resources that a demand waits for. These frameworks are called holders.

use super::{Planner, earmark::State, pending::PendingDemand, placement::need_on};
use crate::{agents::Agent, state::cluster::Cluster};
use proto_types::{AgentId, FrameworkId, ResourceName, Role, Scalar, demand::Demand};
use std::{cmp::Reverse, collections::BTreeMap};

/// The search for the frameworks whose tasks block a demand looks at no more than this many agents.
pub(crate) const AGENTS_MAX: usize = 16;
/// The search for the oldest task that blocks a demand looks at no more than this many agents.
const AGENTS_OF_OLDEST_MAX: usize = 64;

/// Whether the demand accepts the agent, and one of the demand's tasks would fit there if nothing else ran.
pub(crate) fn suits(
    cluster: Cluster<'_>,
    framework: &FrameworkId,
    role: &Role,
    demand: &Demand,
    id: &AgentId,
    agent: &Agent,
) -> bool {
    demand.admits(id, &agent.info)
        && need_on(demand, id, agent).fits_in(&cluster.usable_on(agent, &agent.total, framework, role).quantities())
}

/// The agents that suit the demand, and that the demand's framework may use now.
pub(crate) fn agents_for<'a>(
    cluster: Cluster<'a>,
    framework: &'a FrameworkId,
    waiting: &'a PendingDemand,
) -> impl Iterator<Item = (&'a AgentId, &'a Agent)> {
    cluster.agents.starting_at(0).filter(move |(id, agent)| {
        cluster.may_use(agent, framework) && suits(cluster, framework, &waiting.role, &waiting.demand, id, agent)
    })
}

/// The frameworks that have tasks on `agents`, each paired with the role of those tasks. The pair that uses the most
/// CPUs comes first.
pub(crate) fn holders_on<'a>(
    cluster: Cluster<'a>,
    agents: impl Iterator<Item = &'a Agent>,
) -> Vec<(&'a FrameworkId, &'a Role)> {
    let mut cpus: BTreeMap<(&FrameworkId, &Role), Scalar> = BTreeMap::new();
    for (key, task) in agents.flat_map(|agent| cluster.charged_tasks(agent)) {
        *cpus.entry((&key.framework, &task.role)).or_default() += task.resources().scalar(&ResourceName::Cpus);
    }
    let mut holders: Vec<_> = cpus.keys().copied().collect();
    holders.sort_by_key(|holder| Reverse(cpus[holder]));
    holders
}

impl Planner {
    /// The frameworks with tasks on the agents where the demand's earmarks still lack resources. If the demand has no
    /// earmarks, this looks instead at the agents that suit the demand but are too full for it.
    pub(crate) fn holders_of<'a>(
        &self,
        cluster: Cluster<'a>,
        framework: &'a FrameworkId,
        waiting: &'a PendingDemand,
    ) -> Vec<(&'a FrameworkId, &'a Role)> {
        if waiting.earmarks.is_empty() && waiting.places < waiting.demand.count {
            let agents = agents_for(cluster, framework, waiting).take(AGENTS_MAX);
            let full =
                agents.filter(|(id, agent)| !need_on(&waiting.demand, id, agent).fits_in(&agent.unused.quantities()));
            return holders_on(cluster, full.map(|(_, agent)| agent));
        }
        let unfilled = self.earmarks.of(waiting).filter(|earmark| !earmark.need.fits_in(&earmark.collected()));
        holders_on(cluster, unfilled.filter_map(|earmark| cluster.agents.get(&earmark.agent)).take(AGENTS_MAX))
    }

    /// The framework of the oldest task on the agents that the demand waits for. Services do not count.
    pub(super) fn oldest_holder<'a>(&self, cluster: Cluster<'a>, waiting: &PendingDemand) -> Option<&'a FrameworkId> {
        let agents: Vec<_> = if waiting.earmarks.is_empty() {
            let admitted = cluster.agents.iter().filter(|(id, agent)| waiting.demand.admits(id, &agent.info));
            admitted.map(|(_, agent)| agent).take(AGENTS_OF_OLDEST_MAX).collect()
        } else {
            let unfilled = self.earmarks.of(waiting).filter(|earmark| earmark.state < State::Returning);
            unfilled.filter_map(|earmark| cluster.agents.get(&earmark.agent)).take(AGENTS_OF_OLDEST_MAX).collect()
        };
        let tasks = agents.into_iter().flat_map(|agent| cluster.charged_tasks(agent));
        let oldest = tasks.filter(|(_, task)| task.keep_place().is_none()).min_by_key(|(_, task)| task.started);
        oldest.map(|(key, _)| &key.framework)
    }
}
