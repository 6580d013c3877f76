//! Handles `SetDemands`, and what new sessions and roles mean for a framework's demands.

use super::{
    PendingDemand,
    earmarks::{EarmarkId, Priority, State},
    timing::USE_WITHIN,
};
use crate::Master;
use proto_types::{
    FrameworkId, Role,
    demand::{Demand, SetDemands},
    scheduling::{Refusal, Reply},
};
use std::collections::BTreeMap;

impl Master {
    pub(crate) fn on_set_demands(&mut self, id: &FrameworkId, call: SetDemands) -> Result<Reply, Refusal> {
        let roles = self.roles_of_demands(id, &call.demands)?;
        let list = self.demands.lists.entry(id.clone()).or_default();
        if list.version <= Some(call.version) {
            list.version = Some(call.version);
            let begins_releases = !std::mem::replace(&mut list.releases_tasks, call.releases_tasks);
            self.replace_demands(
                id,
                call.demands.into_iter().zip(roles).filter(|(demand, _)| demand.count > 0).collect(),
            );
            self.earmark_replacements(id);
            if begins_releases && self.demands.victims.keys().any(|key| key.framework == *id) {
                self.send_release_requests(id);
            }
        }
        Ok(Reply::Done)
    }

    fn roles_of_demands(&self, id: &FrameworkId, demands: &[Demand]) -> Result<Vec<Role>, Refusal> {
        let own = self.frameworks.get(id).map_or(&[][..], |framework| &framework.info.roles);
        let role_of = |(index, demand): (usize, &Demand)| {
            let role = demand.role.as_ref().or(own.first()).cloned().unwrap_or_else(Role::any);
            if own.contains(&role) {
                return Ok(role);
            }
            let message = format!("role {role} is not among the framework's roles");
            Err(Refusal::Invalid { field: format!("demands[{index}].role"), message })
        };
        demands.iter().enumerate().map(role_of).collect()
    }

    /// A demand with the same id and size keeps its earmarks.
    fn replace_demands(&mut self, id: &FrameworkId, all: Vec<(Demand, Role)>) {
        let (periods, mut new): (Vec<_>, Vec<_>) = all.into_iter().partition(|(demand, _)| demand.period.is_some());
        self.set_periods(id, periods.into_iter().map(|(demand, _)| demand).collect());
        for (demand, role) in new.iter_mut().filter(|(demand, _)| demand.constraints.is_empty()) {
            let of_offers = self.frameworks.get(id).and_then(|framework| framework.wants.constraints.get(role));
            demand.constraints = of_offers.map(|constraints| constraints.groups.clone()).unwrap_or_default();
        }
        for earmark in self.withdrawn_earmarks(id, &new) {
            self.waste_earmark(earmark);
        }
        let (now, launched) = (self.now.monotonic, self.demands.launched);
        let Some(list) = self.demands.lists.get_mut(id) else { return };
        let mut old = std::mem::take(&mut list.waiting);
        for (demand, role) in new {
            let waiting = match old.swap_remove(&demand.id).filter(|old| old.continues_as(&demand, &role)) {
                Some(mut old) if demand.count < old.demand.count => {
                    old.note_start(now, launched);
                    PendingDemand { demand, ..old }
                }
                Some(old) if old.demand.delayed => PendingDemand { demand, since: now, right: None, ..old },
                Some(old) => PendingDemand { demand, ..old },
                None => PendingDemand::new(demand, role, now, launched),
            };
            list.waiting.insert(waiting.demand.id.clone(), waiting);
        }
    }

    fn withdrawn_earmarks(&self, id: &FrameworkId, new: &[(Demand, Role)]) -> Vec<EarmarkId> {
        let new: BTreeMap<&str, &(Demand, Role)> = new.iter().map(|entry| (entry.0.id.as_str(), entry)).collect();
        let mut withdrawn = Vec::new();
        for old in self.demands.lists.get(id).into_iter().flat_map(|list| list.waiting.values()) {
            match new.get(old.demand.id.as_str()).filter(|(demand, role)| old.continues_as(demand, role)) {
                // A short launch delay must not waste the room of victims. After a long one, it lapses as unused.
                Some((demand, _)) if demand.delayed => {
                    withdrawn.extend(old.earmarks.iter().filter(|id| !self.demands.earmarks[*id].has_killed))
                }
                Some((demand, _)) => withdrawn.extend(self.surplus_earmarks(old, demand)),
                None => withdrawn.extend(&old.earmarks),
            }
        }
        withdrawn
    }

    /// The earmarks on agents that the demand does not admit, and those beyond its count.
    pub(super) fn surplus_earmarks(&self, waiting: &PendingDemand, demand: &Demand) -> Vec<EarmarkId> {
        let (mut admitted, mut surplus): (Vec<EarmarkId>, Vec<EarmarkId>) = waiting.earmarks.iter().partition(|id| {
            let agent = &self.demands.earmarks[*id].agent;
            self.agents.get(agent).is_some_and(|found| demand.admits(agent, &found.info))
        });
        admitted.sort_by_key(|id| self.demands.earmarks[id].state < State::Full);
        surplus.extend(admitted.into_iter().skip(demand.count as usize));
        surplus
    }

    /// A session begins. Its scheduler may be of an earlier release, so it gets no new events until it asks for them.
    /// The demands and places of the session before last a while, so that a failover frees no room.
    pub(crate) fn expect_demands(&mut self, id: &FrameworkId) {
        let list = self.demands.lists.entry(id.clone()).or_default();
        (list.version, list.releases_tasks, list.declare_by) = (None, false, self.now.monotonic + USE_WITHIN);
        for place in &list.places {
            self.demands.earmarks[place].deadline = list.declare_by;
        }
    }

    /// Forgets the demands that a new session has not repeated in time.
    pub(super) fn forget_unrepeated_demands(&mut self) {
        let now = self.now.monotonic;
        let is_connected = |id| self.frameworks.get(id).is_some_and(|framework| framework.is_connected());
        self.demands.lists.iter_mut().filter(|(id, _)| is_connected(*id)).for_each(|(_, list)| list.seen = now);
        let lists = self.demands.lists.iter();
        let overdue = lists.filter(|(_, list)| list.version.is_none() && list.declare_by <= now && list.seen == now);
        for id in overdue.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.replace_demands(&id, Vec::new());
            if self.demands.lists[&id].places.is_empty() {
                self.demands.lists.remove(&id);
            }
        }
    }

    pub(crate) fn forget_demands_in(&mut self, role: &Role, id: &FrameworkId) {
        let mut earmarks = self.earmarks_of(id);
        earmarks.retain(|earmark| self.demands.earmarks[earmark].role == *role);
        self.remove_earmarks(earmarks);
        if let Some(list) = self.demands.lists.get_mut(id) {
            list.waiting.retain(|_, waiting| waiting.role != *role);
        }
    }

    /// The framework is removed.
    pub(crate) fn forget_demands(&mut self, id: &FrameworkId) {
        self.remove_earmarks(self.earmarks_of(id));
        self.demands.lists.remove(id);
        if self.frameworks.with_periods.remove(id) {
            self.apply_periods();
        }
    }

    /// The role's settings have changed, so its demands may have other rights now.
    pub(crate) fn review_demands_in(&mut self, role: &Role) {
        self.demands.have_roles_changed = true;
        let affected = self
            .demands
            .earmarks
            .iter()
            .filter(|(id, one)| id.priority >= Priority::Guarantee && one.role.is_within(role));
        self.remove_earmarks(affected.map(|(id, _)| *id).collect());
    }
}

impl PendingDemand {
    /// Whether earmarks for this demand would have the same sizes.
    fn continues_as(&self, new: &Demand, role: &Role) -> bool {
        let layout = |one: &Demand| (one.per_agent, one.whole_agents, one.all_at_once.then_some(one.count));
        self.role == *role
            && self.demand.resources == new.resources
            && self.demand.resources_by_agent == new.resources_by_agent
            && layout(&self.demand) == layout(new)
    }
}
