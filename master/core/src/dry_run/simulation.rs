//! Simulates the cluster without some agents. The simulation works on a copy of the cluster's free resources and roles.

use super::{Cluster, NoRoom, holds_resources};
use crate::{
    agents::unused,
    effect::{AgentState, AgentView, TaskView},
    roles::{Roles, Settings},
};
use proto_types::{
    AgentId, Principal, ReservationInfo, Resource, Resources, Role, TaskKey,
    agent::AdminState,
    condition::stopping_all_work,
    resources::{Limits, Quantities},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A copy of the cluster's free resources and roles, as they would be without some agents and the tasks on those
/// agents.
#[derive(Debug)]
pub struct SimulatedCluster {
    free: BTreeMap<AgentId, Resources>,
    /// The sum of the free resources that are not reserved.
    unreserved: Quantities,
    /// The simulated roles. This is `None` if no role has a limit or a guarantee.
    roles: Option<Roles>,
}

impl SimulatedCluster {
    #[must_use]
    pub fn new(cluster: Cluster<'_>, without: &BTreeSet<AgentId>) -> Self {
        let takes_tasks = |(id, agent): &(&AgentId, &Arc<AgentView>)| {
            agent.state == AgentState::Connected
                && agent.duty == AdminState::Active
                && stopping_all_work(&agent.conditions).is_none()
                && !without.contains(*id)
        };
        let free: BTreeMap<AgentId, Resources> =
            cluster.agents.iter().filter(takes_tasks).map(|(id, agent)| (id.clone(), free_of(agent))).collect();
        let mut unreserved = Quantities::default();
        for resources in free.values() {
            unreserved.add_unreserved(resources);
        }
        let has_bounds = cluster.roles.values().any(|role| !role.limit.is_empty() || !role.guarantee.is_empty());
        Self { free, unreserved, roles: has_bounds.then(|| roles_of(cluster, without)) }
    }

    /// Returns the unused resources of each connected and active agent. Offered resources count as free.
    #[must_use]
    pub const fn free(&self) -> &BTreeMap<AgentId, Resources> {
        &self.free
    }

    /// Computes how many more unreserved resources a role may get, under its limits and other roles' guarantees.
    #[must_use]
    pub fn headroom(&self, role: &Role) -> Limits {
        let Some(roles) = &self.roles else { return Limits::default() };
        let mut headroom = roles.headroom(role);
        for (name, withheld) in roles.withheld_from(role).iter() {
            headroom.tighten(name, self.unreserved.get(name).saturating_sub(*withheld));
        }
        headroom
    }

    /// Charges the replacement of a task to an agent and a role, or says why that is impossible.
    pub(super) fn launch(
        &mut self,
        task: &TaskKey,
        role: &Role,
        agent: &AgentId,
        resources: &Resources,
    ) -> Result<(), NoRoom> {
        let headroom = self.headroom(role);
        let needed = resources.unreserved().quantities();
        if !headroom.admit(&needed) {
            return Err(NoRoom::Quota { needed: Box::new(needed), role: role.clone(), headroom: Box::new(headroom) });
        }
        let free = self.free.get_mut(agent).ok_or_else(|| NoRoom::InactiveAgent(agent.clone()))?;
        *free = free.minus(resources);
        self.unreserved.subtract_unreserved(resources);
        if let Some(roles) = &mut self.roles {
            roles.allocate(role, &task.framework, resources);
        }
        Ok(())
    }

    pub(super) fn release(&mut self, key: &TaskKey, task: &TaskView) {
        let Some(info) = &task.info else { return };
        if let Some(free) = self.free.get_mut(&task.agent) {
            free.add(&info.resources);
            self.unreserved.add_unreserved(&info.resources);
        }
        if let Some(roles) = &mut self.roles {
            roles.release(&task.role, &key.framework, &info.resources);
        }
    }
}

fn total_of(agent: &AgentView) -> Resources {
    ReservationInfo::apply(&agent.info.resources, agent.reservations.iter().map(|reservation| &**reservation))
}

/// Returns the agent's resources that no task uses.
///
/// This removes the id from each reservation without volumes, so that any task of the role can take those resources. A
/// reservation with volumes keeps its id, because it belongs to the tasks that use the volumes.
fn free_of(agent: &AgentView) -> Resources {
    let with_volumes = agent.reservations.iter().filter(|reservation| !reservation.volumes.is_empty());
    let with_volumes: BTreeSet<_> = with_volumes.map(|reservation| &reservation.id).collect();
    let pooled = |resource: &Resource| {
        let mut resource = resource.clone();
        if let Some(reservation) = &mut resource.kind.reservation {
            reservation.id.take_if(|id| !with_volumes.contains(id));
        }
        resource
    };
    let free = unused(&total_of(agent), &agent.used);
    free.iter().map(pooled).collect()
}

/// Rebuilds the allocator's tree of roles from the remaining agents and their tasks.
fn roles_of(cluster: Cluster<'_>, without: &BTreeSet<AgentId>) -> Roles {
    let mut roles = Roles::default();
    for (role, view) in cluster.roles {
        let settings = Settings {
            limit: view.limit.clone(),
            guarantee: view.guarantee.clone(),
            reclaimable: view.reclaimable,
            ..Settings::default()
        };
        roles.configure(role, settings, Principal::anonymous());
    }
    let mut counted = BTreeSet::new();
    for (id, agent) in cluster.agents.iter().filter(|(id, _)| !without.contains(*id)) {
        match agent.state {
            AgentState::Connected | AgentState::Disconnected => {
                roles.add_total(&total_of(agent));
                counted.insert(id);
            }
            AgentState::Recovered => roles.expect(&agent.info.resources),
            AgentState::Unreachable | AgentState::Gone => {}
        }
    }
    for (key, task) in cluster.tasks.iter().filter(|(_, task)| holds_resources(task) && counted.contains(&task.agent)) {
        if let Some(info) = &task.info {
            roles.allocate(&task.role, &key.framework, &info.resources);
        }
    }
    roles
}
