//! Keeps each unused guarantee on as few agents as possible. The allocator only leaves its sum free, which could
//! otherwise end up as leftovers that no task can use.

use super::{placement::wastes_gpus, timing::USE_WITHIN};
use crate::{Master, agents::Agent, roles::ancestors};
use proto_types::{AgentId, Offer, Resource, Resources, Role, resources::Quantities, time::Monotonic};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// Each guarantee compares all agents, so further roles only get their sum.
const STEPS_MAX: usize = 50_000;

#[derive(Debug, Default)]
pub(super) struct Guarantees {
    /// What is placed for each role.
    placed: BTreeMap<Role, Quantities>,
    /// What was to be placed, and what the cluster had free then.
    tried: (BTreeMap<Role, Quantities>, Quantities),
    agents: BTreeSet<AgentId>,
    next_move: Monotonic,
    /// Whether a role or an agent has changed. The next round must not wait for a pass then.
    is_outdated: bool,
    /// The position of the agent that is preferred among equals.
    first: usize,
}

/// The part of a role's unused guarantee that one agent keeps.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GuaranteePart {
    pub(crate) role: Role,
    pub(crate) amounts: Quantities,
    /// What the role has on offer there. That much of the part is not among the free resources.
    offered: Quantities,
}

/// Adds an offer to the nearest of its role's parts on its agent, or subtracts it. A role sorts after its parent.
pub(crate) fn count_offer(parts: &mut [GuaranteePart], offer: &Offer, change: fn(&mut Quantities, &Resources)) {
    if let Some(part) = parts.iter_mut().rfind(|part| offer.role.is_within(&part.role)) {
        change(&mut part.offered, &offer.resources);
    }
}

impl Agent {
    pub(super) fn guaranteed_to_others(&self, role: &Role) -> Quantities {
        let others = self.guarantees.iter().filter(|part| !role.is_within(&part.role));
        others.fold(Quantities::default(), |sum, part| sum.plus(&part.amounts))
    }

    /// What the role may have of these free resources.
    pub(crate) fn without_guarantees(&self, free: Resources, role: &Role) -> Resources {
        if self.guarantees.is_empty() {
            return free;
        }
        let others = self.guarantees.iter().filter(|part| !role.is_within(&part.role));
        let kept = others.fold(Quantities::default(), |sum, part| sum.plus(&part.amounts.minus(&part.offered)));
        free.minus(&kept.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect())
    }
}

impl Master {
    /// The agent's free room that the role must leave to guarantees which are not lent, because they have it nowhere else.
    pub(super) fn unlent_on(&self, agent: &Agent, role: &Role) -> Quantities {
        let unlent = self.roles.unlent_to(role);
        if unlent.is_empty() {
            return unlent;
        }
        let here = agent.free.unreserved().quantities();
        let lack = unlent.minus(&self.agents.free.minus(&here));
        lack.minus(&lack.minus(&here))
    }

    pub(crate) fn mark_guarantees_outdated(&mut self) {
        self.demands.guarantees.is_outdated = true;
    }

    pub(crate) fn place_outdated_guarantees(&mut self) {
        if std::mem::take(&mut self.demands.guarantees.is_outdated) {
            self.place_guarantees();
        }
    }

    pub(super) fn place_guarantees(&mut self) {
        let (unused, now) = (self.unused_guarantees(), self.now.monotonic);
        let state = &self.demands.guarantees;
        let moves = !unused.is_empty() && now >= state.next_move;
        let is_done = unused == state.placed || (unused == state.tried.0 && self.agents.free.fits_in(&state.tried.1));
        if !moves && is_done && state.agents.iter().all(|id| self.has_room_for_guarantees(id)) {
            return;
        }
        let state = &mut self.demands.guarantees;
        state.tried = (unused.clone(), self.agents.free.clone());
        if moves {
            // They move on to equally good agents, because a task may be bound to one of theirs.
            (state.first, state.next_move) = (state.first.wrapping_add(state.agents.len()), now + USE_WITHIN);
        }
        let mut parts = BTreeMap::new();
        let placed =
            unused.iter().map(|(role, amounts)| (role.clone(), self.place_guarantee(role, amounts, &mut parts)));
        self.demands.guarantees.placed = placed.collect();
        let before = std::mem::replace(&mut self.demands.guarantees.agents, parts.keys().cloned().collect());
        for id in before {
            parts.entry(id).or_default();
        }
        for (id, mut parts) in parts {
            parts.iter_mut().for_each(|part| part.offered = Quantities::default());
            let offers = self.agents.get(&id).into_iter().flat_map(|agent| &agent.offers);
            for offer in offers.filter_map(|offer| self.offers.get(offer)) {
                count_offer(&mut parts, offer, Quantities::add_unreserved);
            }
            if let Some(agent) = self.agents.change_unseen(&id).filter(|agent| agent.guarantees != parts) {
                agent.guarantees = parts;
                self.forget_refusals(&id);
                self.agents.account(&id);
            }
        }
    }

    /// A role may have become reclaimable, and can use their room then.
    pub(crate) fn offer_guarantees_again(&mut self) {
        for id in self.demands.guarantees.agents.clone() {
            self.forget_refusals(&id);
            self.agents.account(&id);
        }
    }

    /// Offers come and go, so they count as unused. What reclaimable roles have borrowed needs no place.
    fn unused_guarantees(&self) -> BTreeMap<Role, Quantities> {
        if !self.roles.has_guarantees() || self.agents.iter().len() < 2 {
            return BTreeMap::new();
        }
        let mut offered = BTreeMap::<Role, Quantities>::new();
        for offer in self.offers.iter() {
            ancestors(&offer.role).for_each(|role| offered.entry(role).or_default().add_unreserved(&offer.resources));
        }
        let mut borrowed = self.roles.borrowed(&offered);
        let unused = self.roles.iter().map(|(role, node)| {
            let unused = node.unused_guarantee(&offered.remove(role).unwrap_or_default());
            if !self.roles.lends(role) {
                return (role.clone(), unused);
            }
            let idle = unused.minus(&borrowed);
            borrowed = borrowed.minus(&unused);
            (role.clone(), idle)
        });
        unused.filter(|(_, amounts)| !amounts.is_empty()).take(STEPS_MAX.div_ceil(self.agents.iter().len())).collect()
    }

    fn has_room_for_guarantees(&self, id: &AgentId) -> bool {
        self.agents.get(id).is_some_and(|agent| {
            let all = agent.guarantees.iter().fold(agent.kept.quantities(), |sum, part| sum.plus(&part.amounts));
            agent.may_be_offered() && agent.reserved_for.is_none() && all.fits_in(&agent.unused.quantities())
        })
    }

    /// Adds the role's parts, and returns their sum.
    fn place_guarantee(
        &self,
        role: &Role,
        unused: &Quantities,
        parts: &mut BTreeMap<AgentId, Vec<GuaranteePart>>,
    ) -> Quantities {
        let mut candidates = Vec::new();
        for (id, agent) in
            self.agents.starting_at(self.demands.guarantees.first).filter(|(_, agent)| agent.reserved_for.is_none())
        {
            let mut offered = Quantities::default();
            let offers = agent.offers.iter().filter_map(|offer| self.offers.get(offer));
            offers
                .filter(|offer| offer.role.is_within(role))
                .for_each(|offer| offered.add_unreserved(&offer.resources));
            let mut room = offered.clone();
            room.add_unreserved(&agent.free);
            let room = parts
                .get(id)
                .into_iter()
                .flatten()
                .fold(room, |room, part| room.minus(&part.amounts.minus(&part.offered)));
            let covered = unused
                .iter()
                .map(|(name, amount)| room.get(name).min(*amount).milli().saturating_mul(1_000_000) / amount.milli());
            let covered = covered.min().unwrap_or(0);
            candidates
                .extend((covered > 0).then(|| ((wastes_gpus(unused, agent), Reverse(covered)), id, room, offered)));
        }
        candidates.sort_by_key(|(cost, ..)| *cost);
        let mut missing = unused.clone();
        for (_, id, room, offered) in candidates {
            let rest = missing.minus(&room);
            if rest != missing {
                parts.entry(id.clone()).or_default().push(GuaranteePart {
                    role: role.clone(),
                    amounts: missing.minus(&rest),
                    offered,
                });
                missing = rest;
            }
        }
        unused.minus(&missing)
    }
}
