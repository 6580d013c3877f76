//! Keeps the unused part of each guarantee free on as few agents as possible. The allocator only keeps the total amount
//! free. Without this module, that amount could be spread over many agents in pieces too small for any task.

use super::{Planner, change::ClusterChange, placement::wastes_gpus, timing::USE_WITHIN};
use crate::{agents::Agent, roles::ancestors, state::cluster::Cluster};
use proto_types::{AgentId, Offer, Resource, Resources, Role, resources::Quantities, time::Monotonic};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The planner chooses agents for at most `STEPS_MAX / agents` guarantees, because each choice visits every agent. For
/// further guarantees, the allocator only keeps the total amount free.
const STEPS_MAX: usize = 50_000;

#[derive(Debug, Default)]
pub(super) struct Guarantees {
    /// The resources that particular agents keep free for each role.
    placed: BTreeMap<Role, Quantities>,
    /// The unused part of each role's guarantee when `place_guarantees` last chose agents.
    tried: BTreeMap<Role, Quantities>,
    /// The cluster's free resources when `place_guarantees` last chose agents.
    free_when_tried: Quantities,
    /// The agents that keep resources free for a guarantee.
    agents: BTreeSet<AgentId>,
    next_rotation: Monotonic,
    /// Whether a role or an agent has changed. If so, the next allocation round chooses the agents again, without
    /// waiting for the planner's next pass.
    is_outdated: bool,
    /// The position in the table of agents at which the search begins. Among equally good agents, the first
    /// one found wins.
    first: usize,
}

/// The resources that one agent keeps free for a role's unused guarantee.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GuaranteePart {
    pub(crate) role: Role,
    pub(crate) amounts: Quantities,
    /// The resources of this agent that are on offer to the role. They already cover a part of `amounts`, so only the
    /// rest of `amounts` must stay free.
    offered: Quantities,
}

/// Adds the offer to `GuaranteePart::offered` or subtracts it, depending on `change`. The offer counts for its own
/// role, or else for the nearest role above it that has a part. Roles sort after their parents, so that part is the
/// last one that matches.
pub(crate) fn count_offer(parts: &mut [GuaranteePart], offer: &Offer, change: fn(&mut Quantities, &Resources)) {
    if let Some(part) = parts.iter_mut().rfind(|part| offer.role.is_within(&part.role)) {
        change(&mut part.offered, &offer.resources);
    }
}

type PartsByAgent = BTreeMap<AgentId, Vec<GuaranteePart>>;

impl Agent {
    /// The resources that this agent keeps free for guarantees and that `role` may not use.
    fn parts_of_others(&self, role: &Role) -> impl Iterator<Item = &GuaranteePart> {
        self.guarantees.iter().filter(|part| !role.is_within(&part.role))
    }

    pub(super) fn guaranteed_to_others(&self, role: &Role) -> Quantities {
        self.parts_of_others(role).fold(Quantities::default(), |sum, part| sum.plus(&part.amounts))
    }

    /// Returns `free` without the resources that this agent keeps free for other roles' guarantees.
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

/// Returns the free resources of this agent that the role must leave unused, even if it may borrow guarantees. The
/// master does not lend the guarantees of schedulers without demands. If the other agents have too little free for
/// those guarantees, this agent must keep the rest free.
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
            // The guarantees regularly move to other, equally good agents. Otherwise, a task could wait for ever if its
            // only suitable agent is kept free for a guarantee.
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

    /// Asks the allocator to try again on the agents that are kept free for guarantees. A role may have become
    /// reclaimable, and a reclaimable role may use those resources.
    pub(crate) fn offer_guarantees_again(&self) -> Vec<ClusterChange> {
        self.guarantees.agents.iter().cloned().map(ClusterChange::OfferAgain).collect()
    }
}

/// Returns the change that gives the agent these `parts`. Returns `None` if the agent already has them, or is gone.
fn change_parts(cluster: Cluster<'_>, id: AgentId, mut parts: Vec<GuaranteePart>) -> Option<ClusterChange> {
    let agent = cluster.agents.get(&id)?;
    // An offer counts towards only one guarantee, even if several roles above the offer's role have guarantees.
    for part in &mut parts {
        part.offered = Quantities::default();
    }
    for offer in agent.offers.iter().filter_map(|offer| cluster.offers.get(offer)) {
        count_offer(&mut parts, offer, Quantities::add_unreserved);
    }
    (agent.guarantees != parts).then_some(ClusterChange::PlaceGuarantees { agent: id, parts })
}

/// Returns the unused part of each guarantee, for which the planner must choose agents. Offered resources count as
/// unused, because offers are brief. Resources that reclaimable roles have borrowed are left out.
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

/// Chooses agents for the role's unused guarantee, adds them to `parts`, and returns the total that they cover. Prefers
/// the agents that can cover the largest part of the guarantee.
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
