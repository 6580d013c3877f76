//! Measures the resources that owners hold outside of batch jobs. The batch framework fetches the sums for its bills.

use super::Booking;
use access::budget::RESOURCES;
use proto_types::{resources::Quantities, time::Wall};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// The length of a billing period. It divides an hour evenly, so each period lies within one hour of a usage report.
const PERIOD_MS: u64 = 5 * 60 * 1000;

/// The meter keeps this many ended periods, which is one week.
const PERIODS_MAX: usize = 7 * 24 * 12;

/// If the billing framework has not asked for the usage for this long, another batch framework takes over the billing.
const BILLER_TIMEOUT_MS: u64 = 10 * 60 * 1000;

/// The batch framework with this name is the first choice for billing. Other batch frameworks follow in
/// alphabetical order.
const FIRST_BILLER: &str = "batch";

/// Limits the size of an `OtherWork` answer. Each period in the answer has one entry per owner. The meter adds no
/// further period once the answer has this many entries in total.
const SUMS_MAX: usize = 5000;

/// The usage of each owner in one billing period. For each of [`RESOURCES`], the usage is the amount held multiplied by
/// the milliseconds for which it was held.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UsagePeriod {
    pub end: Wall,
    pub used: BTreeMap<String, [u64; 3]>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OtherWork {
    /// The amount of each of [`RESOURCES`] that each owner holds now, in thousandths.
    pub held: BTreeMap<String, [u64; 3]>,
    pub periods: Vec<Arc<UsagePeriod>>,
    /// The period that has not ended yet. This is `None` if the answer is too large to include all ended periods.
    pub current: Option<UsagePeriod>,
    /// The end times of the periods in this answer that another framework bills. The caller must skip those periods.
    pub billed_elsewhere: Vec<Wall>,
}

#[derive(Debug, Default)]
pub(crate) struct Meter {
    /// The owners who have held anything in the current period.
    owners: BTreeMap<String, Reading>,
    /// The end of the current period. The value only matters while `owners` is not empty.
    end: Wall,
    ended: VecDeque<Arc<UsagePeriod>>,
    /// The frameworks that want to bill, each with the time of its last request.
    billers: BTreeMap<String, Wall>,
    /// The framework that bills each period. The key is the period's end time.
    billed_by: BTreeMap<Wall, String>,
}

#[derive(Debug, Clone, Default)]
struct Reading {
    held: Quantities,
    since: Wall,
    /// The usage of each of [`RESOURCES`] from the start of the current period until `since`.
    ///
    /// Usage is the amount in thousandths, multiplied by milliseconds. For example, 2 CPUs for 1 second are 2,000,000.
    used: [u128; 3],
}

impl Reading {
    fn amounts(&self) -> [u64; 3] {
        RESOURCES.map(|name| self.held.get(&name).milli())
    }

    fn advance(&mut self, now: Wall) {
        let elapsed = now.0.saturating_sub(self.since.0);
        let amounts = self.amounts();
        for (used, amount) in self.used.iter_mut().zip(amounts) {
            *used += u128::from(amount) * u128::from(elapsed);
        }
        self.since = self.since.max(now);
    }

    fn used_until(&self, now: Wall) -> [u64; 3] {
        let mut reading = self.clone();
        reading.advance(now);
        reading.used.map(|used| u64::try_from(used / 1000).unwrap_or(u64::MAX))
    }
}

impl Meter {
    pub(super) fn book(&mut self, owner: &str, booking: Booking, amounts: &Quantities, now: Wall) {
        self.end_period(now);
        let reading = match self.owners.get_mut(owner) {
            Some(reading) => reading,
            None => self.owners.entry(owner.to_owned()).or_default(),
        };
        reading.advance(now);
        booking.apply(&mut reading.held, amounts);
    }

    /// Ends the current period if its time is over.
    pub(crate) fn end_period(&mut self, now: Wall) {
        if now < self.end {
            return;
        }
        // If whole periods have passed since the last call, the clock has jumped or the machine has slept. The meter
        // does not bill the skipped periods.
        let start = Wall(now.0 - now.0 % PERIOD_MS);
        self.restart(self.end, start);
        self.end = Wall(start.0 + PERIOD_MS);
    }

    /// Ends the current period now. A shorter period follows, which ends when the current period would have ended.
    fn end_period_early(&mut self, now: Wall) {
        self.end_period(now);
        // A period is identified by its end time, so two periods must not end at the same time.
        if self.ended.back().is_none_or(|last| last.end < now) {
            self.restart(now, now);
        }
    }

    /// Closes the current period at the time `end`, and stores its usage in `ended`. The next period's usage counts
    /// from the time `start`.
    fn restart(&mut self, end: Wall, start: Wall) {
        let period = self.period_until(end);
        if !period.used.is_empty() {
            self.ended.push_back(Arc::new(period));
            self.ended.drain(..self.ended.len().saturating_sub(PERIODS_MAX));
        }
        self.owners.retain(|_, reading| !reading.held.is_empty());
        for reading in self.owners.values_mut() {
            reading.since = start;
            reading.used = [0; 3];
        }
    }

    fn period_until(&self, end: Wall) -> UsagePeriod {
        let used = self.owners.iter().map(|(owner, reading)| (owner.clone(), reading.used_until(end)));
        UsagePeriod { end, used: used.filter(|(_, used)| *used != [0; 3]).collect() }
    }

    pub(crate) fn read(&mut self, after: Wall, now: Wall) -> OtherWork {
        self.end_period(now);
        let mut periods = Vec::new();
        let mut sums = 0;
        let mut later = self.ended.range(self.ended.partition_point(|period| period.end <= after)..).peekable();
        while let Some(period) = later.next_if(|_| sums < SUMS_MAX) {
            sums += period.used.len();
            periods.push(Arc::clone(period));
        }
        let holding = self.owners.iter().filter(|(_, reading)| !reading.held.is_empty());
        OtherWork {
            held: holding.map(|(owner, reading)| (owner.clone(), reading.amounts())).collect(),
            periods,
            current: later.peek().is_none().then(|| self.period_until(now)),
            billed_elsewhere: Vec::new(),
        }
    }

    /// Reads the usage for a batch framework that wants to bill it.
    ///
    /// Several frameworks may ask, but no usage may be billed twice. So the meter assigns each period to one framework.
    /// The answer lists the periods that this framework must skip in `billed_elsewhere`.
    pub(crate) fn bill(&mut self, framework: &str, ends_period: bool, after: Wall, now: Wall) -> OtherWork {
        self.billers.retain(|_, asked| now.0 < asked.0 + BILLER_TIMEOUT_MS);
        self.billers.insert(framework.to_owned(), now);
        let is_first =
            self.billers.keys().min_by_key(|name| *name != FIRST_BILLER).is_some_and(|name| name == framework);
        if is_first && ends_period {
            self.end_period_early(now);
        }
        let mut work = self.read(after, now);
        self.billed_by = self.billed_by.split_off(&self.ended.front().map_or(now, |oldest| oldest.end));
        for end in work.periods.iter().map(|period| period.end) {
            if is_first {
                self.billed_by.entry(end).or_insert_with(|| framework.to_owned());
            }
            if self.billed_by.get(&end).is_none_or(|name| name != framework) {
                work.billed_elsewhere.push(end);
            }
        }
        if !is_first && let Some(current) = &work.current {
            work.billed_elsewhere.push(current.end);
        }
        work
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::Resources;

    #[test]
    fn a_period_that_ends_early_loses_and_repeats_nothing() {
        let mut meter = Meter::default();
        let amounts = "cpus:1".parse::<Resources>().unwrap().quantities();
        meter.book("ann", Booking::Add, &amounts, Wall(1000));
        for now in [3000, 3000, 2000] {
            meter.end_period_early(Wall(now));
        }
        let periods = meter.read(Wall(0), Wall(PERIOD_MS)).periods;
        let used: Vec<_> = periods.iter().map(|period| (period.end.0, period.used["ann"][0])).collect();
        assert_eq!(used, [(3000, 2000), (PERIOD_MS, PERIOD_MS - 3000)]);
    }

    #[test]
    fn each_period_is_billed_by_one_framework() {
        let mut meter = Meter::default();
        let amounts = "cpus:1".parse::<Resources>().unwrap().quantities();
        meter.book("ann", Booking::Add, &amounts, Wall(0));
        let mut billed = |framework: &str, number: u64| {
            let work = meter.bill(framework, false, Wall(0), Wall(number * PERIOD_MS + 1));
            let own = work.periods.iter().filter(|period| !work.billed_elsewhere.contains(&period.end));
            own.map(|period| period.end.0 / PERIOD_MS).collect::<Vec<_>>()
        };
        assert_eq!(billed("astro", 1), [1]);
        assert_eq!(billed("batch", 2), [2], "the default name comes first, but takes nothing back");
        assert_eq!(billed("astro", 3), [1]);
        assert_eq!(billed("astro", 4), [1, 3, 4], "the other one is down");
        assert_eq!(billed("batch", 5), [2, 5]);
    }

    #[test]
    fn usage_is_split_at_the_ends_of_periods() {
        let mut meter = Meter::default();
        let amounts = "cpus:2;mem:10".parse::<Resources>().unwrap().quantities();
        meter.book("ann", Booking::Add, &amounts, Wall(PERIOD_MS - 1000));
        meter.book("ann", Booking::Subtract, &amounts, Wall(PERIOD_MS + 250));
        let work = meter.read(Wall(0), Wall(PERIOD_MS + 9000));
        assert_eq!((work.periods[0].end, work.periods[0].used["ann"]), (Wall(PERIOD_MS), [2000, 10_000, 0]));
        assert_eq!(work.current.unwrap().used["ann"], [500, 2500, 0]);
        assert!(work.held.is_empty());
        let later = meter.read(Wall(PERIOD_MS), Wall(9 * PERIOD_MS));
        assert_eq!(later.periods.iter().map(|period| period.used["ann"]).collect::<Vec<_>>(), [[500, 2500, 0]]);
    }
}
