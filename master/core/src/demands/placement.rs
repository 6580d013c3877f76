//! Chooses the agents on which to keep resources for a demand. Agents with a lower
//! [cost](super::candidates::Cost) come first.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority},
    moves::Comparison,
    pass::Pass,
    pending::{Obstacle, PendingDemand},
};
use crate::{agents::Agent, state::cluster::Cluster};
use proto_types::{
    AgentId, FrameworkId, ResourceName, Scalar,
    demand::{Demand, KeptFor},
    resources::Quantities,
    time::Monotonic,
};
use std::{cmp::Reverse, collections::BinaryHeap};

/// The maximum number of earmarks on one agent, and for one demand that is not a gang. The limit is needed because the
/// master visits all of an agent's earmarks whenever the agent changes.
pub(super) const EARMARKS_MAX: u32 = 256;
/// A search stops when it has found one suitable agent for each task, plus this many more to choose from. So a search
/// only visits the whole cluster if few agents are suitable.
const CANDIDATES_MIN: usize = 48;

pub(super) struct Search<'a> {
    pub(super) framework: &'a FrameworkId,
    pub(super) waiting: &'a PendingDemand,
    pub(super) priority: Priority,
    /// The fraction of its fair share that `framework` has. The search avoids agents on which an earmark would leave
    /// another framework with a smaller fraction.
    pub(super) rank: u128,
    /// This is set if the search looks for better agents for existing earmarks. Such a search only waits for tasks that
    /// end soon enough to justify the move.
    pub(super) comparison: Option<&'a Comparison<'a>>,
}

impl Search<'_> {
    /// The earmarks that the search tries to move to better agents, in ascending order.
    pub(super) fn moving(&self) -> &[EarmarkId] {
        self.comparison.map_or(&[], |comparison| comparison.group)
    }

    pub(super) fn moves(&self, id: EarmarkId) -> bool {
        self.moving().binary_search(&id).is_ok()
    }
}

/// One chosen agent, and how many of a demand's tasks get resources on that agent.
#[derive(Debug)]
pub(super) struct Choice {
    pub(super) agent: AgentId,
    /// The resources that each task needs on this agent.
    pub(super) need: Quantities,
    pub(super) tasks: u32,
    /// Whether the chosen tasks fit without any running task having to end.
    pub(super) is_free: bool,
    pub(super) moves_guarantees: bool,
    /// The earmarks that the planner removes so that the chosen tasks get their resources. These earmarks belong to
    /// frameworks that end tasks on request (pools).
    pub(super) displaced: Vec<EarmarkId>,
}

impl Planner {
    /// Chooses agents for up to `tasks` tasks, one task at a time. A gang gets agents for all of its tasks or for none.
    pub(super) fn choose_agents(
        &self,
        cluster: Cluster<'_>,
        pass: &mut Pass,
        search: &Search<'_>,
        tasks: u32,
    ) -> Result<Vec<Choice>, Obstacle> {
        let is_gang = search.waiting.demand.all_at_once;
        let mut candidates = self.candidates(cluster, pass, search, tasks as usize + CANDIDATES_MIN);
        let mut costs = BinaryHeap::new();
        for (index, candidate) in candidates.iter().enumerate() {
            if let Some(cost) = candidate.next_cost(&pass.shares, search) {
                costs.push(Reverse((cost, index)));
            }
        }
        let mut placed = 0;
        while placed < tasks
            && let Some(Reverse((cost, index))) = costs.pop()
        {
            candidates[index].add_task(&cost);
            if let Some(cost) = candidates[index].next_cost(&pass.shares, search) {
                costs.push(Reverse((cost, index)));
            }
            placed += 1;
            pass.steps += 1 + candidates[index].sources.steps();
            // Only the first task may take resources that an agent keeps free for guarantees. Otherwise, a long queue
            // of tasks would scatter the guarantees over many agents.
            if !is_gang && costs.peek().is_some_and(|Reverse((next, _))| next.moves_guarantees) {
                break;
            }
        }
        let least = if is_gang { tasks } else { 1 };
        if placed < least {
            let could_fit: u64 = candidates.iter().map(|candidate| u64::from(candidate.most)).sum();
            return Err(if could_fit >= u64::from(least) { Obstacle::LongTasks } else { Obstacle::NoAgents });
        }
        let may_move_guarantees = search.waiting.earmarks.is_empty();
        let choices = candidates.into_iter().map(|candidate| candidate.choice);
        Ok(choices.filter(|choice| choice.tasks > 0 && (may_move_guarantees || !choice.moves_guarantees)).collect())
    }

    /// Makes earmarks on the chosen agents. A gang gets one earmark per agent, and any other demand gets
    /// one earmark per task.
    pub(super) fn add_chosen_earmarks(
        &mut self,
        framework: &FrameworkId,
        id: &str,
        priority: Priority,
        choices: Vec<Choice>,
        now: Monotonic,
        changes: &mut Vec<ClusterChange>,
    ) {
        let waiting = &self.lists[framework].waiting[id];
        let role = waiting.role.clone();
        let is_gang = waiting.demand.all_at_once;
        for Choice { agent, need, tasks, moves_guarantees, displaced, .. } in choices {
            self.remove_earmarks(displaced, changes);
            let count = if is_gang { 1 } else { tasks };
            let need = if is_gang { need.times(tasks) } else { need };
            for _ in 0..count {
                let purpose = KeptFor::Demand(id.to_owned());
                let earmark = Earmark::new(framework, &role, agent.clone(), purpose, need.clone(), now);
                self.add_earmark(priority, Earmark { moves_guarantees, ..earmark }, changes);
            }
        }
    }
}

/// What one task of the demand needs on this agent.
pub(crate) fn need_on(demand: &Demand, id: &AgentId, agent: &Agent) -> Quantities {
    let mut need = demand.resources_on(id).clone();
    if demand.whole_agents {
        let taken = &agent.services.on_every_agent;
        for name in [ResourceName::Cpus, ResourceName::Mem] {
            need.set(&name, need.get(&name).max(agent.total.scalar(&name).saturating_sub(taken.get(&name))));
        }
        // Only unreserved GPUs count, because the demand's role might never be offered the reserved GPUs.
        let gpus = ResourceName::Gpus;
        need.set(&gpus, need.get(&gpus).max(agent.total.unreserved().scalar(&gpus).saturating_sub(taken.get(&gpus))));
    }
    need
}

/// How many tasks of the size `need` fit into `room`.
pub(crate) fn tasks_in(need: &Quantities, room: &Quantities) -> u32 {
    let fits = need.iter().map(|(name, amount)| room.get(name).milli() / amount.milli()).min();
    u32::try_from(fits.unwrap_or(0)).unwrap_or(u32::MAX)
}

pub(crate) fn per_agent(demand: &Demand) -> u32 {
    demand.per_agent.unwrap_or(u32::MAX).min(if demand.all_at_once { u32::MAX } else { EARMARKS_MAX })
}

pub(super) fn wastes_gpus(need: &Quantities, agent: &Agent) -> bool {
    need.get(&ResourceName::Gpus) == Scalar::ZERO && agent.total.scalar(&ResourceName::Gpus) > Scalar::ZERO
}
