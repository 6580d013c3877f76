//! Records the times for which the accounting may lack usage, so that reports can say so.
//!
//! Only the leading master measures the work outside of jobs, and it keeps the sums in memory. Sums that this framework
//! has not fetched are therefore lost with that leader. A restore may lose the usage since its backup.

use crate::{
    Batch, View,
    store::{self, Key},
};
use batch_api::accounting::UsageGap;
use serde::{Deserialize, Serialize};
use std::{ops::Range, sync::Arc};

/// The most gaps of one cause. Beyond that, the oldest two become one.
const GAPS_MAX: usize = 200;

/// The least progress that is worth a write. It is the length of the master's periods.
const STEP_MS: u64 = 5 * 60 * 1000;

const UNMEASURED: &str = "work outside of jobs may be missing, because the leading master changed";

const RESTORED: &str = "usage may be missing or wrong, because a backup was restored";

/// How the leading master's measurement joins that of the leader before. Times are milliseconds since 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Measurement {
    /// The leader's epoch. 0: no master has answered yet.
    pub epoch: u64,
    /// The framework has the sums of earlier leaders up to this time.
    pub earlier_until_ms: u64,
    /// This leader has measured at least since this time.
    pub since_ms: u64,
    /// The time of the last answer, if no usage was left to bill then.
    pub settled_ms: Option<u64>,
}

/// The stored facts. Times are milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Coverage {
    /// When this record was first stored. 0: it is not stored yet.
    created_ms: u64,
    /// The epoch of the last master that has measured for this framework. 0: none has.
    epoch: u64,
    /// All work outside of jobs before this time is billed, or lies in a gap.
    settled_ms: u64,
    /// The gaps between the measurements of two leading masters.
    unmeasured: Vec<Range<u64>>,
    /// The gaps between a backup and its restore.
    restored: Vec<Range<u64>>,
}

impl Coverage {
    fn with(&self, measurement: Measurement) -> Self {
        let mut next = self.clone();
        if measurement.epoch != self.epoch {
            if self.epoch != 0 {
                add_gap(&mut next.unmeasured, self.settled_ms.max(measurement.earlier_until_ms)..measurement.since_ms);
            }
            next.epoch = measurement.epoch;
            next.settled_ms = measurement.since_ms;
        }
        if let Some(settled_ms) = measurement.settled_ms.filter(|at| at.saturating_sub(next.settled_ms) >= STEP_MS) {
            next.settled_ms = settled_ms;
        }
        next
    }
}

fn add_gap(gaps: &mut Vec<Range<u64>>, gap: Range<u64>) {
    if gap.is_empty() {
        return;
    }
    gaps.push(gap);
    if gaps.len() > GAPS_MAX {
        let oldest = gaps.remove(0);
        gaps[0] = oldest.start.min(gaps[0].start)..oldest.end.max(gaps[0].end);
    }
}

impl View {
    /// The parts of a period for which a report may be wrong, the oldest first. `latest` may be newer than the view.
    #[must_use]
    pub fn usage_gaps(&self, latest: Measurement, period: &Range<u64>) -> Vec<UsageGap> {
        let coverage = self.coverage_with(latest);
        let mut found = Vec::new();
        for (gaps, why) in [(&coverage.unmeasured, UNMEASURED), (&coverage.restored, RESTORED)] {
            for gap in gaps {
                let from_ms = gap.start.max(period.start);
                let to_ms = gap.end.min(period.end);
                if from_ms < to_ms {
                    found.push(UsageGap { from_ms, to_ms, why: why.to_owned() });
                }
            }
        }
        found.sort_by_key(|gap| gap.from_ms);
        found
    }

    /// The time up to which a recovered store has all usage. A backup does not contain its own time, so a store
    /// without charges uses the last time that it does contain.
    pub(crate) fn usage_known_until_ms(&self) -> u64 {
        self.shares.last_charge_ms().unwrap_or_else(|| {
            let submissions = self.jobs.values().map(|job| job.submitted_ms);
            submissions.fold(self.coverage.created_ms.max(self.other_work_billed_ms), u64::max)
        })
    }

    fn coverage_with(&self, measurement: Measurement) -> Coverage {
        // A cluster that has only ever run jobs needs neither the writes nor the warnings.
        if measurement.epoch == 0 || self.other_work_billed_ms == 0 {
            return Coverage::clone(&self.coverage);
        }
        self.coverage.with(measurement)
    }
}

impl Batch {
    pub(crate) fn on_measurement(&mut self, measurement: Measurement) {
        self.store_coverage(self.view.coverage_with(measurement));
    }

    /// Records that the store was restored from a backup that has the usage up to this time.
    pub(crate) fn note_restore_gap(&mut self, from_ms: u64) {
        let mut coverage = Coverage::clone(&self.view.coverage);
        add_gap(&mut coverage.restored, from_ms..self.now.wall.0);
        self.store_coverage(coverage);
    }

    fn store_coverage(&mut self, mut coverage: Coverage) {
        if coverage.created_ms == 0 {
            coverage.created_ms = self.now.wall.0;
        }
        if self.config.accounting && coverage != *self.view.coverage {
            self.outbox.put(&Key::Coverage, store::json(&coverage));
            self.view.coverage = Arc::new(coverage);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_gaps_are_joined_instead_of_forgotten() {
        let mut gaps = Vec::new();
        for number in 0..1000 {
            add_gap(&mut gaps, 10 * number..10 * number + 1);
        }
        assert_eq!(gaps.len(), GAPS_MAX);
        assert!((0..1000).all(|number| gaps.iter().any(|gap| gap.contains(&(10 * number)))));
    }
}
