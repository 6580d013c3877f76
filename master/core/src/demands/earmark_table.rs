//! Stores the earmarks, and maintains two indexes of them: one by agent and one by demand.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{Earmark, EarmarkId, Priority, State},
    pending::PendingDemand,
};
use crate::state::collections::Map;
use proto_types::{AgentId, FrameworkId, Resources};
use std::{
    collections::BTreeSet,
    ops::{Index, IndexMut},
};

#[derive(Debug, Default)]
pub(crate) struct Earmarks {
    by_id: Map<EarmarkId, Earmark>,
    /// Only agents with earmarks have an entry.
    by_agent: Map<AgentId, BTreeSet<EarmarkId>>,
    made: u64,
}

impl Earmarks {
    pub(super) fn get(&self, id: EarmarkId) -> Option<&Earmark> {
        self.by_id.get(&id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (EarmarkId, &Earmark)> {
        self.by_id.iter().map(|(id, earmark)| (*id, earmark))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Earmark> {
        self.by_id.values()
    }

    /// The ids of the agent's earmarks, in the order in which the earmarks get free resources.
    pub(super) fn ids_on(&self, agent: &AgentId) -> impl Iterator<Item = EarmarkId> + use<'_> {
        self.by_agent.get(agent).into_iter().flatten().copied()
    }

    /// The agent's earmarks, in the order in which they get free resources.
    pub(crate) fn on(&self, agent: &AgentId) -> impl Iterator<Item = (EarmarkId, &Earmark)> + use<'_> {
        self.ids_on(agent).map(|id| (id, &self[id]))
    }

    pub(super) fn count_on(&self, agent: &AgentId) -> usize {
        self.by_agent.get(agent).map_or(0, BTreeSet::len)
    }

    pub(crate) fn of<'a>(&'a self, waiting: &'a PendingDemand) -> impl Iterator<Item = &'a Earmark> {
        waiting.earmarks.iter().map(|id| &self[*id])
    }

    pub(super) fn in_group<'a>(&'a self, group: &'a [EarmarkId]) -> impl Iterator<Item = &'a Earmark> {
        group.iter().map(|id| &self[*id])
    }

    fn insert(&mut self, priority: Priority, earmark: Earmark) -> EarmarkId {
        self.made += 1;
        let id = EarmarkId { priority, number: self.made };
        self.by_agent.entry(earmark.agent.clone()).or_default().insert(id);
        self.by_id.insert(id, earmark);
        id
    }

    fn remove(&mut self, id: EarmarkId) -> Option<Earmark> {
        let earmark = self.by_id.swap_remove(&id)?;
        let on_agent = &mut self.by_agent[&earmark.agent];
        on_agent.remove(&id);
        if on_agent.is_empty() {
            self.by_agent.swap_remove(&earmark.agent);
        }
        Some(earmark)
    }
}

impl Index<EarmarkId> for Earmarks {
    type Output = Earmark;

    fn index(&self, id: EarmarkId) -> &Earmark {
        &self.by_id[&id]
    }
}

impl IndexMut<EarmarkId> for Earmarks {
    fn index_mut(&mut self, id: EarmarkId) -> &mut Earmark {
        &mut self.by_id[&id]
    }
}

impl Planner {
    pub(super) fn add_earmark(&mut self, priority: Priority, earmark: Earmark, changes: &mut Vec<ClusterChange>) {
        changes.push(ClusterChange::WatchAgent(earmark.agent.clone()));
        let list = self.lists.entry(earmark.framework.clone()).or_default();
        let listed_in = match earmark.purpose.demand().and_then(|demand| list.waiting.get_mut(demand)) {
            Some(waiting) => &mut waiting.earmarks,
            None => &mut list.places,
        };
        listed_in.insert(self.earmarks.insert(priority, earmark));
    }

    /// Removes the earmark and frees its resources. Removing one earmark of a gang removes all of the gang's earmarks,
    /// so an earlier call may already have removed this earmark.
    pub(super) fn remove_earmark(&mut self, id: EarmarkId, changes: &mut Vec<ClusterChange>) {
        if self.earmarks.get(id).is_none() {
            return;
        }
        for member in self.group_of(id) {
            self.set_kept(member, Resources::default(), changes);
            if let Some(earmark) = self.earmarks.remove(member) {
                self.unlist_earmark(member, &earmark);
                if self.earmarks.count_on(&earmark.agent) == 0 {
                    changes.push(ClusterChange::UnwatchAgent(earmark.agent));
                }
            }
        }
    }

    pub(super) fn remove_earmarks(&mut self, ids: Vec<EarmarkId>, changes: &mut Vec<ClusterChange>) {
        for id in ids {
            self.remove_earmark(id, changes);
        }
    }

    fn unlist_earmark(&mut self, id: EarmarkId, earmark: &Earmark) {
        let Some(list) = self.lists.get_mut(&earmark.framework) else {
            debug_assert!(false, "a framework's list outlives its earmarks");
            return;
        };
        list.places.remove(&id);
        if let Some(waiting) = earmark.purpose.demand().and_then(|demand| list.waiting.get_mut(demand)) {
            waiting.earmarks.remove(&id);
            waiting.full -= usize::from(earmark.state >= State::Full);
            waiting.collected -= usize::from(earmark.state >= State::Returning);
        }
    }

    pub(super) fn set_kept(&mut self, id: EarmarkId, kept: Resources, changes: &mut Vec<ClusterChange>) {
        let earmark = &mut self.earmarks[id];
        if earmark.kept == kept {
            return;
        }
        changes.push(ClusterChange::Keep {
            agent: earmark.agent.clone(),
            framework: earmark.framework.clone(),
            role: earmark.role.clone(),
            before: std::mem::replace(&mut earmark.kept, kept.clone()),
            after: kept,
        });
    }

    /// Returns all earmarks of the gang if this earmark belongs to a gang, because a gang can only use them together.
    /// Otherwise, returns only this earmark.
    pub(super) fn group_of(&self, id: EarmarkId) -> Vec<EarmarkId> {
        match self.demand_of(&self.earmarks[id]) {
            Some(waiting) if waiting.demand.all_at_once => waiting.earmarks.iter().copied().collect(),
            _ => vec![id],
        }
    }

    /// All earmarks of the framework: those for its demands, and those that keep the resources of its ended tasks.
    pub(super) fn earmarks_of(&self, framework: &FrameworkId) -> Vec<EarmarkId> {
        let Some(list) = self.lists.get(framework) else { return Vec::new() };
        list.waiting.values().flat_map(|waiting| &waiting.earmarks).chain(&list.places).copied().collect()
    }

    /// Checks that the earmark's demand lists the earmark, and has at most one earmark for each task. An earmark
    /// without a demand must be in its framework's `DemandList::places`.
    pub(crate) fn is_listed(&self, id: EarmarkId) -> bool {
        let earmark = &self.earmarks[id];
        match self.demand_of(earmark) {
            Some(waiting) => waiting.earmarks.contains(&id) && waiting.earmarks.len() <= waiting.demand.count as usize,
            None => self.lists.get(&earmark.framework).is_some_and(|list| list.places.contains(&id)),
        }
    }
}
