//! Says with numbers why a container has found no room.

use super::{offers::covers, ports::PortShortage, queue::NewContainer};
use crate::{Amounts, ClaimState, Container, Node, Pool, Refusal, amounts::describe};
use framework_core::Packing;
use proto_types::Scalar;
use std::time::Duration;

/// While something waits, every agent with free resources is offered once a second. Older offers say nothing.
const OFFER_VALID_FOR: Duration = Duration::from_secs(3);

const NO_MASTER: &str = "the front is not connected to a master";

impl Pool {
    /// Records that a container has found no room, and returns the answer for its client.
    pub(crate) fn refuse_for_room(&mut self, (name, owner): (&str, &str), why: String) -> Refusal {
        let message = format!("no room for container {name}: {why}");
        self.record_for("container_refused", (name, owner), None, message.clone());
        self.view.refused = Some((self.now.wall, why));
        Refusal::Unavailable(message)
    }

    /// The reason why there is no room, or another refusal if room is not the problem.
    pub(super) fn why_unplaced(&self, new: &NewContainer) -> Result<String, Refusal> {
        let (placement, pins) = (&new.placement, self.pins(&new.placement)?);
        self.view.engines().next().ok_or_else(|| self.view.no_engine())?;
        if !self.view.subscribed {
            return Err(Refusal::Unavailable(NO_MASTER.to_owned()));
        }
        let pinned = (pins.agent.as_ref())
            .map_or_else(String::new, |(agent, what)| format!("{what} is on {}; ", self.view.hostname(agent)));
        let nodes: Vec<&Node> = self.allowed_agents(placement, &pins).iter().map(|allowed| allowed.node).collect();
        if nodes.is_empty() {
            let swarm =
                pins.overlay().map(|network| format!("has joined the swarm of overlay network {}", network.name));
            let conditions = Some(placement.conditions.to_string()).filter(|text| !text.is_empty());
            let needs: Vec<_> = swarm.into_iter().chain(conditions.map(|text| format!("meets {text}"))).collect();
            let who = if pinned.is_empty() { "no agent" } else { "no possible agent" };
            return Err(Refusal::Unavailable(format!("{pinned}{who} {}", needs.join(" and "))));
        }
        let ports = |node: &Node, left: &mut Packing| {
            let ports = self.choose_ports(&node.id, &placement.ports, left.left())?;
            self.take_ports((&node.id, &node.info), &ports, left).map(drop)
        };
        Ok(format!("{pinned}{}", self.shortage(&nodes, placement.amounts, ports)))
    }

    pub(crate) fn why_unclaimed(&self, container: &Container) -> String {
        let name = self.view.hostname(&container.agent);
        let failure = self.containers.progress.get(&container.key).map_or("", |progress| &progress.failures.1);
        match container.claim.as_ref().map(|claim| claim.state) {
            _ if !self.view.subscribed => NO_MASTER.to_owned(),
            _ if !failure.is_empty() => format!("its last claim on {name} failed: {failure}"),
            Some(ClaimState::Ending) => format!("its last claim on {name} has not ended yet"),
            Some(_) => format!("agent {name} has not confirmed its claim"),
            None => {
                let nodes: Vec<&Node> = self.view.nodes.get(&container.agent).map(AsRef::as_ref).into_iter().collect();
                let ports = |node: &Node, left: &mut Packing| {
                    self.take_ports((&node.id, &node.info), &container.ports, left).map(drop)
                };
                format!("{}; containers do not move", self.shortage(&nodes, container.amounts, ports))
            }
        }
    }

    fn shortage(
        &self,
        nodes: &[&Node],
        amounts: Amounts,
        take_ports: impl Fn(&Node, &mut Packing) -> Result<(), PortShortage>,
    ) -> String {
        let recent = |node: &Node| {
            let (left, at) = self.offers.last_seen.get(&node.id)?;
            (self.now.monotonic.since(*at) <= OFFER_VALID_FOR).then(|| left.clone())
        };
        let mut free: Vec<(&Node, Packing)> =
            nodes.iter().map(|node| (*node, recent(node).unwrap_or_default())).collect();
        for (name, needed) in amounts.scalars() {
            let most = free.iter().map(|(_, left)| left.left().scalar(&name)).max().unwrap_or(Scalar::ZERO);
            if most < needed {
                let needed = describe(&name, needed);
                return match nodes {
                    [node] => format!("it needs {needed}, and {} has {most} free", node.hostname),
                    _ => format!("it needs {needed}, the most that one agent has free is {most}"),
                };
            }
        }
        free.retain(|(_, left)| covers(left.left(), amounts));
        match free.iter_mut().find_map(|(node, left)| Some((&node.hostname, take_ports(node, left).err()?))) {
            Some((name, PortShortage::InUse(number))) => format!("another task on {name} has port {number}"),
            Some((name, PortShortage::NoneFree)) => format!("{name} has too few free ports"),
            None => {
                let needed = amounts.scalars().into_iter().filter(|(_, amount)| *amount > Scalar::ZERO);
                let needed: Vec<_> = needed.map(|(name, amount)| describe(&name, amount)).collect();
                format!("it needs {}, and no agent has offered all of that together", needed.join(" and "))
            }
        }
    }
}
