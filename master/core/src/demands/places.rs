//! Keeps the resources of an ended task for the task's replacement. The earmark that does this is called a place.
//!
//! When a task crashes, other frameworks could take its resources before its scheduler has learnt of the crash. So a
//! place lasts until the scheduler has had time to set a demand. After that, the place lasts while one of the
//! scheduler's demands can use it.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority},
    pending::PendingDemand,
    timing::{ANSWER_TIME, USE_WITHIN},
};
use crate::state::cluster::Cluster;
use proto_types::{AgentId, FrameworkId, TaskKey, demand::KeptFor, link::KeptPlace, status::Reason};
use std::{cmp::Reverse, time::Duration};

impl PendingDemand {
    /// Whether the demand replaces the ended task whose resources `place` keeps.
    pub(super) fn names(&self, place: &Earmark) -> bool {
        self.role == place.role && place.purpose.task().is_some_and(|task| self.demand.replaces.contains(task))
    }
}

impl Planner {
    /// Keeps a task's resources for its replacement. This runs just before the master frees them. It does nothing if
    /// the task was stopped for other work, or is only unreachable.
    pub(crate) fn keep_place_of(&mut self, cluster: Cluster<'_>, key: &TaskKey) -> Vec<ClusterChange> {
        if let Some(task) = cluster.frameworks.task(key)
            && let Some(remaining) = task.keep_place()
            && task.state().is_terminal()
            && !self.is_reclaimed(key)
            && task.latest.reason != Some(Reason::ContainerPreempted)
        {
            let place = KeptPlace { key: key.clone(), role: task.role.clone(), resources: task.resources(), remaining };
            return self.keep_place(cluster, &task.agent, place, ANSWER_TIME);
        }
        Vec::new()
    }

    /// Keeps the resources of an ended task that an agent reports when it registers again. The launch of the task's
    /// replacement may have been lost, so the scheduler gets more time than usual to set a demand.
    pub(crate) fn keep_reported_place(
        &mut self,
        cluster: Cluster<'_>,
        agent: &AgentId,
        place: KeptPlace,
    ) -> Vec<ClusterChange> {
        self.keep_place(cluster, agent, place, USE_WITHIN)
    }

    fn keep_place(
        &mut self,
        cluster: Cluster<'_>,
        agent: &AgentId,
        place: KeptPlace,
        at_least: Duration,
    ) -> Vec<ClusterChange> {
        let KeptPlace { key, role, resources, remaining } = place;
        let framework = cluster.frameworks.get(&key.framework);
        let has_role = framework.is_some_and(|framework| !framework.removed && framework.info.roles.contains(&role));
        let need = cluster.agents.get(agent).map(|agent| agent.keepable(&resources, &role).quantities());
        let need = need.unwrap_or_default();
        let mut changes = Vec::new();
        if has_role && !need.is_empty() && !remaining.is_zero() && !self.keeps_room_of(&key, agent) {
            let now = cluster.now.monotonic;
            let mut place = Earmark::new(&key.framework, &role, agent.clone(), KeptFor::PlaceOf(key.task), need, now);
            place.expires = now + remaining;
            place.deadline = now + at_least;
            self.add_earmark(Priority::Place, place, &mut changes);
        }
        changes
    }

    /// Whether an earmark on the agent already keeps the task's resources, either as a place or for a demand that
    /// replaces the task.
    fn keeps_room_of(&self, key: &TaskKey, agent: &AgentId) -> bool {
        self.earmarks.on(agent).filter(|(_, earmark)| earmark.framework == key.framework).any(|(id, earmark)| {
            let replaces = self.demand_of(earmark).is_some_and(|waiting| waiting.demand.replaces.contains(&key.task));
            earmark.purpose.task() == Some(&key.task) || (id.priority == Priority::Replacement && replaces)
        })
    }

    /// Detaches the framework's places (the earmarks for its ended tasks) from its demands. Returns the places in the
    /// order in which `review_place` should assign them to demands again.
    pub(super) fn unassign_places(&mut self, framework: &FrameworkId) -> Vec<EarmarkId> {
        let Some(list) = self.lists.get_mut(framework) else {
            debug_assert!(false, "a framework with demands or places has a list");
            return Vec::new();
        };
        for waiting in list.waiting.values_mut() {
            waiting.places = 0;
        }
        // If two places have the same size, a demand is more likely to replace the task that ended later.
        let mut places: Vec<_> = list.places.iter().copied().collect();
        places.sort_by_cached_key(|id| Reverse(self.earmarks[*id].expires));
        places
    }

    /// Assigns the place, which keeps an ended task's resources, to a demand. Frees the resources if the place
    /// has expired.
    pub(super) fn review_place(&mut self, cluster: Cluster<'_>, id: EarmarkId) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        if self.assign_place(cluster, id) || self.is_unnoticed(cluster, &self.earmarks[id]) {
            let place = &mut self.earmarks[id];
            place.deadline = place.deadline.max(now + ANSWER_TIME);
        }
        let place = &self.earmarks[id];
        let mut changes = Vec::new();
        if now >= place.expires.min(place.deadline) || !cluster.roles.excess(&place.role).is_empty() {
            self.remove_earmark(id, &mut changes);
        }
        changes
    }

    /// Whether the scheduler may not know yet that the task of this place has ended and needs a replacement.
    fn is_unnoticed(&self, cluster: Cluster<'_>, place: &Earmark) -> bool {
        let Some(framework) = cluster.frameworks.get(&place.framework) else { return false };
        let is_starting = cluster.now.monotonic < self.lists[&place.framework].declare_by;
        let is_unacknowledged = place.purpose.task().is_some_and(|task| framework.tasks.contains_key(task));
        !framework.is_connected() || is_unacknowledged || (is_starting && !self.has_declared(&place.framework))
    }

    /// Assigns the place to a demand that replaces the place's ended task, or whose tasks have the same size as the
    /// place. Returns whether there is such a demand.
    fn assign_place(&mut self, cluster: Cluster<'_>, id: EarmarkId) -> bool {
        let place = &self.earmarks[id];
        let Some((list, agent)) = self.lists.get_mut(&place.framework).zip(cluster.agents.get(&place.agent)) else {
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
