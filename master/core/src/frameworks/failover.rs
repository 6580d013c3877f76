//! Starts and stores the failover timeout of a framework whose scheduler has left.

use super::FailoverTimeout;
use crate::{Master, state::timers::Timer};
use proto_types::{FrameworkId, registry::Fact, time::Wall};
use std::time::Duration;

/// While a framework has no scheduler, the master stores the remaining failover timeout at this interval.
///
/// A new leader continues from the last stored value. So a change of leader extends the timeout by at most one
/// interval.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);

impl Master {
    /// Handles the loss of the active scheduler. A standby takes over if there is one. Otherwise, the
    /// failover timeout starts.
    pub(super) fn on_scheduler_left(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        let offers: Vec<_> = framework.offers.iter().cloned().collect();
        let timeout = framework.info.failover_timeout;
        let principal = framework.principal.clone();
        self.activate(id);
        self.rescind(offers);
        self.clear_filters(id, None);
        self.offer_reservations_again(id);
        if self.promote_standby(id) {
            return;
        }
        if timeout.is_zero() {
            self.remove_framework(id, &principal);
            return;
        }
        self.store_remaining(id, timeout);
        self.arm_failover(id, timeout);
    }

    pub(crate) fn arm_failover(&mut self, id: &FrameworkId, left: Duration) {
        let deadline = self.now.monotonic + left;
        let failover = self.timers.set(deadline, Timer::Failover(id.clone()));
        let checkpoint =
            self.timers.set(self.now.monotonic + CHECKPOINT_INTERVAL, Timer::FailoverCheckpoint(id.clone()));
        let deadline_wall = Wall(self.now.wall.0.saturating_add(u64::try_from(left.as_millis()).unwrap_or(u64::MAX)));
        if let Some(framework) = self.frameworks.change(id) {
            framework.away = Some(FailoverTimeout { deadline, deadline_wall, failover, checkpoint });
        }
    }

    pub(crate) fn on_failover_checkpoint(&mut self, id: &FrameworkId) {
        let next = self.now.monotonic + CHECKPOINT_INTERVAL;
        let timer = self.timers.set(next, Timer::FailoverCheckpoint(id.clone()));
        let Some(away) = self.frameworks.change(id).and_then(|framework| framework.away.as_mut()) else {
            self.timers.cancel(Some(timer));
            return;
        };
        away.checkpoint = timer;
        let left = away.deadline.since(self.now.monotonic);
        self.store_remaining(id, left);
    }

    fn store_remaining(&mut self, id: &FrameworkId, remaining: Duration) {
        let Some(framework) = self.frameworks.change(id) else { return };
        let fact = Fact::FrameworkDisconnected { framework: id.clone(), remaining };
        framework.written = Some(self.out.append(&framework.principal, fact));
    }
}
