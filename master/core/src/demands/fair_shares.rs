//! Computes the fair share of each framework in each role. The cluster is divided by weight down the tree of roles. If
//! a role or framework wants less than its share, the others get the rest. A scheduler that takes offers but sets no
//! demands counts as wanting everything.
//!
//! Within a role, each user has one share. A multi-user framework, such as the batch framework, runs tasks for several
//! users and gets a part of each user's share. That framework's own policy decides whose tasks use the sum of those
//! parts. If no user has a framework of their own in the role, each framework has one share.

use super::{
    Planner,
    division::{Division, ROUNDING},
    earmark::{Earmark, Priority},
    members::{Member, Members, Owner, owners},
    pending::PendingDemand,
};
use crate::{
    roles::{
        WEIGHT_DEFAULT_MILLI, ancestors,
        shares::{ByScope, WHOLE, dominant, scope, without_gpus},
        slots::Slot,
    },
    state::cluster::Cluster,
};
use proto_types::{FrameworkId, ResourceName, Role, resources::Quantities};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct FairShares {
    /// The cluster's total resources, first without GPUs and then with GPUs. GPUs only count in a share when the
    /// planner decides about resources that include GPUs.
    totals: ByScope<Quantities>,
    members: Members,
    /// The resources that tasks use in each role, including the roles below it.
    used: BTreeMap<Role, Quantities>,
    /// The resources that earmarks need in each role, including the roles below it.
    claimed: BTreeMap<Role, Quantities>,
    /// The part of `claimed` that counts towards guarantees.
    guaranteed: BTreeMap<Role, Quantities>,
    owners: Vec<Owner>,
    /// The lowest result of `rank` among the schedulers that take offers but set no demands.
    pub(super) undeclared_rank: Option<u128>,
    /// The weight of each multi-user framework in the allocator's ranking. The weight is the framework's fair share, in
    /// thousandths of the largest fair share of a user in the same role.
    pub(super) weights: Vec<(Slot, ByScope<u64>)>,
}

/// The indexes of a role's branches in the `Division`.
#[derive(Clone, Copy)]
struct RoleBranches {
    whole: usize,
    /// The branch for the frameworks that are directly in the role. Together, those frameworks compete with the child
    /// roles like one more child role with the default weight.
    frameworks: usize,
}

impl FairShares {
    pub(super) fn new(planner: &Planner, cluster: Cluster<'_>) -> Self {
        let capacity = cluster.roles.capacity();
        let mut members = planner.members(cluster, &capacity);
        let owners = owners(cluster, &mut members);
        let last_scope = scope(capacity.get(&ResourceName::Gpus));
        let mut shares = Self { totals: [without_gpus(&capacity), capacity], members, owners, ..Self::default() };
        for ((_, role), member) in &shares.members {
            for above in ancestors(role) {
                shares.used.entry(above.clone()).or_default().join(&member.used);
                shares.claimed.entry(above).or_default().join(&member.claimed);
            }
            if !member.parts.is_empty() {
                shares.weights.push((member.slot, [WEIGHT_DEFAULT_MILLI; 2]));
            }
        }
        for (_, earmark) in planner.earmarks.iter().filter(|(id, _)| id.priority <= Priority::Guarantee) {
            for above in ancestors(&earmark.role) {
                shares.guaranteed.entry(above).or_default().join(&earmark.need);
            }
        }
        for scope in 0..=last_scope {
            shares.divide(planner, cluster, scope);
        }
        let undeclared = shares.members.iter().filter(|(_, member)| member.wanted.is_none());
        shares.undeclared_rank = undeclared.map(|((framework, role), _)| shares.rank(framework, role)).min();
        shares
    }

    /// Computes the fair shares for `scope`, which is 0 without GPUs and 1 with GPUs. The result for scope 0 is also
    /// stored for scope 1, so a cluster without GPUs needs only one division.
    fn divide(&mut self, planner: &Planner, cluster: Cluster<'_>, scope: usize) {
        let total = &self.totals[scope];
        let mut tree = Division::new(total);
        let roles = add_roles(&mut tree, cluster, &self.used, total);
        let mut owners = Vec::new();
        let mut leaves = Vec::new();
        for ((framework, role), member) in &self.members {
            let own_leaf = leaves.len();
            add_member(&mut tree, roles[role].frameworks, member, &mut owners, &mut leaves);
            if let Some(services) = cluster.frameworks.get(framework).and_then(|found| found.services.get(role)) {
                tree.raise_minimum(leaves[own_leaf], services);
            }
        }
        tree.divide(self.members.values().map(|member| dominant(&member.used, total)).sum());
        let mut allowed: Vec<_> = owners.iter().map(|branch| tree.fair(*branch)).collect();
        let mut leaves = leaves.into_iter().map(|leaf| tree.fair(leaf));
        let mut weights = self.weights.iter_mut();
        for ((framework, role), member) in &mut self.members {
            let mut fair = leaves.next().unwrap_or(0);
            let has_several = member.parts.len() > 1;
            for (part, equal) in member.parts.values().zip(&mut leaves) {
                // `equal` is the multi-user framework's part of this user's share. If the framework runs more than that
                // for the user, the excess comes out of the same user's share, so other users lose nothing.
                let used = dominant(&part.used, total).min(tree.fair(owners[part.owner]));
                fair += if has_several { equal.max(used) } else { equal };
            }
            member.fair[scope..].fill(fair);
            if !member.parts.is_empty()
                && let Some((_, weights)) = weights.next()
            {
                let weight =
                    fair * u128::from(WEIGHT_DEFAULT_MILLI) / tree.largest_below(roles[role].frameworks).max(1);
                weights[scope..].fill(u64::try_from(weight).unwrap_or(u64::MAX));
            }
            if let Some(owner) = member.owner.filter(|_| planner.releases_tasks(framework)) {
                allowed[owner] += dominant(&member.used, total).saturating_sub(fair);
            }
        }
        for (owner, allowed) in self.owners.iter_mut().zip(allowed) {
            owner.allowed[scope..].fill(allowed);
        }
    }

    /// Returns the dominant share of the framework's `amounts`, and the framework's fair share. `about` has the
    /// resources that the caller is deciding about. GPUs count in both shares only if `about` includes GPUs.
    fn share_and_fair(
        &self,
        framework: &FrameworkId,
        role: &Role,
        about: &Quantities,
        amounts: impl Fn(&Member) -> Quantities,
    ) -> (u128, u128) {
        let scope = scope(about.get(&ResourceName::Gpus));
        let member = self.members.get(&(framework.clone(), role.clone()));
        member.map_or((0, 0), |member| (dominant(&amounts(member), &self.totals[scope]), member.fair[scope]))
    }

    /// Whether the framework's fair share allows an earmark for `need`, in addition to the resources `earlier`. A
    /// framework below its fair share may have the earmark even if the earmark takes it above that share.
    pub(super) fn may_claim(
        &self,
        framework: &FrameworkId,
        role: &Role,
        earlier: &Quantities,
        need: &Quantities,
    ) -> bool {
        let before = |member: &Member| member.used.plus(&member.claimed).plus(earlier);
        let (share, fair) = self.share_and_fair(framework, role, need, before);
        share + ROUNDING < fair
            || self.share_and_fair(framework, role, need, |member| before(member).plus(need)).0 <= fair + ROUNDING
    }

    /// Whether adding `need` would leave the framework no farther from its fair share than it is now. For example, a
    /// framework 3 CPUs below its share may add 4 CPUs, but not 8. The resources `earlier` count as already earmarked.
    pub(super) fn approaches_share(
        &self,
        framework: &FrameworkId,
        role: &Role,
        earlier: &Quantities,
        need: &Quantities,
    ) -> bool {
        let taken = |member: &Member| member.used.plus(&member.claimed).plus(earlier);
        let (before, fair) = self.share_and_fair(framework, role, need, taken);
        let (after, _) = self.share_and_fair(framework, role, need, |member| taken(member).plus(need));
        before.midpoint(after) <= fair + ROUNDING
    }

    /// Whether the fair shares of both the framework and the demand's user allow an earmark for `need`. If a user has
    /// exactly their fair share, a framework of that user that is below its own share still gets one earmark.
    /// Otherwise, the user's small tasks could starve the same user's large tasks.
    pub(super) fn may_earmark(
        &self,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        earlier: &Quantities,
        need: &Quantities,
    ) -> bool {
        let has_share_left = |member: &Member| {
            let owner = member.owner_of(waiting).map(|owner| &self.owners[owner]);
            let Some(owner) = owner.filter(|owner| owner.has_rival) else { return true };
            let scope = scope(need.get(&ResourceName::Gpus));
            let share = |amounts: &Quantities| dominant(&amounts.plus(earlier), &self.totals[scope]);
            let own = member.used.plus(&member.claimed);
            let taken = share(&owner.taken);
            let is_behind = || share(&own) == 0 || share(&own.plus(need)) <= member.fair[scope] + ROUNDING;
            taken + ROUNDING < owner.allowed[scope] || (taken <= owner.allowed[scope] + ROUNDING && is_behind())
        };
        self.may_claim(framework, &waiting.role, earlier, need)
            && (self.owners.is_empty()
                || self.members.get(&(framework.clone(), waiting.role.clone())).is_none_or(has_share_left))
    }

    /// Whether the framework would be within its fair share if it also used `need`.
    pub(super) fn has_room_for(&self, framework: &FrameworkId, role: &Role, need: &Quantities) -> bool {
        let (share, fair) = self.share_and_fair(framework, role, need, |member| member.used.plus(need));
        share <= fair + ROUNDING
    }

    /// Whether the earmark's framework stays within its fair share when all of the framework's earmarks are counted. If
    /// so, the master will not ask the framework to give the earmarked resources back.
    pub(super) fn covers_claims(&self, Earmark { framework, role, need, .. }: &Earmark) -> bool {
        let (share, fair) = self.share_and_fair(framework, role, need, |member| member.used.plus(&member.claimed));
        share <= fair + ROUNDING
    }

    /// Whether the demand's framework, with `need` added, would have no larger share than the running tasks of
    /// `other.framework`. For a framework that works for several users, only the work for the demand's user counts.
    pub(super) fn stays_below(
        &self,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        need: &Quantities,
        other: &Earmark,
    ) -> bool {
        let taken = |member: &Member| match waiting.demand.owner.as_ref().and_then(|owner| member.parts.get(owner)) {
            Some(part) => part.used.plus(&part.claimed).plus(need),
            None => member.used.plus(&member.claimed).plus(need),
        };
        let (others, _) = self.share_and_fair(&other.framework, &other.role, need, |member| member.used.clone());
        self.share_and_fair(framework, &waiting.role, need, taken).0 <= others
    }

    pub(super) fn is_above(&self, framework: &FrameworkId, role: &Role, about: &Quantities) -> bool {
        let (share, fair) = self.share_and_fair(framework, role, about, |member| member.used.clone());
        share > fair + ROUNDING
    }

    /// Whether the framework has demands that more resources would help.
    pub(super) fn has_demands(&self, framework: &FrameworkId, role: &Role) -> bool {
        let member = self.members.get(&(framework.clone(), role.clone()));
        member.and_then(|member| member.wanted.as_ref()).is_some_and(|wanted| !wanted.is_empty())
    }

    /// Whether the framework would still have its fair share without these amounts.
    pub(super) fn can_spare(&self, framework: &FrameworkId, role: &Role, amounts: &Quantities) -> bool {
        let (share, fair) = self.share_and_fair(framework, role, amounts, |member| member.used.minus(amounts));
        share + ROUNDING >= fair
    }

    /// The fraction of its fair share that the framework uses or has earmarked. The planner serves the framework with
    /// the lowest fraction first.
    pub(super) fn rank(&self, framework: &FrameworkId, role: &Role) -> u128 {
        self.rank_with(framework, role, &Quantities::default(), |member| member.used.plus(&member.claimed))
    }

    /// The fraction of its fair share that the framework would have with `amounts`. GPUs count only if `about`, the
    /// resources that the caller is deciding about, includes GPUs.
    pub(super) fn rank_with(
        &self,
        framework: &FrameworkId,
        role: &Role,
        about: &Quantities,
        amounts: impl Fn(&Member) -> Quantities,
    ) -> u128 {
        let (share, fair) = self.share_and_fair(framework, role, about, amounts);
        share * WHOLE / fair.max(1)
    }

    /// The role and the fair share of each framework. These shares ignore GPUs.
    pub(super) fn without_gpus(&self) -> impl Iterator<Item = (&Role, u128)> {
        self.members.iter().map(|((_, role), member)| (role, member.fair[0]))
    }

    pub(super) fn has_competition(&self) -> bool {
        self.members.values().filter(|member| member.fair[1] > 0).nth(1).is_some()
    }

    pub(super) fn used_by(&self, role: &Role) -> Quantities {
        self.used.get(role).cloned().unwrap_or_default()
    }

    pub(super) fn used_in(&self, framework: &FrameworkId, role: &Role) -> Quantities {
        self.members.get(&(framework.clone(), role.clone())).map(|member| member.used.clone()).unwrap_or_default()
    }

    pub(super) fn used_and_claimed_by(&self, role: &Role) -> Quantities {
        self.claimed.get(role).map(|claimed| claimed.plus(&self.used[role])).unwrap_or_default()
    }

    pub(super) fn guarantee_used_by(&self, role: &Role) -> Quantities {
        let mut used = self.used_by(role);
        if let Some(claimed) = self.guaranteed.get(role) {
            used.join(claimed);
        }
        used
    }

    pub(super) fn claim(
        &mut self,
        framework: &FrameworkId,
        waiting: &PendingDemand,
        need: &Quantities,
        priority: Priority,
    ) {
        let role = &waiting.role;
        if priority <= Priority::Guarantee {
            for above in ancestors(role) {
                self.guaranteed.entry(above).or_default().join(need);
            }
        }
        let Some(member) = self.members.get_mut(&(framework.clone(), role.clone())) else { return };
        member.claimed.join(need);
        if let Some(owner) = member.owner_of(waiting) {
            self.owners[owner].taken.join(need);
        }
        for above in ancestors(role) {
            self.claimed.entry(above).or_default().join(need);
        }
    }
}

/// Adds one leaf for the framework's own work, and then one leaf for each user that the framework works for.
fn add_member(tree: &mut Division<'_>, role: usize, member: &Member, owners: &mut Vec<usize>, leaves: &mut Vec<usize>) {
    let own = (member.owner, member.own_wanted().map(|more| more.plus(&member.own_used())));
    let parts = member.parts.values().map(|part| (Some(part.owner), Some(part.used.plus(&part.wanted))));
    for (owner, wanted) in std::iter::once(own).chain(parts) {
        // `members::owners` numbered the users in the order in which this loop meets them. So a user who has no branch
        // yet always has the number `owners.len()`.
        if owner == Some(owners.len()) {
            owners.push(tree.add_branch(role, WEIGHT_DEFAULT_MILLI, None));
        }
        leaves.push(tree.add_leaf(owner.map_or(role, |owner| owners[owner]), wanted));
    }
}

fn add_roles<'a>(
    tree: &mut Division<'_>,
    cluster: Cluster<'_>,
    used: &'a BTreeMap<Role, Quantities>,
    total: &Quantities,
) -> BTreeMap<&'a Role, RoleBranches> {
    let mut roles: BTreeMap<&Role, RoleBranches> = BTreeMap::new();
    // A role sorts after its parent.
    for (role, used) in used {
        let parent = role.parent().and_then(|parent| Some(roles.get(&parent)?.whole)).unwrap_or(Division::ROOT);
        let node = cluster.roles.get(role);
        let limit = node.map(|node| &node.limit).filter(|limit| limit.get(&ResourceName::Cpus).is_some());
        let limit_share =
            limit.map(|limit| dominant(&limit.iter().cloned().collect(), total).max(dominant(used, total)));
        let whole = tree.add_branch(parent, node.map_or(WEIGHT_DEFAULT_MILLI, |node| node.weight_milli), limit_share);
        if let Some(node) = node {
            // The role's fair share is at least the part of its guarantee that it currently uses.
            tree.raise_minimum(whole, &used.minus(&used.minus(&node.guarantee)));
        }
        let frameworks = tree.add_branch(whole, WEIGHT_DEFAULT_MILLI, None);
        roles.insert(role, RoleBranches { whole, frameworks });
    }
    roles
}
