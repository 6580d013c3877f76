//! Says with numbers why a container has found no room.

use super::{offers::covers, ports::PortShortage, queue::NewContainer, room::Room};
use crate::{Amounts, Container, Node, Pool, Refusal, amounts::describe};
use access::Owner;
use framework_core::Packing;
use proto_types::{AgentId, Scalar, wording::count};

const NO_MASTER: &str = "the front is not connected to a master";

impl Pool {
    /// Records that a container has found no room, and returns the answer for its client.
    pub(crate) fn refuse_for_room(
        &mut self,
        (name, owner): (&str, &str),
        agent: Option<AgentId>,
        why: String,
    ) -> Refusal {
        let message = format!("no room for container {name}: {why}");
        self.record_event_for("container_refused", (name, owner), None, message.clone());
        self.view.last_refusal = Some((self.now.wall, why));
        Refusal::NoRoom { message, agent }
    }

    /// The only possible agent and the reason why there is no room, or another refusal if room is not the problem.
    pub(super) fn why_unplaced(&self, new: &NewContainer) -> Result<(Option<AgentId>, String), Refusal> {
        let placement = &new.placement;
        let pins = self.pins(&new.placement)?;
        self.view.engines().next().ok_or_else(|| self.view.no_engine())?;
        if !self.view.subscribed {
            return Err(Refusal::Unavailable(NO_MASTER.to_owned()));
        }
        let user = Owner::user(&placement.owner);
        if let Some(why) = self.policies.iter().find_map(|policy| policy.missing_account(user?)) {
            return Err(Refusal::Unsatisfiable(why));
        }
        let pinned = (pins.agent.as_ref())
            .map_or_else(String::new, |(agent, what)| format!("{what} is on {}; ", self.view.hostname(agent)));
        let nodes: Vec<&Node> = self.allowed_agents(placement, &pins).iter().map(|allowed| allowed.node).collect();
        if nodes.is_empty() {
            let matching = self.matching_agents(self.view.engines(), placement, &pins);
            if let Some(partition) = matching.iter().find_map(|one| self.closed_partition(placement, one.node)) {
                let why = format!(
                    "{pinned}the job policy closes all possible agents to you, such as the partition {partition}"
                );
                return Err(Refusal::Unsatisfiable(why));
            }
            let absent = self.matching_agents(self.view.absent_engines(), placement, &pins);
            if let Some(why) = absent.iter().find_map(|allowed| allowed.node.why_unavailable()) {
                return Err(Refusal::Unavailable(why));
            }
            let swarm =
                pins.overlay().map(|network| format!("has joined the swarm of overlay network {}", network.name));
            let conditions = Some(placement.conditions.to_string()).filter(|text| !text.is_empty());
            let needs: Vec<_> = swarm.into_iter().chain(conditions.map(|text| format!("meets {text}"))).collect();
            let who = if pinned.is_empty() { "no agent" } else { "no possible agent" };
            return Err(Refusal::Unsatisfiable(format!("{pinned}{who} {}", needs.join(" and "))));
        }
        let ports = |node: &Node, left: &mut Packing| {
            let ports = self.choose_ports(&node.id, &placement.ports, left.left())?;
            self.take_ports((&node.id, &node.info), &ports, left).map(drop)
        };
        let only = (nodes.len() == 1).then(|| nodes[0].id.clone());
        Ok((only, format!("{pinned}{}", self.shortage(&nodes, placement.amounts, ports))))
    }

    pub(crate) fn why_unclaimed(&self, container: &Container) -> String {
        let name = self.view.hostname(&container.agent);
        let failure = self.containers.progress.get(&container.key).map_or("", |progress| &progress.failures.1);
        match &container.claim {
            _ if !self.view.subscribed => NO_MASTER.to_owned(),
            _ if !failure.is_empty() => format!("its last claim on {name} failed: {failure}"),
            Some(claim) if claim.is_killed() => format!("its last claim on {name} has not ended yet"),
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
        let recent = nodes.iter().filter_map(|node| Some((*node, self.offers.recent(&node.id, self.now.monotonic)?)));
        let offered: Vec<(&Node, &Room)> = recent.filter(|(_, room)| room.has_cpus_or_mem()).collect();
        if offered.len() == nodes.len() {
            return shortage_in_offers(&offered, amounts, take_ports);
        }
        // These may be full, but also drained, reserved, or beyond the role's limit.
        let missing = match (nodes, offered.len()) {
            ([node], _) => node.hostname.clone(),
            (_, 0) => "any possible agent".to_owned(),
            (_, known) => count((nodes.len() - known) as u64, "other agent"),
        };
        let known = if offered.is_empty() { needs(amounts) } else { shortage_in_offers(&offered, amounts, take_ports) };
        let framework = self.view.framework.as_ref().map_or("", |id| id.as_str());
        format!("{known}; the master has not offered {missing} (see `proffer why {framework}`)")
    }
}

fn shortage_in_offers(
    offered: &[(&Node, &Room)],
    amounts: Amounts,
    take_ports: impl Fn(&Node, &mut Packing) -> Result<(), PortShortage>,
) -> String {
    for (name, needed) in amounts.scalars() {
        let most = offered.iter().map(|(_, room)| room.left.left().scalar(&name)).max().unwrap_or(Scalar::ZERO);
        if most < needed {
            let needed = describe(&name, needed);
            return match offered {
                [(node, _)] => format!("it needs {needed}, and {} has {most} free", node.hostname),
                _ => format!("it needs {needed}, the most that one agent has free is {most}"),
            };
        }
    }
    let obstacle = |(node, room): &(&Node, &Room)| match (&node.hostname, take_ports(node, &mut room.left.clone())) {
        (name, Err(PortShortage::InUse(number))) => Some(format!("another task on {name} has port {number}")),
        (name, Err(PortShortage::NoneFree)) => Some(format!("{name} has too few free ports")),
        (name, Ok(())) => (!room.kept.is_empty()).then(|| format!("the room on {name} is kept for another container")),
    };
    (offered.iter().filter(|(_, room)| covers(room.left.left(), amounts)).find_map(obstacle))
        .unwrap_or_else(|| format!("{}, and no agent has offered all of that together", needs(amounts)))
}

fn needs(amounts: Amounts) -> String {
    let needed = amounts.scalars().into_iter().filter(|(_, amount)| *amount > Scalar::ZERO);
    format!("it needs {}", needed.map(|(name, amount)| describe(&name, amount)).collect::<Vec<_>>().join(" and "))
}
