//! Remembers which frameworks get no offer of an agent's free resources, so that later rounds skip them.

use super::{Headroom, waiting::Waiting};
use crate::{
    Master,
    roles::{Roles, slots::Slots},
};
use proto_types::{AgentId, FrameworkId, Resources, Role, resources::Limits};
use std::collections::BTreeMap;

/// The frameworks that can get no offer of one agent. A framework stays listed until the agent's free resources change,
/// the framework resumes taking offers, its filter ends, or its role's headroom grows.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    pub(super) slots: Slots,
    free: Resources,
    /// The ranking's count of activations when `update` last ran. A framework is activated when it can take offers
    /// again, so `update` forgets the refusals of the frameworks that were activated later.
    activations: u64,
    /// The headroom that each role had when its frameworks were skipped. A role's refusals end when the role's headroom
    /// exceeds the stored bounds.
    bounds: BTreeMap<Role, Limits>,
}

impl Refusals {
    /// Records a framework's new filter. If the filter covers all of the agent's free resources, rounds skip the
    /// framework on this agent.
    pub(crate) fn add_filter(&mut self, roles: &Roles, framework: &FrameworkId, role: &Role, refused: &Resources) {
        if refused.contains(&self.free)
            && let Some(slot) = roles.active_slot(role, framework)
        {
            self.slots.insert(slot);
        }
    }

    pub(crate) fn forget_filter(&mut self, roles: &Roles, framework: &FrameworkId, role: &Role) {
        if let Some(slot) = roles.active_slot(role, framework) {
            self.slots.remove(roles.ranking().ancestors(slot));
        }
    }

    /// Forgets the refusals that may no longer hold.
    pub(super) fn update(&mut self, master: &Master, agent: &AgentId, free: &Resources, waiting: &mut Waiting) {
        let ranking = master.roles.ranking();
        match ranking.activated_since(self.activations).filter(|_| self.free == *free) {
            Some(activated) => self.slots.remove(activated),
            None => {
                self.clear(agent, waiting);
                self.free = free.clone();
            }
        }
        self.activations = ranking.activations();
        self.bounds.retain(|role, bounds| {
            let Some(node) = master.roles.get(role) else { return false };
            let room = master.as_cluster().room(role);
            let grown = bounds.iter().any(|(name, bound)| room.exceeds(name, *bound));
            if grown {
                waiting.remove_agent(role, agent, bounds);
                self.slots.remove(ranking.owners_and_frameworks(node.own_slot).chain(ranking.ancestors(node.own_slot)));
            }
            !grown
        });
    }

    /// Records that the role waits for headroom on this agent. One of the role's frameworks wants the agent's free
    /// resources, but a limit or another role's guarantee forbids the offer.
    pub(super) fn wait_for_headroom(&mut self, agent: &AgentId, role: &Role, room: &Headroom, waiting: &mut Waiting) {
        let bounds = self.bounds.entry(role.clone()).or_default();
        waiting.remove_agent(role, agent, bounds);
        *bounds = room.bounds_below(&self.free);
        waiting.add_agent(role, room, agent, bounds);
    }

    pub(super) fn clear(&mut self, agent: &AgentId, waiting: &mut Waiting) {
        self.slots.clear();
        for (role, bounds) in std::mem::take(&mut self.bounds) {
            waiting.remove_agent(&role, agent, &bounds);
        }
    }
}
