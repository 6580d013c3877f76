//! The offered resources of one agent, which shrink while instances are placed on them.

use super::take;
use crate::{
    app::{AppResources, Timestamp},
    launch::{
        NewInstance, Settings, Shortage,
        matching::{
            needs::{Accepted, Needs},
            ports,
        },
    },
    reservations::{Claim, Reservation, Reservations},
};
use framework_core::placement::{self, Candidate};
use proto_types::{
    AgentCondition, AgentId, Offer, ReservationId, Resource, ResourceName, Resources, Role, Scalar,
    resources::{Quantities, Ranges, Value},
    scheduling::{ACCEPT_BYTES_MAX, ACCEPT_TASKS_MAX},
    weight::Weigh,
};
use std::{collections::BTreeMap, sync::Arc};

/// The attribute that only pilots have.
const PILOT_ENDS: &str = "pilot_ends";

/// A candidate for placement: all offers of one agent for one role, as one: what two of them hold together is enough
/// for an instance too.
#[derive(Debug)]
pub(crate) struct OfferedResources {
    pub(crate) offers: Vec<Arc<Offer>>,
    /// What no instance took yet.
    left: Resources,
    /// The room that is kept for other apps than the one being placed.
    hidden: Resources,
    /// Whether any room was hidden.
    pub(crate) has_kept_room: bool,
    /// What of it is the reservation of an instance with data.
    reservations: BTreeMap<ReservationId, Resources>,
    /// The sums of the rest: of what is everybody's, and of what is reserved for the framework's role.
    shared: Amounts,
    reserved: Amounts,
    /// Whether there was anything of each before instances were put on it.
    offered: Accepted,
    /// When the agent goes into maintenance, if that is near.
    maintenance: Option<Timestamp>,
    /// The conditions that keep some tasks away from the agent.
    pub(crate) conditions: Vec<AgentCondition>,
    /// Whether the agent has graphics processors, used or not.
    pub(crate) has_gpus: bool,
    /// Whether all of the agent was offered.
    was_whole: bool,
    pub(crate) launched: Vec<NewInstance>,
    /// The reservation that is to be made or changed there. Its offers are used up then.
    pub(crate) claim: Option<Claim>,
    /// The ports that were seen on the agent, free or used; only told if an app needs fixed ones.
    pub(crate) seen_ports: Ranges,
    tasks: usize,
    /// The weight of these tasks.
    bytes: usize,
}

/// A number that describes a candidate. Conditions are 1 if they hold, and 0 otherwise.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    /// The number of its offers.
    Offers,
    /// Whether any accepted resources were offered.
    Offered(Accepted),
    /// Whether no maintenance is near.
    InService,
    WithoutGpus,
    Untouched,
    /// Whether the agent's files outlast its job.
    NoPilot,
    /// The free amount, in thousandths.
    Free(ResourceName, Accepted),
    Ports(Accepted),
}

#[derive(Debug, Clone, Default)]
struct Amounts {
    cpus: Scalar,
    mem: Scalar,
    disk: Scalar,
    gpus: Scalar,
    ports: Ranges,
    port_count: u64,
}

impl OfferedResources {
    /// Puts offers together, in the order in which they came.
    pub(crate) fn gather(
        offers: Vec<Offer>,
        reservations: &Reservations,
        settings: &Settings,
        now: Timestamp,
    ) -> Vec<Self> {
        let mut places: BTreeMap<(AgentId, Role), usize> = BTreeMap::new();
        let mut candidates = Vec::<Self>::new();
        for offer in offers {
            let offer = Arc::new(offer);
            let next = candidates.len();
            let place = *places.entry((offer.agent.clone(), offer.role.clone())).or_insert(next);
            match candidates.get_mut(place) {
                Some(candidate) => candidate.add(offer, settings, now),
                None => candidates.push(Self::new(offer, settings, now)),
            }
        }
        for candidate in &mut candidates {
            candidate.separate_reservations(reservations);
            candidate.sum_up();
            candidate.was_whole = placement::is_whole(&candidate.offer().agent_info, &candidate.left.quantities());
            candidate.offered =
                Accepted { shared: !candidate.shared.is_empty(), reserved: !candidate.reserved.is_empty() };
        }
        candidates
    }

    fn new(offer: Arc<Offer>, settings: &Settings, now: Timestamp) -> Self {
        Self {
            left: offer.resources.clone(),
            hidden: Resources::default(),
            has_kept_room: false,
            reservations: BTreeMap::new(),
            shared: Amounts::default(),
            reserved: Amounts::default(),
            offered: Accepted { shared: false, reserved: false },
            maintenance: settings.maintenance(offer.unavailability, now),
            conditions: Vec::new(),
            has_gpus: offer.agent_info.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO,
            was_whole: false,
            offers: vec![offer],
            launched: Vec::new(),
            claim: None,
            seen_ports: Ranges::default(),
            tasks: 0,
            bytes: 0,
        }
    }

    fn add(&mut self, offer: Arc<Offer>, settings: &Settings, now: Timestamp) {
        self.left.add(&offer.resources);
        self.maintenance = self.maintenance.or(settings.maintenance(offer.unavailability, now));
        self.offers.push(offer);
    }

    /// The first of its offers, which tells of the agent.
    pub(crate) fn offer(&self) -> &Arc<Offer> {
        &self.offers[0]
    }

    /// The first of its offers with what no instance has taken of all of them.
    pub(crate) fn rest(&self) -> Arc<Offer> {
        if self.launched.is_empty() && self.offers.len() == 1 && self.hidden.is_empty() {
            return Arc::clone(self.offer());
        }
        Arc::new(Offer { resources: self.left.clone(), ..Offer::clone(self.offer()) })
    }

    /// Makes kept room unavailable.
    pub(super) fn hide(&mut self, amounts: &Quantities) {
        self.hidden.add(&take::take_up_to(&mut self.left, amounts));
        self.has_kept_room = true;
        self.sum_up();
    }

    /// Makes hidden room available again.
    pub(super) fn reveal(&mut self, amounts: &Quantities) {
        self.left.add(&take::take_up_to(&mut self.hidden, amounts));
        self.sum_up();
    }

    fn separate_reservations(&mut self, reservations: &Reservations) {
        let reservation = |resource: &Resource| {
            let id = resource.kind.reservation.as_ref()?.id.as_ref()?;
            reservations.get(id).map(|reservation| reservation.id.clone())
        };
        let reserved: Vec<(ReservationId, Resource)> =
            self.left.iter().filter_map(|resource| Some((reservation(resource)?, resource.clone()))).collect();
        if !reserved.is_empty() {
            self.left = self.left.iter().filter(|resource| reservation(resource).is_none()).cloned().collect();
        }
        for (id, resource) in reserved {
            self.reservations.entry(id).or_default().add_resource(resource);
        }
    }

    /// The reservations of which anything is offered.
    pub(crate) fn reservations(&self) -> impl Iterator<Item = &ReservationId> {
        self.reservations.keys()
    }

    /// What is offered of a reservation; none: nothing, such as while an instance uses it.
    pub(crate) fn reservation(&self, id: &ReservationId) -> Option<&Resources> {
        self.reservations.get(id)
    }

    /// Has a reservation be made or changed, if nothing else is done with the offers, and what is for everybody is enough.
    pub(crate) fn reserve(&mut self, claim: Claim) -> bool {
        let there = self.reservations.get(&claim.reservation.id).map(Resources::as_registered).unwrap_or_default();
        let can = self.is_untouched() && self.left.contains(&claim.info.needs().minus(&there));
        if can {
            self.claim = Some(claim);
        }
        can
    }

    /// Whether nothing is done with its offers yet.
    pub(crate) const fn is_untouched(&self) -> bool {
        self.launched.is_empty() && self.claim.is_none()
    }

    /// Whether a task that needs all of the agent could still start there.
    pub(crate) const fn is_whole(&self) -> bool {
        self.was_whole && self.is_untouched() && self.maintenance.is_none()
    }

    /// The agent as a placement strategy sees it.
    pub(crate) fn for_strategy(&self) -> Candidate {
        Candidate::new(&self.offer().agent_info, &self.left.quantities())
    }

    /// Takes a reservation, with its ports.
    pub(crate) fn take_reservation(&mut self, id: &ReservationId) -> Option<Resources> {
        self.reservations.remove(id)
    }

    /// The ports of an instance in a reservation that is offered here: those of the reservation. None: it does not have
    /// what the instance needs now.
    pub(crate) fn reservation_ports(&self, reservation: &Reservation, needs: &Needs) -> Option<Vec<Option<u16>>> {
        let own = self.reservations.get(&reservation.id)?.ports();
        ports::pick_again(&own, &reservation.placeholder.host_ports, &needs.ports, 0)
    }

    /// The reservation with the ports that an instance needs now. It keeps those that it has.
    pub(crate) fn with_ports(&self, reservation: &Reservation, needs: &Needs) -> Option<Reservation> {
        let own = self.reservations.get(&reservation.id).map(Resources::ports).unwrap_or_default();
        let free = self.shared.ports.union(&own);
        let ports = ports::pick_again(
            &free,
            &reservation.placeholder.host_ports,
            &needs.ports,
            ports::seed_of(reservation.id.as_str()),
        )?;
        Some(reservation.with_ports(&ports))
    }

    fn sum_up(&mut self) {
        self.shared = Amounts::default();
        self.reserved = Amounts::default();
        for resource in self.left.iter().filter(|resource| is_usable(resource)) {
            let side = if resource.kind.reservation.is_some() { &mut self.reserved } else { &mut self.shared };
            match (&resource.kind.name, &resource.value) {
                (ResourceName::Cpus, Value::Scalar(amount)) => side.cpus += *amount,
                (ResourceName::Mem, Value::Scalar(amount)) => side.mem += *amount,
                (ResourceName::Disk, Value::Scalar(amount)) => side.disk += *amount,
                (ResourceName::Gpus, Value::Scalar(amount)) => side.gpus += *amount,
                (ResourceName::Ports, Value::Ranges(ports)) => side.ports = side.ports.union(ports),
                _ => {}
            }
        }
        self.shared.port_count = self.shared.ports.count();
        self.reserved.port_count = self.reserved.ports.count();
    }

    fn sides(&self, accepted: Accepted) -> impl Iterator<Item = &Amounts> {
        let shared = accepted.shared.then_some(&self.shared);
        shared.into_iter().chain(accepted.reserved.then_some(&self.reserved))
    }

    fn free(&self, name: &ResourceName, accepted: Accepted) -> Scalar {
        self.sides(accepted).map(|side| side.scalar(name)).sum()
    }

    fn port_count(&self, accepted: Accepted) -> u64 {
        self.sides(accepted).map(|side| side.port_count).sum()
    }

    const fn has_offered(&self, accepted: Accepted) -> bool {
        accepted.shared && self.offered.shared || accepted.reserved && self.offered.reserved
    }

    /// The accepted ports that no instance took yet.
    pub(crate) fn free_ports(&self, accepted: Accepted) -> Ranges {
        self.sides(accepted).fold(Ranges::default(), |all, side| all.union(&side.ports))
    }

    fn has_fixed_ports(&self, needs: &Needs) -> bool {
        needs.fixed_ports.iter().all(|port| self.sides(needs.accepted).any(|side| ports::is_free(&side.ports, *port)))
    }

    pub(crate) fn measure(&self, measure: &Measure) -> u64 {
        match measure {
            Measure::Offers => self.offers.len() as u64,
            Measure::Offered(accepted) => self.has_offered(*accepted).into(),
            Measure::InService => self.maintenance.is_none().into(),
            Measure::WithoutGpus => (!self.has_gpus).into(),
            Measure::NoPilot => self.offer().agent_info.attributes.named(PILOT_ENDS).next().is_none().into(),
            Measure::Untouched => self.is_untouched().into(),
            Measure::Free(name, accepted) => self.free(name, *accepted).milli(),
            Measure::Ports(accepted) => self.port_count(*accepted),
        }
    }

    /// Whether so many more tasks can be launched with the others. What the next ones weigh is not known before they are
    /// made; half of what may be launched at once is left for them.
    pub(crate) const fn has_room_for(&self, tasks: usize) -> bool {
        self.tasks + tasks <= ACCEPT_TASKS_MAX && self.bytes <= ACCEPT_BYTES_MAX / 2
    }

    /// Whether it is offered for the role that is needed.
    pub(crate) fn is_for(&self, needs: &Needs) -> bool {
        self.offer().role.as_str() == needs.role
    }

    /// The condition that keeps an instance away from the agent.
    pub(crate) fn condition_against(&self, needs: &Needs) -> Option<&AgentCondition> {
        crate::run_spec::condition_against(&needs.images_and_users, &self.conditions)
    }

    /// Whether another instance fits, whatever constraints say.
    pub(crate) fn fits(&self, needs: &Needs) -> bool {
        self.is_for(needs)
            && self.maintenance.is_none()
            && self.condition_against(needs).is_none()
            && self.claim.is_none()
            && !(needs.avoids_gpus && self.has_gpus)
            && self.has_room_for(needs.tasks)
            && needs.amounts.iter().all(|(name, needed)| self.free(name, needs.accepted) >= *needed)
            && self.port_count(needs.accepted) >= needs.port_count
            && self.has_fixed_ports(needs)
    }

    /// Everything that is in the way of another instance, besides constraints.
    pub(crate) fn shortages(&self, needs: &Needs) -> Vec<Shortage> {
        let mut shortages = Vec::new();
        if !self.has_offered(needs.accepted) {
            shortages.push(Shortage::Role);
        }
        shortages.extend(self.maintenance.map(|from| Shortage::Maintenance { from }));
        shortages.extend(self.condition_against(needs).map(|condition| Shortage::Condition(condition.kind)));
        for (name, needed) in &needs.amounts {
            let free = self.free(name, needs.accepted);
            if free < *needed {
                shortages.push(Shortage::Amount { name: name.clone(), needed: *needed, free });
            }
        }
        let free = self.port_count(needs.accepted);
        if free < needs.port_count {
            shortages.push(Shortage::Ports { needed: needs.port_count, free });
        }
        shortages.extend(self.missing_ports(needs));
        if needs.avoids_gpus && self.has_gpus {
            shortages.push(Shortage::Scarce);
        }
        if needs.reservation && shortages.is_empty() {
            shortages.push(Shortage::Reservation);
        }
        shortages
    }

    /// The fixed ports that cannot be had, and whether the agent has them at all.
    fn missing_ports(&self, needs: &Needs) -> Vec<Shortage> {
        let is_free = |port: u16| self.sides(needs.accepted).any(|side| ports::is_free(&side.ports, port));
        let missing: Vec<u16> = needs.fixed_ports.iter().copied().filter(|port| !is_free(*port)).collect();
        if missing.is_empty() {
            return Vec::new();
        }
        let shortage = |port| {
            if ports::is_free(&self.seen_ports, port) {
                Shortage::PortTaken(port)
            } else {
                Shortage::NoSuchPort { port, ports: self.seen_ports.clone() }
            }
        };
        missing.into_iter().map(shortage).collect()
    }

    /// Ports for an instance.
    pub(crate) fn pick_ports(&self, needs: &Needs, seed: u64) -> Option<Vec<Option<u16>>> {
        ports::pick(&self.free_ports(needs.accepted), &needs.ports, seed)
    }

    /// Takes these out, of what is reserved first: others may use the rest. None: they are not there, and nothing is
    /// taken.
    pub(crate) fn take(&mut self, amounts: &AppResources, ports: &[u16], accepted: Accepted) -> Option<Resources> {
        let taken = take::take(&mut self.left, amounts, ports, accepted)?;
        self.sum_up();
        Some(taken)
    }

    /// An instance was put on it.
    pub(crate) fn launch(&mut self, instance: NewInstance) {
        self.tasks += instance.tasks.len();
        self.bytes += instance.tasks.iter().map(Weigh::weight).sum::<usize>();
        self.launched.push(instance);
    }
}

impl Amounts {
    fn scalar(&self, name: &ResourceName) -> Scalar {
        match name {
            ResourceName::Cpus => self.cpus,
            ResourceName::Mem => self.mem,
            ResourceName::Disk => self.disk,
            ResourceName::Gpus => self.gpus,
            ResourceName::Ports | ResourceName::Custom(_) => Scalar::ZERO,
        }
    }

    fn is_empty(&self) -> bool {
        self.cpus == Scalar::ZERO && self.mem == Scalar::ZERO && self.disk == Scalar::ZERO && self.port_count == 0
    }
}

/// Services need what stays theirs, and volumes are for whoever made them.
pub(crate) fn is_usable(resource: &Resource) -> bool {
    !resource.kind.revocable && resource.kind.volume.is_none()
}
