//! Records which release has last started on each persistent volume, and keeps older ones away from it.

use crate::{
    app::Timestamp,
    instances::{Condition, Instance, Transition},
    release::release_for_volume,
    reservations::{Reservation, Status},
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};
use proto_types::TaskState;

impl View {
    /// The release that starts on a volume outside a rollout. None: only the newest one can.
    pub(crate) fn release_on(&self, spec: &RunSpec, volume: Option<&Reservation>) -> Option<Timestamp> {
        let working = self.fallback(spec)?.config_version();
        Some(release_for_volume(working, volume.and_then(|volume| volume.last_release)))
    }

    /// Whether an instance of a queued definition may start on this volume.
    pub(crate) fn may_use(&self, queued: &RunSpec, volume: &Reservation) -> bool {
        let Some(spec) = RunSpec::find(&self.root, queued.id()) else { return true };
        let is_rolled_out = self.releases_of(queued).is_some_and(|releases| releases.may_roll_out());
        is_rolled_out || self.release_on(&spec, Some(volume)).is_none_or(|release| release == queued.config_version())
    }
}

impl Marathon {
    /// A program that has started may have converted the data. While an instance may still start, it occupies the volume.
    pub(crate) fn note_start_on_volume(&mut self, transition: &Transition) {
        let Some(instance) = transition.after.as_ref().or(transition.before.as_ref()) else { return };
        let is_noted = transition.before.as_ref().is_some_and(|before| before.has_started());
        let may_have_started = instance.has_started() || (transition.is_gone() && !has_failed_to_start(instance));
        if may_have_started && !is_noted {
            self.note_release_on_volume(instance);
        }
    }

    pub(crate) fn note_release_on_volume(&mut self, instance: &Instance) {
        let volume = instance.reservation.as_ref().and_then(|id| self.reservations.get(id));
        let Some(volume) = volume.filter(|volume| *volume.app() == instance.app) else { return };
        if volume.last_release != Some(instance.config_version) {
            self.put_reservation(Reservation { last_release: Some(instance.config_version), ..volume.clone() });
            self.store_releases(&instance.app);
        }
    }

    /// A user who deploys an older release accepts that it starts on newer data.
    pub(super) fn accept_data(&mut self, spec: &RunSpec) {
        let release = Some(spec.config_version());
        let volumes = self.reservations.clone();
        for volume in volumes.of_app(spec.id()).filter(|volume| volume.last_release > release) {
            self.put_reservation(Reservation { last_release: release, ..volume.clone() });
        }
    }

    /// The releases that the volumes without an instance need, and whether their agents can be reached.
    fn vacant_volumes(&self, spec: &RunSpec) -> Vec<(Timestamp, bool)> {
        let attached = self.reservations.having(spec.id(), Status::Attached);
        let vacant = attached.filter(|volume| !self.instances.occupy(&volume.id));
        vacant
            .filter_map(|volume| Some((self.view.release_on(spec, Some(volume))?, volume.presence.is_reachable())))
            .collect()
    }

    /// How many instances of the working release a rollout can put back on their volumes.
    pub(crate) fn volumes_for(&self, spec: &RunSpec, working: &RunSpec) -> u32 {
        if !working.is_resident() {
            return u32::MAX;
        }
        self.vacant_volumes(spec).iter().filter(|(release, _)| *release == working.config_version()).count() as u32
    }

    /// What to queue for `missing` instances outside a rollout. The queue takes one release at a time, so the working
    /// one goes first unless its volumes are out of reach.
    pub(crate) fn next_for_volumes(&self, spec: &RunSpec, working: &RunSpec, missing: u32) -> (RunSpec, u32) {
        let (own, newer): (Vec<_>, Vec<_>) =
            self.vacant_volumes(spec).into_iter().partition(|(release, _)| *release == working.config_version());
        let of_working = missing.saturating_sub(newer.len() as u32).max(missing.min(own.len() as u32));
        let can_start = of_working as usize > own.len() || (of_working > 0 && own.iter().any(|(_, is_near)| *is_near));
        let next = newer.iter().max_by_key(|(_, is_reachable)| *is_reachable).filter(|_| !can_start);
        let Some((release, next)) =
            next.and_then(|(release, _)| Some((release, self.view.release(spec.id(), *release)?)))
        else {
            return (working.clone(), of_working);
        };
        let count = newer.iter().filter(|(other, _)| other == release).count() as u32;
        (next, count.min(missing))
    }
}

/// Whether its agent has reported its end, and no start before that.
fn has_failed_to_start(instance: &Instance) -> bool {
    use TaskState::{Dropped, Error, Failed, Killed};
    matches!(instance.condition, Condition::Task(Failed | Killed | Dropped | Error))
}
