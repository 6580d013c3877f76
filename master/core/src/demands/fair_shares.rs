//! The fair share of each framework in each role: the cluster is divided by weight down the tree of roles, and what
//! somebody does not want goes to the others. A scheduler that takes offers but sets no demands may want everything.
//!
//! Within a role, each user has one share. A service gets a part of the share of each user that it works for, and its
//! own policy decides whose tasks use the sum. In a role without frameworks of users, a service has one share.

use super::{
    PendingDemand,
    division::{Division, ROUNDING},
    earmarks::{Earmark, Priority},
};
use crate::{
    Master,
    roles::{
        WEIGHT_DEFAULT_MILLI, ancestors,
        shares::{ByScope, WHOLE, dominant, scope, without_gpus},
        slots::Slot,
    },
};
use proto_types::{FrameworkId, ResourceName, Role, resources::Quantities};
use std::collections::{BTreeMap, BTreeSet};

type Members = BTreeMap<(FrameworkId, Role), Member>;

#[derive(Debug, Default)]
pub(super) struct FairShares {
    /// The cluster without its GPUs, and with them. GPUs only count if the room in question has some.
    totals: ByScope<Quantities>,
    members: Members,
    /// What the tasks of each role and the roles below it use, and what their earmarks need.
    used: BTreeMap<Role, Quantities>,
    claimed: BTreeMap<Role, Quantities>,
    /// The part of these claims that counts towards guarantees.
    guaranteed: BTreeMap<Role, Quantities>,
    owners: Vec<Owner>,
    /// The first rank among the schedulers that take offers and set no demands.
    pub(super) undeclared_rank: Option<u128>,
    /// The fair shares of services, in thousandths of the largest share of a user in their role.
    pub(super) weights: Vec<(Slot, ByScope<u64>)>,
}

#[derive(Debug, Default)]
struct Member {
    slot: Slot,
    used: Quantities,
    claimed: Quantities,
    /// None: unlimited.
    wanted: Option<Quantities>,
    fair: ByScope<u128>,
    /// For the framework of a user: an index into the owners.
    owner: Option<usize>,
    /// For a service: its work for each user.
    parts: BTreeMap<String, Part>,
}

#[derive(Debug, Default)]
struct Part {
    owner: usize,
    used: Quantities,
    claimed: Quantities,
    wanted: Quantities,
}

/// A user in one role.
#[derive(Debug, Default)]
struct Owner {
    /// What the user's tasks use and the user's earmarks need.
    taken: Quantities,
    /// The fair share, and what the user's pools would release to the user's other frameworks.
    allowed: ByScope<u128>,
    /// Whether somebody else in the role waits for room.
    has_rival: bool,
}

impl Member {
    /// The user for whom the demand counts.
    fn owner_of(&self, waiting: &PendingDemand) -> Option<usize> {
        self.owner.or_else(|| Some(self.parts.get(waiting.demand.owner.as_ref()?)?.owner))
    }

    /// What it wants beyond its work for users.
    fn own_wanted(&self) -> Option<Quantities> {
        Some(self.parts.values().fold(self.wanted.clone()?, |rest, part| rest.minus(&part.wanted)))
    }

    fn own_used(&self) -> Quantities {
        self.parts.values().fold(self.used.clone(), |rest, part| rest.minus(&part.used))
    }
}

impl FairShares {
    pub(super) fn new(master: &Master) -> Self {
        let capacity = master.roles.capacity();
        let mut members = members(master, &capacity);
        split_services(master, &mut members, &capacity);
        let owners = owners(master, &mut members);
        let mut shares = Self { totals: [without_gpus(&capacity), capacity], members, owners, ..Self::default() };
        for ((_, role), member) in &shares.members {
            for above in ancestors(role) {
                shares.used.entry(above.clone()).or_default().join(&member.used);
                shares.claimed.entry(above).or_default().join(&member.claimed);
            }
            shares.weights.extend((!member.parts.is_empty()).then_some((member.slot, [WEIGHT_DEFAULT_MILLI; 2])));
        }
        for (_, earmark) in master.demands.earmarks.iter().filter(|(id, _)| id.priority <= Priority::Guarantee) {
            ancestors(&earmark.role).for_each(|role| shares.guaranteed.entry(role).or_default().join(&earmark.need));
        }
        (0..=scope(shares.totals[1].get(&ResourceName::Gpus))).for_each(|table| shares.divide(master, table));
        let undeclared = shares.members.iter().filter(|(_, member)| member.wanted.is_none());
        shares.undeclared_rank = undeclared.map(|((framework, role), _)| shares.rank(framework, role)).min();
        shares
    }

    /// Sets the shares of this scope and the next, so that a cluster without GPUs is divided only once.
    fn divide(&mut self, master: &Master, table: usize) {
        let total = &self.totals[table];
        let mut tree = Division::new(total);
        let roles = add_roles(&mut tree, master, &self.used, total);
        // The owners were numbered in the same order.
        let (mut owners, mut leaves) = (Vec::new(), Vec::new());
        for ((framework, role), member) in &self.members {
            let own = (member.owner, member.own_wanted().map(|more| more.plus(&member.own_used())));
            let parts = member.parts.values().map(|part| (Some(part.owner), Some(part.used.plus(&part.wanted))));
            for (owner, wanted) in std::iter::once(own).chain(parts) {
                if owner == Some(owners.len()) {
                    owners.push(tree.add_branch(roles[role].1, WEIGHT_DEFAULT_MILLI, None));
                }
                leaves.push(tree.add_leaf(owner.map_or_else(|| roles[role].1, |owner| owners[owner]), wanted));
            }
            let services = master.frameworks.get(framework).and_then(|one| one.services.get(role));
            services.into_iter().for_each(|amounts| tree.keep(leaves[leaves.len() - 1 - member.parts.len()], amounts));
        }
        tree.divide();
        let mut allowed: Vec<_> = owners.iter().map(|branch| tree.fair(*branch)).collect();
        let (mut leaves, mut weights) = (leaves.into_iter().map(|leaf| tree.fair(leaf)), self.weights.iter_mut());
        for ((framework, role), member) in &mut self.members {
            let mut fair = leaves.next().unwrap_or(0);
            let has_several = member.parts.len() > 1;
            for (part, equal) in member.parts.values().zip(&mut leaves) {
                // If the service gives a user more than this part, that user's frameworks pay, and not the other users.
                let used = dominant(&part.used, total).min(tree.fair(owners[part.owner]));
                fair += if has_several { equal.max(used) } else { equal };
            }
            member.fair[table..].fill(fair);
            if !member.parts.is_empty()
                && let Some((_, weights)) = weights.next()
            {
                let weight = fair * u128::from(WEIGHT_DEFAULT_MILLI) / tree.largest_below(roles[role].1).max(1);
                weights[table..].fill(u64::try_from(weight).unwrap_or(u64::MAX));
            }
            if let Some(owner) = member.owner.filter(|_| master.demands.releases_tasks(framework)) {
                allowed[owner] += dominant(&member.used, total).saturating_sub(fair);
            }
        }
        self.owners.iter_mut().zip(allowed).for_each(|(owner, allowed)| owner.allowed[table..].fill(allowed));
    }

    /// The share of some amounts of a member, and its fair share, as they count for room like `about`.
    fn compare(
        &self,
        framework: &FrameworkId,
        role: &Role,
        about: &Quantities,
        amounts: impl Fn(&Member) -> Quantities,
    ) -> (u128, u128) {
        let table = scope(about.get(&ResourceName::Gpus));
        let member = self.members.get(&(framework.clone(), role.clone()));
        member.map_or((0, 0), |member| (dominant(&amounts(member), &self.totals[table]), member.fair[table]))
    }

    /// Whether the framework may earmark `need` after `earlier`. The last earmark may take it beyond its fair share.
    pub(super) fn may_claim(
        &self,
        framework: &FrameworkId,
        role: &Role,
        earlier: &Quantities,
        need: &Quantities,
    ) -> bool {
        let before = |member: &Member| member.used.plus(&member.claimed).plus(earlier);
        let (share, fair) = self.compare(framework, role, need, before);
        share + ROUNDING < fair
            || self.compare(framework, role, need, |member| before(member).plus(need)).0 <= fair + ROUNDING
    }

    /// The same for a demand, whose user must have a share left too. A user who has exactly the fair share gets one more
    /// earmark for a framework that is behind, so that the user's small tasks cannot starve the user's large ones.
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
            let table = scope(need.get(&ResourceName::Gpus));
            let share = |amounts: &Quantities| dominant(&amounts.plus(earlier), &self.totals[table]);
            let (own, taken) = (member.used.plus(&member.claimed), share(&owner.taken));
            let is_behind = || share(&own) == 0 || share(&own.plus(need)) <= member.fair[table] + ROUNDING;
            taken + ROUNDING < owner.allowed[table] || (taken <= owner.allowed[table] + ROUNDING && is_behind())
        };
        self.may_claim(framework, &waiting.role, earlier, need)
            && (self.owners.is_empty()
                || self.members.get(&(framework.clone(), waiting.role.clone())).is_none_or(has_share_left))
    }

    /// Whether the framework would be within its fair share if it used so much more.
    pub(super) fn has_room_for(&self, framework: &FrameworkId, role: &Role, need: &Quantities) -> bool {
        let (share, fair) = self.compare(framework, role, need, |member| member.used.plus(need));
        share <= fair + ROUNDING
    }

    /// Whether the earmark's framework stays within its fair share with all its earmarks. Nobody asks for that room back.
    pub(super) fn covers_claims(&self, Earmark { framework, role, need, .. }: &Earmark) -> bool {
        let (share, fair) = self.compare(framework, role, need, |member| member.used.plus(&member.claimed));
        share <= fair + ROUNDING
    }

    /// Whether the demand's user would have no more in this framework with `need` than the earmark's framework uses.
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
        let (others, _) = self.compare(&other.framework, &other.role, need, |member| member.used.clone());
        self.compare(framework, &waiting.role, need, taken).0 <= others
    }

    pub(super) fn is_above(&self, framework: &FrameworkId, role: &Role, about: &Quantities) -> bool {
        let (share, fair) = self.compare(framework, role, about, |member| member.used.clone());
        share > fair + ROUNDING
    }

    /// Whether the framework would still have its fair share without these amounts.
    pub(super) fn can_spare(&self, framework: &FrameworkId, role: &Role, amounts: &Quantities) -> bool {
        let (share, fair) = self.compare(framework, role, amounts, |member| member.used.minus(amounts));
        share + ROUNDING >= fair
    }

    /// How much of its fair share the framework uses or has earmarked. The lowest is served first.
    pub(super) fn rank(&self, framework: &FrameworkId, role: &Role) -> u128 {
        let (share, fair) =
            self.compare(framework, role, &Quantities::default(), |member| member.used.plus(&member.claimed));
        share * WHOLE / fair.max(1)
    }

    /// The role of each framework, and its fair share of room without GPUs.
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
        self.guaranteed.get(role).into_iter().fold(self.used_by(role), |used, claimed| used.plus(claimed))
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
            ancestors(role).for_each(|above| self.guaranteed.entry(above).or_default().join(need));
        }
        let Some(member) = self.members.get_mut(&(framework.clone(), role.clone())) else { return };
        member.claimed.join(need);
        if let Some(owner) = member.owner_of(waiting) {
            self.owners[owner].taken.join(need);
        }
        ancestors(role).for_each(|above| self.claimed.entry(above).or_default().join(need));
    }
}

fn members(master: &Master, capacity: &Quantities) -> Members {
    let mut members = BTreeMap::new();
    for (role, framework, slot, allocated) in master.roles.clients() {
        let is_bounded =
            master.demands.are_declared_by(framework) || master.roles.active_slot(role, framework).is_none();
        let member =
            Member { slot, used: allocated.clone(), wanted: is_bounded.then(Quantities::default), ..Member::default() };
        members.insert((framework.clone(), role.clone()), member);
    }
    let mut change = |framework: &FrameworkId, role: &Role, change: &dyn Fn(&mut Member)| {
        members.get_mut(&(framework.clone(), role.clone())).into_iter().for_each(change);
    };
    for offer in master.offers.iter() {
        change(&offer.framework, &offer.role, &|member| member.used.subtract(&offer.resources));
    }
    for earmark in master.demands.earmarks.values() {
        change(&earmark.framework, &earmark.role, &|member| {
            member.used.subtract(&earmark.kept);
            member.claimed.join(&earmark.need);
        });
    }
    for (framework, waiting) in master.demands.iter() {
        let Some(more) = wanted_by(master, framework, waiting, capacity) else { continue };
        change(framework, &waiting.role, &|member| member.wanted.iter_mut().for_each(|wanted| wanted.join(&more)));
    }
    members
}

/// None if more room would not help the demand now.
fn wanted_by(
    master: &Master,
    framework: &FrameworkId,
    waiting: &PendingDemand,
    capacity: &Quantities,
) -> Option<Quantities> {
    let demand = &waiting.demand;
    let counts = (waiting.can_use_room() || !waiting.earmarks.is_empty())
        && !demand.delayed
        && master.roles.active_slot(&waiting.role, framework).is_some();
    counts.then(|| if demand.whole_agents { capacity.clone() } else { demand.resources.times(demand.count) })
}

/// Finds the work of services for users. A service without demands stays whole, because nobody knows for whom it waits.
fn split_services(master: &Master, members: &mut Members, capacity: &Quantities) {
    let of_users = members.iter().filter(|(_, member)| master.roles.owner_at(member.slot).is_some());
    let roles: BTreeSet<Role> = of_users.map(|((_, role), _)| role.clone()).collect();
    for ((id, role), member) in
        members.iter_mut().filter(|((_, role), one)| one.wanted.is_some() && roles.contains(role))
    {
        if !master.frameworks.get(id).is_some_and(|framework| framework.principal.is_service()) {
            continue;
        }
        for (owner, used) in master.roles.use_by_owner(member.slot) {
            member.parts.insert(owner.to_owned(), Part { used: used.clone(), ..Part::default() });
        }
        let demands = master.demands.lists.get(id).into_iter().flat_map(|list| list.waiting.values());
        for waiting in demands.filter(|waiting| waiting.role == *role) {
            let Some(owner) = waiting.demand.owner.clone() else { continue };
            let part = member.parts.entry(owner).or_default();
            part.wanted.join(&wanted_by(master, id, waiting, capacity).unwrap_or_default());
            waiting.earmarks.iter().for_each(|id| part.claimed.join(&master.demands.earmarks[id].need));
        }
    }
}

/// Numbers the users of all roles in the order of the members, and sums up what they have.
fn owners(master: &Master, members: &mut Members) -> Vec<Owner> {
    let (mut owners, mut numbers) = (Vec::<Owner>::new(), BTreeMap::new());
    // Who waits in each role. None stands for all that are not users.
    let mut waiting = BTreeMap::<&Role, BTreeSet<Option<usize>>>::new();
    let mut count = |key, used: &Quantities, claimed: &Quantities| {
        let number = *numbers.entry(key).or_insert(owners.len());
        owners.resize_with(numbers.len(), Owner::default);
        owners[number].taken.join(&used.plus(claimed));
        number
    };
    for ((_, role), member) in members.iter_mut().filter(|((_, role), _)| master.roles.owners(role).next().is_some()) {
        let waiting = waiting.entry(role).or_default();
        member.owner =
            master.roles.owner_at(member.slot).map(|name| count((role, name), &member.used, &member.claimed));
        if !member.own_wanted().as_ref().unwrap_or(&member.used).is_empty() {
            waiting.insert(member.owner);
        }
        for (name, part) in &mut member.parts {
            part.owner = count((role, name.as_str()), &part.used, &part.claimed);
            waiting.extend((!part.wanted.is_empty()).then_some(Some(part.owner)));
        }
    }
    for ((role, _), number) in numbers {
        owners[number].has_rival = waiting[role].iter().any(|other| *other != Some(number));
    }
    owners
}

/// Returns for each role its branch, and that of its own frameworks.
fn add_roles<'a>(
    tree: &mut Division<'_>,
    master: &Master,
    used: &'a BTreeMap<Role, Quantities>,
    total: &Quantities,
) -> BTreeMap<&'a Role, (usize, usize)> {
    let mut roles: BTreeMap<&Role, (usize, usize)> = BTreeMap::new();
    // A role sorts after its parent.
    for (role, used) in used {
        let parent = role.parent().and_then(|parent| Some(roles.get(&parent)?.0)).unwrap_or(Division::ROOT);
        let node = master.roles.get(role);
        let limit = node.map(|node| &node.limit).filter(|limit| limit.get(&ResourceName::Cpus).is_some());
        let most = limit.map(|limit| dominant(&limit.iter().cloned().collect(), total).max(dominant(used, total)));
        let branch = tree.add_branch(parent, node.map_or(WEIGHT_DEFAULT_MILLI, |node| node.weight_milli), most);
        node.into_iter().for_each(|node| tree.keep(branch, &used.minus(&used.minus(&node.guarantee))));
        roles.insert(role, (branch, tree.add_branch(branch, WEIGHT_DEFAULT_MILLI, None)));
    }
    roles
}
