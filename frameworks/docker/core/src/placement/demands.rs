//! Tells the master which containers wait, so that it keeps freed room for them.
//!
//! The list changes only at ticks. So a container that finds room at once costs nothing here.

use super::{
    Order,
    executors::START_CPUS,
    offers::covers,
    queue::{NewContainer, Waiter},
};
use crate::{Action, Amounts, Container, Pool};
use proto_types::{
    AgentId, TaskId,
    attributes::DOCKER_ENGINE,
    constraints::{Constraint, Predicate, Selector},
    demand::{DEMAND_ID_BYTES_MAX, DEMANDS_MAX, Demand},
    time::Monotonic,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Only the first containers of the queue get a demand.
const WAITERS_MAX: usize = 64;

/// The most bytes of agent ids in a demand. It keeps the whole list below the master's limit of 256 KiB.
const AGENTS_BYTES_MAX: usize = 1536;

/// How often the possible agents of new containers are found again.
const REFRESH_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// `None`: no agent can run the container.
    by_waiter: BTreeMap<Order, Option<Demand>>,
    waiters: BTreeMap<String, Order>,
    refresh_at: Monotonic,
    sent: Option<Vec<Demand>>,
    /// Whether the master is too old to keep room.
    pub(crate) are_unsupported: bool,
}

impl Demands {
    pub(super) fn waiter(&self, id: &str) -> Option<Order> {
        self.waiters.get(id).copied()
    }

    pub(super) fn waiter_replacing(&self, task: &TaskId) -> Option<Order> {
        self.by_waiter.iter().find_map(|(order, demand)| demand.as_ref()?.replaces.contains(task).then_some(*order))
    }
}

fn demand(name: &str, owner: &str, amounts: Amounts, agents: BTreeSet<AgentId>) -> Demand {
    let mut id = format!("container {name}");
    id.truncate(id.floor_char_boundary(DEMAND_ID_BYTES_MAX));
    let mut demand = Demand::new(id, &amounts.resources(), 1);
    demand.owner = Some(proto_types::principal::Kind::User.name_in(owner).unwrap_or(owner).to_owned());
    // Without the parts, a refusal could not say how much is free.
    demand.agents = agents;
    demand.offer_parts = true;
    demand
}

impl Pool {
    pub(crate) fn declare_demands(&mut self) {
        self.update_demands_of_waiters();
        let waiting = self.demands.by_waiter.values().flatten().cloned();
        let unclaimed = self.containers.keeping_place.iter().filter_map(|key| self.view.containers.get(key));
        let all = waiting.chain(self.demand_for_first_executor()).chain(unclaimed.map(|one| self.demand_of(one)));
        let mut list = all.take(DEMANDS_MAX).collect::<Vec<_>>();
        let mut ids = BTreeSet::new();
        list.retain(|demand| ids.insert(demand.id.clone()));
        if self.demands.sent.as_ref() != Some(&list) {
            self.outbox.push(Action::SetDemands(list.clone()));
            self.demands.sent = Some(list);
        }
    }

    /// The demand of an existing container never changes, because a new id after a rename would lose the kept room.
    fn update_demands_of_waiters(&mut self) {
        let mut known = std::mem::take(&mut self.demands.by_waiter);
        if self.demands.refresh_at <= self.now.monotonic {
            self.demands.refresh_at = self.now.monotonic + REFRESH_EVERY;
            known.retain(|order, _| matches!(order, Order::Existing(_)));
        }
        self.demands.waiters.clear();
        for (order, waiter) in self.queue.iter().take(WAITERS_MAX) {
            let demand = known.remove(&order).unwrap_or_else(|| match waiter {
                Waiter::Existing(key) => self.view.containers.get(key).map(|container| self.demand_of(container)),
                Waiter::New(new) => self.demand_of_new(new),
            });
            if let Some(demand) = &demand {
                self.demands.waiters.entry(demand.id.clone()).or_insert(order);
            }
            self.demands.by_waiter.insert(order, demand);
        }
    }

    fn demand_of(&self, container: &Container) -> Demand {
        let mut demand = demand(&container.name, &container.owner, container.amounts, [container.agent.clone()].into());
        if let Some(progress) = self.containers.progress.get(&container.key) {
            demand.replaces.extend(container.replaces.clone());
            demand.delayed = progress.queued.is_none();
        }
        demand
    }

    /// While the old container holds its room, the new one only lacks the difference.
    fn demand_of_replacement(&self, new: &NewContainer, old: &Container) -> Option<Demand> {
        let ended = self.ended_claim(&old.key);
        let lacking = if ended.is_some() { new.placement.amounts } else { new.placement.amounts.beyond(old.amounts) };
        let mut demand = demand(&new.name, &new.placement.owner, lacking, [old.agent.clone()].into());
        demand.replaces.extend(ended.cloned());
        (lacking != Amounts::default()).then_some(demand)
    }

    /// It lists the agents, because the master knows neither their engines nor Swarm's conditions.
    fn demand_of_new(&self, new: &NewContainer) -> Option<Demand> {
        let amounts = new.placement.amounts;
        let mut allowed = self.allowed_agents(&new.placement, &self.pins(&new.placement).ok()?);
        // A new leader does not know the size of an agent before its first offer.
        allowed.retain(|one| one.node.info.resources.is_empty() || covers(&one.node.info.resources, amounts));
        if let Some(old) = self.replaced_by(new).filter(|old| allowed.iter().any(|one| one.node.id == old.agent)) {
            return self.demand_of_replacement(new, old);
        }
        // In a large pool, each container names other agents.
        let first = new.seed.checked_rem(allowed.len() as u64)?;
        allowed.rotate_left(first as usize);
        let mut bytes = 0;
        let agents = allowed.iter().map(|one| one.node.id.clone()).take_while(|id| {
            // Each id has a header of up to three bytes.
            bytes += id.as_str().len() + 3;
            bytes <= AGENTS_BYTES_MAX
        });
        Some(demand(&new.name, &new.placement.owner, amounts, agents.collect()))
    }

    /// An executor only starts with an offer, and other frameworks may hold all of them.
    fn demand_for_first_executor(&self) -> Option<Demand> {
        (self.executors.has_requests() && self.view.nodes.is_empty()).then(|| {
            let mut demand = Demand::new("node executor", &START_CPUS.resources(), 1);
            let selector = Selector::Attribute(DOCKER_ENGINE.to_owned());
            demand.constraints = vec![vec![Constraint { selector, predicate: Predicate::Exists }]];
            demand
        })
    }
}
