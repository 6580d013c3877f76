//! Beginning an element: its tasks take their seats, and what is stored says so before the master hears of it.

use crate::{
    Batch, Element, ElementId, Job, Phase, Rank, attempts,
    placing::Demand,
    round::Round,
    shares,
    tasks::{Attempt, Seat},
};
use proto_types::{Resource, Resources, weight::Weigh};

/// The nodes of an element whose tasks start together or not at all, by their numbers in the round.
pub(crate) struct Gang(pub(crate) Vec<usize>);

impl Batch {
    /// Begins an element at these places.
    pub(crate) fn launch(
        &mut self,
        round: &mut Round,
        job: &Job,
        id: ElementId,
        demand: &Demand<'_>,
        places: &[(usize, u32)],
        ends_ms: u64,
    ) {
        let mut seats = Vec::new();
        let mut at = Vec::new();
        for (node, (index, tasks)) in (0_u32..).zip(places) {
            let taken = take_seats(round, (*index, *tasks), node, job, demand);
            at.extend(taken.iter().map(|_| *index));
            seats.extend(taken);
            if let Some(kept) = &mut round.reservation {
                kept.use_up(&round.nodes[*index].agent, &demand.amounts_of(*tasks), ends_ms);
            }
        }
        let before = self.element(id);
        let (number, failures) = before.map_or((1, 0), |before| (before.attempt + 1, before.failures));
        let key = if job.spec.is_led() { (self.config.key)() } else { String::new() };
        let attempt = Attempt { job, element: id, number, seats: &seats, key: &key };
        for (task, index) in attempt.tasks().zip(&at) {
            round.nodes[*index].weight += task.weight();
            round.nodes[*index].launched.push(task);
        }
        if job.spec.tasks() > 1 || job.spec.exclusive {
            places.iter().for_each(|(index, _)| round.nodes[*index].is_taken = true);
            round.gangs.push(Gang(places.iter().map(|(index, _)| *index).collect()));
        }
        let ranks = seats.iter().zip(&at).map(|(seat, index)| Rank {
            agent: round.nodes[*index].agent.to_string(),
            host: seat.host.clone(),
            slots: seat.slots,
        });
        let element = Element {
            attempt: number,
            failures,
            phase: Phase::Active { ending: None },
            ranks: ranks.collect(),
            begun_ms: self.now.wall.0,
            running_ms: None,
            end: None,
            previous_failure: before.filter(|before| before.failures > 0).and_then(|before| before.end.clone()),
        };
        let cost = shares::cost(&demand.each) * f64::from(demand.tasks);
        self.shares.begin(&job.user, cost);
        self.attempts.insert(id, attempts::Attempt::new(seats.len(), cost));
        self.put_element(id, element);
        // The round goes on with the jobs that may begin now.
        self.file(id.job);
    }
}

/// Takes what tasks need out of what a node has: a seat for each, or one for all that are started by another task.
fn take_seats(round: &mut Round, (index, tasks): (usize, u32), node: u32, job: &Job, demand: &Demand<'_>) -> Vec<Seat> {
    let place = &mut round.nodes[index];
    let mut seats: Vec<Seat> = Vec::new();
    for _ in 0..tasks {
        // It fits, as was found out just before.
        let taken = place.packing.take(&demand.each).unwrap_or_else(|| demand.each.clone());
        match seats.first_mut().filter(|_| job.spec.is_led()) {
            Some(seat) => {
                seat.slots += 1;
                seat.resources.add(&taken);
            }
            None => {
                let host = place.info.hostname.clone();
                seats.push(Seat { node, host, slots: 1, resources: taken, port: None });
            }
        }
    }
    if let Some(first) = seats.first_mut() {
        if demand.needs_port
            && let Some((port, taken)) = place.packing.take_port()
        {
            first.port = Some(port);
            first.resources.add(&taken);
        }
        if demand.exclusive {
            let rest = amounts(place.packing.left());
            first.resources.add(&place.packing.take(&rest).unwrap_or_default());
        }
    }
    round.free[index] = place.packing.left().quantities();
    seats
}

/// All amounts among resources, of whatever reservation.
fn amounts(resources: &Resources) -> Resources {
    let quantities = resources.quantities();
    quantities.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect()
}
