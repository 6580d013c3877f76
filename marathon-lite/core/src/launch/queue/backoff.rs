//! Delays the launches of apps whose instances failed.

use crate::app::{Backoff, PathId, Timestamp};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// An instance that ran for so long was a success, whatever became of it: its end is the first failure again.
const VIABLE_AFTER: Duration = Duration::from_secs(60);

/// The delays of all apps: one for each app, for its present configuration.
#[derive(Debug, Clone, Default)]
pub(crate) struct Backoffs {
    delays: BTreeMap<PathId, Delay>,
    /// Apps whose delay is another than it was when this was last asked for.
    changed: BTreeSet<PathId>,
}

/// How long an app waits after its instances failed. It outlives leaders: else the next one would launch at once what
/// failed again and again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delay {
    /// The `lastConfigChangeAt` whose instances failed.
    pub config_version: Timestamp,
    /// How long it is; the next failure makes it longer.
    pub length: Duration,
    /// When it is over.
    pub until: Timestamp,
    /// The longest that it may become; when it was over for so long, it counts no more.
    pub max: Duration,
}

impl Backoffs {
    /// Those that were stored.
    pub(crate) fn new(delays: BTreeMap<PathId, Delay>) -> Self {
        Self { delays, changed: BTreeSet::new() }
    }

    /// The delays that changed since this was last asked for; none: there is none any more.
    pub(crate) fn take_changed(&mut self) -> Vec<(PathId, Option<Delay>)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed.map(|id| (id.clone(), self.delays.get(&id).copied())).collect()
    }

    /// Takes in the failure of an instance that ran for `ran`. While there is a delay for one configuration, failures of
    /// others say nothing about it; they may be older or, after a rollback, newer.
    pub(crate) fn failed(
        &mut self,
        id: &PathId,
        config_version: Timestamp,
        backoff: &Backoff,
        ran: Duration,
        now: Timestamp,
    ) {
        let before = self.delays.get(id);
        if before.is_some_and(|delay| delay.config_version != config_version) {
            return;
        }
        let before = before.filter(|delay| ran < VIABLE_AFTER && now.since(delay.until) <= delay.max);
        let length = before.map_or(backoff.initial, |delay| longer(delay.length, backoff.factor)).min(backoff.max);
        let delay = Delay { config_version, length, until: now.after(length), max: backoff.max };
        self.delays.insert(id.clone(), delay);
        self.changed.insert(id.clone());
    }

    /// Until when an app waits; none: it does not.
    pub(crate) fn until(&mut self, id: &PathId, now: Timestamp) -> Option<Timestamp> {
        let delay = self.delays.get_mut(id)?;
        // If the clock was set back, the end seems farther away than the delay is long.
        delay.until = delay.until.min(now.after(delay.length));
        Some(delay.until).filter(|until| *until > now)
    }

    /// This is an app's configuration now: forgets the failures of all others.
    pub(crate) fn configured(&mut self, id: &PathId, config_version: Timestamp) {
        if self.delays.get(id).is_some_and(|delay| delay.config_version != config_version) {
            self.reset(id);
        }
    }

    /// Forgets an app's failures.
    pub(crate) fn reset(&mut self, id: &PathId) {
        if self.delays.remove(id).is_some() {
            self.changed.insert(id.clone());
        }
    }
}

/// A length times a factor, cut to what a length may be.
fn longer(length: Duration, factor: f64) -> Duration {
    Duration::try_from_secs_f64(length.as_secs_f64() * factor).unwrap_or(Duration::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff { initial: Duration::from_secs(2), factor: 2.0, max: Duration::from_secs(10) };

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    fn path() -> PathId {
        PathId::parse("/a").unwrap()
    }

    /// The delays after failures at these times, of instances that ran for so long.
    fn delays(failures: &[(u64, u64)]) -> Vec<u64> {
        let mut backoffs = Backoffs::default();
        let delay = |&(now, ran): &(u64, u64)| {
            backoffs.failed(&path(), at(0), &BACKOFF, Duration::from_secs(ran), at(now));
            backoffs.until(&path(), at(now)).map_or(0, |until| until.since(at(now)).as_secs())
        };
        failures.iter().map(delay).collect()
    }

    #[test]
    fn delays_grow_by_the_factor_up_to_the_maximum() {
        assert_eq!(delays(&[(0, 0), (2, 0), (6, 0), (14, 0), (24, 0)]), [2, 4, 8, 10, 10]);
        assert_eq!(delays(&[(0, 0), (0, 0), (0, 0)]), [2, 4, 8], "each failure counts");
    }

    #[test]
    fn a_long_run_and_a_long_quiet_begin_anew() {
        assert_eq!(delays(&[(0, 0), (2, 0), (70, 59)]), [2, 4, 2], "quiet for longer than the maximum");
        assert_eq!(delays(&[(0, 0), (2, 0), (16, 9)]), [2, 4, 8]);
        assert_eq!(delays(&[(0, 0), (2, 0), (16, 60)]), [2, 4, 2], "one that ran for a minute");
    }

    #[test]
    fn each_configuration_has_its_own_delay() {
        let mut backoffs = Backoffs::default();
        let fail = |backoffs: &mut Backoffs, version| {
            backoffs.failed(&path(), at(version), &BACKOFF, Duration::ZERO, at(10));
            backoffs.until(&path(), at(10)).map(|until| until.since(at(10)).as_secs())
        };
        // The third is a rollback to the first.
        for (configured, other) in [(1, 2), (2, 1), (1, 2)] {
            backoffs.configured(&path(), at(configured));
            assert_eq!(backoffs.until(&path(), at(10)), None);
            assert_eq!(fail(&mut backoffs, configured), Some(2));
            assert_eq!(fail(&mut backoffs, other), Some(2), "others change nothing");
            assert_eq!(fail(&mut backoffs, configured), Some(4));
        }
    }

    #[test]
    fn a_delay_passes_though_the_clock_is_set_back() {
        let mut backoffs = Backoffs::default();
        backoffs.failed(&path(), at(1), &BACKOFF, Duration::ZERO, at(10));
        assert_eq!(backoffs.until(&path(), at(11)), Some(at(12)));
        assert_eq!(backoffs.until(&path(), at(12)), None);
        assert_eq!(backoffs.until(&path(), at(3)), Some(at(5)), "the clock was set back");
    }

    #[test]
    fn what_changed_is_told_once() {
        let mut backoffs = Backoffs::default();
        backoffs.reset(&path());
        assert_eq!(backoffs.take_changed(), [], "there was none");
        backoffs.failed(&path(), at(1), &BACKOFF, Duration::ZERO, at(10));
        backoffs.failed(&path(), at(1), &BACKOFF, Duration::ZERO, at(10));
        let length = Duration::from_secs(4);
        let max = BACKOFF.max;
        let delay = Delay { config_version: at(1), length, until: at(14), max };
        assert_eq!(backoffs.take_changed(), [(path(), Some(delay))]);
        backoffs.until(&path(), at(20));
        assert_eq!(backoffs.take_changed(), [], "time passes by itself");
        backoffs.configured(&path(), at(2));
        assert_eq!(backoffs.take_changed(), [(path(), None)]);
    }

    #[test]
    fn extreme_backoffs_do_no_harm() {
        for (initial, factor, max) in [(0, 1.0, 0), (u64::MAX, f64::MAX, u64::MAX), (1, f64::NAN, 5), (9, 2.0, 1)] {
            let backoff = Backoff { initial: Duration::from_secs(initial), factor, max: Duration::from_secs(max) };
            let mut backoffs = Backoffs::default();
            for _ in 0..3 {
                backoffs.failed(&path(), at(0), &backoff, Duration::ZERO, at(5));
                assert!(backoffs.until(&path(), at(5)).is_none_or(|until| until.since(at(5)) <= backoff.max));
            }
        }
    }
}
