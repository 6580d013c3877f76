//! The containers that wait for room.

use crate::{Amounts, Container, Key, Placement, Pool, Refusal, RequestId, names};
use proto_types::{AgentId, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
    time::Duration,
};

const WAITING_MAX: usize = 20_000;

/// The most bytes of a container's labels, image and command together, because they are stored.
const DESCRIPTION_BYTES_MAX: usize = 512 << 10;

/// The command is only kept for lists.
const COMMAND_BYTES_MAX: usize = 256;

const PORTS_MAX: usize = 2048;

/// The most replacements that one tick tries to place.
const REPLACEMENTS_MAX: usize = 64;

/// Even a request that should not wait needs time for an offer and a launch.
const WAIT_MIN: Duration = Duration::from_secs(2);

/// Containers that exist go before new ones. Each kind is served in the order of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Order {
    Existing(u64),
    New(u64),
}

/// Containers that need the same amounts, of one agent or of any. If one of them finds no room, the others are skipped.
pub(super) type Group = (Option<AgentId>, Amounts);

#[derive(Debug, Clone)]
pub(super) enum Waiter {
    Existing(Key),
    New(Arc<NewContainer>),
}

#[derive(Debug)]
pub(super) struct NewContainer {
    pub(super) request: RequestId,
    pub(super) name: String,
    pub(super) placement: Placement,
    pub(super) since: Monotonic,
    /// For the strategy `random`.
    pub(super) seed: u64,
    /// The container that Compose removes for this one.
    pub(super) replaces: Option<Key>,
    deadline: Monotonic,
}

#[derive(Debug, Default)]
pub(crate) struct Queue {
    waiters: BTreeMap<Order, (Group, Waiter)>,
    groups: BTreeMap<Group, BTreeSet<Order>>,
    names: BTreeSet<String>,
    replacements: BTreeMap<Order, Arc<NewContainer>>,
    arrivals: u64,
}

impl Queue {
    pub(crate) fn len(&self) -> usize {
        self.waiters.len()
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Since when the first new container waits.
    pub(crate) fn oldest(&self) -> Option<Monotonic> {
        self.first_new().map(|(_, new)| new.since)
    }

    fn first_new(&self) -> Option<(Order, &Arc<NewContainer>)> {
        match self.waiters.range(Order::New(0)..).next()? {
            (order, (_, Waiter::New(new))) => Some((*order, new)),
            (_, (_, Waiter::Existing(_))) => None,
        }
    }

    fn add(&mut self, group: Group, waiter: Waiter) -> Order {
        self.arrivals += 1;
        let order = match &waiter {
            Waiter::Existing(_) => Order::Existing(self.arrivals),
            Waiter::New(new) => {
                self.names.insert(new.name.clone());
                if new.replaces.is_some() {
                    self.replacements.insert(Order::New(self.arrivals), Arc::clone(new));
                }
                Order::New(self.arrivals)
            }
        };
        self.groups.entry(group.clone()).or_default().insert(order);
        self.waiters.insert(order, (group, waiter));
        order
    }

    pub(crate) fn remove(&mut self, order: Order) {
        let Some((group, waiter)) = self.waiters.remove(&order) else { return };
        if let Waiter::New(new) = waiter {
            self.names.remove(&new.name);
            self.replacements.remove(&order);
        }
        if self.groups.get_mut(&group).is_some_and(|orders| orders.remove(&order) && orders.is_empty()) {
            self.groups.remove(&group);
        }
    }

    pub(super) fn get(&self, order: Order) -> Option<(Group, Waiter)> {
        self.waiters.get(&order).cloned()
    }

    pub(super) fn contains(&self, order: Order) -> bool {
        self.waiters.contains_key(&order)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Order, &Waiter)> {
        self.waiters.iter().map(|(order, (_, waiter))| (*order, waiter))
    }

    /// The first of the new containers that replace others.
    pub(super) fn replacements(&self) -> Vec<(Order, Arc<NewContainer>)> {
        self.replacements.iter().take(REPLACEMENTS_MAX).map(|(order, new)| (*order, Arc::clone(new))).collect()
    }

    pub(super) fn replacement_of(&self, old: &Key) -> Option<Order> {
        let mut first = self.replacements.iter().take(REPLACEMENTS_MAX);
        first.find(|(_, new)| new.replaces.as_ref() == Some(old)).map(|(order, _)| *order)
    }

    /// The first of each group.
    pub(super) fn heads(&self) -> BTreeSet<Order> {
        self.groups.values().filter_map(BTreeSet::first).copied().collect()
    }

    pub(super) fn after(&self, group: &Group, order: Order) -> Option<Order> {
        self.groups.get(group)?.range((Bound::Excluded(order), Bound::Unbounded)).next().copied()
    }
}

impl Pool {
    pub(crate) fn wait_deadline(&self) -> Monotonic {
        self.now.monotonic + self.config.wait.max(WAIT_MIN)
    }

    pub(crate) fn enqueue_placement(&mut self, request: RequestId, mut placement: Placement) -> Result<(), Refusal> {
        placement.command.truncate(placement.command.floor_char_boundary(COMMAND_BYTES_MAX));
        check_size(&placement)?;
        placement.amounts = placement.amounts.with_min_mem();
        let name = match placement.name.as_deref().filter(|name| !name.is_empty()) {
            Some(name) => names::container_name(name)?.to_owned(),
            None => self.free_name(),
        };
        self.check_name_is_free(&placement.owner, &name)?;
        let pins = self.pins(&placement)?;
        if self.queue.len() >= WAITING_MAX {
            return Err(Refusal::Unavailable(format!("{WAITING_MAX} containers wait for room already")));
        }
        let group = (pins.agent.map(|(agent, _)| agent), placement.amounts);
        let since = self.now.monotonic;
        let deadline = self.wait_deadline();
        let seed = self.ids.number();
        let replaces = self.find_replaced(&name, &placement);
        if let Some(old) = &replaces {
            self.keep_place_until(old, deadline);
        }
        let new = NewContainer { request, name, placement, since, seed, replaces, deadline };
        self.queue.add(group, Waiter::New(Arc::new(new)));
        self.offers.ask_again();
        Ok(())
    }

    fn free_name(&mut self) -> String {
        loop {
            let name = names::generate(self.ids.number());
            if self.check_name_is_free("", &name).is_ok() {
                return name;
            }
        }
    }

    pub(crate) fn enqueue_claim(&mut self, container: &Container) -> Order {
        self.offers.ask_again();
        self.queue.add((Some(container.agent.clone()), container.amounts), Waiter::Existing(container.key.clone()))
    }

    /// Places replacements, and refuses the new containers that have waited too long.
    pub(crate) fn check_queue(&mut self) {
        self.place_replacements();
        while let Some((order, new)) = self.queue.first_new().filter(|(_, new)| new.deadline <= self.now.monotonic) {
            let new = Arc::clone(new);
            let refusal = match self.why_unplaced(&new) {
                Ok((agent, why)) => self.refuse_for_room((&new.name, &new.placement.owner), agent, why),
                Err(refusal) => refusal,
            };
            self.queue.remove(order);
            self.reply(new.request, Err(refusal));
        }
        self.offers.on_tick(self.now.monotonic, self.queue.len() > 0 || self.executors.has_requests());
    }
}

fn check_size(placement: &Placement) -> Result<(), Refusal> {
    let labels: usize = placement.labels.iter().map(|(name, value)| name.len() + value.len()).sum();
    let message = if labels + placement.image.len() > DESCRIPTION_BYTES_MAX {
        format!("Labels and Image have at most {DESCRIPTION_BYTES_MAX} bytes together")
    } else if placement.ports.len() > PORTS_MAX {
        format!("HostConfig.PortBindings has at most {PORTS_MAX} ports, not {}", placement.ports.len())
    } else if placement.ports.iter().any(|port| port.host_ports.as_ref().is_some_and(|range| range.is_empty())) {
        "HostConfig.PortBindings has a range of ports that ends before it begins".to_owned()
    } else if placement.amounts.resources().is_empty() {
        "a container must claim some cpus or memory".to_owned()
    } else {
        return Ok(());
    };
    Err(Refusal::Invalid(message))
}
