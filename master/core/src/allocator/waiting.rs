//! Remembers the agents and frameworks that wait until limits and guarantees allow a role more resources (headroom).
//! When a role's headroom grows, the allocator tries only the remembered agents and frameworks again.

use super::Headroom;
use crate::roles::RelaxedLimits;
use proto_types::{AgentId, FrameworkId, ResourceName, Role, Scalar, resources::Limits};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

#[derive(Debug, Default)]
pub(super) struct Waiting {
    roles: BTreeMap<Role, Waiters>,
    /// The waiting roles whose headroom depends on the guarantees of other roles.
    pub(super) behind_guarantees: BTreeSet<Role>,
}

#[derive(Debug, Default)]
struct Waiters {
    /// The waiting agents by resource, each with an amount. The allocator tries an agent again when the role's headroom
    /// for the resource exceeds that amount.
    agents: BTreeMap<ResourceName, BTreeSet<(Scalar, AgentId)>>,
    /// The frameworks for which the role's headroom is too small for an offer of any agent.
    starved: BTreeSet<FrameworkId>,
}

impl Waiting {
    fn waiters(&mut self, role: &Role, room: &Headroom) -> &mut Waiters {
        if room.depends_on_guarantees() {
            self.behind_guarantees.insert(role.clone());
        }
        self.roles.entry(role.clone()).or_default()
    }

    pub(super) fn add_framework(&mut self, role: &Role, room: &Headroom, framework: &FrameworkId) {
        self.waiters(role, room).starved.insert(framework.clone());
    }

    pub(super) fn remove_framework(&mut self, role: &Role, framework: &FrameworkId) {
        if let Some(waiters) = self.roles.get_mut(role) {
            waiters.starved.remove(framework);
        }
    }

    /// Records that the agent waits until the role's headroom exceeds one of the `bounds`.
    pub(super) fn add_agent(&mut self, role: &Role, room: &Headroom, agent: &AgentId, bounds: &Limits) {
        let waiters = self.waiters(role, room);
        for (name, bound) in bounds.iter() {
            waiters.agents.entry(name.clone()).or_default().insert((*bound, agent.clone()));
        }
    }

    pub(super) fn remove_agent(&mut self, role: &Role, agent: &AgentId, bounds: &Limits) {
        let Some(waiters) = self.roles.get_mut(role) else { return };
        for (name, bound) in bounds.iter() {
            if let Some(agents) = waiters.agents.get_mut(name) {
                agents.remove(&(*bound, agent.clone()));
            }
        }
    }

    pub(super) fn remove_role(&mut self, role: &Role) {
        self.roles.remove(role);
        self.behind_guarantees.remove(role);
    }

    pub(super) fn relaxed_roles(&self, relaxed: &RelaxedLimits) -> BTreeSet<Role> {
        if relaxed.all || self.roles.is_empty() {
            return self.roles.keys().cloned().collect();
        }
        let mut roles = BTreeSet::new();
        for top in &relaxed.within {
            let prefix = format!("{top}/");
            let after = self.roles.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
            let below = after.take_while(|(role, _)| role.is_within(top));
            roles.extend(below.chain(self.roles.get_key_value(top)).map(|(role, _)| role.clone()));
        }
        roles
    }

    /// Records the role's new headroom. Keeps only the waiting frameworks for which that headroom is still too small.
    pub(super) fn review(&mut self, role: &Role, room: &Headroom, is_starved: impl FnMut(&FrameworkId) -> bool) {
        self.behind_guarantees.remove(role);
        let waiters = self.waiters(role, room);
        waiters.starved.retain(is_starved);
        if waiters.starved.is_empty() && waiters.agents.values().all(BTreeSet::is_empty) {
            self.remove_role(role);
        }
    }

    /// Removes and returns one waiting agent for which the role's headroom has grown since the allocator last
    /// tried the agent.
    pub(super) fn pop_agent(&mut self, role: &Role, room: &Headroom) -> Option<AgentId> {
        self.roles.get(role)?;
        let mut lists = self.waiters(role, room).agents.iter_mut();
        let (_, agents) =
            lists.find(|(name, agents)| agents.first().is_some_and(|(bound, _)| room.exceeds(name, *bound)))?;
        agents.pop_first().map(|(_, agent)| agent)
    }
}
