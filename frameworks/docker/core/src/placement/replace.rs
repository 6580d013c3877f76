//! Gives a container the room of the one that it replaces.
//!
//! Compose creates the new container before it stops the old one. If both don't fit, the new one is created without a
//! claim. It then waits with a demand that replaces the old claim.
//!
//! docker-compose 1 stops the old container first. So the room of its containers is kept for a moment after they end.

use super::{Order, choose::BETTER_OFFER_WITHIN, projects::PROJECT_LABEL, queue::NewContainer};
use crate::{Answer, Container, Key, Placed, Placement, Pool, Port, PortRequest};
use proto_types::{Labels, TaskId, time::Monotonic};
use std::{sync::Arc, time::Duration};

const SERVICE_LABELS: [&str; 2] = [PROJECT_LABEL, "com.docker.compose.service"];

/// How long docker-compose 1 may take from the end of a container to the creation of its replacement.
const REPLACED_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn is_compose_1_service(labels: &Labels) -> bool {
    labels.get("com.docker.compose.version").is_some_and(|version| version.starts_with("1."))
        && labels.get("com.docker.compose.oneoff").is_none_or(|value| value != "True")
}

/// A temporary name consists of the old container's short id and the usual name.
fn split_temporary_name(name: &str) -> Option<(&str, &str)> {
    name.split_once('_').filter(|(id, _)| id.len() == 12)
}

/// The name that a container has after Compose has finished. A task's name cannot change later.
pub(super) fn lasting_name(container: &Container) -> &str {
    let is_temporary = |(id, _): &(&str, &str)| {
        container.labels.contains_key(PROJECT_LABEL) && id.bytes().all(|digit| digit.is_ascii_hexdigit())
    };
    split_temporary_name(&container.name).filter(is_temporary).map_or(&container.name, |(_, usual)| usual)
}

impl Pool {
    /// Compose gives the new container a temporary name, and docker-compose 1 gives one to the old container.
    pub(super) fn find_replaced(&self, name: &str, placement: &Placement) -> Option<Key> {
        let had_name = |old: &&Arc<Container>| split_temporary_name(&old.name).is_some_and(|(_, usual)| usual == name);
        let old = if is_compose_1_service(&placement.labels) {
            self.view.containers_of(&placement.owner).find(had_name)?
        } else {
            self.view.container(&placement.owner, split_temporary_name(name)?.0).ok()?
        };
        let is_same = |label| placement.labels.get(label).is_some_and(|value| old.labels.get(label) == Some(value));
        SERVICE_LABELS.into_iter().all(is_same).then(|| old.key.clone())
    }

    /// The container's claim has ended. Keeps its room if docker-compose 1 may be replacing it.
    pub(crate) fn expect_replacement(&mut self, key: &Key, task: &TaskId) {
        if self.view.containers.get(key).is_some_and(|container| is_compose_1_service(&container.labels)) {
            let until = self.now.monotonic + REPLACED_WITHIN;
            self.containers.progress.entry(key.clone()).or_default().ended_claim = Some((task.clone(), until));
        }
    }

    pub(super) fn keep_place_until(&mut self, key: &Key, deadline: Monotonic) {
        if let Some((_, until)) = self.containers.progress.get_mut(key).and_then(|one| one.ended_claim.as_mut()) {
            *until = deadline;
        }
    }

    pub(super) fn ended_claim(&self, key: &Key) -> Option<&TaskId> {
        self.containers.progress.get(key)?.ended_claim.as_ref().map(|(task, _)| task)
    }

    /// The old container, while it has room to pass on.
    pub(super) fn replaced_by(&self, new: &NewContainer) -> Option<&Container> {
        let old: &Container = self.view.containers.get(new.replaces.as_ref()?)?;
        (old.claim.is_some() || self.ended_claim(&old.key).is_some()).then_some(old)
    }

    /// A replacement is created before it has a claim, so it gets the old container's GPUs unless it names others.
    pub(super) fn inherit_gpus(&self, new: &NewContainer) -> Vec<String> {
        let named = &new.placement.gpus;
        let gpus = self.replaced_by(new).filter(|_| named.is_empty()).map_or(named, |old| &old.gpus);
        gpus.iter().take(usize::try_from(new.placement.amounts.gpus).unwrap_or(usize::MAX)).cloned().collect()
    }

    /// Places the replacements that have found no room of their own.
    pub(super) fn place_replacements(&mut self) {
        for (order, new) in self.queue.replacements() {
            if self.view.subscribed
                && !self.demands.are_unsupported
                && self.now.monotonic >= new.since + BETTER_OFFER_WITHIN
                && let Some(placed) = self.place_replacement(order, &new)
            {
                self.queue.remove(order);
                self.reply(new.request, Ok(Answer::Placed(Box::new(placed))));
            }
        }
    }

    /// Compose removes the old container next, so the new one must be able to start. An offer since the request shows
    /// that the agent takes tasks. For a larger container, that offer must have the difference.
    fn place_replacement(&mut self, order: Order, new: &NewContainer) -> Option<Placed> {
        let old = self.replaced_by(new)?;
        let placement = &new.placement;
        let agent = old.agent.clone();
        let task = old.claim.as_ref()?.task.clone();
        if (self.inherit_gpus(new).len() as u64) < placement.amounts.gpus {
            return None;
        }
        let growth = placement.amounts.beyond(old.amounts);
        let room =
            self.offers.recent(&agent, self.now.monotonic).filter(|_| self.offers.last_seen[&agent].at >= new.since)?;
        let pins = self.pins(placement).ok().filter(|_| self.fits(room, order, growth))?;
        self.allowed_agents(placement, &pins).iter().find(|allowed| allowed.node.id == agent)?;
        let ports = self.choose_ports(&agent, &inherit_ports(&placement.ports, &old.ports), room.left.left()).ok()?;
        if let Some(seen) = self.offers.last_seen.get_mut(&agent) {
            seen.room.left.take(&growth.resources());
        }
        Some(self.place(new, pins, (&agent, ports), Some(task)))
    }
}

/// Requests for any number get that of the old container, because other tasks could take a free one meanwhile.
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
