//! Chooses the agent for a new container.

use super::{Order, pins::Pins, queue::NewContainer, room::Room};
use crate::{Node, Placement, Pool, Port, conditions::Condition};
use ::access::{Owner, budget::Budgets};
use framework_core::{
    Packing,
    placement::{Candidate, Strategy},
};
use proto_types::{AgentId, ResourceName, Scalar};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The offers of several agents can arrive one by one. A container waits this long for a better agent that had room.
pub(super) const BETTER_OFFER_WITHIN: Duration = Duration::from_millis(150);

/// A build waits this long for the agent that has the cache, before it takes another one.
const CACHE_WITHIN: Duration = Duration::from_secs(3);

pub(super) enum Choice {
    Agent(AgentId, Vec<Port>),
    /// A better agent is expected to be offered in a moment.
    Later,
    NoRoom,
}

/// An agent that meets a container's conditions.
pub(super) struct Allowed<'a> {
    pub(super) node: &'a Node,
    unmet_wishes: usize,
}

/// What counts before the strategy's choice, the most important first. Less is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Drawbacks {
    has_port_rival: bool,
    unmet_wishes: usize,
    is_far: bool,
    wastes_gpus: bool,
    /// Only counted for the strategy `spread`, whose own order would let free room decide before the image.
    claims: usize,
    lacks_image: bool,
}

impl Pool {
    pub(super) fn allowed_agents(&self, placement: &Placement, pins: &Pins) -> Vec<Allowed<'_>> {
        let mut agents = self.matching_agents(self.view.engines(), placement, pins);
        agents.retain(|one| self.closed_partition(placement, one.node).is_none());
        agents
    }

    /// The partition that keeps the container's owner off the agent.
    pub(super) fn closed_partition(&self, placement: &Placement, node: &Node) -> Option<&str> {
        Budgets::closed_partition(&self.policies, Owner::user(&placement.owner)?, &node.info)
    }

    pub(super) fn matching_agents<'a>(
        &self,
        nodes: impl Iterator<Item = &'a Arc<Node>>,
        placement: &Placement,
        pins: &Pins,
    ) -> Vec<Allowed<'a>> {
        let conditions = &placement.conditions;
        let needs_swarm = pins.overlay().is_some();
        let matching = |affinity| (affinity, self.agents_matching(&placement.owner, affinity));
        let affinities: Vec<(&Condition, BTreeSet<AgentId>)> = conditions.affinities.iter().map(matching).collect();
        let unmet = |node: &Node, wishes: bool| {
            let selected = affinities.iter().filter(|(affinity, _)| affinity.is_wish == wishes);
            selected.filter(|(affinity, agents)| agents.contains(&node.id) == affinity.is_negated).count()
        };
        nodes
            .filter(|node| pins.agent.as_ref().is_none_or(|(agent, _)| *agent == node.id))
            .filter(|node| !needs_swarm || node.engine.is_in_swarm())
            .filter(|node| conditions.unmet_constraint(node).is_none() && unmet(node, false) == 0)
            .map(|node| Allowed { node, unmet_wishes: conditions.unmet_wishes(node) + unmet(node, true) })
            .collect()
    }

    pub(super) fn choose(&mut self, order: Order, new: &NewContainer, pins: &Pins) -> Choice {
        loop {
            let Some((agent, ports)) = self.best_agent(order, new, pins) else { return Choice::NoRoom };
            if self.offers.held.contains_key(&agent) {
                return Choice::Agent(agent, ports);
            }
            if self.now.monotonic < new.since + BETTER_OFFER_WITHIN {
                return Choice::Later;
            }
            // Others use it now. Nobody waits for it again until it is offered.
            self.offers.last_seen.entry(agent).and_modify(|seen| seen.is_expected = false);
        }
    }

    /// The best agent by the held offers, or by the last offer for agents that have none.
    fn best_agent(&self, order: Order, new: &NewContainer, pins: &Pins) -> Option<(AgentId, Vec<Port>)> {
        let placement = &new.placement;
        let is_spread = self.config.strategy == Strategy::Spread;
        let near = placement.near.as_ref().or(pins.preferred.as_ref());
        let mut allowed = self.allowed_agents(placement, pins);
        let is_near = |one: &Allowed<'_>| near == Some(&one.node.id);
        if self.waits_for_cache(new) && allowed.iter().any(is_near) {
            allowed.retain(is_near);
        }
        // A strategy takes the first among equals.
        allowed.sort_by_key(|one| !placement.image_on.contains(&one.node.id));
        let mut fitting = Vec::new();
        for Allowed { node, unmet_wishes } in allowed {
            let held = self.offers.held.get(&node.id).map(|offered| &offered.room);
            let expected =
                || self.offers.last_seen.get(&node.id).filter(|seen| seen.is_expected).map(|seen| &seen.room);
            let room = held.or_else(expected).filter(|room| self.fits(room, order, placement.amounts));
            let Some(Room { left, .. }) = room else { continue };
            let Some(ports) = self.fit_ports(node, placement, left) else { continue };
            let drawbacks = Drawbacks {
                has_port_rival: ports.iter().any(|port| self.port_rivals(&node.id, port).next().is_some()),
                unmet_wishes,
                is_far: near != Some(&node.id),
                wastes_gpus: placement.amounts.gpus == 0
                    && node.info.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO,
                claims: if is_spread { node.claims } else { 0 },
                lacks_image: is_spread && !placement.image_on.contains(&node.id),
            };
            let candidate = Candidate::new(&node.info, &left.left().quantities()).with_tasks(node.claims);
            fitting.push((drawbacks, ((&node.id, ports), candidate)));
        }
        let least = fitting.iter().map(|(drawbacks, _)| *drawbacks).min()?;
        let best = fitting.into_iter().filter(|(drawbacks, _)| *drawbacks == least).map(|(_, candidate)| candidate);
        self.config.strategy.choose(best, new.seed).map(|(agent, ports)| (agent.clone(), ports))
    }

    fn waits_for_cache(&self, new: &NewContainer) -> bool {
        new.placement.is_build && self.now.monotonic < new.since + CACHE_WITHIN.min(self.config.wait / 2)
    }

    /// The container's ports on this agent, if they are free.
    fn fit_ports(&self, node: &Node, placement: &Placement, left: &Packing) -> Option<Vec<Port>> {
        let ports = self.choose_ports(&node.id, &placement.ports, left.left()).ok()?;
        self.take_ports((&node.id, &node.info), &ports, &mut left.clone()).ok()?;
        Some(ports)
    }
}
