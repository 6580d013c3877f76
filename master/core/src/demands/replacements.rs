//! Gives a demand the room of the tasks that it replaces. The framework's share does not grow, so no ranking applies.

use super::{
    PendingDemand,
    earmarks::{EarmarkId, Priority, need_of},
    placement::{Choice, EARMARKS_MAX, need_on, per_agent, tasks_in},
};
use crate::Master;
use proto_types::{AgentId, FrameworkId, Resources, Role, TaskId, TaskKey, resources::Quantities};
use std::collections::{BTreeMap, BTreeSet};

/// The amounts of a framework's replaced tasks, by role and agent.
type Replaced = BTreeMap<(Role, AgentId), Quantities>;

impl PendingDemand {
    /// How many of its tasks have neither a place nor the room of a replaced task.
    fn unreplaced(&self) -> u32 {
        match self.earmarks.iter().filter(|id| id.priority == Priority::Replacement).count() as u32 {
            1.. if self.demand.all_at_once => 0,
            earmarked => self.demand.count.saturating_sub(earmarked + self.places),
        }
    }
}

impl Master {
    /// The task's resources are about to be freed. If a demand replaces it, unmet guarantees must not get them.
    pub(crate) fn leave_to_replacements(&mut self, agent: &AgentId, key: &TaskKey, resources: &Resources) {
        let own = || {
            self.earmarks_on(agent)
                .filter(|(id, one)| id.priority == Priority::Replacement && one.framework == key.framework)
        };
        let names_task = |waiting: &PendingDemand| waiting.demand.replaces.contains(&key.task);
        if self.demands.earmarks.is_empty() || !own().filter_map(|(_, one)| self.demands.demand_of(one)).any(names_task)
        {
            return;
        }
        let mut left = resources.quantities();
        for id in own().map(|(id, _)| id).collect::<Vec<_>>() {
            let earmark = &mut self.demands.earmarks[&id];
            let before = earmark.inherited.plus(&earmark.collected().minus(&earmark.inherited));
            let all = before.plus(&left);
            left = all.minus(&earmark.need);
            earmark.inherited = all.minus(&left);
        }
    }

    pub(super) fn earmark_replacements(&mut self, framework: &FrameworkId) {
        let Some(list) = self.demands.lists.get(framework) else { return };
        let is_due = |one: &&PendingDemand| {
            !one.demand.replaces.is_empty()
                && !one.demand.delayed
                && (one.refusals == 0 || one.retry_at <= self.now.monotonic)
        };
        if !list.waiting.values().filter(is_due).any(|one| one.unreplaced() > 0) {
            return;
        }
        let replacing = || list.waiting.values().filter(is_due).map(|waiting| &waiting.demand);
        let replaced = self.replaced(framework, replacing().flat_map(|demand| &demand.replaces).collect());
        for id in replacing().map(|demand| demand.id.clone()).collect::<Vec<_>>() {
            let waiting = &self.demands.lists[framework].waiting[&id];
            let choices = self.choose_replaced(framework, waiting, &replaced);
            let is_chosen =
                |id: &EarmarkId| choices.iter().any(|choice| choice.agent == self.demands.earmarks[id].agent);
            let of_gang =
                waiting.earmarks.iter().copied().filter(|_| waiting.demand.all_at_once && !choices.is_empty());
            self.remove_earmarks(self.small_places(framework, waiting).filter(is_chosen).chain(of_gang).collect());
            if let Some(waiting) = self.demands.get_mut(framework, &id).filter(|_| !choices.is_empty()) {
                waiting.obstacle = None;
            }
            self.earmark(framework, &id, Priority::Replacement, choices);
            let waiting = &self.demands.lists[framework].waiting[&id];
            self.remove_earmarks(self.surplus_earmarks(waiting, &waiting.demand));
        }
    }

    /// The places that the demand names, but in which none of its tasks can start. An earmark has to join them.
    fn small_places(&self, framework: &FrameworkId, waiting: &PendingDemand) -> impl Iterator<Item = EarmarkId> {
        self.demands.lists[framework].places.iter().copied().filter(move |id| {
            let place = &self.demands.earmarks[id];
            waiting.names(place) && !waiting.can_start_in(&place.need)
        })
    }

    /// What earlier earmarks need of the agent, and what the guarantees of other frameworks have collected there.
    fn not_for_replacement(&self, agent: &AgentId, framework: &FrameworkId) -> Quantities {
        self.earmarks_on(agent).fold(Quantities::default(), |sum, (id, one)| match id.priority {
            Priority::Place | Priority::Replacement => sum.plus(&one.need),
            Priority::Guarantee if one.framework != *framework => sum.plus(&one.collected()),
            _ => sum,
        })
    }

    /// What the framework's replacements already need of the agent.
    fn earmarked_to_replace(&self, agent: &AgentId, framework: &FrameworkId) -> Quantities {
        let all = self.earmarks_on(agent).filter(|(id, _)| id.priority == Priority::Replacement);
        need_of(all.map(|(_, one)| one).filter(|one| one.framework == *framework))
    }

    fn replaced(&self, framework: &FrameworkId, ids: BTreeSet<&TaskId>) -> Replaced {
        let mut replaced = Replaced::new();
        for task in
            ids.into_iter().filter_map(|id| self.frameworks.get(framework)?.tasks.get(id)).filter(|task| task.charged)
        {
            replaced.entry((task.role.clone(), task.agent.clone())).or_default().add(&task.resources());
        }
        replaced
    }

    /// Where the demand's tasks fit once the replaced ones have ended. A gang may also use its other listed agents.
    fn choose_replaced(&self, framework: &FrameworkId, waiting: &PendingDemand, replaced: &Replaced) -> Vec<Choice> {
        let PendingDemand { demand, role, .. } = waiting;
        let own = self.replaced(framework, demand.replaces.iter().collect());
        let places: Vec<_> = self.small_places(framework, waiting).map(|id| &self.demands.earmarks[&id]).collect();
        let own = own.keys().filter(|(of, _)| of == role).map(|(_, agent)| agent);
        let own: BTreeSet<&AgentId> = own.chain(places.iter().map(|place| &place.agent)).collect();
        let (mut missing, mut choices) = (waiting.unreplaced(), Vec::new());
        if own.is_empty() || missing == 0 {
            return choices;
        }
        let may_grow = self.demands.lists[framework].paused_until <= self.now.monotonic;
        for id in own.iter().copied().chain(demand.agents.iter().filter(|id| demand.all_at_once && !own.contains(id))) {
            let Some(agent) =
                self.agents.get(id).filter(|one| self.may_use(one, framework) && demand.admits(id, &one.info))
            else {
                continue;
            };
            let mut room = replaced.get(&(role.clone(), id.clone())).cloned().unwrap_or_default();
            room.join(&need_of(places.iter().copied().filter(|place| place.agent == *id)));
            let without_growth = room.minus(&self.earmarked_to_replace(id, framework));
            room.add(&agent.keepable(&agent.unused, role));
            let here = agent
                .earmarks
                .intersection(&waiting.earmarks)
                .filter(|id| id.priority == Priority::Replacement)
                .count();
            let need = need_on(demand, id, agent);
            let vacant = EARMARKS_MAX.saturating_sub(agent.earmarks.len() as u32);
            let most = if demand.all_at_once { per_agent(demand) } else { per_agent(demand).min(here as u32 + vacant) };
            let tasks = tasks_in(&need, &room.minus(&self.not_for_replacement(id, framework)))
                .min(if may_grow { missing } else { missing.min(tasks_in(&need, &without_growth)) })
                .min(most.saturating_sub(here as u32));
            missing -= tasks;
            choices.extend((tasks > 0).then(|| Choice {
                displaced: Vec::new(),
                agent: id.clone(),
                need,
                tasks,
                is_free: false,
                moves_guarantees: true,
            }));
        }
        if demand.all_at_once && missing > 0 { Vec::new() } else { choices }
    }
}
