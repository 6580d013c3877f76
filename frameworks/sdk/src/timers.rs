//! The timers that a scheduler's handlers have set, and the clock that these timers use.

use proto_types::time::Monotonic;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) enum Clock {
    /// The real time since this instant.
    Since(Instant),
    /// A clock that stands still until a test moves it.
    #[cfg(feature = "testing")]
    Simulated(Monotonic),
}

#[derive(Debug)]
pub(crate) struct Timers {
    pub(crate) clock: Clock,
    /// Each timer's deadline, sequence number and token. The sequence number keeps timers with the same deadline in the
    /// order in which they were set.
    pending: BTreeSet<(Monotonic, u64, u64)>,
    last_number: u64,
}

impl Timers {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, pending: BTreeSet::new(), last_number: 0 }
    }

    pub(crate) fn now(&self) -> Monotonic {
        match self.clock {
            Clock::Since(start) => Monotonic(start.elapsed()),
            #[cfg(feature = "testing")]
            Clock::Simulated(now) => now,
        }
    }

    pub(crate) fn set(&mut self, wait: Duration, token: u64) {
        self.last_number += 1;
        self.pending.insert((self.now() + wait, self.last_number, token));
    }

    pub(crate) fn next_due(&self) -> Option<Monotonic> {
        self.pending.first().map(|(due, ..)| *due)
    }

    /// Removes the timers that have expired, and returns their tokens in order.
    pub(crate) fn take_due(&mut self) -> Vec<u64> {
        let now = self.now();
        let mut tokens = Vec::new();
        while self.next_due().is_some_and(|due| due <= now) {
            tokens.extend(self.pending.pop_first().map(|(.., token)| token));
        }
        tokens
    }
}
