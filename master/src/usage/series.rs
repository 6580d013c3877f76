//! The last hour of one object's usage, in a bounded number of small points.

use proffer_proto::v1;
use proto_types::time::Wall;
use std::collections::VecDeque;

/// How far a series reaches back, in seconds.
pub(super) const SPAN_SECONDS: u32 = 3600;

/// Significant bits of a stored amount, without the leading one. The error is at most 0.05 %.
const PRECISION: u32 = 10;

/// Requested cpus, memory and disk, then the six used amounts.
const USAGE_AMOUNTS: usize = 9;

/// Amounts over time. A young series keeps every measurement. When it is full, neighbours are averaged.
#[derive(Debug, Default)]
pub(super) struct Series<const N: usize = USAGE_AMOUNTS> {
    points: VecDeque<Point<N>>,
    /// A point covers two to the power of this many seconds.
    coarseness: u32,
}

/// The average of some measurements. For usage, it has 24 bytes.
#[derive(Debug, Clone, Copy)]
struct Point<const N: usize = USAGE_AMOUNTS> {
    /// The time of the last measurement, in seconds since 1970.
    second: u32,
    measurements: u16,
    amounts: [Amount; N],
}

/// A floating-point number of 16 bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Amount(u16);

impl Series {
    pub(super) fn push(&mut self, time: Wall, requested: &v1::Usage, used: &v1::Usage, points_max: usize) {
        let amounts = [
            requested.cpus_milli,
            requested.memory_bytes,
            requested.disk_bytes,
            used.cpus_milli,
            used.memory_bytes,
            used.disk_bytes,
            used.threads,
            used.received_bytes_per_second,
            used.sent_bytes_per_second,
        ];
        self.push_amounts(time, amounts, points_max);
    }

    pub(super) fn to_wire(&self, now: Wall) -> v1::UsageSeries {
        v1::UsageSeries { points: self.last_hour(now).map(usage_point).collect() }
    }
}

impl<const N: usize> Series<N> {
    /// Adds a measurement, and keeps at most `points_max` points, which must be at least 2.
    pub(super) fn push_amounts(&mut self, time: Wall, amounts: [Option<u64>; N], points_max: usize) {
        let point = Point { second: seconds(time), measurements: 1, amounts: amounts.map(Amount::new) };
        while self.points.pop_front_if(|first| point.second.saturating_sub(first.second) > SPAN_SECONDS).is_some() {}
        while self.points.len() >= points_max && !self.continues_last(&point) {
            self.coarsen();
        }
        self.append(point);
    }

    /// The points of the hour before `now`.
    pub(super) fn last_hour(&self, now: Wall) -> impl Iterator<Item = (Wall, [Option<u64>; N])> {
        let recent = self.points.iter().filter(move |point| seconds(now).saturating_sub(point.second) <= SPAN_SECONDS);
        recent.map(|point| (Wall(u64::from(point.second) * 1000), point.amounts.map(Amount::get)))
    }

    /// This is also true if the clock was set back, so the points stay in order.
    fn continues_last(&self, point: &Point<N>) -> bool {
        self.points.back().is_some_and(|last| point.second >> self.coarseness <= last.second >> self.coarseness)
    }

    fn append(&mut self, point: Point<N>) {
        let continues_last = self.continues_last(&point);
        match self.points.back_mut() {
            Some(last) if continues_last => last.merge(&point),
            _ => self.points.push_back(point),
        }
    }

    fn coarsen(&mut self) {
        self.coarseness += 1;
        for point in std::mem::take(&mut self.points) {
            self.append(point);
        }
    }
}

impl<const N: usize> Point<N> {
    fn merge(&mut self, later: &Self) {
        let weight = u128::from(self.measurements);
        let later_weight = u128::from(later.measurements);
        let total = weight + later_weight;
        for (own, other) in self.amounts.iter_mut().zip(later.amounts) {
            *own = Amount::new(match (own.get(), other.get()) {
                (Some(own), Some(other)) => {
                    u64::try_from((u128::from(own) * weight + u128::from(other) * later_weight + total / 2) / total)
                        .ok()
                }
                (own, other) => own.or(other),
            });
        }
        self.second = self.second.max(later.second);
        self.measurements = self.measurements.saturating_add(later.measurements);
    }
}

fn usage_point((time, amounts): (Wall, [Option<u64>; USAGE_AMOUNTS])) -> v1::UsagePoint {
    let [requested @ .., cpus_milli, memory_bytes, disk_bytes, threads, received, sent] = amounts;
    let used = v1::Usage {
        cpus_milli,
        memory_bytes,
        disk_bytes,
        threads,
        received_bytes_per_second: received,
        sent_bytes_per_second: sent,
    };
    let [cpus_milli, memory_bytes, disk_bytes] = requested;
    let requested = v1::Usage { cpus_milli, memory_bytes, disk_bytes, ..v1::Usage::default() };
    v1::UsagePoint { time_ms: time.0, requested: Some(requested), used: Some(used) }
}

impl Amount {
    const UNKNOWN: Self = Self(u16::MAX);

    fn new(amount: Option<u64>) -> Self {
        // The limit leaves room for rounding up.
        let Some(amount) = amount.map(|amount| amount.min(1 << 63)) else { return Self::UNKNOWN };
        let shift = amount.max(1).ilog2().saturating_sub(PRECISION);
        let rounded = (amount + (1 << shift) / 2) >> shift;
        // The leading one carries into the exponent.
        u16::try_from((u64::from(shift) << PRECISION) + rounded).map_or(Self::UNKNOWN, Self)
    }

    fn get(self) -> Option<u64> {
        let shift = u64::from(self.0 >> PRECISION).saturating_sub(1);
        (self != Self::UNKNOWN).then(|| (u64::from(self.0) - (shift << PRECISION)) << shift)
    }
}

fn seconds(time: Wall) -> u32 {
    u32::try_from(time.0 / 1000).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: u64 = 1_800_000_000;

    fn push(series: &mut Series, second: u64, cpus_milli: Option<u64>) {
        let used = v1::Usage { cpus_milli, ..v1::Usage::default() };
        series.push(Wall((START + second) * 1000), &v1::Usage::default(), &used, 64);
    }

    fn points(series: &Series, now: u64) -> Vec<(u64, Option<u64>)> {
        let points = series.to_wire(Wall((START + now) * 1000)).points.into_iter();
        points.map(|point| (point.time_ms / 1000 - START, point.used.unwrap().cpus_milli)).collect()
    }

    #[test]
    fn amounts_keep_three_digits() {
        for exact in [None, Some(0), Some(1), Some(1500), Some(2047), Some(4000), Some(384 << 20)] {
            assert_eq!(Amount::new(exact).get(), exact);
        }
        for amount in [2049, 4095, 123_456_789, u64::MAX / 3] {
            assert!(Amount::new(Some(amount)).get().unwrap().abs_diff(amount) <= amount / 2000, "{amount}");
        }
        assert_eq!(Amount::new(Some(u64::MAX)).get(), Some(1 << 63));
    }

    #[test]
    fn a_young_series_has_every_measurement() {
        let mut series = Series::default();
        push(&mut series, 0, None);
        push(&mut series, 10, Some(7));
        assert_eq!(points(&series, 10), [(0, None), (10, Some(7))]);
        assert_eq!(points(&series, 3605), [(10, Some(7))]);
    }

    #[test]
    fn an_old_series_has_averages_of_the_last_hour_in_bounded_space() {
        let mut series = Series::default();
        for step in 0..2000 {
            push(&mut series, step * 8, Some(step % 2 * 1000));
            assert!(series.points.capacity() * size_of::<Point>() <= 1536);
        }
        let points = points(&series, 16_000);
        assert!(points.len() > 50 && points[0].0 < 12_500, "{points:?}");
        assert!(points.iter().all(|(_, cpus)| cpus.unwrap().abs_diff(500) <= 2), "{points:?}");
    }

    #[test]
    fn points_stay_in_order_when_the_clock_is_set_back() {
        let mut series = Series::default();
        push(&mut series, 100, Some(10));
        push(&mut series, 50, Some(20));
        assert_eq!(points(&series, 50), [(100, Some(15))]);
    }
}
