//! Keeps the place of an ended task for its replacement.
//!
//! A scheduler hears of a crash too late to demand the room. So the place stays until the scheduler has had time to
//! react, and then for as long as one of its demands can use it.

use super::{
    PendingDemand,
    earmarks::{Earmark, EarmarkId, Priority},
    timing::{ANSWER_TIME, USE_WITHIN},
};
use crate::Master;
use proto_types::{
    AgentId, FrameworkId, TaskKey, demand::KeptFor, link::KeptPlace, resources::Quantities, status::Reason,
};
use std::{cmp::Reverse, time::Duration};

impl PendingDemand {
    pub(super) fn names(&self, place: &Earmark) -> bool {
        self.role == place.role && place.purpose.task().is_some_and(|task| self.demand.replaces.contains(task))
    }

    pub(super) fn can_start_in(&self, room: &Quantities) -> bool {
        !self.demand.all_at_once && !self.demand.whole_agents && self.demand.resources.fits_in(room)
    }
}

impl Master {
    /// The task's resources are about to be freed.
    pub(crate) fn keep_place_of(&mut self, key: &TaskKey) {
        let Some(task) = self.frameworks.task(key).filter(|task| task.state().is_terminal()) else { return };
        let is_reclaimed =
            self.demands.reclaimed.contains_key(key) || task.latest.reason == Some(Reason::ContainerPreempted);
        let Some(remaining) = task.keep_place().filter(|_| !is_reclaimed) else { return };
        let place = KeptPlace { key: key.clone(), role: task.role.clone(), resources: task.resources(), remaining };
        self.keep_place(&task.agent.clone(), place, ANSWER_TIME);
    }

    /// The replacement may have been lost on its way to the agent. Its scheduler needs time to find that out.
    pub(crate) fn keep_reported_place(&mut self, agent: &AgentId, place: KeptPlace) {
        self.keep_place(agent, place, USE_WITHIN);
    }

    fn keep_place(&mut self, agent: &AgentId, place: KeptPlace, at_least: Duration) {
        let KeptPlace { key, role, resources, remaining } = place;
        let is_kept = |(id, earmark): (EarmarkId, &Earmark)| {
            let replaces = |waiting: &PendingDemand| {
                id.priority == Priority::Replacement && waiting.demand.replaces.contains(&key.task)
            };
            earmark.framework == key.framework
                && (earmark.purpose.task() == Some(&key.task) || self.demands.demand_of(earmark).is_some_and(replaces))
        };
        let has_role =
            self.frameworks.get(&key.framework).is_some_and(|one| !one.removed && one.info.roles.contains(&role));
        let need =
            self.agents.get(agent).map(|agent| agent.keepable(&resources, &role).quantities()).unwrap_or_default();
        if has_role && !need.is_empty() && !remaining.is_zero() && !self.earmarks_on(agent).any(is_kept) {
            let now = self.now.monotonic;
            let place = Earmark::new(&key.framework, &role, agent.clone(), KeptFor::PlaceOf(key.task), need, now);
            self.add_earmark(Priority::Place, Earmark { expires: now + remaining, deadline: now + at_least, ..place });
        }
    }

    /// Assigns the framework's places to its demands, and frees the others.
    pub(super) fn review_places(&mut self, framework: &FrameworkId) {
        let Some(list) = self.demands.lists.get_mut(framework) else { return };
        list.waiting.values_mut().for_each(|waiting| waiting.places = 0);
        let now = self.now.monotonic;
        let is_starting = now < list.declare_by;
        // A demand is more likely to be for the newer of two equal places.
        let mut places: Vec<_> = list.places.iter().copied().collect();
        places.sort_by_cached_key(|id| Reverse(self.demands.earmarks[id].expires));
        for id in places {
            if self.assign_place(id) || self.is_unnoticed(&self.demands.earmarks[&id], is_starting) {
                let place = &mut self.demands.earmarks[&id];
                place.deadline = place.deadline.max(now + ANSWER_TIME);
            }
            let place = &self.demands.earmarks[&id];
            if now >= place.expires.min(place.deadline) || !self.roles.excess(&place.role).is_empty() {
                self.remove_earmark(id);
            }
        }
    }

    /// Whether the scheduler may not know yet that it needs the place.
    fn is_unnoticed(&self, place: &Earmark, is_starting: bool) -> bool {
        let Some((framework, task)) = self.frameworks.get(&place.framework).zip(place.purpose.task()) else {
            return false;
        };
        let is_undeclared = is_starting && !self.demands.are_declared_by(&place.framework);
        !framework.is_connected() || framework.tasks.contains_key(task) || is_undeclared
    }

    /// Counts the place for a demand that names its task or has its size. Returns whether there is one.
    fn assign_place(&mut self, id: EarmarkId) -> bool {
        let place = &self.demands.earmarks[&id];
        let Some((list, agent)) = self.demands.lists.get_mut(&place.framework).zip(self.agents.get(&place.agent))
        else {
            return false;
        };
        let can_use = |waiting: &&mut PendingDemand| {
            waiting.role == place.role
                && waiting.places < waiting.demand.count
                && (waiting.demand.resources == place.need || waiting.names(place))
                && waiting.demand.admits(&place.agent, &agent.info)
        };
        let Some(waiting) = list.waiting.values_mut().filter(can_use).min_by_key(|waiting| !waiting.names(place))
        else {
            return false;
        };
        waiting.places += u32::from(waiting.can_start_in(&place.need));
        true
    }
}
