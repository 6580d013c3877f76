//! Describes volumes for the API and the console.

use crate::{
    app::PathId,
    instances::Instance,
    reservations::{Reservation, Slot, Status},
    scheduler::View,
};
use proto_types::{ReservationId, VolumeId};
use std::{collections::BTreeMap, time::Duration};

#[derive(Debug, Clone)]
pub struct VolumeRow<'a> {
    pub name: VolumeId,
    pub reservation: &'a Reservation,
    pub slot: &'a Slot,
    pub state: &'static str,
    /// The least time until it is removed. None: it stays.
    pub expires_in: Option<Duration>,
}

impl View {
    /// The volumes of an app or pod, whether that exists or not.
    #[must_use]
    pub fn volumes_of(&self, app: &PathId) -> Vec<VolumeRow<'_>> {
        let users = self.volume_users(app);
        let mut rows = Vec::new();
        for reservation in self.reservations.of_app(app) {
            let user = users.get(&reservation.id).copied();
            let expires_in = self.expires_in(reservation);
            for (name, slot) in reservation.volumes() {
                rows.push(VolumeRow { name, reservation, slot, state: state(reservation, slot, user), expires_in });
            }
        }
        rows
    }

    pub(crate) fn volume_users(&self, app: &PathId) -> BTreeMap<&ReservationId, &Instance> {
        self.instances_of(app).filter_map(|one| Some((one.reservation.as_ref()?, one))).collect()
    }

    pub(crate) fn expires_in(&self, one: &Reservation) -> Option<Duration> {
        one.status.expires().then(|| self.settings.volume_retention.saturating_sub(one.kept_for))
    }
}

impl Reservation {
    /// Whether an instance waits for the data. `user` is the instance that has it.
    pub(crate) fn is_awaited(&self, user: Option<&Instance>) -> bool {
        self.status == Status::Attached
            && user.map_or(self.is_made() && !self.presence.is_reachable(), Instance::is_unreachable)
    }
}

fn state(one: &Reservation, slot: &Slot, user: Option<&Instance>) -> &'static str {
    match user.filter(|_| one.status == Status::Attached) {
        _ if !one.is_made() => "creating",
        _ if one.is_awaited(user) => "waiting",
        Some(user) if !slot.path.is_empty() && user.volumes.contains(&slot.path) => "in use",
        Some(_) => "unmounted",
        None => one.status.name(),
    }
}
