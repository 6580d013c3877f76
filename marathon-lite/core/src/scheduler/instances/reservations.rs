//! Requests, keeps and releases the reservations of resident instances.

use crate::{
    app::PathId,
    instances::{Condition, Instance, write_instance},
    reservations::{Claim, Reservation, ReservationOutcome},
    run_spec::RunSpec,
    scheduler::{
        Body, Marathon,
        stored::{Changes, Key},
    },
};
use proto_types::{AgentId, OfferId, ReservationId, Role, TaskState};
use std::time::Duration;

/// Between questions about reservations that no instance uses. They cost the master nothing.
pub(crate) const ASKED_EVERY: Duration = Duration::from_secs(60);
/// What no reservation could be made of is offered again after this.
const REFUSED_FOR: Duration = Duration::from_secs(5);
/// The master rescinds no offer for a claim that changes nothing. They come again after this, with the rest of the
/// reservation.
const UNCHANGED_FOR: Duration = Duration::from_millis(100);

impl Marathon {
    /// Has the master make or change a reservation. It is stored before, so that no leader after this one makes
    /// another. Others get the offers only if the master refuses.
    pub(crate) fn claim(&mut self, claim: Claim, offers: Vec<OfferId>) {
        let Claim { reservation, info } = claim;
        let agent = reservation.agent().clone();
        self.reservations.hold(&reservation.id, offers);
        // One that is changed may have other ports.
        if self.reservations.get(&reservation.id) != Some(&reservation) {
            self.put_reservation(reservation);
        }
        self.outbox.push(Body::Reserve(agent, Box::new(info)));
    }

    /// The master's answers may come in another order than they were asked for, and to a question that was asked twice.
    pub(crate) fn on_reservation(&mut self, agent: AgentId, id: ReservationId, outcome: ReservationOutcome) {
        let offers = self.reservations.release(&id);
        if !offers.is_empty() {
            self.outbox.push(Body::Decline(
                offers,
                if outcome == ReservationOutcome::Made { UNCHANGED_FOR } else { REFUSED_FOR },
            ));
        }
        let reservation = self.reservations.get(&id).cloned();
        match (outcome, reservation) {
            (ReservationOutcome::Made, Some(reservation)) if !reservation.is_given_up() => {
                if !reservation.is_made() {
                    self.put_reservation(reservation.made(self.wall()));
                }
            }
            // Nobody wants it any more.
            (ReservationOutcome::Made, _) => self.outbox.push(Body::Unreserve(agent, id)),
            (ReservationOutcome::Gone, Some(reservation)) => self.forget_reservation(&reservation),
            (ReservationOutcome::Refused(_), Some(reservation))
                if !reservation.is_made() && !reservation.is_given_up() =>
            {
                self.not_made(&reservation)
            }
            // What is there and cannot be changed or given back now is asked about again later.
            (ReservationOutcome::Gone | ReservationOutcome::Refused(_), _) => {}
        }
    }

    /// The master refused to make it, or has made it before and cannot say so now.
    fn not_made(&mut self, reservation: &Reservation) {
        if !self.is_vacant(reservation) {
            return self.put_reservation(reservation.made(self.wall()));
        }
        self.give_up_reservation(&reservation.id);
        self.outbox.push(Body::Unreserve(reservation.agent().clone(), reservation.id.clone()));
        if let Some(spec) = RunSpec::find(&self.view.root, &reservation.placeholder.app) {
            let (app, version) = (&reservation.placeholder.app, spec.config_version());
            self.queue.failed(app, version, spec.backoff(), Duration::ZERO, self.wall());
        }
    }

    /// An instance uses it now, so the master has made it, whether it has said so or not.
    pub(crate) fn mark_reservation_used(&mut self, instance: &Instance) {
        if let Some(reservation) = self.reservation_of(instance).filter(|reservation| !reservation.is_made()) {
            let reservation = reservation.made(self.wall());
            self.put_reservation(reservation);
        }
    }

    /// An instance is no more. The next one uses its reservation, unless that was given up with it.
    pub(crate) fn on_reservation_vacated(&mut self, instance: &Instance) {
        let Some(reservation) = self.reservation_of(instance).cloned() else { return };
        // Whether its agent is gone with it the master knows.
        let lost = matches!(instance.condition, Condition::Task(TaskState::Gone | TaskState::GoneByOperator));
        if reservation.is_given_up() || lost {
            self.ask_about(&reservation);
        }
    }

    /// The reservation goes with its data once no instance uses it.
    pub(crate) fn give_up_reservation(&mut self, id: &ReservationId) {
        if let Some(reservation) = self.reservations.get(id).filter(|reservation| !reservation.is_given_up()) {
            let reservation = reservation.given_up();
            self.put_reservation(reservation);
        }
    }

    /// The app is no more.
    pub(crate) fn give_up_reservations(&mut self, app: &PathId) {
        let reservations: Vec<Reservation> =
            self.reservations.of_app(app).filter(|reservation| !reservation.is_given_up()).cloned().collect();
        for reservation in reservations {
            self.give_up_reservation(&reservation.id);
            // Refused while an instance uses it, and asked again when that is over.
            self.outbox.push(Body::Unreserve(reservation.agent().clone(), reservation.id));
        }
    }

    /// A new app or pod begins without the data of an earlier one that had its name.
    pub(crate) fn give_up_reservations_of_others(&mut self, changes: &Changes) {
        let apps = changes.apps.iter().filter(|change| change.before.is_none()).map(|change| &change.id);
        let pods = changes.pods.iter().filter(|change| change.before.is_none()).map(|change| &change.id);
        apps.chain(pods).for_each(|id| self.give_up_reservations(id));
    }

    /// Asks again about all reservations that no instance uses: a leader before may not have come to it, and an agent
    /// may be gone.
    pub(crate) fn check_reservations(&mut self) {
        self.reservations_checked = self.now.monotonic;
        let vacant: Vec<Reservation> =
            self.reservations.iter().filter(|reservation| self.is_vacant(reservation)).cloned().collect();
        for reservation in &vacant {
            self.ask_about(reservation);
        }
    }

    /// Whether the data of an instance is given up, so that nobody waits for it.
    pub(crate) fn is_wiped(&self, instance: &Instance) -> bool {
        self.reservation_of(instance).is_some_and(Reservation::is_given_up)
    }

    fn reservation_of(&self, instance: &Instance) -> Option<&Reservation> {
        self.reservations.get(instance.reservation.as_ref()?)
    }

    fn is_vacant(&self, reservation: &Reservation) -> bool {
        !self.instances.occupy(&reservation.id)
    }

    /// Has the master keep a reservation or take it back, as it is to be.
    fn ask_about(&mut self, reservation: &Reservation) {
        let agent = reservation.agent().clone();
        let spec = RunSpec::find(&self.view.root, &reservation.placeholder.app);
        // A deletion may be taken back until its deployment is over.
        let is_deleted = spec.is_none() && !self.view.locks.contains_key(&reservation.placeholder.app);
        if reservation.is_given_up() || is_deleted {
            self.give_up_reservation(&reservation.id);
            return self.outbox.push(Body::Unreserve(agent, reservation.id.clone()));
        }
        // An app that went back to a version without volumes may come forward again.
        let Some(spec) = spec.filter(RunSpec::is_resident) else { return };
        let Ok(role) = Role::new(&self.config.launch.role) else { return };
        self.outbox.push(Body::Reserve(agent, Box::new(reservation.claim(&spec, &role).info)));
    }

    fn put_reservation(&mut self, reservation: Reservation) {
        self.outbox.put(&key(&reservation), write_instance(&reservation.placeholder));
        self.reservations.put(reservation);
    }

    fn forget_reservation(&mut self, reservation: &Reservation) {
        self.outbox.remove(&key(reservation));
        self.reservations.remove(reservation);
        self.queue.reservation_gone(&reservation.placeholder.app);
        self.dirty.insert(reservation.placeholder.app.clone());
    }
}

fn key(reservation: &Reservation) -> Key {
    Key::Reservation(reservation.placeholder.id.clone())
}
