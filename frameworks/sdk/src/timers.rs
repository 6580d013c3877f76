//! The timers that handlers have set, and their clock.

use proto_types::time::Monotonic;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) enum Clock {
    /// The real time since this instant.
    Since(Instant),
    /// It stands still until a test moves it.
    #[cfg(feature = "testing")]
    Simulated(Monotonic),
}

#[derive(Debug)]
pub(crate) struct Timers {
    pub(crate) clock: Clock,
    /// The deadline, the position among all timers, and the token.
    set: BTreeSet<(Monotonic, u64, u64)>,
    next: u64,
}

impl Timers {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, set: BTreeSet::new(), next: 0 }
    }

    pub(crate) fn now(&self) -> Monotonic {
        match self.clock {
            Clock::Since(start) => Monotonic(start.elapsed()),
            #[cfg(feature = "testing")]
            Clock::Simulated(now) => now,
        }
    }

    pub(crate) fn set(&mut self, wait: Duration, token: u64) {
        self.next += 1;
        self.set.insert((self.now() + wait, self.next, token));
    }

    pub(crate) fn next_due(&self) -> Option<Monotonic> {
        self.set.first().map(|(due, ..)| *due)
    }

    /// Removes the timers that have expired, and returns their tokens in order.
    pub(crate) fn take_due(&mut self) -> Vec<u64> {
        let now = self.now();
        let mut tokens = Vec::new();
        while self.next_due().is_some_and(|due| due <= now) {
            tokens.extend(self.set.pop_first().map(|(.., token)| token));
        }
        tokens
    }
}
