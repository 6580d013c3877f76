//! The latest usage of one object, and its last hour.

use super::series::{SPAN_SECONDS, Series};
use proffer_proto::v1;
use proto_types::{
    Now,
    subject::Subject,
    time::{Monotonic, Wall},
};
use std::{collections::BTreeMap, time::Duration};

/// The most objects per table that have ended and keep their series.
const ENDED_MAX: usize = 10_000;

/// Points of a series: one per 32 seconds in a small table, and one per 128 seconds in a large one.
const POINTS_BY_OBJECTS: [(usize, usize); 2] = [(2000, 128), (20_000, 64)];
const POINTS_MIN: usize = 32;

#[derive(Debug, Clone, Copy)]
pub(super) struct Latest {
    pub(super) requested: v1::Usage,
    pub(super) used: v1::Usage,
    pub(super) time: Now,
    /// How long it counts as current.
    pub(super) lifetime: Duration,
}

#[derive(Debug)]
pub(super) struct ObjectUsage {
    pub(super) latest: Latest,
    series: Series,
}

impl Latest {
    pub(super) fn is_current(&self, now: Monotonic) -> bool {
        now.since(self.time.monotonic) < self.lifetime
    }

    /// The record of an object, unless the values are stale.
    pub(super) fn record(&self, subject: Option<Subject>, agent_id: &str, now: Monotonic) -> Option<v1::UsageRecord> {
        self.is_current(now).then(|| v1::UsageRecord {
            subject: subject.map(Into::into),
            agent_id: agent_id.to_owned(),
            requested: Some(self.requested),
            used: Some(self.used),
            time_ms: self.time.wall.0,
        })
    }
}

impl ObjectUsage {
    /// A track with an empty series.
    pub(super) fn new(latest: Latest) -> Self {
        Self { latest, series: Series::default() }
    }

    /// Notes new values. `objects` is the size of the track's table.
    pub(super) fn note(&mut self, latest: Latest, objects: usize) {
        self.series.push(latest.time.wall, &latest.requested, &latest.used, points_max(objects));
        self.latest = latest;
    }

    pub(super) fn series(&self, now: Wall) -> v1::UsageSeries {
        self.series.to_wire(now)
    }
}

/// The most points of each series in a table of this size.
pub(super) fn points_max(objects: usize) -> usize {
    let fitting = POINTS_BY_OBJECTS.iter().find(|(objects_max, _)| objects <= *objects_max);
    fitting.map_or(POINTS_MIN, |(_, points)| *points)
}

/// Removes the objects without current values that are older than an hour, or beyond the newest [`ENDED_MAX`].
pub(super) fn forget_old<K: Ord, V>(table: &mut BTreeMap<K, V>, latest: impl Fn(&V) -> &Latest, now: Monotonic) {
    let age = |latest: &Latest| now.since(latest.time.monotonic);
    let mut ages: Vec<_> = table.values().map(&latest).filter(|latest| !latest.is_current(now)).map(age).collect();
    let mut age_max = Duration::from_secs(SPAN_SECONDS.into());
    if ages.len() > ENDED_MAX {
        age_max = age_max.min(*ages.select_nth_unstable(ENDED_MAX).1);
    }
    if ages.iter().any(|age| *age >= age_max) {
        table.retain(|_, value| latest(value).is_current(now) || age(latest(value)) < age_max);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_of_the_ended_objects_are_kept_and_only_for_an_hour() {
        let at = |ms| Monotonic(Duration::from_millis(ms));
        let latest = |ms| Latest {
            requested: v1::Usage::default(),
            used: v1::Usage::default(),
            time: Now { monotonic: at(ms), wall: Wall(ms) },
            lifetime: Duration::from_secs(30),
        };
        let mut table: BTreeMap<u64, Latest> = (0..12_000).map(|ms| (ms, latest(ms))).collect();
        forget_old(&mut table, |latest| latest, at(20_000));
        assert_eq!(table.len(), 12_000, "all are current");
        forget_old(&mut table, |latest| latest, at(60_000));
        assert_eq!((table.len(), table.keys().next()), (ENDED_MAX, Some(&2000)));
        forget_old(&mut table, |latest| latest, at(3_612_000));
        assert!(table.is_empty());
    }
}
