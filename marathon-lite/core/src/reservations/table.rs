//! All reservations, by app.

use super::{Reservation, Status};
use crate::{app::PathId, run_spec::RunSpec, scope::Scope};
use imbl::OrdMap;
use proto_types::ReservationId;
use std::sync::Arc;

/// A clone costs nothing.
#[derive(Debug, Clone, Default)]
pub struct Reservations {
    by_app: OrdMap<PathId, OrdMap<ReservationId, Arc<Reservation>>>,
    /// The app or pod of each reservation.
    owners: OrdMap<ReservationId, PathId>,
    /// Whether agents may have newer volumes than these, of which the master has not told this leader yet.
    pub(crate) are_unchecked: bool,
    /// Whether the master still expects agents after a restore. Until then, no app gets an empty volume.
    pub(crate) awaits_agents: bool,
    /// Whether a restore is not released yet. Until then, no instance starts on a volume whose note may be unread.
    pub(crate) awaits_notes: bool,
}

impl Reservations {
    pub fn of_app(&self, app: &PathId) -> impl Iterator<Item = &Reservation> + use<'_> {
        self.by_app.get(app).into_iter().flat_map(OrdMap::values).map(Arc::as_ref)
    }

    pub(crate) fn having(&self, app: &PathId, status: Status) -> impl Iterator<Item = &Reservation> + use<'_> {
        self.of_app(app).filter(move |one| one.status == status)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Reservation> {
        self.by_app.values().flat_map(OrdMap::values).map(Arc::as_ref)
    }

    /// The apps and pods that have reservations, whether they exist or not.
    pub fn apps(&self) -> impl Iterator<Item = &PathId> {
        self.by_app.keys()
    }

    #[must_use]
    pub fn get(&self, id: &ReservationId) -> Option<&Reservation> {
        self.by_app.get(self.owners.get(id)?)?.get(id).map(Arc::as_ref)
    }

    pub(crate) fn within(&self, scope: &Scope) -> Self {
        Self { by_app: scope.select(&self.by_app), ..self.clone() }
    }

    /// Why no instance of an app may start, whatever is offered.
    pub(crate) fn blocked(&self, app: &PathId) -> Option<&'static str> {
        if self.are_unchecked || self.awaits_agents && self.having(app, Status::Attached).next().is_none() {
            return Some("the agents have not all reported their volumes yet");
        }
        let found = || self.having(app, Status::Found).next();
        self.later_release(app).or_else(|| found().map(|_| "its found volumes wait for `proffer volume attach`"))
    }

    /// What to do, if a release that a restore has lost has used an app's volumes.
    pub(crate) fn later_release(&self, app: &PathId) -> Option<&'static str> {
        self.used_by_later_release(app).next().is_some().then_some(
            "a later release than the backup's has used its volume; deploy that, or run `proffer backup release`",
        )
    }

    /// Whether a definition may start on its app's data. If a restore has lost the release that used it, only that may.
    pub(crate) fn fits_data(&self, spec: &RunSpec) -> bool {
        let mut used = self.used_by_later_release(spec.id());
        used.all(|volume| volume.note.as_ref().is_some_and(|note| note.runs(spec)))
    }

    /// Spare volumes count too, because the app gets them back when it grows.
    fn used_by_later_release(&self, app: &PathId) -> impl Iterator<Item = &Reservation> + use<'_> {
        let volumes = self.of_app(app).filter(|volume| matches!(volume.status, Status::Attached | Status::Spare));
        volumes.filter(|volume| volume.has_later_release)
    }

    pub(crate) fn put(&mut self, reservation: Reservation) {
        self.remove(&reservation.id);
        self.owners.insert(reservation.id.clone(), reservation.app().clone());
        self.by_app.entry(reservation.app().clone()).or_default().insert(reservation.id.clone(), Arc::new(reservation));
    }

    pub(crate) fn remove(&mut self, id: &ReservationId) {
        if let Some(app) = self.owners.remove(id)
            && let Some(reservations) = self.by_app.get_mut(&app)
        {
            reservations.remove(id);
            if reservations.is_empty() {
                self.by_app.remove(&app);
            }
        }
    }
}
