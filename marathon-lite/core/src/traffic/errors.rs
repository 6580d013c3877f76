//! Decides whether most of an app's requests fail.
//!
//! A busy app is judged by its last seconds, and a quiet one by its last responses.

use super::Traffic;
use crate::app::Timestamp;
use std::{collections::VecDeque, time::Duration};

/// Responses count for the shorter time, and for up to the longer one while there are too few newer ones.
const WINDOW_MIN: Duration = Duration::from_secs(20);
const WINDOW_MAX: Duration = Duration::from_secs(10 * 60);
const RESPONSES_MIN: u64 = 10;

/// Fewer errors may come from one broken link.
const ERRORS_MIN: u64 = 5;

/// The errors are over after this many good responses in a row, and this long after the last error.
const RECOVERY_RESPONSES: u64 = 3;
const RECOVERY_TIME: Duration = Duration::from_secs(5);

/// Reports within this time share a sample, which bounds the number of samples.
const SAMPLE_LENGTH: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(crate) struct ErrorRate {
    samples: VecDeque<Sample>,
    /// The time of the last error, and the number of responses in later reports.
    last_error: (Timestamp, u64),
    /// Earlier reports don't count.
    valid_from: Timestamp,
    failing_since: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    time: Timestamp,
    responses: u64,
    errors: u64,
}

impl ErrorRate {
    pub(crate) fn add(&mut self, &Traffic { responses, errors, .. }: &Traffic, now: Timestamp) {
        match self.samples.back_mut() {
            _ if responses == 0 => return,
            Some(last) if now.since(last.time) < SAMPLE_LENGTH => {
                last.responses += responses;
                last.errors += errors;
            }
            _ => self.samples.push_back(Sample { time: now, responses, errors }),
        }
        let (time, successes) = self.last_error;
        self.last_error = if errors > 0 { (now, 0) } else { (time, successes.saturating_add(responses)) };
        self.forget_old(now);
    }

    /// Whether [`Self::judge`] can change anything.
    pub(crate) fn has_errors(&self) -> bool {
        self.failing_since.is_some() || self.totals().1 > 0
    }

    /// Reports before `valid_from` are about instances that no longer serve.
    pub(crate) fn judge(&mut self, valid_from: Timestamp, now: Timestamp) {
        self.valid_from = self.valid_from.max(valid_from);
        let (time, successes) = self.last_error;
        if self.failing_since.is_some() && successes >= RECOVERY_RESPONSES && now.since(time) >= RECOVERY_TIME {
            self.samples.retain(|sample| sample.time > time);
        }
        self.forget_old(now);
        let (responses, errors) = self.totals();
        // It begins at a half and ends below a quarter, so that one bad instance of two does not make it flap.
        self.failing_since = match self.failing_since {
            None => (errors >= ERRORS_MIN && errors * 2 >= responses).then_some(now),
            since => since.filter(|_| errors > 0 && errors * 4 >= responses),
        };
    }

    /// Since when most requests fail, and their percentage. It is rounded to tens, so that the problem rarely changes.
    pub(crate) fn failing(&self) -> Option<(Timestamp, u64)> {
        let since = self.failing_since?;
        let (responses, errors) = self.totals();
        Some((since, (errors * 10 + responses / 2).checked_div(responses)? * 10))
    }

    fn forget_old(&mut self, now: Timestamp) {
        let mut newer = self.totals().0;
        while let Some(oldest) = self.samples.front() {
            newer -= oldest.responses;
            let window = if newer < RESPONSES_MIN { WINDOW_MAX } else { WINDOW_MIN };
            if now.since(oldest.time) < window && oldest.time >= self.valid_from {
                break;
            }
            self.samples.pop_front();
        }
    }

    /// The numbers of responses and of errors.
    fn totals(&self) -> (u64, u64) {
        self.samples.iter().fold((0, 0), |(responses, errors), one| (responses + one.responses, errors + one.errors))
    }
}
