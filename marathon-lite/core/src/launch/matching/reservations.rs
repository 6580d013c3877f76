//! Places resident instances on their reservations. If an app has too few reservations, the master is asked for more,
//! and offers them next.

use super::{MatchInput, Placing, ranking::Ranking, seed};
use crate::{
    app::PathId,
    instances::Instance,
    launch::{
        LaunchQueue,
        explain::unused_offers::record,
        offers::{batch::Batch, kept::OwnRoom, offered_resources::OfferedResources},
        queue::{instance_counts::InstanceCounts, match_state::MatchState},
        tasks::{self, LaunchContext},
    },
    reservations::{Claim, Reservation, Status, names, port_ranges},
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{ReservationId, Role, TaskId};
use std::{collections::BTreeSet, sync::Arc};

/// An app or pod whose instances have data.
struct Resident<'a> {
    spec: &'a RunSpec,
    role: &'a Role,
    framework: &'a str,
    state: &'a MatchState,
}

impl LaunchQueue {
    /// Puts as many instances of an app with data on the candidates as it wants and can.
    pub(crate) fn place_resident(
        &mut self,
        id: &PathId,
        batch: &mut Batch,
        room: &mut OwnRoom,
        input: &MatchInput<'_>,
        next_id: &mut dyn FnMut(&PathId) -> TaskId,
    ) {
        let (Some(item), Some(state)) = (self.items.get(id), self.states.get_mut(id)) else { return };
        let Ok(role) = Role::new(&self.settings.role) else { return };
        if item.delayed_until.is_some() || batch.candidates().is_empty() {
            return;
        }
        let mut item = Arc::clone(item);
        let mut blocked =
            tasks::blocked(&item.spec, input.secrets).or_else(|| input.reservations.blocked(id).map(str::to_owned));
        let none = OrdMap::new();
        let instances = input.instances.get(id).unwrap_or(&none);
        let mut placing = Placing::new(InstanceCounts::updated(None, &item.spec, input));
        let context = LaunchContext { now: input.now, settings: &self.settings, secrets: input.secrets };
        let resident = Resident { spec: &item.spec, role: &role, framework: &self.settings.framework_name, state };
        let mut missing = item.count;
        let mut others = Vec::new();
        let usable = vacant(input, id, instances).into_iter().filter(|volume| (input.may_use)(&item.spec, volume));
        for reservation in usable {
            let index = batch
                .candidate_of(&reservation.id)
                .filter(|index| resident.can_use(reservation, &batch.candidates()[*index]));
            // An agent that returns makes its offer before a list has its notes.
            let is_listed = !input.reservations.awaits_notes || reservation.presence.is_reachable();
            let Some(index) = index.filter(|_| missing > 0 && blocked.is_none() && is_listed) else {
                others.push(reservation);
                continue;
            };
            let launch = |candidate: &mut OfferedResources| {
                tasks::launch(&item.spec, &state.needs, candidate, Some(reservation), next_id(id), &context)
            };
            match placing.launch(batch, index, launch) {
                Ok(()) => missing -= 1,
                Err(error) => blocked = Some(error.to_string()),
            }
        }
        // Those that are not offered are waited for, and as many as are needed changed if the app needs more or less now.
        let must_wait = blocked.is_some() || input.reservations.awaits_agents;
        let unreserved = if must_wait { 0 } else { (missing as usize).saturating_sub(others.len()) };
        resident.change(&others, missing, batch, &mut placing);
        let mut ranking = Ranking::new(batch, &state.needs, &placing.tally, || seed(&item, input.now));
        for _ in 0..unreserved {
            let Some(rank) = ranking.best(batch, &state.needs, &placing.tally) else { break };
            let index = ranking.prefer_kept(rank, room, batch, &state.needs, &placing.tally).unwrap_or(rank.candidate);
            let Some(reservation) =
                batch.change(index, |candidate| resident.reserve_new(next_id(id), candidate, input))
            else {
                break;
            };
            placing.tally.launched(&reservation.placeholder);
        }
        if !placing.used.is_empty() {
            state.searches(input.now);
        }
        if missing > 0 {
            record(Arc::make_mut(&mut item), missing, blocked, state, &placing, batch, input.now);
            self.items.insert(id.clone(), item);
        } else {
            self.remove(id);
        }
    }
}

impl Resident<'_> {
    fn claim(&self, reservation: &Reservation) -> Claim {
        reservation.claim(self.spec, self.role)
    }

    /// Whether an instance can use a reservation as it is offered here.
    fn can_use(&self, reservation: &Reservation, candidate: &OfferedResources) -> bool {
        candidate.claim.is_none()
            && candidate.condition_against(&self.state.needs).is_none()
            && candidate.has_room_for(self.state.needs.tasks)
            && candidate
                .reservation(&reservation.id)
                .is_some_and(|offered| *offered == self.claim(reservation).info.makes())
            && candidate.reservation_ports(reservation, &self.state.needs).is_some()
    }

    /// Changes `count` vacant reservations to the app's present needs.
    fn change(&self, reservations: &[&Reservation], count: u32, batch: &mut Batch, placing: &mut Placing) {
        let mut changing = 0;
        for reservation in reservations {
            placing.tally.launched(&reservation.placeholder);
            if changing == count {
                break;
            }
            if let Some(index) = batch.candidate_of(&reservation.id)
                && let Some(changed) = self.with_ports(reservation, &batch.candidates()[index])
            {
                let claim = self.claim(&changed);
                // The master may still hold ports that are not stored. The claim stores them again.
                let has_other_ports = changed.placeholder.host_ports != reservation.placeholder.host_ports;
                let is_other = has_other_ports
                    || batch.candidates()[index].reservation(&reservation.id) != Some(&claim.info.makes());
                changing += u32::from(is_other && batch.change(index, |candidate| candidate.reserve(claim)));
            }
        }
    }

    /// The reservation with the ports that it needs now. A pod frees its reservation container by container, so ports
    /// that are not offered yet are still its own.
    fn with_ports(&self, reservation: &Reservation, candidate: &OfferedResources) -> Option<Reservation> {
        let is_partial = candidate.reservation(&reservation.id)?.ports().count()
            < port_ranges(&reservation.placeholder.host_ports).count();
        if is_partial && self.spec.is_pod() {
            Some(reservation.clone())
        } else {
            candidate.with_ports(reservation, &self.state.needs)
        }
    }

    /// Claims a new reservation in a candidate. Returns none if there is no room for it.
    fn reserve_new(&self, id: TaskId, candidate: &mut OfferedResources, input: &MatchInput<'_>) -> Option<Reservation> {
        let id = names::marked(&id, self.framework)?;
        let reservation = Reservation::new(tasks::instance(self.spec, candidate, id, input.now))?;
        candidate
            .with_ports(&reservation, &self.state.needs)
            .filter(|reservation| candidate.reserve(self.claim(reservation)))
    }
}

/// The reservations of an app that no instance uses.
pub(crate) fn vacant<'a>(
    input: &MatchInput<'a>,
    id: &PathId,
    instances: &OrdMap<TaskId, Arc<Instance>>,
) -> Vec<&'a Reservation> {
    let taken: BTreeSet<&ReservationId> =
        instances.values().filter_map(|instance| instance.reservation.as_ref()).collect();
    input.reservations.having(id, Status::Attached).filter(|reservation| !taken.contains(&reservation.id)).collect()
}
