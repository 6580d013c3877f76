//! Sums the resources that each framework and each user has and wants in each role. The fair shares are
//! computed from these sums.

use super::{Planner, pending::PendingDemand};
use crate::{
    roles::{shares::ByScope, slots::Slot},
    state::cluster::Cluster,
};
use proto_types::{FrameworkId, Role, resources::Quantities};
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Members = BTreeMap<(FrameworkId, Role), Member>;

/// A framework in one role.
#[derive(Debug, Default)]
pub(super) struct Member {
    pub(super) slot: Slot,
    /// The resources that the framework's tasks use. Offered and earmarked resources do not count.
    pub(super) used: Quantities,
    /// The resources that the framework's earmarks need.
    pub(super) claimed: Quantities,
    /// The resources that the framework wants in addition to `used`. This is `None` if the scheduler sets no demands,
    /// because such a scheduler may want everything.
    pub(super) wanted: Option<Quantities>,
    pub(super) fair: ByScope<u128>,
    /// If the framework belongs to a user, this is that user's index in the result of [`owners`].
    pub(super) owner: Option<usize>,
    /// If the framework works for several users, as the batch framework does, this has its work for each user.
    pub(super) parts: BTreeMap<String, Part>,
}

/// The resources that a multi-user framework uses and wants on behalf of one user.
#[derive(Debug, Default)]
pub(super) struct Part {
    pub(super) owner: usize,
    pub(super) used: Quantities,
    pub(super) claimed: Quantities,
    pub(super) wanted: Quantities,
}

/// A user in one role.
#[derive(Debug, Default)]
pub(super) struct Owner {
    /// The resources that the user's tasks use, plus the resources that the user's earmarks need.
    pub(super) taken: Quantities,
    /// The largest share that the user may take. This is the user's fair share, plus the amount by which the user's
    /// pools exceed their own fair shares. A pool ends tasks on request, so the user's other frameworks can get
    /// that excess.
    pub(super) allowed: ByScope<u128>,
    /// Whether another user or framework in the role waits for resources.
    pub(super) has_rival: bool,
}

impl Member {
    /// The index of the user whose share the demand counts against.
    pub(super) fn owner_of(&self, waiting: &PendingDemand) -> Option<usize> {
        self.owner.or_else(|| Some(self.parts.get(waiting.demand.owner.as_ref()?)?.owner))
    }

    /// The resources that the framework wants for itself, without those that it wants on behalf of users.
    pub(super) fn own_wanted(&self) -> Option<Quantities> {
        Some(self.parts.values().fold(self.wanted.clone()?, |rest, part| rest.minus(&part.wanted)))
    }

    /// The resources that the framework uses for itself, without those that it uses on behalf of users.
    pub(super) fn own_used(&self) -> Quantities {
        self.parts.values().fold(self.used.clone(), |rest, part| rest.minus(&part.used))
    }
}

impl Planner {
    pub(super) fn members(&self, cluster: Cluster<'_>, capacity: &Quantities) -> Members {
        let mut members = Members::new();
        for (role, framework, slot, allocated) in cluster.roles.clients() {
            let is_bounded = self.has_declared(framework) || cluster.roles.active_slot(role, framework).is_none();
            let wanted = is_bounded.then(Quantities::default);
            let member = Member { slot, used: allocated.clone(), wanted, ..Member::default() };
            members.insert((framework.clone(), role.clone()), member);
        }
        for offer in cluster.offers.iter() {
            if let Some(member) = members.get_mut(&(offer.framework.clone(), offer.role.clone())) {
                member.used.subtract(&offer.resources);
            }
        }
        for earmark in self.earmarks.values() {
            if let Some(member) = members.get_mut(&(earmark.framework.clone(), earmark.role.clone())) {
                member.used.subtract(&earmark.kept);
                member.claimed.join(&earmark.need);
            }
        }
        for (framework, waiting) in self.demands() {
            let member = members.get_mut(&(framework.clone(), waiting.role.clone()));
            if let Some(wanted) = member.and_then(|member| member.wanted.as_mut()) {
                wanted.join(&wanted_by(cluster, framework, waiting, capacity));
            }
        }
        self.split_services(cluster, &mut members, capacity);
        members
    }

    /// Splits the resources of each multi-user framework, such as the batch framework, by the user that it works for.
    /// This only happens in roles where users also have frameworks of their own. A framework that sets no demands is
    /// not split, because the master cannot know which users have waiting work.
    fn split_services(&self, cluster: Cluster<'_>, members: &mut Members, capacity: &Quantities) {
        let of_users = members.iter().filter(|(_, member)| cluster.roles.owner_at(member.slot).is_some());
        let roles: BTreeSet<Role> = of_users.map(|((_, role), _)| role.clone()).collect();
        for ((id, role), member) in members.iter_mut() {
            let is_service = || cluster.frameworks.get(id).is_some_and(|framework| framework.principal.is_service());
            if member.wanted.is_none() || !roles.contains(role) || !is_service() {
                continue;
            }
            for (owner, used) in cluster.roles.use_by_owner(member.slot) {
                member.parts.insert(owner.to_owned(), Part { used: used.clone(), ..Part::default() });
            }
            for waiting in self.demands_of(id).filter(|waiting| waiting.role == *role) {
                let Some(owner) = waiting.demand.owner.clone() else { continue };
                let part = member.parts.entry(owner).or_default();
                part.wanted.join(&wanted_by(cluster, id, waiting, capacity));
                for earmark in self.earmarks.of(waiting) {
                    part.claimed.join(&earmark.need);
                }
            }
        }
    }
}

/// Returns the resources that the demand wants. Returns nothing while more resources would not help the demand start.
fn wanted_by(
    cluster: Cluster<'_>,
    framework: &FrameworkId,
    waiting: &PendingDemand,
    capacity: &Quantities,
) -> Quantities {
    let demand = &waiting.demand;
    let counts = (waiting.can_use_room() || !waiting.earmarks.is_empty())
        && !demand.delayed
        && cluster.roles.active_slot(&waiting.role, framework).is_some();
    if !counts {
        return Quantities::default();
    }
    if demand.whole_agents { capacity.clone() } else { demand.resources.times(demand.count) }
}

/// Gives each user in each role an index, in the order of `members`, and sums the resources that each user has.
pub(super) fn owners(cluster: Cluster<'_>, members: &mut Members) -> Vec<Owner> {
    let mut owners = Vec::<Owner>::new();
    let mut numbers = BTreeMap::new();
    // The users that wait for resources in each role. `None` stands for all frameworks that do not belong to a user.
    let mut waiting = BTreeMap::<&Role, BTreeSet<Option<usize>>>::new();
    let mut add_to_owner = |key, used: &Quantities, claimed: &Quantities| {
        let number = *numbers.entry(key).or_insert(owners.len());
        owners.resize_with(numbers.len(), Owner::default);
        owners[number].taken.join(&used.plus(claimed));
        number
    };
    for ((_, role), member) in members.iter_mut() {
        if cluster.roles.owners(role).next().is_none() {
            continue;
        }
        let waiting = waiting.entry(role).or_default();
        if let Some(name) = cluster.roles.owner_at(member.slot) {
            member.owner = Some(add_to_owner((role, name), &member.used, &member.claimed));
        }
        if !member.own_wanted().as_ref().unwrap_or(&member.used).is_empty() {
            waiting.insert(member.owner);
        }
        for (name, part) in &mut member.parts {
            part.owner = add_to_owner((role, name.as_str()), &part.used, &part.claimed);
            if !part.wanted.is_empty() {
                waiting.insert(Some(part.owner));
            }
        }
    }
    for ((role, _), number) in numbers {
        owners[number].has_rival = waiting[role].iter().any(|other| *other != Some(number));
    }
    owners
}
