//! Implements the limits and guarantees of roles. A role's reservations count towards both its limit and its guarantee.

use super::{Node, Roles, ancestors};
use proto_types::{
    ResourceName, Resources, Role, Scalar,
    resources::{Limits, Quantities},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

impl Node {
    /// Returns how much of a resource the role and its subroles hold, which is the allocated amount plus
    /// the idle reservations.
    pub(super) fn consumed(&self, name: &ResourceName) -> Scalar {
        let idle = self.reserved.get(name).saturating_sub(self.reserved_allocated.get(name));
        self.allocated.get(name) + idle
    }

    /// Computes the unused part of the role's guarantee.
    ///
    /// Offered resources normally count as used, but the resources in `offered` do not. The resources that must stay
    /// free for the subroles' guarantees count as used, because they are a part of this role's guarantee.
    pub(crate) fn unused_guarantee(&self, offered: &Quantities) -> Quantities {
        let has =
            |name: &ResourceName| self.consumed(name).saturating_sub(offered.get(name)) + self.need_below.get(name);
        self.guarantee.iter().map(|(name, amount)| (name.clone(), amount.saturating_sub(has(name)))).collect()
    }

    /// Computes the resources that must stay free for the role. This is the larger of two amounts: the unused part of
    /// the role's own guarantee, and the unused part of its subroles' guarantees.
    fn needs(&self) -> Quantities {
        let mut need = self.need_below.clone();
        for (name, guaranteed) in self.guarantee.iter() {
            let lacks = guaranteed.saturating_sub(self.consumed(name));
            need.set(name, lacks.max(need.get(name)));
        }
        need
    }
}

impl Roles {
    /// Records the resources of an agent that should register again after a failover. The agent's unknown tasks may
    /// belong to any role, so all of the agent's resources count against every role's limit.
    pub(crate) fn expect(&mut self, resources: &Resources) {
        self.missing.add(resources);
    }

    /// Reverses [`Roles::expect`] when the agent has returned, or is unreachable or gone.
    pub(crate) fn stop_expecting(&mut self, resources: &Resources) {
        self.missing.subtract(resources);
        self.relaxed.all |= self.highest_limit.iter().any(|(name, bound)| self.missing.get(name) < *bound);
    }

    /// Whether neither a limit nor a guarantee can restrict the role.
    pub(crate) fn has_no_bounds(&self, role: &Role) -> bool {
        self.need.is_empty() && self.upwards(role).all(|(_, node)| node.limit.is_empty())
    }

    pub(crate) fn has_guarantees(&self) -> bool {
        !self.guaranteed.is_empty()
    }

    pub(crate) fn has_guarantee(&self, role: &Role) -> bool {
        self.get(role).is_some_and(|node| !node.guarantee.is_empty())
    }

    /// Returns the grace period of the role's tasks when the master kills them to meet another role's guarantee.
    /// Returns `None` unless the role or an ancestor is reclaimable.
    pub(crate) fn reclaimable(&self, role: &Role) -> Option<Duration> {
        self.upwards(role).find_map(|(_, node)| node.reclaimable)
    }

    /// Whether the role is within its limits even in the worst case, in which the role also uses all resources of the
    /// agents that have not registered since the failover.
    pub(crate) fn is_within_limits(&self, role: &Role) -> bool {
        self.upwards(role).all(|(_, node)| {
            node.limit.iter().all(|(name, bound)| node.consumed(name) + self.missing.get(name) <= *bound)
        })
    }

    /// Whether any agent may have a reservation that the role can use.
    pub(crate) fn may_have_reservations(&self, role: &Role) -> bool {
        self.upwards(role).any(|(_, node)| !node.reserved.is_empty())
    }

    /// Returns a counter that increases whenever the resources that must stay free for any guarantee change.
    pub(crate) fn need_changes(&self) -> u64 {
        self.need_changes
    }

    /// Returns the resources of the agents that have not returned after a failover.
    pub(crate) fn missing(&self) -> &Quantities {
        &self.missing
    }

    /// Computes how much more the role may get under its own limit and the limits of its ancestors. The role counts as
    /// using all resources of the agents that have not registered since the failover. So the limits still hold when
    /// those agents register with their tasks.
    pub(crate) fn headroom(&self, role: &Role) -> Limits {
        self.headroom_beside(role, &BTreeMap::new())
    }

    /// Computes how much more the role may get under its own limit and the limits of its ancestors. The resources in
    /// `planned` count as used. Each role's entry in `planned` includes its subroles.
    pub(crate) fn headroom_beside(&self, role: &Role, planned: &BTreeMap<Role, Quantities>) -> Limits {
        let mut headroom = Limits::default();
        for (ancestor, node) in self.upwards(role) {
            let planned = planned.get(ancestor);
            for (name, bound) in node.limit.iter() {
                let beside = planned.map_or_else(Scalar::default, |planned| planned.get(name));
                let taken = node.consumed(name) + self.missing.get(name) + beside;
                headroom.tighten(name, bound.saturating_sub(taken));
            }
        }
        headroom
    }

    /// Computes by how much the role or one of its ancestors is over its limit.
    ///
    /// A role can go over its limit when an unreachable agent returns. The master did not count that agent's tasks
    /// while the agent was unreachable, so it may have given the role other resources in the meantime.
    pub(crate) fn excess(&self, role: &Role) -> Quantities {
        let mut excess = Quantities::default();
        for (_, node) in self.upwards(role) {
            for (name, bound) in node.limit.iter() {
                let over = node.consumed(name).saturating_sub(*bound);
                excess.set(name, over.max(excess.get(name)));
            }
        }
        excess
    }

    /// Computes the resources that must stay free for other roles' guarantees when `role` gets an offer. The subroles
    /// of `role` count as other roles.
    pub(crate) fn withheld_from(&self, role: &Role) -> Quantities {
        let mut withheld = Quantities::default();
        if self.need.is_empty() {
            return withheld;
        }
        if self.reclaimable(role).is_some() {
            return self.unlent_to(role);
        }
        let mut own = Quantities::default();
        for (_, node) in self.upwards(role) {
            withheld.join(&node.need_below.minus(&own));
            own = node.need.clone();
        }
        withheld.join(&self.need.minus(&own));
        larger(&withheld.minus(&self.borrowed(&BTreeMap::new())), &self.unlent_to(role))
    }

    /// Computes how much `role` must leave free for the guarantees of other roles, even if `role` is reclaimable.
    ///
    /// A reclaimable role may normally borrow the unused part of a guarantee. The guarantees of the roles in
    /// `self.unlent` are the exception.
    pub(crate) fn unlent_to(&self, role: &Role) -> Quantities {
        let others = self.unlent.iter().filter(|other| !role.is_within(other)).filter_map(|other| self.get(other));
        others.fold(Quantities::default(), |sum, node| sum.plus(&node.need.minus(&node.need_below)))
    }

    pub(crate) fn lends(&self, role: &Role) -> bool {
        !self.unlent.contains(role)
    }

    pub(crate) fn set_unlent(&mut self, roles: BTreeSet<Role>) {
        if self.unlent != roles {
            self.unlent = roles;
            self.need_changes += 1;
        }
    }

    /// Finds the first guarantee that cannot be met, checking `role` and then its ancestors. Returns the role that has
    /// this guarantee, and the missing amount.
    ///
    /// The unused part of each guarantee must fit into the free resources. Free resources that `role` may not borrow do
    /// not count.
    pub(crate) fn unmet_guarantee(&self, role: &Role, free: &Quantities) -> Option<(Role, Quantities)> {
        let guaranteed = self.upwards(role).filter(|(_, node)| !node.guarantee.is_empty());
        let lack = |node: &Node| node.need.minus(&node.need_below).minus(&free.minus(&self.unlent_to(role)));
        guaranteed.map(|(above, node)| (above.clone(), lack(node))).find(|(_, lack)| !lack.is_empty())
    }

    /// Computes how much the reclaimable roles have borrowed, which is what they hold beyond their own guarantees and
    /// reservations. The resources in `offered` do not count.
    ///
    /// The master can kill tasks to get the borrowed amount back. So it may keep that much less free for unused
    /// guarantees.
    pub(crate) fn borrowed(&self, offered: &BTreeMap<Role, Quantities>) -> Quantities {
        let mut borrowed = Quantities::default();
        for (role, node) in self.borrowers.iter().filter_map(|role| Some((role, self.get(role)?))) {
            if self.upwards(role).skip(1).all(|(_, above)| above.reclaimable.is_none() && above.guarantee.is_empty()) {
                let own = [&node.reserved_allocated, &node.guarantee, &node.guaranteed_below]
                    .into_iter()
                    .chain(offered.get(role));
                borrowed.join(&own.fold(node.allocated.clone(), |rest, own| rest.minus(own)));
            }
        }
        borrowed
    }

    /// Returns the cluster's total resources, including those of agents that have not registered since the failover.
    pub(crate) fn capacity(&self) -> Quantities {
        let mut capacity = self.total.clone();
        capacity.join(&self.missing);
        capacity
    }

    /// Computes what the sum of all guarantees would be if `role` had this guarantee.
    pub(crate) fn guaranteed_with(&self, role: &Role, guarantee: &Quantities) -> Quantities {
        self.guarantee_sums_with(role, guarantee).pop().unwrap_or_default()
    }

    /// Updates the stored sums of guarantees for a new `guarantee` of the role. Call this while the role's node still
    /// has the old guarantee.
    pub(super) fn update_guarantee_sums(&mut self, role: &Role, guarantee: &Quantities) {
        let mut sums = self.guarantee_sums_with(role, guarantee);
        self.guaranteed = sums.pop().unwrap_or_default();
        for (ancestor, sum) in ancestors(role).zip(sums) {
            self.ensure(&ancestor).guaranteed_below = sum;
        }
    }

    /// Computes what the stored sums of guarantees would be if `role` had this guarantee.
    ///
    /// The result has the value of `guaranteed_below` for `role`, then for its parent, and so on upwards. One more item
    /// follows, which is the sum for the whole cluster.
    fn guarantee_sums_with(&self, role: &Role, guarantee: &Quantities) -> Vec<Quantities> {
        let none = Quantities::default();
        let mut old = none.clone();
        let mut new = none.clone();
        let mut sums = Vec::new();
        for ancestor in ancestors(role) {
            let (own, below) =
                self.get(&ancestor).map_or((&none, &none), |node| (&node.guarantee, &node.guaranteed_below));
            let sum = replaced(below, &old, &new);
            old = larger(own, below);
            new = larger(if ancestor == *role { guarantee } else { own }, &sum);
            sums.push(sum);
        }
        sums.push(replaced(&self.guaranteed, &old, &new));
        sums
    }

    /// Recomputes the resources that must stay free for the guarantees of the role and its ancestors.
    pub(super) fn update_needs(&mut self, role: &Role) {
        if self.guaranteed.is_empty() && self.need.is_empty() {
            return;
        }
        for ancestor in ancestors(role) {
            let Some(node) = self.nodes.get_mut(&ancestor) else { continue };
            let new = node.needs();
            let old = std::mem::replace(&mut node.need, new.clone());
            if old == new {
                continue;
            }
            self.need_changes += 1;
            let above = match ancestor.parent() {
                Some(parent) => self.nodes.get_mut(&parent).map(|node| &mut node.need_below),
                None => Some(&mut self.need),
            };
            if let Some(above) = above {
                *above = replaced(above, &old, &new);
            }
        }
    }

    /// Calls `apply` for each reserved resource: once with the node of the reservation's role, and once with the node
    /// of each ancestor of that role.
    pub(super) fn count_reserved(&mut self, resources: &Resources, apply: impl Fn(&mut Node, &Quantities)) {
        if !resources.has_reservations() {
            return;
        }
        let reserved = resources.iter().filter_map(|resource| Some((resource, resource.kind.reservation.as_deref()?)));
        for (resource, reservation) in reserved {
            let amounts = Resources::from_iter([resource.clone()]).quantities();
            self.ensure(&reservation.role);
            for ancestor in ancestors(&reservation.role) {
                if let Some(node) = self.nodes.get_mut(&ancestor) {
                    apply(node, &amounts);
                    self.touched.insert(ancestor);
                }
            }
            self.update_needs(&reservation.role);
            self.relax(&reservation.role);
            self.prune(&reservation.role);
        }
    }
}

/// Returns the sum after one of its parts has changed from `old` to `new`.
fn replaced(sum: &Quantities, old: &Quantities, new: &Quantities) -> Quantities {
    let mut sum = sum.minus(old);
    sum.join(new);
    sum
}

fn larger(left: &Quantities, right: &Quantities) -> Quantities {
    replaced(left, right, right)
}

#[cfg(test)]
mod tests {
    use super::{
        super::tests::{framework, resources, role, world},
        *,
    };
    use crate::roles::Settings;
    use proto_types::Principal;

    fn guarantee(roles: &mut Roles, name: &str, amounts: &str) {
        let settings = Settings { guarantee: resources(amounts).quantities(), ..Settings::default() };
        roles.configure(&role(name), settings, Principal::anonymous());
    }

    fn withheld(roles: &Roles, name: &str) -> String {
        roles.withheld_from(&role(name)).to_string()
    }

    #[test]
    fn an_unused_guarantee_is_withheld_from_other_roles() {
        let mut roles = world(&[("a", "f1"), ("b", "f2")]);
        guarantee(&mut roles, "a", "cpus:10");
        roles.allocate(&role("a"), &framework("f1"), &resources("cpus:4"));
        assert_eq!((withheld(&roles, "a"), withheld(&roles, "b")), (String::new(), "cpus:6".to_owned()));
        roles.allocate(&role("a"), &framework("f1"), &resources("cpus:9"));
        assert_eq!(withheld(&roles, "b"), "");
        roles.release(&role("a"), &framework("f1"), &resources("cpus:13"));
        assert_eq!(withheld(&roles, "c"), "cpus:10");
        guarantee(&mut roles, "a", "");
        assert_eq!(withheld(&roles, "b"), "");
    }

    #[test]
    fn guarantees_nest() {
        let mut roles = world(&[("a", "f1"), ("a/x", "f2"), ("a/y", "f3"), ("b", "f4")]);
        guarantee(&mut roles, "a", "cpus:10");
        guarantee(&mut roles, "a/x", "cpus:4");
        assert_eq!(["a", "a/x", "a/y", "b"].map(|name| withheld(&roles, name)), ["cpus:4", "", "cpus:4", "cpus:10"]);
        roles.allocate(&role("a/y"), &framework("f3"), &resources("cpus:8"));
        assert_eq!(["a", "a/x", "a/y", "b"].map(|name| withheld(&roles, name)), ["cpus:4", "", "cpus:4", "cpus:4"]);
        roles.allocate(&role("a/x"), &framework("f2"), &resources("cpus:1"));
        assert_eq!(["a/y", "b"].map(|name| withheld(&roles, name)), ["cpus:3", "cpus:3"]);
        let together = |name, amounts| roles.guaranteed_with(&role(name), &resources(amounts).quantities()).to_string();
        assert_eq!(together("b", "cpus:1"), "cpus:11");
        assert_eq!(together("a/y", "cpus:9;mem:1"), "cpus:13;mem:1");
        assert_eq!(together("a", ""), "cpus:4");
        assert_eq!(together("a/x/new/deep", "cpus:12"), "cpus:12");
    }

    #[test]
    fn reservations_count_once_whether_they_are_used_or_not() {
        let mut roles = world(&[("a/x", "f1"), ("b", "f2")]);
        guarantee(&mut roles, "a", "cpus:10");
        roles.add_total(&resources("cpus(a):6;cpus:9"));
        assert_eq!(withheld(&roles, "b"), "cpus:4");
        roles.allocate(&role("a/x"), &framework("f1"), &resources("cpus(a):5;cpus:1"));
        assert_eq!(withheld(&roles, "b"), "cpus:3");
        roles.release(&role("a/x"), &framework("f1"), &resources("cpus(a):5;cpus:1"));
        roles.subtract_total(&resources("cpus(a):6;cpus:9"));
        assert_eq!(withheld(&roles, "b"), "cpus:10");
    }
}
