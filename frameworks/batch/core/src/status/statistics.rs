//! Counts what a leader has done, for `sdiag`.

use crate::View;
use batch_api::{Outcome, Statistics};

pub(crate) fn note_round(statistics: &mut Statistics, turns: u32) {
    statistics.rounds += 1;
    statistics.turns += u64::from(turns);
    statistics.last_turns = turns.into();
}

pub(crate) const fn note_end(statistics: &mut Statistics, outcome: Outcome) {
    match outcome {
        Outcome::Completed => statistics.completed += 1,
        Outcome::Cancelled | Outcome::Preempted => statistics.cancelled += 1,
        _ => statistics.failed += 1,
    }
}

impl View {
    /// The counts. The driver adds the times, because it has the clock.
    #[must_use]
    pub fn statistics(&self) -> Statistics {
        let mut all = Statistics { records_waiting: self.unconfirmed_count() as u64, ..self.statistics };
        for counts in self.unended().map(crate::Job::counts) {
            all.pending += u64::from(counts.waiting());
            all.running += u64::from(counts.active);
        }
        all
    }
}

impl crate::Batch {
    #[must_use]
    pub const fn rounds(&self) -> u64 {
        self.view.statistics.rounds
    }
}
