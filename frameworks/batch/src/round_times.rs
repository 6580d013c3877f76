//! Measures the core's scheduling rounds, because the core has no clock.

use batch_api::Statistics;
use batch_core::Batch;
use framework_durable::DurableCore;
use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Instant,
};

/// The times of one term. Those of rounds are in microseconds.
#[derive(Debug)]
pub(crate) struct RoundTimes {
    since_ms: u64,
    all: AtomicU64,
    last: AtomicU64,
    longest: AtomicU64,
}

impl RoundTimes {
    pub(crate) fn new() -> Self {
        Self { since_ms: framework_durable::now().wall.0, all: 0.into(), last: 0.into(), longest: 0.into() }
    }

    /// Passes an input to the core. Its time counts if it leads to a round.
    pub(crate) fn measure(&self, durable: &mut DurableCore<Batch>, pass_input: impl FnOnce(&mut DurableCore<Batch>)) {
        let rounds = durable.core().rounds();
        let start = Instant::now();
        pass_input(durable);
        if durable.core().rounds() > rounds {
            let took = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX);
            self.all.fetch_add(took, Relaxed);
            self.last.store(took, Relaxed);
            self.longest.fetch_max(took, Relaxed);
        }
    }

    pub(crate) fn added_to(&self, counts: Statistics) -> Statistics {
        let [rounds_us, last_round_us, longest_round_us] =
            [&self.all, &self.last, &self.longest].map(|time| time.load(Relaxed));
        Statistics { since_ms: self.since_ms, rounds_us, last_round_us, longest_round_us, ..counts }
    }
}
