//! Removes kept volumes after the retention time.
//!
//! The leader counts minutes as they pass. So no jump of a clock, no downtime and no old backup shortens the time.

use crate::{
    reservations::{Presence, Reservation},
    scheduler::Marathon,
};
use std::time::Duration;

const STEP: Duration = Duration::from_secs(60);

/// A volume's age is stored at multiples of this many seconds.
const STORED_EVERY: u64 = 600;

const WARNING_MAX: Duration = Duration::from_secs(24 * 3600);

/// How long before its removal a volume is a problem.
pub(crate) fn warning_time(retention: Duration) -> Duration {
    (retention / 2).min(WARNING_MAX)
}

impl Marathon {
    pub(super) fn age_volumes(&mut self) {
        if self.now.monotonic < self.volumes.aged_at + STEP {
            return;
        }
        self.volumes.aged_at = self.now.monotonic;
        self.check_reservations();
        if self.view.restore.restored.is_some() || self.reservations.are_unchecked {
            return;
        }
        for one in self.reservations.clone().iter().filter(|one| one.is_ageing()) {
            let older = Reservation { kept_for: one.kept_for + STEP, ..one.clone() };
            // The first step was shorter than a minute, so the last one does not count.
            if one.kept_for >= self.config.launch.volume_retention {
                self.give_up_reservation(&one.id);
            } else if older.kept_for.as_secs() % STORED_EVERY < STEP.as_secs() {
                self.put_reservation(older);
            } else {
                self.reservations.put(older);
            }
        }
    }
}

impl Reservation {
    /// Time only counts while the data can be attached or exported.
    pub(crate) fn is_ageing(&self) -> bool {
        self.status.expires() && self.presence == Presence::Reserved
    }
}
