//! Keeps each unused guarantee on as few agents as possible. The allocator only leaves its sum free, which could
//! otherwise end up as leftovers that no task can use.

use super::{Planner, change::ClusterChange, placement::wastes_gpus, timing::USE_WITHIN};
use crate::{agents::Agent, roles::ancestors, state::cluster::Cluster};
use proto_types::{AgentId, Offer, Resource, Resources, Role, resources::Quantities, time::Monotonic};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// Placing a guarantee looks at all agents, and this bounds these steps. For further guarantees, only the sum stays
/// free.
const STEPS_MAX: usize = 50_000;

#[derive(Debug, Default)]
pub(super) struct Guarantees {
    /// What is placed for each role.
    placed: BTreeMap<Role, Quantities>,
    /// What the last attempt had to place for each role.
    tried: BTreeMap<Role, Quantities>,
    /// What the cluster had free at the last attempt.
    free_when_tried: Quantities,
    /// The agents that keep parts.
    agents: BTreeSet<AgentId>,
    next_rotation: Monotonic,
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
    /// What the role has on offer on this agent. This much of the part is not among the free resources.
    offered: Quantities,
}

/// Applies `change` to the part of the offer's role, or of the nearest role above it. A role sorts after its parent, so
/// that is the last part that matches.
pub(crate) fn count_offer(parts: &mut [GuaranteePart], offer: &Offer, change: fn(&mut Quantities, &Resources)) {
    if let Some(part) = parts.iter_mut().rfind(|part| offer.role.is_within(&part.role)) {
        change(&mut part.offered, &offer.resources);
    }
}

type PartsByAgent = BTreeMap<AgentId, Vec<GuaranteePart>>;

impl Agent {
    /// The parts of guarantees that the role may not use.
    fn parts_of_others(&self, role: &Role) -> impl Iterator<Item = &GuaranteePart> {
        self.guarantees.iter().filter(|part| !role.is_within(&part.role))
    }

    pub(super) fn guaranteed_to_others(&self, role: &Role) -> Quantities {
        self.parts_of_others(role).fold(Quantities::default(), |sum, part| sum.plus(&part.amounts))
    }

    /// What the role may have of these free resources.
    pub(crate) fn without_guarantees(&self, free: Resources, role: &Role) -> Resources {
        if self.guarantees.is_empty() {
            return free;
        }
        let mut kept = Quantities::default();
        for part in self.parts_of_others(role) {
            kept.join(&part.amounts.minus(&part.offered));
        }
        free.minus(&kept.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect())
    }
}

/// The agent's free room that the role must leave alone, because the other agents have too little for the guarantees
/// that are not lent.
pub(super) fn unlent_on(cluster: Cluster<'_>, agent: &Agent, role: &Role) -> Quantities {
    let unlent = cluster.roles.unlent_to(role);
    if unlent.is_empty() {
        return unlent;
    }
    let here = agent.free.unreserved().quantities();
    let lack = unlent.minus(&cluster.agents.free.minus(&here));
    lack.minus(&lack.minus(&here))
}

impl Planner {
    pub(crate) fn mark_guarantees_outdated(&mut self) {
        self.guarantees.is_outdated = true;
    }

    pub(crate) fn place_outdated_guarantees(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        if !std::mem::take(&mut self.guarantees.is_outdated) {
            return Vec::new();
        }
        self.place_guarantees(cluster)
    }

    pub(super) fn place_guarantees(&mut self, cluster: Cluster<'_>) -> Vec<ClusterChange> {
        let now = cluster.now.monotonic;
        let unused = unused_guarantees(cluster);
        let state = &mut self.guarantees;
        let is_rotation_due = !unused.is_empty() && now >= state.next_rotation;
        let is_done =
            unused == state.placed || (unused == state.tried && cluster.agents.free.fits_in(&state.free_when_tried));
        if !is_rotation_due && is_done && state.agents.iter().all(|id| has_room_for_parts(cluster, id)) {
            return Vec::new();
        }
        if is_rotation_due {
            // Guarantees rotate among equally good agents, because a waiting task may only be able to run on their
            // present one.
            state.first = state.first.wrapping_add(state.agents.len());
            state.next_rotation = now + USE_WITHIN;
        }
        let mut parts = PartsByAgent::new();
        state.placed.clear();
        for (role, amounts) in &unused {
            state.placed.insert(role.clone(), place_guarantee(cluster, state.first, role, amounts, &mut parts));
        }
        state.tried = unused;
        state.free_when_tried = cluster.agents.free.clone();
        for earlier in std::mem::replace(&mut state.agents, parts.keys().cloned().collect()) {
            parts.entry(earlier).or_default();
        }
        parts.into_iter().filter_map(|(agent, parts)| change_parts(cluster, agent, parts)).collect()
    }

    /// A role may have become reclaimable, and can then use the room of guarantees.
    pub(crate) fn offer_guarantees_again(&self) -> Vec<ClusterChange> {
        self.guarantees.agents.iter().cloned().map(ClusterChange::OfferAgain).collect()
    }
}

/// Returns `None` if the agent already has these parts, or has gone.
fn change_parts(cluster: Cluster<'_>, id: AgentId, mut parts: Vec<GuaranteePart>) -> Option<ClusterChange> {
    let agent = cluster.agents.get(&id)?;
    // An offer counts for only one of the parts, even if its role is within several.
    for part in &mut parts {
        part.offered = Quantities::default();
    }
    for offer in agent.offers.iter().filter_map(|offer| cluster.offers.get(offer)) {
        count_offer(&mut parts, offer, Quantities::add_unreserved);
    }
    (agent.guarantees != parts).then_some(ClusterChange::PlaceGuarantees { agent: id, parts })
}

/// The unused part of each guarantee that needs a place. Offers are brief, so they count as unused. The part that
/// reclaimable roles have borrowed is left out.
fn unused_guarantees(cluster: Cluster<'_>) -> BTreeMap<Role, Quantities> {
    let agents = cluster.agents.iter().len();
    let mut guarantees = BTreeMap::new();
    if !cluster.roles.has_guarantees() || agents < 2 {
        return guarantees;
    }
    let mut offered = BTreeMap::<Role, Quantities>::new();
    for offer in cluster.offers.iter() {
        for role in ancestors(&offer.role) {
            offered.entry(role).or_default().add_unreserved(&offer.resources);
        }
    }
    let mut borrowed = cluster.roles.borrowed(&offered);
    for (role, node) in cluster.roles.iter() {
        let unused = node.unused_guarantee(&offered.remove(role).unwrap_or_default());
        let mut idle = unused.clone();
        if cluster.roles.lends(role) {
            idle = unused.minus(&borrowed);
            borrowed = borrowed.minus(&unused);
        }
        if !idle.is_empty() {
            guarantees.insert(role.clone(), idle);
        }
        if guarantees.len() == STEPS_MAX.div_ceil(agents) {
            break;
        }
    }
    guarantees
}

fn has_room_for_parts(cluster: Cluster<'_>, id: &AgentId) -> bool {
    cluster.agents.get(id).is_some_and(|agent| {
        let needed = agent.guarantees.iter().fold(agent.kept.quantities(), |sum, part| sum.plus(&part.amounts));
        agent.may_be_offered() && agent.reserved_for.is_none() && needed.fits_in(&agent.unused.quantities())
    })
}

/// Adds the role's parts, and returns their sum. The agents that cover most of the guarantee come first.
fn place_guarantee(
    cluster: Cluster<'_>,
    first: usize,
    role: &Role,
    unused: &Quantities,
    parts: &mut PartsByAgent,
) -> Quantities {
    let mut candidates = Vec::new();
    for (id, agent) in cluster.agents.starting_at(first).filter(|(_, agent)| agent.reserved_for.is_none()) {
        let mut offered = Quantities::default();
        for offer in agent.offers.iter().filter_map(|offer| cluster.offers.get(offer)) {
            if offer.role.is_within(role) {
                offered.add_unreserved(&offer.resources);
            }
        }
        let mut room = offered.clone();
        room.add_unreserved(&agent.free);
        for part in parts.get(id).into_iter().flatten() {
            room = room.minus(&part.amounts.minus(&part.offered));
        }
        let millionths = unused
            .iter()
            .map(|(name, amount)| room.get(name).min(*amount).milli().saturating_mul(1_000_000) / amount.milli());
        let covered = millionths.min().unwrap_or(0);
        if covered > 0 {
            candidates.push(((wastes_gpus(unused, agent), Reverse(covered)), id, room, offered));
        }
    }
    candidates.sort_by_key(|(cost, ..)| *cost);
    let mut missing = unused.clone();
    for (_, id, room, offered) in candidates {
        let rest = missing.minus(&room);
        if rest != missing {
            let part = GuaranteePart { role: role.clone(), amounts: missing.minus(&rest), offered };
            parts.entry(id.clone()).or_default().push(part);
            missing = rest;
        }
    }
    unused.minus(&missing)
}
