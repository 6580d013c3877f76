//! Gives a container the room of the one that it replaces.
//!
//! Compose creates the new container before it stops the old one. If both don't fit, the new one is created without a
//! claim. It then waits with a demand that replaces the old claim.

use super::{Order, choose::BETTER_OFFER_WITHIN, queue::NewContainer, room::Room};
use crate::{Answer, Container, Key, Placed, Placement, Pool, Port, PortRequest};

const SERVICE_LABELS: [&str; 2] = ["com.docker.compose.project", "com.docker.compose.service"];

impl Pool {
    /// Compose puts the old container's short id before the new one's name. Its label for this differs between versions.
    pub(super) fn find_replaced(&self, name: &str, placement: &Placement) -> Option<Key> {
        let (id, _) = name.split_once('_').filter(|(id, _)| id.len() == 12)?;
        let old = self.view.container(&placement.owner, id).ok()?;
        let is_same = |label| placement.labels.get(label).is_some_and(|value| old.labels.get(label) == Some(value));
        SERVICE_LABELS.into_iter().all(is_same).then(|| old.key.clone())
    }

    /// The old container, while it has room to pass on.
    pub(super) fn replaced_by(&self, new: &NewContainer) -> Option<&Container> {
        self.view.containers.get(new.replaces.as_ref()?).map(AsRef::as_ref).filter(|old| old.claim.is_some())
    }

    /// Places the replacements that have found no room of their own.
    pub(super) fn place_replacements(&mut self) {
        for (order, new) in self.queue.replacements() {
            if self.view.subscribed
                && self.now.monotonic >= new.since + BETTER_OFFER_WITHIN
                && let Some(placed) = self.place_replacement(order, &new)
            {
                self.queue.remove(order);
                self.reply(new.request, Ok(Answer::Placed(Box::new(placed))));
            }
        }
    }

    /// A larger container needs the difference now. Otherwise Compose would remove the old one for nothing.
    fn place_replacement(&mut self, order: Order, new: &NewContainer) -> Option<Placed> {
        let (old, placement, nothing) = (self.replaced_by(new)?, &new.placement, Room::default());
        let (agent, task) = (old.agent.clone(), old.claim.as_ref()?.task.clone());
        let growth = placement.amounts.beyond(old.amounts);
        let room = self.offers.recent(&agent, self.now.monotonic).unwrap_or(&nothing);
        let pins = self.pins(placement).ok().filter(|_| self.fits(room, order, growth))?;
        self.allowed_agents(placement, &pins).iter().find(|allowed| allowed.node.id == agent)?;
        let ports = self.choose_ports(&agent, &inherit_ports(&placement.ports, &old.ports), room.left.left()).ok()?;
        if let Some(seen) = self.offers.last_seen.get_mut(&agent) {
            seen.room.left.take(&growth.resources());
        }
        Some(self.place(new, pins, (&agent, ports), Some(task)))
    }
}

/// Requests for any number get that of the old container, because a full agent offers no ports.
fn inherit_ports(requests: &[PortRequest], old: &[Port]) -> Vec<PortRequest> {
    let is_named =
        |port: &Port| requests.iter().flat_map(|one| &one.host_ports).any(|range| range.contains(&port.host_port));
    let mut spare: Vec<&Port> = old.iter().filter(|port| !is_named(port)).collect();
    let mut requests = requests.to_vec();
    for request in requests.iter_mut().filter(|request| request.host_ports.is_none()) {
        let is_same = |port: &&Port| (port.container_port, port.protocol) == (request.container_port, request.protocol);
        let number = spare.iter().position(is_same).map(|index| spare.remove(index).host_port);
        request.host_ports = number.map(|number| number..=number);
    }
    requests
}
