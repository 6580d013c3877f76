//! Moves the simulated time until a step is complete.

use super::Cluster;
use master_core::{Input, config::TICK};
use proto_types::{
    AgentId, Now, OfferId,
    time::{Monotonic, Wall},
};
use std::{collections::BTreeSet, time::Duration};

/// The wall-clock time at which every simulated cluster starts: the beginning of 2030.
const START: Wall = Wall(1_893_456_000_000);

/// The event that completes a test step. The simulated time advances until that event has happened.
#[derive(Debug)]
pub(super) enum Wait {
    Until(Monotonic),
    Unreachable(AgentId),
    OffersGone(BTreeSet<OfferId>),
    Subscription,
}

pub(super) fn at(monotonic: Monotonic) -> Now {
    let elapsed = u64::try_from(monotonic.0.as_millis()).unwrap_or(u64::MAX);
    Now { monotonic, wall: Wall(START.0.saturating_add(elapsed)) }
}

impl Cluster {
    /// The simulated time since the start.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.environment.now.monotonic.0
    }

    /// Whether the simulated time must advance further before the current test step is complete.
    pub fn is_waiting(&mut self) -> bool {
        let is_waiting = match &self.wait {
            None => false,
            Some(Wait::Until(end)) => self.environment.now.monotonic < *end,
            Some(Wait::Unreachable(agent)) => !self.unreachable.contains(agent),
            Some(Wait::OffersGone(offers)) => !offers.is_disjoint(&self.offers),
            Some(Wait::Subscription) => self.connection.is_expected(),
        };
        if !is_waiting {
            self.wait = None;
        }
        is_waiting
    }

    /// Advances the simulated time until the test step is complete, a message is waiting for the scheduler, or the
    /// scheduler's next timer expires.
    pub fn move_time(&mut self, timer: Option<Duration>) {
        if timer.is_none() && matches!(self.wait, Some(Wait::Subscription)) {
            // No scheduler is running, so there is no subscription to wait for.
            self.wait = None;
        }
        while self.is_waiting() && !self.has_messages() && timer.is_none_or(|due| self.now() < due) {
            let end = if let Some(Wait::Until(end)) = self.wait { Some(end) } else { None };
            let deadlines = self.agents.values().map(|agent| agent.next_deadline()).chain([end, timer.map(Monotonic)]);
            let now = self.environment.now.monotonic;
            let next = deadlines.flatten().filter(|due| *due > now).fold(now + TICK, Monotonic::min);
            self.tick(next);
        }
    }

    fn tick(&mut self, time: Monotonic) {
        // If the master still has offers to make, it has used up its allocation rounds, because the scheduler keeps
        // declining the same offers. A new full set of rounds would be wasted, so allow only one in this tick.
        self.idle_rounds = if self.master.wants_allocation() { self.idle_rounds_max() - 1 } else { 0 };
        self.environment.now = at(time);
        for agent in self.agents.values_mut() {
            agent.handle(agent_core::Input::Tick, &mut self.environment);
        }
        self.environment.to_master.push_back(Input::Tick);
        self.settle();
    }
}
