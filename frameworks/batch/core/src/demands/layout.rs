//! Describes an element as equal tasks on any agents, with sizes rounded up, or else exactly on chosen agents.

use crate::{
    Batch,
    scheduler::{
        eligible::own_reservation,
        placement::{Needs, NodeResources, is_whole},
    },
};
use batch_api::Spec;
use proto_types::{
    AgentId, AgentInfo, Resources, Scalar,
    demand::{Demand, GANG_TASKS_MAX},
    resources::Quantities,
};
use std::collections::{BTreeMap, BTreeSet};

/// A demand names at most this many agents beyond one for each of its tasks.
const AGENTS_MAX: usize = 500;

/// An agent with a number of tasks.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) id: &'a AgentId,
    pub(super) info: &'a AgentInfo,
    pub(super) tasks: u32,
}

impl Batch {
    /// The demand of one element, without an id. None if it has no agents. `before` is its last demand.
    pub(super) fn demand_for(&self, spec: &Spec, partition: Option<&str>, before: Option<&Demand>) -> Option<Demand> {
        let needs = Needs::of(spec);
        let (usable, closed) = self.usable_agents(spec, partition, &needs);
        let is_selective = partition.is_some()
            || own_reservation(&self.view.policy, spec).is_some()
            || !needs.constraints.is_empty()
            || needs.combines_agents();
        let has_all_agents = !self.demands.agents.is_empty();
        let mut demand = match place_among(&needs, &usable) {
            Some(places) => {
                let anywhere = anywhere(spec, &usable, places.len()).filter(|_| !needs.combines_agents());
                let Some(demand) = anywhere else {
                    return at_places(spec, &self.places_beside_services(&needs, &usable, before).unwrap_or(places));
                };
                demand
            }
            None if has_all_agents || is_selective => return None,
            None => on_unknown_agents(spec, &usable)?,
        };
        if closed.len() > AGENTS_MAX || (is_selective && (!has_all_agents || usable.len() <= closed.len())) {
            demand.agents =
                usable.iter().take(AGENTS_MAX + demand.count as usize).map(|place| place.id.clone()).collect();
            return (!usable.is_empty()).then_some(demand);
        }
        demand.excluded_agents = closed;
        Some(demand)
    }

    /// The places of a gang whose demand must name its agents. They stay while they will do, so that the master goes on
    /// collecting room there.
    fn places_beside_services<'a>(
        &self,
        needs: &Needs<'_>,
        usable: &[Place<'a>],
        before: Option<&Demand>,
    ) -> Option<Vec<Place<'a>>> {
        let beside_services = |place: &Place<'a>| {
            let info = place.info;
            let all = place.info.resources.quantities();
            let Some(listed) = self.demands.agents.get(place.id) else { return *place };
            let free = &all.minus(&listed.services);
            Place { tasks: needs.fits(&NodeResources { info, free, is_whole: is_whole(info, free) }), ..*place }
        };
        let open: Vec<_> = usable.iter().map(beside_services).filter(|place| place.tasks > 0).collect();
        let was_chosen = |place: &&Place<'a>| before.is_some_and(|demand| demand.agents.contains(place.id));
        let chosen: Vec<_> = open.iter().filter(was_chosen).copied().collect();
        place_among(needs, &chosen).or_else(|| place_among(needs, &open))
    }

    /// The agents that could run some of the tasks, and those that the job must not use.
    fn usable_agents(
        &self,
        spec: &Spec,
        partition: Option<&str>,
        needs: &Needs<'_>,
    ) -> (Vec<Place<'_>>, BTreeSet<AgentId>) {
        let view = &self.view;
        let now_ms = self.now.wall.0;
        let mut usable = Vec::new();
        let mut closed = view.maintenance.closed(spec, now_ms);
        closed.extend(view.agents_out_of_service());
        for (id, info) in self.all_agents() {
            if view.is_in_service(&info.hostname)
                && view.may_use(spec, partition, id, info, now_ms)
                && needs.constraints.iter().all(|constraint| constraint.admits(info))
            {
                usable.push(Place { id, info, tasks: needs.fits_empty(info) });
            } else {
                closed.insert(id.clone());
            }
        }
        usable.retain(|place| place.tasks > 0);
        (usable, closed)
    }
}

/// Where the tasks would go if these agents were empty.
fn place_among<'a>(needs: &Needs<'_>, agents: &[Place<'a>]) -> Option<Vec<Place<'a>>> {
    let fits: Vec<(usize, u32)> = agents.iter().map(|place| place.tasks).enumerate().collect();
    let places = needs.place(&fits, agents.iter().map(|place| place.info))?;
    Some(places.into_iter().map(|(at, tasks)| Place { tasks, ..agents[at] }).collect())
}

/// Leaves the choice of agents to the master. None if too few of them can take an equal part.
fn anywhere(spec: &Spec, usable: &[Place<'_>], agents: usize) -> Option<Demand> {
    let needs = Needs::of(spec);
    let (count, tasks, per_agent) = parts(spec, u32::try_from(agents).ok()?);
    let large = || usable.iter().filter(|place| place.tasks >= tasks);
    let size = largest(large().map(|place| needs.amounts_on(place.info, tasks)));
    let fits = |place: &Place<'_>| {
        let total = place.info.resources.quantities();
        let fits = size.iter().map(|(name, amount)| total.get(name).milli() / amount.milli().max(1)).min();
        fits.unwrap_or(0).min(per_agent.unwrap_or(count).into())
    };
    if large().map(fits).sum::<u64>() < u64::from(count) {
        return None;
    }
    equal_tasks(spec, size, count, per_agent)
}

/// Until the master has listed the agents, they may be more or larger than the offered ones.
fn on_unknown_agents(spec: &Spec, usable: &[Place<'_>]) -> Option<Demand> {
    let needs = Needs::of(spec);
    let unknown = AgentInfo::default();
    let (count, tasks, per_agent) =
        parts(spec, needs.nodes.unwrap_or_else(|| needs.tasks.div_ceil(needs.per_node.max(1))));
    let agents = usable.iter().map(|place| place.info).chain([&unknown]);
    equal_tasks(spec, largest(agents.map(|info| needs.amounts_on(info, tasks))), count, per_agent)
}

/// The number of equal parts on so many agents, the tasks in each part, and the most parts on one agent.
fn parts(spec: &Spec, agents: u32) -> (u32, u32, Option<u32>) {
    match Needs::of(spec).is_divisible() {
        true => (spec.pieces(), 1, spec.tasks_per_node),
        false => (agents, spec.pieces().div_ceil(agents.max(1)), Some(1)),
    }
}

/// The demand of an element whose agents are chosen.
pub(super) fn at_places(spec: &Spec, places: &[Place<'_>]) -> Option<Demand> {
    let needs = Needs::of(spec);
    let agents = u32::try_from(places.len()).ok()?;
    let size = |place: &Place<'_>| (place.id.clone(), needs.amounts_on(place.info, place.tasks));
    let mut sizes: BTreeMap<AgentId, Quantities> = places.iter().map(size).collect();
    let total = sizes.values().fold(Quantities::default(), |sum, size| sum.plus(size));
    let mut demand = equal_tasks(spec, divided(&total, agents), agents, Some(1))?;
    demand.agents = sizes.keys().cloned().collect();
    sizes.retain(|_, size| *size != demand.resources);
    demand.resources_by_agent = sizes;
    Some(demand)
}

/// None if the master would refuse the demand.
fn equal_tasks(spec: &Spec, size: Quantities, count: u32, per_agent: Option<u32>) -> Option<Demand> {
    let mut demand = Demand::new("", &Resources::default(), count as usize);
    demand.resources = size;
    demand.all_at_once = count > 1;
    demand.per_agent = per_agent.filter(|most| count > 1 && *most > 0);
    demand.whole_agents = spec.exclusive;
    demand.time_limit = spec.time_limit();
    demand.offer_parts = true;
    (!demand.resources.is_empty() && count <= GANG_TASKS_MAX).then_some(demand)
}

/// The largest amount of each resource.
pub(super) fn largest(sizes: impl IntoIterator<Item = Quantities>) -> Quantities {
    sizes.into_iter().fold(Quantities::default(), |most, size| {
        if size.fits_in(&most) { most } else { most.plus(&size.minus(&most)) }
    })
}

fn divided(amounts: &Quantities, parts: u32) -> Quantities {
    let part = |amount: Scalar| Scalar::from_milli(amount.milli() / u64::from(parts.max(1)));
    amounts.iter().map(|(name, amount)| (name.clone(), part(*amount))).collect()
}
