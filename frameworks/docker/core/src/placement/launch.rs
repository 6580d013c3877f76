//! Puts the claims of waiting containers on the held offers.

use super::{
    Order,
    choose::Choice,
    pins::Pins,
    queue::{NewContainer, Waiter},
    replace::{is_compose_1_service, lasting_name},
};
use crate::{
    Answer, Claim, ClaimState, Container, ContainerState, Key, Placed, Pool, Port,
    containers::{Progress, SETTLE, signed_labels},
    store::Object,
};
use proto_types::{AgentId, KillPolicy, Labels, Resources, TaskId, TaskInfo};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// What `docker stop` gives a container by default.
const GRACE: Duration = Duration::from_secs(10);

/// The longest time for which the master keeps the room of an ended claim.
const KEEP_PLACE: Duration = Duration::from_secs(300);

pub(super) fn task(id: String, name: &str, resources: Resources) -> TaskInfo {
    TaskInfo {
        id: TaskId::new(id).expect("keys and random digits are valid in ids"),
        name: name.to_owned(),
        resources,
        command: Default::default(),
        container: None,
        health_check: None,
        kill_policy: KillPolicy { drain: None, grace: Some(GRACE) },
        max_completion_time: None,
        labels: Labels::new(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    }
}

impl Pool {
    /// Serves the queue in its order. Says whether a container waits for the offer of a better agent.
    pub(super) fn place_waiters(&mut self) -> bool {
        let mut heads = self.queue.heads();
        let kept = self.offers.held.values().flat_map(|offered| &offered.room.kept);
        heads.extend(kept.filter_map(|kept| self.waiter_for(&kept.purpose)));
        while let Some(order) = heads.pop_first() {
            let Some((group, waiter)) = self.queue.get(order) else { continue };
            if !self.is_offered(group.0.as_ref(), order, group.1) {
                continue;
            }
            heads.extend(self.queue.after(&group, order));
            match waiter {
                Waiter::Existing(key) => self.claim_again(order, &key),
                Waiter::New(new) => {
                    if self.place_or_await_offer(order, &new) {
                        return true;
                    }
                }
            }
        }
        false
    }

    fn place_or_await_offer(&mut self, order: Order, new: &NewContainer) -> bool {
        // Containers that were placed meanwhile may have pinned its networks and volumes.
        let answer = match self.pins(&new.placement) {
            Err(refusal) => Err(refusal),
            Ok(pins) => match self.choose(order, new, &pins) {
                Choice::Later => return true,
                Choice::NoRoom => return false,
                Choice::Agent(agent, ports) => {
                    Ok(Answer::Placed(Box::new(self.place(new, pins, (&agent, ports), None))))
                }
            },
        };
        self.queue.remove(order);
        self.reply(new.request, answer);
        false
    }

    /// Records the container. It gets its claim now, unless it waits for the room of the task `replaces`.
    pub(super) fn place(
        &mut self,
        new: &NewContainer,
        pins: Pins,
        (agent, ports): (&AgentId, Vec<Port>),
        replaces: Option<TaskId>,
    ) -> Placed {
        let placement = &new.placement;
        let now = self.now.monotonic;
        let picked = placement.ports.iter().zip(&ports).rfind(|(request, _)| request.host_ports.is_none());
        if let Some((_, port)) = picked {
            self.containers.ports.last_picked = port.host_port;
        }
        let pin = |(reference, network)| (reference, self.pin_network(network, agent));
        let networks: Vec<_> = pins.networks.into_iter().map(pin).collect();
        let volumes = placement.volumes.iter().map(|name| self.use_volume(&placement.owner, name, agent)).collect();
        let mut container = Container {
            key: Key(self.ids.digits(24)),
            id: String::new(),
            name: new.name.clone(),
            owner: placement.owner.clone(),
            agent: agent.clone(),
            created_ms: self.now.wall.0,
            state: ContainerState::Created,
            image: placement.image.clone(),
            command: placement.command.clone(),
            labels: placement.labels.clone(),
            amounts: placement.amounts,
            gpus: if replaces.is_some() { self.inherit_gpus(new) } else { placement.gpus.clone() },
            ports,
            networks: networks.iter().map(|(_, network)| network.id.clone()).collect(),
            removed_networks: BTreeMap::new(),
            volumes: placement.volumes.iter().cloned().collect(),
            auto_remove: placement.auto_remove,
            has_restart_policy: placement.has_restart_policy,
            resumes: false,
            is_restored: false,
            needs_rename: false,
            claim: None,
            replaces,
            is_starting: false,
        };
        if container.replaces.is_none() {
            container.claim = self.launch_claim(&container, container.key.0.clone());
        }
        let progress =
            if placement.is_build { Progress::of_build(now) } else { Progress::placed(now, self.config.created_for) };
        let container = self.insert(container, progress);
        self.unsaved.now(Object::Container(container.key.clone()));
        Placed { labels: signed_labels(self, &container), container, networks, volumes, beside: pins.beside }
    }

    fn claim_again(&mut self, order: Order, key: &Key) {
        let Ok(container) = self.container(key) else { return };
        let id = format!("{key}.{}", self.ids.digits(8));
        let Some(mut claim) = self.launch_claim(&container, id) else { return };
        self.queue.remove(order);
        let progress = self.containers.progress.entry(key.clone()).or_default();
        progress.queued = None;
        if container.is_active() {
            progress.hold_until = self.now.monotonic + SETTLE;
            // A container that holds one of its ports now does not run, so there is nothing to wait for.
            claim.lacks_ports = false;
        }
        self.change(key, |container| container.claim = Some(claim));
        self.unsaved.now(Object::Container(key.clone()));
    }

    /// Adds a claim to the held offer of the container's agent, if it fits.
    fn launch_claim(&mut self, container: &Container, id: String) -> Option<Claim> {
        let offered = self.offers.held.get(&container.agent)?;
        let mut left = offered.room.left.clone();
        let mut resources = left.take(&container.amounts.resources())?;
        let (ports, lacks_ports) = match self.take_ports((&container.agent, &offered.info), &container.ports, &mut left)
        {
            Ok(taken) => taken,
            // It has the port already. Stopping it would help nobody.
            Err(_) if container.state.runs() => (Resources::default(), false),
            Err(_) => return None,
        };
        resources.add(&ports);
        let mut task = task(id, lasting_name(container), resources);
        // The master reads the owner as the name of a user, not as a principal.
        let owner = proto_types::principal::Kind::User.name_in(&container.owner).unwrap_or(&container.owner);
        task.options.owner = Some(owner.to_owned());
        // Other containers are like jobs, whose room should be free as soon as they end.
        let keeps_place = container.has_restart_policy || lacks_ports || is_compose_1_service(&container.labels);
        task.options.keep_place = keeps_place.then_some(KEEP_PLACE);
        task.options.pinned_gpus = container.gpus.iter().filter_map(|gpu| gpu.parse().ok()).collect();
        task.options.avoided_gpus = self.avoided_gpus(container);
        task.data = container.key.0.clone().into_bytes();
        let claim = Claim { task: task.id.clone(), state: ClaimState::Launched, lacks_ports, stop: None };
        let offered = self.offers.held.get_mut(&container.agent)?;
        offered.room.left = left;
        offered.tasks.push(Arc::new(task));
        self.view.last_refusal = None;
        Some(claim)
    }
}
