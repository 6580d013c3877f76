//! Handles `SetDemands`, and updates a framework's demands when its session or its roles change.

use super::{
    Planner,
    change::ClusterChange,
    earmark::{EarmarkId, Priority, State},
    pending::PendingDemand,
    timing::USE_WITHIN,
};
use crate::state::cluster::Cluster;
use proto_types::{
    FrameworkId, Role,
    demand::{Demand, SetDemands},
    scheduling::Refusal,
    time::Monotonic,
};
use std::collections::BTreeMap;

/// Returns the role of each demand. A demand without a role gets the framework's first role.
pub(super) fn roles_of_demands(
    cluster: Cluster<'_>,
    id: &FrameworkId,
    demands: &[Demand],
) -> Result<Vec<Role>, Refusal> {
    let own = cluster.frameworks.get(id).map_or(&[][..], |framework| &framework.info.roles);
    let mut roles = Vec::new();
    for (index, demand) in demands.iter().enumerate() {
        let role = demand.role.as_ref().or(own.first()).cloned().unwrap_or_else(Role::any);
        if !own.contains(&role) {
            let message = format!("role {role} is not among the framework's roles");
            return Err(Refusal::Invalid { field: format!("demands[{index}].role"), message });
        }
        roles.push(role);
    }
    Ok(roles)
}

impl Planner {
    /// Whether the master already has a list of demands that is newer than `version`. Calls can arrive out of order, so
    /// the scheduler numbers its lists.
    pub(super) fn has_later_list(&self, id: &FrameworkId, version: u64) -> bool {
        self.lists.get(id).is_some_and(|list| list.version > Some(version))
    }

    pub(super) fn set_demands(
        &mut self,
        cluster: Cluster<'_>,
        id: &FrameworkId,
        call: SetDemands,
        roles: Vec<Role>,
    ) -> Vec<ClusterChange> {
        let list = self.lists.entry(id.clone()).or_default();
        list.version = Some(call.version);
        list.releases_tasks = call.releases_tasks;
        let framework = cluster.frameworks.get(id);
        let mut periods = Vec::new();
        let mut demands = Vec::new();
        for (mut demand, role) in call.demands.into_iter().zip(roles).filter(|(demand, _)| demand.count > 0) {
            if demand.period.is_some() {
                periods.push(demand);
                continue;
            }
            if demand.constraints.is_empty()
                && let Some(of_offers) = framework.and_then(|framework| framework.wants.constraints.get(&role))
            {
                demand.constraints.clone_from(&of_offers.groups);
            }
            demands.push((demand, role));
        }
        let mut changes = Vec::new();
        changes.extend(super::periods::store_if_changed(cluster, id, periods));
        self.replace_demands(cluster, id, demands, &mut changes);
        changes
    }

    /// Replaces the framework's demands. A demand keeps its earmarks if its id and its size have not changed.
    fn replace_demands(
        &mut self,
        cluster: Cluster<'_>,
        id: &FrameworkId,
        demands: Vec<(Demand, Role)>,
        changes: &mut Vec<ClusterChange>,
    ) {
        let now = cluster.now.monotonic;
        for earmark in self.withdrawn_earmarks(cluster, id, &demands) {
            self.waste_earmark(earmark, now, changes);
        }
        let list = self.lists.entry(id.clone()).or_default();
        let mut earlier = std::mem::take(&mut list.waiting);
        for (demand, role) in demands {
            let waiting = match earlier.swap_remove(&demand.id).filter(|old| old.continues_as(&demand, &role)) {
                Some(mut old) if demand.count < old.demand.count => {
                    old.note_start(now, self.launched);
                    PendingDemand { demand, ..old }
                }
                Some(old) if old.demand.delayed => PendingDemand { demand, since: now, right: None, ..old },
                Some(old) => PendingDemand { demand, ..old },
                None => PendingDemand::new(demand, role, now, self.launched),
            };
            list.waiting.insert(waiting.demand.id.clone(), waiting);
        }
    }

    fn withdrawn_earmarks(&self, cluster: Cluster<'_>, id: &FrameworkId, demands: &[(Demand, Role)]) -> Vec<EarmarkId> {
        let by_id: BTreeMap<&str, &(Demand, Role)> = demands.iter().map(|entry| (entry.0.id.as_str(), entry)).collect();
        let mut withdrawn = Vec::new();
        for old in self.demands_of(id) {
            match by_id.get(old.demand.id.as_str()).filter(|(demand, role)| old.continues_as(demand, role)) {
                // A delayed demand cannot launch yet, so it loses its earmarks, except those for which the master has
                // killed tasks. If the delay is long, those earmarks expire too.
                Some((demand, _)) if demand.delayed => {
                    withdrawn.extend(old.earmarks.iter().filter(|id| !self.earmarks[**id].has_killed));
                }
                Some((demand, _)) => withdrawn.extend(self.surplus_earmarks(cluster, old, demand)),
                None => withdrawn.extend(&old.earmarks),
            }
        }
        withdrawn
    }

    /// Returns the earmarks that the demand no longer needs. An earmark is surplus if the demand does not accept its
    /// agent, or if the demand has more earmarks than tasks.
    pub(super) fn surplus_earmarks(
        &self,
        cluster: Cluster<'_>,
        waiting: &PendingDemand,
        demand: &Demand,
    ) -> Vec<EarmarkId> {
        let mut admitted = Vec::new();
        let mut surplus = Vec::new();
        for &id in &waiting.earmarks {
            let agent = &self.earmarks[id].agent;
            if cluster.agents.get(agent).is_some_and(|found| demand.admits(agent, &found.info)) {
                admitted.push(id);
            } else {
                surplus.push(id);
            }
        }
        admitted.sort_by_key(|id| self.earmarks[*id].state < State::Full);
        surplus.extend(admitted.into_iter().skip(demand.count as usize));
        surplus
    }

    /// Prepares for a new session of the framework. The new scheduler may be too old to understand requests to end
    /// tasks, so it gets none until it asks for them. The previous session's demands and earmarks stay for a while, so
    /// that the framework keeps its resources in a scheduler failover.
    pub(crate) fn expect_demands(&mut self, id: &FrameworkId, now: Monotonic) {
        let list = self.lists.entry(id.clone()).or_default();
        list.version = None;
        list.releases_tasks = false;
        list.declare_by = now + USE_WITHIN;
        for &place in &list.places {
            self.earmarks[place].deadline = list.declare_by;
        }
    }

    /// Forgets a framework's demands if its scheduler has begun a new session and has not set its demands
    /// again in time.
    pub(super) fn forget_unrepeated_demands(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        let mut overdue = Vec::new();
        for (id, list) in &mut self.lists {
            if !cluster.frameworks.get(id).is_some_and(|framework| framework.is_connected()) {
                continue;
            }
            list.seen = now;
            if list.version.is_none() && list.declare_by <= now {
                overdue.push(id.clone());
            }
        }
        let mut changes = Vec::new();
        for id in overdue {
            changes.extend(super::periods::store_if_changed(cluster, &id, Vec::new()));
            self.replace_demands(cluster, &id, Vec::new(), &mut changes);
            if self.lists[&id].places.is_empty() {
                self.lists.remove(&id);
            }
        }
        changes
    }

    /// Forgets the framework's demands and earmarks in a role that the framework has left.
    pub(crate) fn forget_demands_in(&mut self, role: &Role, id: &FrameworkId) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        let mut earmarks = self.earmarks_of(id);
        earmarks.retain(|earmark| self.earmarks[*earmark].role == *role);
        self.remove_earmarks(earmarks, &mut changes);
        if let Some(list) = self.lists.get_mut(id) {
            list.waiting.retain(|_, waiting| waiting.role != *role);
        }
        changes
    }

    pub(super) fn forget_framework(&mut self, id: &FrameworkId) -> Vec<ClusterChange> {
        let mut changes = Vec::new();
        self.remove_earmarks(self.earmarks_of(id), &mut changes);
        self.lists.remove(id);
        self.slow_schedulers.remove(id);
        changes
    }

    /// Removes the earmarks that depend on the role's settings, because those settings have changed. The role's demands
    /// may now be entitled to more or less.
    pub(crate) fn review_demands_in(&mut self, role: &Role) -> Vec<ClusterChange> {
        self.have_roles_changed = true;
        let mut affected = Vec::new();
        for (id, earmark) in self.earmarks.iter() {
            if id.priority >= Priority::Guarantee && earmark.role.is_within(role) {
                affected.push(id);
            }
        }
        let mut changes = Vec::new();
        self.remove_earmarks(affected, &mut changes);
        changes
    }
}

impl PendingDemand {
    /// Whether `new` needs earmarks of the same sizes as this demand does.
    fn continues_as(&self, new: &Demand, role: &Role) -> bool {
        let old = &self.demand;
        self.role == *role
            && old.resources == new.resources
            && old.resources_by_agent == new.resources_by_agent
            && old.per_agent == new.per_agent
            && old.whole_agents == new.whole_agents
            && old.all_at_once == new.all_at_once
            && (!old.all_at_once || old.count == new.count)
    }
}
