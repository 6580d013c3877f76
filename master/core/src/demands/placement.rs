//! Chooses the agents for a demand's earmarks, in the order of their [cost](super::candidates::Cost).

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

/// The most earmarks of an agent, and of a demand that is not a gang. Every change of an agent visits all its earmarks.
pub(super) const EARMARKS_MAX: u32 = 256;
/// A search compares this many agents beyond one for each task, so that its cost does not grow with the cluster.
const CANDIDATES_MIN: usize = 48;

/// Whose tasks a new earmark should wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The framework's share should grow, which only the room of other frameworks can achieve.
    OtherFrameworks,
    /// The framework is as near its fair share as whole tasks allow. Others would have to take their room back.
    OwnTasks,
}

pub(super) struct Search<'a> {
    pub(super) framework: &'a FrameworkId,
    pub(super) waiting: &'a PendingDemand,
    pub(super) priority: Priority,
    pub(super) source: Source,
    /// A search that moves earmarks has a comparison. It only counts the room of tasks that end soon enough.
    pub(super) comparison: Option<&'a Comparison<'a>>,
}

impl Search<'_> {
    /// The earmarks that the search would replace, in ascending order.
    pub(super) fn moving(&self) -> &[EarmarkId] {
        self.comparison.map_or(&[], |comparison| comparison.group)
    }

    pub(super) fn moves(&self, id: EarmarkId) -> bool {
        self.moving().binary_search(&id).is_ok()
    }
}

/// The tasks of a demand that get room on one agent.
#[derive(Debug)]
pub(super) struct Choice {
    pub(super) agent: AgentId,
    /// What each task needs there.
    pub(super) need: Quantities,
    pub(super) tasks: u32,
    /// Whether no task has to end for them.
    pub(super) is_free: bool,
    pub(super) moves_guarantees: bool,
    /// The earmarks of pools that give way to them.
    pub(super) displaced: Vec<EarmarkId>,
}

impl Planner {
    /// Chooses agents for up to so many tasks, one task at a time. A gang gets all or nothing.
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
            if let Some(cost) = candidate.next_cost() {
                costs.push(Reverse((cost, index)));
            }
        }
        let mut placed = 0;
        while placed < tasks
            && let Some(Reverse((cost, index))) = costs.pop()
        {
            candidates[index].add_task(&cost);
            if let Some(cost) = candidates[index].next_cost() {
                costs.push(Reverse((cost, index)));
            }
            placed += 1;
            pass.steps += 1;
            // Only the first task may move guarantees. Otherwise, a long queue would scatter them over many agents.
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

    /// A gang gets one earmark on each chosen agent, and another demand gets one for each task.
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
        // Reserved GPUs may never be offered to this role.
        let gpus = ResourceName::Gpus;
        need.set(&gpus, need.get(&gpus).max(agent.total.unreserved().scalar(&gpus).saturating_sub(taken.get(&gpus))));
    }
    need
}

/// How many tasks of this size fit into the room.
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
