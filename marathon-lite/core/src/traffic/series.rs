//! The last hour of an app's traffic, for charts.

use super::Traffic;
use crate::app::Timestamp;
use imbl::OrdMap;

const STEP_MS: u64 = 10_000;
const HOUR_MS: u64 = 3_600_000;

/// A step is complete this long after its end, because every load balancer has reported by then.
const REPORT_DELAY_MS: u64 = 5000;

/// The steps that had traffic, by their number since 1970.
#[derive(Debug, Clone, Default)]
pub struct Series(OrdMap<u64, Sums>);

#[derive(Debug, Clone, Copy, Default)]
struct Sums {
    requests: f64,
    responses: f64,
    errors: f64,
    response_ms: f64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Point {
    pub time: Timestamp,
    pub requests_per_second: f64,
    /// From 0 to 1. None: there was no HTTP response.
    pub error_share: Option<f64>,
    pub response_ms: Option<f64>,
}

impl Series {
    /// Spreads a report over the steps that it covers, so that a steady load gives a flat line.
    pub(crate) fn add(&mut self, traffic: &Traffic, now: Timestamp) {
        let length = u64::try_from(traffic.period.as_millis()).unwrap_or(HOUR_MS).clamp(1, HOUR_MS);
        let start = now.millis().saturating_sub(length);
        let end = now.millis();
        for step in start / STEP_MS..end.div_ceil(STEP_MS) {
            let covered = (end.min((step + 1) * STEP_MS) - start.max(step * STEP_MS)) as f64;
            let share = covered / length as f64;
            let sums = self.0.entry(step).or_default();
            sums.requests += traffic.requests_per_second * covered / 1000.0;
            sums.responses += traffic.responses as f64 * share;
            sums.errors += traffic.errors as f64 * share;
            sums.response_ms += traffic.responses as f64 * traffic.response_ms * share;
        }
        while let Some(old) = self.first().filter(|step| *step < oldest_step(now)) {
            self.0.remove(&old);
        }
    }

    /// The complete steps since the first report, the oldest first.
    #[must_use]
    pub fn points(&self, now: Timestamp) -> Vec<Point> {
        let end = now.millis().saturating_sub(REPORT_DELAY_MS) / STEP_MS;
        let point = |step: u64| {
            let sums = self.0.get(&step).copied().unwrap_or_default();
            let per_response = |sum: f64| (sums.responses > 0.0).then(|| sum / sums.responses);
            Point {
                time: Timestamp::from_millis((step + 1) * STEP_MS),
                requests_per_second: sums.requests * 1000.0 / STEP_MS as f64,
                error_share: per_response(sums.errors),
                response_ms: per_response(sums.response_ms),
            }
        };
        (self.first().unwrap_or(end).max(oldest_step(now))..end).map(point).collect()
    }

    fn first(&self) -> Option<u64> {
        self.0.keys().next().copied()
    }
}

fn oldest_step(now: Timestamp) -> u64 {
    now.millis().saturating_sub(HOUR_MS) / STEP_MS
}
