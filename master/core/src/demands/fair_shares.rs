//! The fair share of each framework in each role: the cluster is divided by weight down the tree of roles, and what
//! somebody does not want goes to the others. A scheduler that takes offers but sets no demands may want everything.

use super::earmarks::Priority;
use crate::{
    Master,
    roles::{
        WEIGHT_DEFAULT_MILLI, ancestors,
        shares::{WHOLE, dominant},
    },
};
use proto_types::{FrameworkId, ResourceName, Role, Scalar, resources::Quantities};
use std::collections::BTreeMap;

/// Shares are rounded, so smaller differences mean nothing.
const ROUNDING: u128 = 10_000;

#[derive(Debug, Default)]
pub(super) struct FairShares {
    /// The cluster without its GPUs, and with them. GPUs only count if the room in question has some.
    totals: [Quantities; 2],
    members: BTreeMap<(FrameworkId, Role), Member>,
    /// What the tasks of each role and the roles below it use, and what their earmarks need.
    used: BTreeMap<Role, Quantities>,
    claimed: BTreeMap<Role, Quantities>,
    /// The part of these claims that counts towards guarantees.
    guaranteed: BTreeMap<Role, Quantities>,
}

#[derive(Debug, Default)]
struct Member {
    used: Quantities,
    claimed: Quantities,
    /// None: unlimited.
    wanted: Option<Quantities>,
    fair: [u128; 2],
}

/// A role, the frameworks of one role, or one of these.
#[derive(Default)]
struct Branch {
    parent: usize,
    children: Vec<usize>,
    weight: u128,
    wanted: u128,
    /// The share of its limit.
    most: Option<u128>,
    fair: u128,
}

impl FairShares {
    pub(super) fn new(master: &Master) -> Self {
        let mut totals = [master.roles.capacity(), master.roles.capacity()];
        totals[0].set(&ResourceName::Gpus, Scalar::ZERO);
        let mut shares = Self { totals, members: members(master), ..Self::default() };
        for ((_, role), member) in &shares.members {
            for above in ancestors(role) {
                shares.used.entry(above.clone()).or_default().join(&member.used);
                shares.claimed.entry(above).or_default().join(&member.claimed);
            }
        }
        for (_, earmark) in master.demands.earmarks.iter().filter(|(id, _)| id.priority < Priority::FairShare) {
            ancestors(&earmark.role).for_each(|role| shares.guaranteed.entry(role).or_default().join(&earmark.need));
        }
        (0..2).for_each(|table| shares.divide(master, table));
        shares
    }

    fn divide(&mut self, master: &Master, table: usize) {
        let mut tree = vec![Branch { fair: WHOLE, ..Branch::default() }];
        // For each role, its branch and that of its own frameworks. A role sorts after its parent.
        let mut roles: BTreeMap<&Role, (usize, usize)> = BTreeMap::new();
        for role in self.used.keys() {
            let parent = role.parent().and_then(|parent| roles.get(&parent).copied()).map_or(0, |(branch, _)| branch);
            let branch = add(
                &mut tree,
                parent,
                master.roles.get(role).map_or(WEIGHT_DEFAULT_MILLI, |node| node.weight_milli),
                0,
            );
            let limit =
                master.roles.get(role).map(|node| &node.limit).filter(|limit| limit.get(&ResourceName::Cpus).is_some());
            let share_of = |amounts: &Quantities| dominant(amounts, &self.totals[table]);
            tree[branch].most =
                limit.map(|limit| share_of(&limit.iter().cloned().collect()).max(share_of(&self.used[role])));
            roles.insert(role, (branch, add(&mut tree, branch, WEIGHT_DEFAULT_MILLI, 0)));
        }
        let first_member = tree.len();
        for ((_, role), member) in &self.members {
            let wanted =
                member.wanted.as_ref().map_or(WHOLE, |more| dominant(&member.used.plus(more), &self.totals[table]));
            add(&mut tree, roles[role].1, WEIGHT_DEFAULT_MILLI, wanted);
        }
        for index in (1..tree.len()).rev() {
            let Branch { parent, wanted, most, .. } = tree[index];
            tree[index].wanted = wanted.min(most.unwrap_or(wanted));
            tree[parent].wanted += tree[index].wanted;
        }
        (0..first_member).for_each(|index| divide_among_children(&mut tree, index));
        self.members
            .values_mut()
            .zip(&tree[first_member..])
            .for_each(|(member, branch)| member.fair[table] = branch.fair);
    }

    /// The share of some amounts of a member, and its fair share, as they count for room like `about`.
    fn compare(
        &self,
        framework: &FrameworkId,
        role: &Role,
        about: &Quantities,
        amounts: impl Fn(&Member) -> Quantities,
    ) -> (u128, u128) {
        let table = usize::from(about.get(&ResourceName::Gpus) > Scalar::ZERO);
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

    /// Whether the framework would be within its fair share if it used so much more.
    pub(super) fn has_room_for(&self, framework: &FrameworkId, role: &Role, need: &Quantities) -> bool {
        let (share, fair) = self.compare(framework, role, need, |member| member.used.plus(need));
        share <= fair + ROUNDING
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

    pub(super) fn has_competition(&self) -> bool {
        self.members.values().filter(|member| member.fair[1] > 0).nth(1).is_some()
    }

    pub(super) fn used_by(&self, role: &Role) -> Quantities {
        self.used.get(role).cloned().unwrap_or_default()
    }

    pub(super) fn used_and_claimed_by(&self, role: &Role) -> Quantities {
        self.claimed.get(role).map(|claimed| claimed.plus(&self.used[role])).unwrap_or_default()
    }

    pub(super) fn guarantee_used_by(&self, role: &Role) -> Quantities {
        self.guaranteed.get(role).into_iter().fold(self.used_by(role), |used, claimed| used.plus(claimed))
    }

    pub(super) fn claim(&mut self, framework: &FrameworkId, role: &Role, need: &Quantities, priority: Priority) {
        if priority < Priority::FairShare {
            ancestors(role).for_each(|above| self.guaranteed.entry(above).or_default().join(need));
        }
        let Some(member) = self.members.get_mut(&(framework.clone(), role.clone())) else { return };
        member.claimed.join(need);
        ancestors(role).for_each(|above| self.claimed.entry(above).or_default().join(need));
    }
}

fn members(master: &Master) -> BTreeMap<(FrameworkId, Role), Member> {
    let mut members = BTreeMap::new();
    for (role, framework, allocated) in master.roles.clients() {
        let is_bounded =
            master.demands.are_declared_by(framework) || master.roles.active_slot(role, framework).is_none();
        let member =
            Member { used: allocated.clone(), wanted: is_bounded.then(Quantities::default), ..Member::default() };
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
    for (framework, waiting) in master.demands.iter().filter(|(_, one)| one.can_use_room() || !one.earmarks.is_empty())
    {
        let demand = &waiting.demand;
        if demand.delayed || master.roles.active_slot(&waiting.role, framework).is_none() {
            continue;
        }
        change(framework, &waiting.role, &|member| {
            let wanted = member.wanted.take().filter(|_| !demand.whole_agents);
            member.wanted = wanted.map(|wanted| wanted.plus(&demand.resources.times(demand.count)));
        });
    }
    members
}

fn add(tree: &mut Vec<Branch>, parent: usize, weight_milli: u64, wanted: u128) -> usize {
    let index = tree.len();
    tree[parent].children.push(index);
    tree.push(Branch { parent, weight: weight_milli.max(1).into(), wanted: wanted.min(WHOLE), ..Branch::default() });
    index
}

/// The most modest children go first, so that the others divide what they leave.
fn divide_among_children(tree: &mut [Branch], parent: usize) {
    let mut children = std::mem::take(&mut tree[parent].children);
    children.sort_by_key(|child| tree[*child].wanted * WHOLE / tree[*child].weight);
    let (mut left, mut weights) = (tree[parent].fair, children.iter().map(|child| tree[*child].weight).sum::<u128>());
    for child in children {
        let child = &mut tree[child];
        child.fair = child.wanted.min(left * child.weight / weights);
        (left, weights) = (left - child.fair, weights - child.weight);
    }
}
