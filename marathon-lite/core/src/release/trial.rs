//! The clocks of a release's trial. They are not stored, so a new leader starts them again.

use super::Observation;
use crate::app::Timestamp;
use std::time::Duration;

/// A release may lose one of this many instances and still pass. A large app always has some that fail.
const INSTANCES_PER_LOSS: u32 = 10;

pub(super) const RECHECK_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Trial {
    /// Since when instances serve, and hardly any has stopped serving by itself.
    healthy_since: Option<Timestamp>,
    /// How many instances have stopped serving since then.
    lost: u32,
    /// Whether the healthy time has had to begin again.
    was_interrupted: bool,
    /// Since when the release keeps the app down.
    down_since: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TrialResult {
    Passed,
    /// The release has kept the app down for too long.
    DownTooLong,
    /// The trial goes on. Its result may change at this time, even if nothing happens.
    Open(Option<Timestamp>),
}

impl Trial {
    pub(super) const INTERRUPTED: Self = Self { healthy_since: None, lost: 0, was_interrupted: true, down_since: None };

    pub(super) const fn is_healthy(&self) -> bool {
        self.healthy_since.is_some()
    }

    /// Whether the release only waits for time to pass, and has not failed so far.
    pub(super) const fn is_going_well(&self) -> bool {
        self.is_healthy() && !self.was_interrupted
    }

    pub(super) const fn count_lost_instance(&mut self) {
        self.lost = self.lost.saturating_add(1);
    }

    pub(super) fn observe(&mut self, seen: &Observation) -> TrialResult {
        if self.has_lost_too_many(seen.instances.serving) {
            *self = Self { down_since: self.down_since, ..Self::INTERRUPTED };
        }
        let is_healthy = seen.instances.serving > 0 && seen.is_health_trusted;
        self.healthy_since = is_healthy.then(|| self.healthy_since.unwrap_or(seen.now));
        self.down_since = seen.outage.as_ref().map(|_| self.down_since.unwrap_or(seen.now));
        if let Some((since, outage)) = self.down_since.zip(seen.outage.as_ref()) {
            let deadline = since.after(outage.limit);
            let is_over = seen.crash_loop.is_some() || deadline <= seen.now;
            return if is_over { TrialResult::DownTooLong } else { TrialResult::Open(Some(deadline)) };
        }
        match self.healthy_since.map(|since| since.after(seen.min_healthy_time)) {
            Some(end) if end > seen.now => TrialResult::Open(Some(end)),
            // The later instances have not had the time to fail yet.
            Some(_) if self.has_lost_too_many(seen.instances.proven) => {
                TrialResult::Open(Some(seen.now.after(RECHECK_AFTER)))
            }
            Some(_) => TrialResult::Passed,
            None => TrialResult::Open(None),
        }
    }

    const fn has_lost_too_many(&self, left: u32) -> bool {
        self.lost.saturating_mul(INSTANCES_PER_LOSS) > self.lost.saturating_add(left)
    }
}
