//! Ranks the users (owners) within a role. The allocator first picks a user, and then one of that user's frameworks. So
//! a user gains nothing by starting more schedulers.
//!
//! Some frameworks belong to no user. They compete directly with the users of their role. The cluster's services, such
//! as the batch framework, are of this kind. A service runs tasks for many users, so its weight grows with the number
//! of those users. Each of its tasks also counts towards the share of the user who owns the task.

use super::{
    Roles,
    ranking::{Member, Share},
    shares::{ByScope, shares, weighted},
    slots::Slot,
};
use crate::state::collections::Handle;
use proto_types::{FrameworkId, Role, resources::Quantities};
use std::collections::BTreeMap;

/// The allocation of one framework or one user (owner) in one role.
#[derive(Debug, Default)]
pub(super) struct Client {
    pub(super) allocated: Quantities,
    /// The framework's position in the table of frameworks when it was last activated. This field is unused if the
    /// client is a user.
    pub(super) framework: Handle,
    /// The number of the user's frameworks in this role. This field is unused if the client is a framework.
    frameworks: u32,
    /// The two weights of a service, in thousandths. The first applies to offers without GPUs, and the second to offers
    /// with GPUs. This is `None` for other clients.
    weights_milli: Option<ByScope<u64>>,
    /// If this client is a service, the resources that its tasks use for each user. The key is the user's slot.
    by_owner: BTreeMap<Slot, Quantities>,
}

impl Client {
    pub(super) fn shares(&self, total: &Quantities) -> ByScope<Share> {
        let shares = shares(&self.allocated, total);
        self.weights_milli.map_or(shares, |weights| weighted(shares, weights))
    }
}

impl Roles {
    /// Moves the framework's entry in the ranking below the entry of the user who started the framework. The move
    /// deactivates the framework, so the caller must activate it again.
    pub(crate) fn set_owner(&mut self, role: &Role, framework: &FrameworkId, owner: Option<&str>) {
        let slot = self.ensure_client(role, framework);
        let old = self.ranking().parent(slot);
        let allocated = self.clients[slot as usize].allocated.clone();
        let new = match owner {
            Some(name) => self.ensure_owner(role, name),
            None => self.ensure(role).own_slot,
        };
        if new == old {
            return;
        }
        self.rankings.change(|ranking| ranking.set_parent(slot, new));
        if owner.is_some() {
            self.clients[new as usize].frameworks += 1;
            self.change_client(new, |amounts| amounts.join(&allocated));
        }
        self.leave_owner(role, old, &allocated);
    }

    /// Changes the recorded resources that a service's tasks use for the user `owner`. `apply` adds or subtracts the
    /// resources of a task.
    ///
    /// Call this only while that task's resources count as used by the service.
    pub(crate) fn count_for_owner(
        &mut self,
        role: &Role,
        service: &FrameworkId,
        owner: &str,
        apply: impl Fn(&mut Quantities),
    ) {
        let service = self.ensure_client(role, service);
        let owner = self.ensure_owner(role, owner);
        let parts = &mut self.clients[service as usize].by_owner;
        let part = parts.entry(owner).or_default();
        apply(part);
        if part.is_empty() {
            parts.remove(&owner);
        }
        self.change_client(owner, apply);
        self.drop_owner_if_unused(role, owner);
    }

    /// Returns the user who started the framework in this slot.
    pub(crate) fn owner_at(&self, slot: Slot) -> Option<&str> {
        self.ranking().member(self.ranking().parent(slot)).owner()
    }

    /// Lists the resources that the service in this slot uses on behalf of each user.
    pub(crate) fn use_by_owner(&self, slot: Slot) -> impl Iterator<Item = (&str, &Quantities)> {
        let parts = self.clients[slot as usize].by_owner.iter();
        parts.filter_map(|(owner, used)| Some((self.ranking().member(*owner).owner()?, used)))
    }

    /// Lists the allocation of each user in the role.
    pub(crate) fn owners(&self, role: &Role) -> impl Iterator<Item = (&str, &Quantities)> + use<'_> {
        let owners = self.nodes.get(role).into_iter().flat_map(|node| &node.owners);
        owners.map(|(name, slot)| (name.as_str(), &self.clients[*slot as usize].allocated))
    }

    /// Replaces the weights of all services. The weights are in thousandths, so a service with the weight 1000 is
    /// entitled to as many resources as one user.
    pub(crate) fn weigh_services(&mut self, weights: &[(Slot, ByScope<u64>)]) {
        let before = std::mem::replace(&mut self.weighted, weights.iter().map(|(slot, _)| *slot).collect());
        let new = weights.iter().map(|(slot, weights)| (*slot, Some(*weights)));
        for (slot, weights) in before.into_iter().map(|slot| (slot, None)).chain(new) {
            self.clients[slot as usize].weights_milli = weights;
            self.change_client(slot, |_| ());
        }
    }

    pub(super) fn add_client(&mut self, role: &Role, member: &Member) -> Slot {
        let above = self.ensure(role).own_slot;
        let slot = self.rankings.change(|ranking| ranking.add(above, member.clone()));
        self.clients.resize_with(self.clients.len().max(slot as usize + 1), Client::default);
        self.clients[slot as usize] = Client::default();
        slot
    }

    fn change_client(&mut self, slot: Slot, apply: impl Fn(&mut Quantities)) {
        let client = &mut self.clients[slot as usize];
        apply(&mut client.allocated);
        self.rankings.set_shares(slot, client.shares(&self.total));
    }

    fn ensure_owner(&mut self, role: &Role, name: &str) -> Slot {
        if let Some(slot) = self.nodes.get(role).and_then(|node| node.owners.get(name)) {
            return *slot;
        }
        let slot = self.add_client(role, &Member::Owner(name.into()));
        self.ensure(role).owners.insert(name.to_owned(), slot);
        slot
    }

    /// Removes a framework from the user in the slot `parent`, and subtracts the framework's resources from that user's
    /// allocation. Does nothing if `parent` is not a user's slot.
    pub(super) fn leave_owner(&mut self, role: &Role, parent: Slot, allocated: &Quantities) {
        if self.ranking().member(parent).owner().is_some() {
            self.clients[parent as usize].frameworks -= 1;
            self.change_client(parent, |amounts| *amounts = amounts.minus(allocated));
            self.drop_owner_if_unused(role, parent);
        }
    }

    fn drop_owner_if_unused(&mut self, role: &Role, slot: Slot) {
        if self.clients[slot as usize].frameworks == 0
            && self.is_idle(slot)
            && let Some(name) = self.ranking().member(slot).owner().map(str::to_owned)
        {
            self.ensure(role).owners.swap_remove(&name);
            self.rankings.change(|ranking| ranking.remove(slot));
        }
    }
}
