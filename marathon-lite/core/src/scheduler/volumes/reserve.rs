//! Stores reservations, and has the master make, change and release them.

use crate::{
    instances::{Condition, Instance},
    reservations::{Claim, Presence, Reservation, ReservationOutcome, Status, stored},
    run_spec::RunSpec,
    scheduler::{Body, Marathon, stored::Key},
};
use proto_types::{AgentId, OfferId, ReservationId, Role, TaskState};
use std::{sync::Arc, time::Duration};

/// What no reservation could be made of is offered again after this.
pub(super) const REFUSED_FOR: Duration = Duration::from_secs(5);
/// The master rescinds no offer for a claim that changes nothing. They come again after this, with the rest of the
/// reservation.
pub(super) const UNCHANGED_FOR: Duration = Duration::from_millis(100);

impl Marathon {
    /// Has the master make or change a reservation. It is stored before, so that no leader after this one makes
    /// another. Others get the offers only if the master refuses.
    pub(crate) fn claim(&mut self, Claim { reservation, info }: Claim, offers: Vec<OfferId>) {
        self.volumes.held.entry(reservation.id.clone()).or_default().extend(offers);
        self.volumes.request_list().claims.insert(reservation.id.clone(), info);
        self.put_reservation(reservation);
    }

    /// Drops a claim that was not sent yet, and with it a new reservation.
    pub(super) fn drop_claim(&mut self, id: &ReservationId, refuse: Duration) {
        if self.volumes.cancel_claim(id) {
            self.decline_held(id, refuse);
            if let Some(new) = self.reservations.get(id).filter(|one| !one.is_made()).cloned() {
                self.forget_reservation(&new);
            }
        }
    }

    fn decline_held(&mut self, id: &ReservationId, refuse: Duration) {
        self.outbox.extend(self.volumes.held.remove(id).map(|offers| Body::Decline(offers, refuse)));
    }

    /// The master's answers may come in another order than they were asked for, and to a question that was asked twice.
    pub(crate) fn on_reservation(&mut self, agent: AgentId, id: ReservationId, outcome: &ReservationOutcome) {
        let is_made = *outcome == ReservationOutcome::Made;
        self.decline_held(&id, if is_made { UNCHANGED_FOR } else { REFUSED_FOR });
        self.answer_creation(&id, outcome);
        let Some(reservation) = self.reservations.get(&id).filter(|one| *one.agent() == agent).cloned() else { return };
        match outcome {
            ReservationOutcome::Made if reservation.status == Status::Removing => {
                self.outbox.push(Body::Unreserve(agent, id));
            }
            ReservationOutcome::Made => {
                self.put_reservation(Reservation { presence: Presence::Reserved, ..reservation.made(self.wall()) });
            }
            _ if !reservation.is_made() => self.not_made(&reservation),
            ReservationOutcome::Gone if reservation.presence == Presence::Reserved => {
                self.volumes.request_list();
            }
            // It is asked about again later.
            ReservationOutcome::Gone | ReservationOutcome::Refused(_) | ReservationOutcome::Busy(_) => {}
        }
    }

    /// If the master has made it after all, it may have data. So it is not released, and a later list finds it.
    fn not_made(&mut self, reservation: &Reservation) {
        self.forget_reservation(reservation);
        if reservation.status == Status::Attached
            && let Some(spec) = RunSpec::find(&self.view.root, reservation.app())
        {
            self.queue.failed(reservation.app(), spec.config_version(), spec.backoff(), Duration::ZERO, self.wall());
        }
    }

    /// An instance uses it now, so the master has made it, whether it has said so or not.
    pub(crate) fn mark_reservation_used(&mut self, instance: &Instance) {
        let Some(reservation) = self.reservation_of(instance) else { return };
        // Only an offer tells where the agent of a found volume is, and constraints need that.
        let mut used = reservation.made(self.wall()).with_placeholder(|one| {
            one.attributes = Arc::clone(&instance.attributes);
            one.region = instance.region.clone();
            one.zone = instance.zone.clone();
        });
        for (slot, path) in used.slots.iter_mut().zip(&instance.volumes).filter(|(_, path)| !path.is_empty()) {
            slot.path.clone_from(path);
        }
        used.last_instance = Some(instance.id.clone());
        self.put_reservation(Reservation { is_reduced: false, presence: Presence::Reserved, ..used });
    }

    /// An instance is no more. The next one uses its reservation, if that is still attached.
    pub(crate) fn on_reservation_vacated(&mut self, instance: &Instance) {
        let Some(reservation) = self.reservation_of(instance).cloned() else { return };
        let is_lost = matches!(instance.condition, Condition::Task(TaskState::Gone | TaskState::GoneByOperator));
        if reservation.status != Status::Attached || is_lost {
            self.volumes.unsettled.insert(reservation.id.clone());
            self.volumes.request_list();
        }
        self.dirty.insert(reservation.app().clone());
    }

    /// The reservation goes with its data once no instance uses it.
    pub(crate) fn give_up_reservation(&mut self, id: &ReservationId) {
        if let Some(reservation) = self.reservations.get(id) {
            self.change_reservation(reservation.with_status(Status::Removing, self.wall()));
        }
    }

    /// Whether the app no longer needs the data of an instance, so that nobody waits for it.
    pub(crate) fn is_wiped(&self, instance: &Instance) -> bool {
        self.reservation_of(instance).is_some_and(|one| one.status != Status::Attached)
    }

    fn reservation_of(&self, instance: &Instance) -> Option<&Reservation> {
        self.reservations.get(instance.reservation.as_ref()?)
    }

    /// Has the master set aside what a reservation needs now. CPUs and memory for a launch are claimed from offers.
    pub(super) fn settle(&mut self, id: &ReservationId) {
        let (Some(one), Ok(role)) = (self.reservations.get(id).cloned(), Role::new(&self.config.launch.role)) else {
            return;
        };
        let agent = one.agent().clone();
        let is_reserved = one.presence == Presence::Reserved;
        if one.status == Status::Removing && one.presence == Presence::Gone {
            return self.outbox.push(Body::Unreserve(agent, id.clone()));
        }
        // Reserving a missing volume would create an empty one.
        if one.is_made() && !one.presence.is_reachable() || self.volumes.held.contains_key(id) {
            return;
        }
        let info = match one.status {
            Status::Attached if is_reserved => return,
            _ if self.instances.occupy(id) => {
                let user = self.instances.on_agent(&agent).find(|user| user.reservation.as_ref() == Some(id));
                let Some(spec) = user.filter(|_| !is_reserved).and_then(|user| self.spec_of(user)) else { return };
                one.claim(&spec, &role).info
            }
            Status::Removing if is_reserved => return self.outbox.push(Body::Unreserve(agent, id.clone())),
            _ if is_reserved => one.reduced(&role),
            _ => {
                // Others may have taken its ports.
                let one = Reservation { is_reduced: true, ..one.with_ports(&[]) };
                self.put_reservation(one.clone());
                one.reduced(&role)
            }
        };
        self.outbox.push(Body::Reserve(agent, Box::new(info)));
    }

    /// Stores a change that matters to the master or to waiting instances.
    pub(super) fn change_reservation(&mut self, reservation: Reservation) {
        let id = reservation.id.clone();
        let before = self.reservations.get(&id).map(|one| one.app().clone());
        for app in before.into_iter().chain([reservation.app().clone()]) {
            self.queue.unblock(&app);
            self.dirty.insert(app);
        }
        self.put_reservation(reservation);
        self.drop_claim(&id, UNCHANGED_FOR);
        self.volumes.unsettled.insert(id);
        self.volumes.request_list();
    }

    pub(crate) fn put_reservation(&mut self, mut reservation: Reservation) {
        if let Some(spec) = RunSpec::find(&self.view.root, reservation.app()).filter(RunSpec::is_resident) {
            let defined = spec.persistent_volumes().into_iter().map(|(path, _)| path);
            reservation.is_rearranged = reservation.mounts(&spec).into_iter().ne(defined);
        }
        let before = self.reservations.get(&reservation.id);
        if before == Some(&reservation) {
            return;
        }
        if let Some(earlier) = before.map(key).filter(|earlier| *earlier != key(&reservation)) {
            self.outbox.remove(&earlier);
        }
        let bytes = stored::write(&reservation);
        if before.is_none_or(|before| stored::write(before) != bytes) {
            self.outbox.put(&key(&reservation), bytes);
        }
        self.reservations.put(reservation);
    }

    pub(super) fn forget_reservation(&mut self, reservation: &Reservation) {
        self.outbox.remove(&key(reservation));
        self.reservations.remove(&reservation.id);
        self.queue.unblock(reservation.app());
        self.dirty.insert(reservation.app().clone());
    }
}

/// Earlier releases would remove or use kept data, so it has a key that they ignore.
fn key(reservation: &Reservation) -> Key {
    let id = reservation.placeholder.id.clone();
    match reservation.status {
        // They number volumes as the definition does, so they would swap these, or remove the unmounted ones.
        Status::Attached | Status::Spare if reservation.is_rearranged => Key::KeptReservation(id),
        Status::Attached | Status::Spare | Status::Removing => Key::Reservation(id),
        Status::Kept | Status::Detached | Status::Found => Key::KeptReservation(id),
    }
}
