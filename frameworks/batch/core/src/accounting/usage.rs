//! Sums of the resources that jobs have held.

use crate::{Caller, UsagePeriod, View, listing::TooManyRows};
use batch_api::{
    accounting::UsageSum,
    listing::{Amounts, Request, Row, Selection, State},
    slurm::PARTITION,
};
use jiff::{Timestamp, ToSpan, civil::Date, tz::TimeZone};
use proto_types::Now;
use std::ops::Range;

pub(super) fn label<'a>(request: &'a Request, name: &str) -> &'a str {
    request.labels.get(name).map_or(if name == "partition" { PARTITION } else { "" }, String::as_str)
}

impl View {
    /// The work outside of jobs in an open period, if that lies within `range`.
    #[must_use]
    pub fn other_usage(&self, period: &UsagePeriod, range: &Range<u64>) -> Vec<UsageSum> {
        let sum = |(owner, used): (&String, &[u64; 3])| {
            let [cpu_seconds, mem_seconds, gpu_seconds] = used.map(|amount| amount as f64 / 1000.0);
            let account = self.policy.default_account(owner).unwrap_or_default().to_owned();
            UsageSum { user: owner.clone(), account, cpu_seconds, mem_seconds, gpu_seconds, ..UsageSum::default() }
        };
        period.used.iter().filter(|_| range.contains(&period.end_ms)).map(sum).collect()
    }

    /// What each running attempt has held so far in each period, in milliseconds since 1970.
    pub fn running_usage(&self, periods: &[Range<u64>], now: Now) -> Result<Vec<Vec<UsageSum>>, TooManyRows> {
        let states = Some(State::all().filter(|state| !matches!(state, State::Pending | State::Ended(_))).collect());
        let listing = self.list(&Caller::Unknown, &Selection { states, ..Selection::default() }, &[], now)?;
        let sum = |row: &Row, period: &Range<u64>| {
            let start_ms = row.start_ms?;
            let request = listing.requests.get(row.request)?;
            let held: Amounts = row.run.as_ref()?.hosts.iter().map(|(_, held)| *held).sum();
            let held_ms = period.end.min(now.wall.0).checked_sub(period.start.max(start_ms))?;
            // As in the database, each period loses the same share for suspensions.
            let whole_ms = now.wall.0.saturating_sub(start_ms).max(1);
            let ran_ms =
                held_ms as f64 * whole_ms.saturating_sub(row.run.as_ref()?.suspended_ms) as f64 / whole_ms as f64;
            let times = |amount: u64| amount as f64 * ran_ms / 1000.0;
            Some(UsageSum {
                user: request.user.clone(),
                account: label(request, "account").to_owned(),
                partition: label(request, "partition").to_owned(),
                jobs: period.contains(&start_ms).into(),
                cpu_seconds: times(held.cpus),
                mem_seconds: times(held.mem),
                gpu_seconds: times(held.gpus),
            })
        };
        Ok(periods.iter().map(|period| listing.rows.iter().filter_map(|row| sum(row, period)).collect()).collect())
    }
}

/// The last months in UTC, the current one first. Each has a name such as `2030-12`, and its milliseconds since 1970.
#[must_use]
pub fn months(now_ms: u64, count: usize) -> Vec<(String, Range<u64>)> {
    let now = Timestamp::from_millisecond(now_ms.cast_signed()).unwrap_or_default();
    let start_ms =
        |day: Date| u64::try_from(day.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp().as_millisecond()).ok();
    let month = |first: Date| {
        Some((first.strftime("%Y-%m").to_string(), start_ms(first)?..start_ms(first.saturating_add(1.month()))?))
    };
    TimeZone::UTC.to_datetime(now).date().first_of_month().series((-1).month()).take(count).map_while(month).collect()
}
