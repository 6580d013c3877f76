//! Chooses the existing volumes that an app gets without a command.

use super::{Reservation, Reservations, Status};
use crate::{
    app::{PathId, Timestamp},
    group::Root,
    run_spec::RunSpec,
};
use std::cmp::Reverse;

impl Reservations {
    /// The reservations that an app with `wanted` instances gets in addition, already attached.
    pub(crate) fn next_attached(&self, spec: &RunSpec, wanted: usize, now: Timestamp) -> Vec<Reservation> {
        let app = spec.id();
        if self.is_ambiguous(app, wanted) {
            return Vec::new();
        }
        let attached = self.having(app, Status::Attached).filter(|one| one.is_made()).count();
        let mut unused = self.unused(app);
        unused.retain(|one| one.min_instances <= wanted && !one.has_unclear_paths(spec));
        unused.truncate(wanted.saturating_sub(attached));
        unused.into_iter().map(|one| one.with_status(Status::Attached, now)).collect()
    }

    /// The reservations that an app can get without a command, in the order in which it gets them.
    fn unused(&self, app: &PathId) -> Vec<&Reservation> {
        let is_unused = |one: &&Reservation| matches!(one.status, Status::Spare | Status::Kept | Status::Found);
        let mut unused: Vec<&Reservation> = self.of_app(app).filter(is_unused).collect();
        unused.sort_by_key(|one| (Reverse(one.used_until), !one.presence.is_reachable(), one.made_at()));
        unused
    }

    /// The unused reservations with older data than `detached`, changed so that none of them takes its place.
    pub(crate) fn held_back_for(&self, detached: &Reservation) -> Vec<Reservation> {
        let is_older = |one: &Reservation| match detached.status {
            Status::Attached => true,
            Status::Spare | Status::Kept => one.used_until < detached.used_until,
            Status::Detached | Status::Found | Status::Removing => false,
        };
        let attached = self.having(detached.app(), Status::Attached).count();
        let places = self.unused(detached.app()).into_iter().zip(attached + 1..);
        let older = places.filter(|(one, _)| one.status != Status::Found && is_older(one));
        older.map(|(one, place)| Reservation { min_instances: one.min_instances.max(place), ..one.clone() }).collect()
    }

    /// Whether volumes were found, and the app cannot use all that it has now.
    pub(crate) fn is_ambiguous(&self, app: &PathId, wanted: usize) -> bool {
        let counts = |one: &&Reservation| one.is_made() && !matches!(one.status, Status::Detached | Status::Removing);
        self.having(app, Status::Found).next().is_some() && self.of_app(app).filter(counts).count() > wanted.max(1)
    }

    /// The reservations of a removed app that go to an earlier id, because the same change creates that id again. The
    /// author of such a change may deploy both.
    pub(crate) fn renamed_back(&self, app: &PathId, before: &Root, after: &Root) -> Vec<Reservation> {
        let is_new = |id: &&PathId| after.has(id) && !before.has(id);
        let owned = self.of_app(app).filter(|one| one.status.is_owned() && !after.has(app));
        owned.filter_map(|one| Some(one.with_app(one.earlier_apps.iter().find(is_new)?))).collect()
    }
}
