//! When to measure: everything at each interval, and new tasks soon after their start.

use std::time::Duration;
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

/// The time from a task's start to its first sample, and from there to the second. Shorter tasks cost nothing.
const EARLY_INTERVAL: Duration = Duration::from_secs(1);

/// A rate needs two samples.
const EARLY_ROUNDS: u8 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Round {
    All,
    /// Only those whose usage is not known yet.
    New,
}

#[derive(Debug)]
pub(super) struct Rounds {
    interval: Duration,
    starts: watch::Receiver<()>,
    early_rounds_left: u8,
    all_due: Instant,
}

impl Rounds {
    /// `starts` changes whenever a task starts.
    pub(super) fn new(interval: Duration, starts: watch::Receiver<()>) -> Self {
        Self { interval, starts, early_rounds_left: EARLY_ROUNDS, all_due: Instant::now() + interval }
    }

    pub(super) async fn next(&mut self) -> Round {
        tokio::select! {
            biased;
            Ok(()) = self.starts.changed() => self.early_rounds_left = EARLY_ROUNDS,
            () = sleep_until(self.all_due), if self.early_rounds_left == 0 => {}
            () = std::future::ready(()), if self.early_rounds_left > 0 => {}
        }
        if self.early_rounds_left > 0 {
            self.early_rounds_left -= 1;
            sleep(EARLY_INTERVAL).await;
        }
        if Instant::now() < self.all_due {
            return Round::New;
        }
        self.all_due = Instant::now() + self.interval;
        Round::All
    }
}
