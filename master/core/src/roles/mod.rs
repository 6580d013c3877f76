//! The tree of roles. It records the allocations of roles and frameworks, and the order in which they get offers.
//!
//! The order follows weighted dominant resource fairness (Ghodsi et al., NSDI 2011), as in Mesos's hierarchical sorter.
//! When a framework's allocation changes, only that framework and the roles above it move in the [`Ranking`]. A change
//! of the cluster's total resources affects every share above zero. The master then recomputes all those shares once,
//! before the next allocation round.

mod bounds;
mod members;
mod node;
pub(crate) mod owners;
pub(crate) mod ranking;
mod settings;
pub(crate) mod shares;
pub(crate) mod slots;

pub(crate) use node::Node;
pub(crate) use settings::Settings;

use crate::{
    effect::RoleView,
    state::collections::{Handle, Keys, Table, Touched},
};
use imbl::OrdSet;
use owners::Client;
use proto_types::{FrameworkId, Principal, ResourceName, Resources, Role, Scalar, resources::Quantities};
use ranking::{Member, ROOT, Ranking, Rankings};
use shares::{WHOLE, dominant, shares, weighted};
use slots::Slot;
use std::collections::BTreeSet;

pub(crate) const WEIGHT_DEFAULT_MILLI: u64 = 1000;

#[derive(Debug, Default)]
pub(crate) struct Roles {
    nodes: Table<Role, Node>,
    rankings: Rankings,
    /// The allocation of each framework and each user. The index is the slot, which is the number of an entry in the
    /// ranking. Roles have slots too, but their elements of this list are unused.
    clients: Vec<Client>,
    /// The slots of the services that have a weight from [`Roles::weigh_services`].
    weighted: Vec<Slot>,
    /// The roles that have any allocation.
    holding: BTreeSet<Role>,
    total: Quantities,
    /// Whether `total` has changed since the shares were last computed.
    stale: bool,
    touched: Touched<Role>,
    relaxed: RelaxedLimits,
    /// For each resource, the highest limit that any role has had under this leader. While `missing` is at least this
    /// large, no limit allows any more, so the allocator need not try again.
    highest_limit: Quantities,
    guaranteed: Quantities,
    /// The reclaimable roles. They may borrow the unused guarantees of other roles, and the master may kill their tasks
    /// to get those resources back.
    borrowers: OrdSet<Role>,
    /// The roles whose unused guarantees the master does not lend to reclaimable roles. Each of these roles has a
    /// scheduler that sets no demands, and that scheduler could not get lent resources back.
    unlent: BTreeSet<Role>,
    /// Counts how often the resources that must stay free for guarantees have changed.
    need_changes: u64,
    /// The resources that must stay free for the guarantees of all roles.
    need: Quantities,
    /// The resources of the agents that have not registered with this leader yet. The master does not know the tasks on
    /// those agents, so it counts all these resources against the limit of every role.
    missing: Quantities,
}

/// The roles that may be able to take more resources than in the last allocation round, because they are further below
/// a limit now. The allocator must try these roles again.
#[derive(Debug, Default)]
pub(crate) struct RelaxedLimits {
    pub(crate) all: bool,
    /// The allocator must try each of these roles and all their subroles again. If `all` is true, it tries every role,
    /// and this set does not matter.
    pub(crate) within: BTreeSet<Role>,
}

impl Roles {
    pub(crate) fn get(&self, role: &Role) -> Option<&Node> {
        self.nodes.get(role)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Role, &Node)> {
        self.nodes.iter()
    }

    /// Lists the allocation of each framework in each of its roles.
    pub(crate) fn clients(&self) -> impl Iterator<Item = (&Role, &FrameworkId, Slot, &Quantities)> {
        let clients = self.iter().flat_map(|(role, node)| node.clients.iter().map(move |client| (role, client)));
        clients.map(|(role, (id, slot))| (role, id, *slot, &self.clients[*slot as usize].allocated))
    }

    pub(crate) fn take_touched(&mut self) -> Keys<Role> {
        self.touched.take()
    }

    /// Adds an agent's resources to the cluster's total. Also adds each of the agent's reservations to the
    /// reserving role.
    pub(crate) fn add_total(&mut self, resources: &Resources) {
        self.total.add(resources);
        // A new reservation may unblock a waiting role, because a role at its limit can still use its reservations.
        self.relaxed.all |= resources.iter().any(|resource| resource.kind.reservation.is_some());
        self.stale = true;
        self.count_reserved(resources, |node, amounts| node.reserved.join(amounts));
    }

    pub(crate) fn subtract_total(&mut self, resources: &Resources) {
        self.total.subtract(resources);
        self.stale = true;
        self.count_reserved(resources, |node, amounts| node.reserved = node.reserved.minus(amounts));
    }

    pub(crate) fn configure(&mut self, role: &Role, settings: Settings, by: Principal) {
        match settings.reclaimable {
            Some(_) => self.borrowers.insert(role.clone()),
            None => self.borrowers.remove(role),
        };
        self.ensure(role);
        self.update_guarantee_sums(role, &settings.guarantee);
        for (name, bound) in settings.limit.iter() {
            self.highest_limit.set(name, self.highest_limit.get(name).max(*bound));
        }
        if let Some(node) = self.nodes.get_mut(role) {
            node.weight_milli = settings.weight_milli;
            node.limit = settings.limit;
            node.guarantee = settings.guarantee;
            node.configured_by = by;
            node.reclaimable = settings.reclaimable;
            self.rankings.set_shares(node.slot, weighted(shares(&node.allocated, &self.total), [node.weight_milli; 2]));
        }
        self.touched.insert(role.clone());
        self.relaxed.within.insert(role.clone());
        self.update_needs(role);
        self.prune(role);
    }

    pub(crate) fn subscribe(&mut self, role: &Role, framework: &FrameworkId) {
        self.ensure_client(role, framework);
        if let Some(node) = self.nodes.get_mut(role) {
            node.subscribed.insert(framework.clone());
        }
        self.touched.insert(role.clone());
    }

    /// Ends the framework's subscription to the role. The resources that the framework still holds stay
    /// charged to the role.
    pub(crate) fn unsubscribe(&mut self, role: &Role, framework: &FrameworkId) {
        self.deactivate(role, framework);
        if let Some(node) = self.nodes.get_mut(role) {
            node.subscribed.remove(framework);
        }
        self.touched.insert(role.clone());
        self.drop_client_if_unused(role, framework);
    }

    pub(crate) fn activate(&mut self, role: &Role, framework: &FrameworkId, handle: Handle) {
        let slot = self.ensure_client(role, framework);
        self.clients[slot as usize].framework = handle;
        self.rankings.change(|ranking| ranking.activate(slot));
    }

    pub(crate) fn deactivate(&mut self, role: &Role, framework: &FrameworkId) {
        let slot = self.ensure_client(role, framework);
        self.rankings.change(|ranking| ranking.deactivate(slot));
    }

    pub(crate) fn note_launch(&mut self, role: &Role, framework: &FrameworkId) {
        let slot = self.ensure_client(role, framework);
        self.rankings.change(|ranking| ranking.note_launch(slot));
    }

    /// Returns the handle of the framework that has this slot. The slot must be active.
    pub(crate) fn framework_at(&self, slot: Slot) -> Handle {
        self.clients[slot as usize].framework
    }

    /// Returns the framework's entry in the ranking, if the framework wants offers for the role.
    pub(crate) fn active_slot(&self, role: &Role, framework: &FrameworkId) -> Option<Slot> {
        self.nodes.get(role)?.clients.get(framework).copied().filter(|slot| self.ranking().is_active(*slot))
    }

    pub(crate) fn allocate(&mut self, role: &Role, framework: &FrameworkId, resources: &Resources) {
        let slot = self.ensure_client(role, framework);
        self.allocate_to(role, slot, resources);
    }

    /// Like [`Roles::allocate`], but identifies the framework by its slot in the role.
    pub(crate) fn allocate_to(&mut self, role: &Role, slot: Slot, resources: &Resources) {
        self.count_reserved(resources, |node, amounts| node.reserved_allocated.join(amounts));
        self.change(role, slot, |amounts| amounts.add(resources));
    }

    pub(crate) fn release(&mut self, role: &Role, framework: &FrameworkId, resources: &Resources) {
        let slot = self.ensure_client(role, framework);
        self.change(role, slot, |amounts| amounts.subtract(resources));
        self.count_reserved(resources, |node, amounts| {
            node.reserved_allocated = node.reserved_allocated.minus(amounts);
        });
        self.relax(role);
        if self.is_idle(slot) {
            self.drop_client_if_unused(role, framework);
        }
    }

    /// Makes the allocator try again the roles that a limit on `role`, or on one of its ancestors, may have blocked.
    ///
    /// It is enough to record the highest of these roles that has a limit, because an entry also covers its subroles.
    fn relax(&mut self, role: &Role) {
        if let Some((highest, _)) = self.upwards(role).filter(|(_, node)| !node.limit.is_empty()).last() {
            self.relaxed.within.insert(highest.clone());
        }
    }

    /// Whether some limit may allow more resources now than when [`Roles::take_relaxed`] was last called.
    pub(crate) fn has_relaxed_limits(&self) -> bool {
        self.relaxed.all || !self.relaxed.within.is_empty()
    }

    pub(crate) fn take_relaxed(&mut self) -> RelaxedLimits {
        std::mem::take(&mut self.relaxed)
    }

    /// Computes the role's dominant share in thousandths of the cluster. The role's weight is ignored.
    pub(crate) fn share_milli(&self, node: &Node) -> u64 {
        (dominant(&node.allocated, &self.total) * 1000 / WHOLE) as u64
    }

    pub(crate) fn view(&self, node: &Node) -> RoleView {
        RoleView {
            weight_milli: node.weight_milli,
            limit: node.limit.clone(),
            guarantee: node.guarantee.clone(),
            reclaimable: node.reclaimable,
            allocated: node.allocated.clone(),
            reserved: node.reserved.clone(),
            share_milli: self.share_milli(node),
            frameworks: node.subscribed.clone(),
        }
    }

    /// Returns the order in which frameworks are offered resources that include no GPUs. The shares are based on the
    /// cluster's total at the last [`Roles::refresh`].
    pub(crate) fn ranking(&self) -> &Ranking {
        &self.rankings.without_gpus
    }

    /// Returns the order in which frameworks are offered these free resources.
    pub(crate) fn ranking_for(&self, free: &Resources) -> &Ranking {
        let with_gpus = self.rankings.with_gpus.as_ref();
        with_gpus.filter(|_| free.scalar(&ResourceName::Gpus) > Scalar::ZERO).unwrap_or(self.ranking())
    }

    /// Lists the existing nodes of the role and of its ancestors.
    fn upwards(&self, role: &Role) -> impl Iterator<Item = (&Role, &Node)> {
        let known = |role: &Role| self.nodes.get_key_value(role);
        let first = known(role).or_else(|| ancestors(role).find_map(|above| known(&above)));
        std::iter::successors(first, move |(_, node)| known(node.parent.as_ref()?))
    }

    /// Applies a change to the allocation of the framework with the slot `client`. Applies the same change to the
    /// framework's user, to the role, and to the role's ancestors.
    fn change(&mut self, role: &Role, client: Slot, apply: impl Fn(&mut Quantities)) {
        let Some(mut node) = self.nodes.get_mut(role) else { return };
        let owner = Some(self.rankings.without_gpus.parent(client)).filter(|parent| *parent != node.own_slot);
        for slot in std::iter::once(client).chain(owner) {
            let client = &mut self.clients[slot as usize];
            apply(&mut client.allocated);
            self.rankings.set_shares(slot, client.shares(&self.total));
        }
        apply(&mut node.own);
        let own = shares(&node.own, &self.total);
        self.rankings.set_shares(node.own_slot, own);
        let mut ancestor = role.clone();
        loop {
            if node.allocated.is_empty() {
                self.holding.insert(ancestor.clone());
            }
            apply(&mut node.allocated);
            if node.allocated.is_empty() {
                self.holding.remove(&ancestor);
            }
            let with_subroles = if node.children == 0 { own } else { shares(&node.allocated, &self.total) };
            self.rankings.set_shares(node.slot, weighted(with_subroles, [node.weight_milli; 2]));
            self.touched.insert(ancestor);
            let Some(parent) = node.parent.clone() else { break };
            let Some(above) = self.nodes.get_mut(&parent) else {
                debug_assert!(false, "a role is only pruned after its subroles");
                break;
            };
            ancestor = parent;
            node = above;
        }
        self.update_needs(role);
    }

    /// Whether the framework or user with this slot is inactive and holds no resources.
    fn is_idle(&self, slot: Slot) -> bool {
        !self.ranking().is_active(slot) && self.clients[slot as usize].allocated.is_empty()
    }

    /// Recomputes the shares if the cluster's total has changed since they were last computed.
    pub(crate) fn refresh(&mut self) {
        if !std::mem::take(&mut self.stale) {
            return;
        }
        for (role, node) in self.holding.iter().filter_map(|role| self.nodes.get_key_value(role)) {
            self.touched.insert(role.clone());
            self.rankings.set_shares(node.slot, weighted(shares(&node.allocated, &self.total), [node.weight_milli; 2]));
            self.rankings.set_shares(node.own_slot, shares(&node.own, &self.total));
            for slot in node.clients.values().chain(node.owners.values()) {
                self.rankings.set_shares(*slot, self.clients[*slot as usize].shares(&self.total));
            }
        }
    }

    fn ensure_client(&mut self, role: &Role, framework: &FrameworkId) -> Slot {
        if let Some(slot) = self.nodes.get_mut(role).and_then(|node| node.clients.get(framework)) {
            return *slot;
        }
        let slot = self.add_client(role, &Member::Framework(framework.clone()));
        self.ensure(role).clients.insert(framework.clone(), slot);
        slot
    }

    fn ensure(&mut self, role: &Role) -> &mut Node {
        let mut above = ROOT;
        if self.nodes.get(role).is_none()
            && let Some(parent) = role.parent()
        {
            let parent = self.ensure(&parent);
            parent.children += 1;
            above = parent.slot;
        }
        self.nodes.get_or_insert_with(role, || {
            self.touched.insert(role.clone());
            let slot = self.rankings.change(|ranking| ranking.add(above, Member::Role));
            let own_slot = self.rankings.change(|ranking| ranking.add(slot, Member::FrameworksOf(role.clone())));
            Node::new(role.parent(), slot, own_slot)
        })
    }

    fn drop_client_if_unused(&mut self, role: &Role, framework: &FrameworkId) {
        let Some(node) = self.nodes.get(role).filter(|node| !node.subscribed.contains(framework)) else { return };
        if let Some(slot) = node.clients.get(framework).copied().filter(|slot| self.is_idle(*slot)) {
            self.leave_owner(role, self.ranking().parent(slot), &Quantities::default());
            self.weighted.retain(|other| *other != slot);
            self.rankings.change(|ranking| ranking.remove(slot));
            self.ensure(role).clients.swap_remove(framework);
            self.prune(role);
        }
    }

    fn prune(&mut self, role: &Role) {
        let Some(node) = self.nodes.get(role).filter(|node| node.is_unused()) else { return };
        self.rankings.change(|ranking| ranking.remove(node.own_slot));
        self.rankings.change(|ranking| ranking.remove(node.slot));
        self.nodes.remove(role);
        self.touched.insert(role.clone());
        if let Some(parent) = role.parent() {
            self.ensure(&parent).children -= 1;
            self.prune(&parent);
        }
    }
}

/// Lists the role and then its ancestors.
pub(crate) fn ancestors(role: &Role) -> impl Iterator<Item = Role> {
    std::iter::successors(Some(role.clone()), Role::parent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::resources::Limits;

    pub(super) fn role(text: &str) -> Role {
        Role::new(text).unwrap()
    }

    pub(super) fn framework(text: &str) -> FrameworkId {
        FrameworkId::new(text).unwrap()
    }

    pub(super) fn resources(text: &str) -> Resources {
        text.parse().unwrap()
    }

    fn served(roles: &mut Roles) -> Vec<String> {
        roles.refresh();
        served_below(roles.ranking(), ROOT)
    }

    fn served_below(ranking: &Ranking, slot: Slot) -> Vec<String> {
        let served = |below: &Slot| match (ranking.member(slot), ranking.member(*below)) {
            (Member::FrameworksOf(role), Member::Framework(id)) => vec![format!("{role}:{id}")],
            _ => served_below(ranking, *below),
        };
        ranking.members(slot).order().iter().flat_map(served).collect()
    }

    pub(super) fn world(clients: &[(&str, &str)]) -> Roles {
        let mut roles = Roles::default();
        roles.add_total(&resources("cpus:100;mem:1000"));
        for (name, id) in clients {
            roles.subscribe(&role(name), &framework(id));
            roles.activate(&role(name), &framework(id), Handle::default());
        }
        roles
    }

    #[test]
    fn the_smaller_dominant_share_is_served_first() {
        let mut roles = world(&[("a", "f1"), ("b", "f2")]);
        roles.allocate(&role("a"), &framework("f1"), &resources("cpus:10;mem:10"));
        roles.allocate(&role("b"), &framework("f2"), &resources("cpus:1;mem:300"));
        assert_eq!(served(&mut roles), ["a:f1", "b:f2"]);
        roles.allocate(&role("a"), &framework("f1"), &resources("cpus:30"));
        assert_eq!(served(&mut roles), ["b:f2", "a:f1"]);
        roles.release(&role("a"), &framework("f1"), &resources("cpus:30"));
        assert_eq!(served(&mut roles), ["a:f1", "b:f2"]);
    }

    #[test]
    fn among_equal_shares_the_longest_wait_for_a_launch_is_served_first() {
        let mut roles = world(&[("b", "f2"), ("b", "f1"), ("a", "f3")]);
        assert_eq!(served(&mut roles), ["b:f2", "b:f1", "a:f3"]);
        roles.note_launch(&role("b"), &framework("f2"));
        assert_eq!(served(&mut roles), ["a:f3", "b:f1", "b:f2"]);
    }

    #[test]
    fn a_weight_divides_the_share() {
        let mut roles = world(&[("a", "f1"), ("b", "f2")]);
        roles.allocate(&role("a"), &framework("f1"), &resources("cpus:30"));
        roles.allocate(&role("b"), &framework("f2"), &resources("cpus:20"));
        assert_eq!(served(&mut roles), ["b:f2", "a:f1"]);
        roles.configure(&role("a"), Settings { weight_milli: 2000, ..Settings::default() }, Principal::anonymous());
        assert_eq!(served(&mut roles), ["a:f1", "b:f2"]);
    }

    #[test]
    fn roles_below_count_for_the_role_above() {
        let mut roles = world(&[("a/x", "f1"), ("a/y", "f2"), ("b", "f3"), ("a", "f4")]);
        roles.allocate(&role("a/x"), &framework("f1"), &resources("cpus:10"));
        roles.allocate(&role("b"), &framework("f3"), &resources("cpus:5"));
        assert_eq!(served(&mut roles), ["b:f3", "a:f4", "a/y:f2", "a/x:f1"]);
    }

    #[test]
    fn a_limit_binds_the_roles_below() {
        let mut roles = world(&[("a/x", "f1")]);
        let bound = |cpus| Limits::from_iter([(proto_types::ResourceName::Cpus, Scalar::from_units(cpus))]);
        roles.configure(&role("a"), Settings { limit: bound(12), ..Settings::default() }, Principal::anonymous());
        roles.configure(&role("a/x"), Settings { limit: bound(50), ..Settings::default() }, Principal::anonymous());
        roles.allocate(&role("a/x"), &framework("f1"), &resources("cpus:10"));
        assert_eq!(roles.headroom(&role("a/x")), bound(2));
        assert_eq!(roles.headroom(&role("b")), Limits::default());
    }

    #[test]
    fn an_unused_role_is_removed() {
        let mut roles = world(&[("a/x", "f1")]);
        roles.allocate(&role("a/x"), &framework("f1"), &resources("cpus:10"));
        roles.unsubscribe(&role("a/x"), &framework("f1"));
        assert_eq!(roles.iter().count(), 2);
        roles.release(&role("a/x"), &framework("f1"), &resources("cpus:10"));
        assert_eq!(roles.iter().count(), 0);
        assert_eq!(served(&mut roles), [""; 0]);
    }
}
