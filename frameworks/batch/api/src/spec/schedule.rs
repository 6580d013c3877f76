//! The times at which a job is run again and again.

use croner::{Cron, errors::CronError, parser::CronParser};
use jiff::{
    Timestamp,
    tz::{TimeZone, TimeZoneDatabase},
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};

/// Times as cron knows them: `*/5 * * * *`, `0 3 * * MON-FRI` or `@daily`. They are in UTC unless a time zone stands before
/// them: `CRON_TZ=Europe/Berlin 0 3 * * *`.
///
/// If the clocks skip a fixed time, such as 02:30, the job runs right after the gap; if they repeat it, the job runs once, the
/// first time. Times that recur, such as `*/5 * * * *`, follow the clock.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Schedule {
    cron: Cron,
    zone: TimeZone,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSchedule {
    /// It is not in cron's form.
    #[error("{text:?} is not a valid schedule ({why}); examples: \"*/5 * * * *\", \"0 3 * * MON-FRI\" or @daily")]
    Times { text: String, why: CronError },
    #[error("there is no time zone {0:?}; examples: Europe/Berlin or UTC")]
    Zone(String),
}

/// Prefixes of a time zone's name.
const ZONE_PREFIXES: [&str; 2] = ["CRON_TZ=", "TZ="];

impl Schedule {
    /// The same times in another time zone, such as `Europe/Berlin`.
    pub fn in_zone(self, name: &str) -> Result<Self, InvalidSchedule> {
        Ok(Self { zone: zone(name)?, ..self })
    }

    /// The first of its times after this one, both in milliseconds since 1970; none: there is none.
    #[must_use]
    pub fn next(&self, after_ms: u64) -> Option<u64> {
        let next = self.cron.find_next_occurrence(&self.local(after_ms)?, false).ok()?;
        u64::try_from(next.timestamp().as_millisecond()).ok()
    }

    /// A time in milliseconds since 1970 as it is there: `2030-12-01 03:00 Europe/Berlin`.
    #[must_use]
    pub fn write(&self, at_ms: u64) -> String {
        self.local(at_ms).map(|at| at.strftime("%Y-%m-%d %H:%M %:Q").to_string()).unwrap_or_default()
    }

    fn local(&self, at_ms: u64) -> Option<jiff::ZonedDateTime> {
        let at = Timestamp::from_millisecond(i64::try_from(at_ms).ok()?).ok()?;
        Some(at.to_zoned_datetime(self.zone.clone()))
    }
}

/// The time zone of this name. The rules are part of the program, so that all instances agree.
fn zone(name: &str) -> Result<TimeZone, InvalidSchedule> {
    TimeZoneDatabase::bundled().get(name).map_err(|_| InvalidSchedule::Zone(name.to_owned()))
}

impl FromStr for Schedule {
    type Err = InvalidSchedule;

    fn from_str(text: &str) -> Result<Self, InvalidSchedule> {
        let text = text.trim();
        let named = ZONE_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix));
        let (zone, times) = match named {
            Some(rest) => {
                let (name, times) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
                (zone(name.trim_matches(['"', '\'']))?, times.trim_start())
            }
            None => (TimeZone::UTC, text),
        };
        let wrong = |why| InvalidSchedule::Times { text: text.to_owned(), why };
        let cron = CronParser::new().parse(times).map_err(wrong)?;
        Ok(Self { cron, zone })
    }
}

string_conversions!(Schedule);

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.zone.iana_name().filter(|name| *name != "UTC") {
            Some(zone) => write!(f, "CRON_TZ={zone} {}", self.cron.as_str()),
            None => f.write_str(self.cron.as_str()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next times after one, all in UTC.
    fn next(schedule: &str, after: &str, count: usize) -> Vec<String> {
        let schedule: Schedule = schedule.parse().unwrap();
        let after = u64::try_from(after.parse::<Timestamp>().unwrap().as_millisecond()).unwrap();
        let times = std::iter::successors(schedule.next(after), |last| schedule.next(*last)).take(count);
        times.map(|at| Timestamp::from_millisecond(at as i64).unwrap().to_string()).collect()
    }

    #[test]
    fn the_next_time_is_found() {
        let minute = 60_000;
        let schedule: Schedule = "*/5 * * * *".parse().unwrap();
        assert_eq!([0, minute, 5 * minute].map(|after| schedule.next(after)), [5, 5, 10].map(|at| Some(at * minute)));
        assert_eq!(schedule.to_string(), "*/5 * * * *");
        assert_eq!("@daily".parse::<Schedule>().unwrap().next(1), Some(1440 * minute));
        assert!(
            "sometimes".parse::<Schedule>().unwrap_err().to_string().contains("\"sometimes\" is not a valid schedule")
        );
    }

    #[test]
    fn times_are_in_the_zone_that_is_named() {
        assert_eq!(next("0 3 * * *", "2026-07-01T00:00:00Z", 1), ["2026-07-01T03:00:00Z"], "UTC without one");
        for text in ["CRON_TZ=Asia/Tokyo 0 3 * * *", "TZ='Asia/Tokyo'  0 3 * * *"] {
            assert_eq!(next(text, "2026-07-01T00:00:00Z", 1), ["2026-07-01T18:00:00Z"]);
            assert_eq!(text.parse::<Schedule>().unwrap().to_string(), "CRON_TZ=Asia/Tokyo 0 3 * * *");
        }
        let tokyo = "0 3 * * *".parse::<Schedule>().unwrap().in_zone("Asia/Tokyo").unwrap();
        assert_eq!(tokyo.write(0), "1970-01-01 09:00 Asia/Tokyo");
        let wrong = "CRON_TZ=Mars/Base 0 3 * * *".parse::<Schedule>().unwrap_err();
        assert!(wrong.to_string().starts_with("there is no time zone \"Mars/Base\""), "{wrong}");
    }

    #[test]
    fn a_time_that_clocks_skip_or_repeat_comes_once() {
        let fixed = "CRON_TZ=Europe/Berlin 30 2 * * *";
        let spring = ["2026-03-28T01:30:00Z", "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"];
        assert_eq!(next(fixed, "2026-03-28T00:00:00Z", 3), spring);
        let autumn = ["2026-10-24T00:30:00Z", "2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"];
        assert_eq!(next(fixed, "2026-10-24T00:00:00Z", 3), autumn);
    }

    #[test]
    fn times_go_on_through_every_change_of_the_clocks() {
        let zones = ["Europe/Berlin", "America/Havana", "Africa/Cairo", "Asia/Beirut", "Australia/Lord_Howe"];
        let day = 86_400_000;
        for zone in zones {
            for (times, step, most) in [
                ("*/5 * * * *", 300_000, 300_000),
                ("0 * * * *", 3_600_000, 5_400_000),
                ("0 0 * * *", day, day + 3_600_000),
                ("30 2 * * *", day, day + 3_600_000),
            ] {
                let schedule: Schedule = format!("CRON_TZ={zone} {times}").parse().unwrap();
                let mut last = schedule.next(1_767_225_600_000).unwrap();
                let end = 1_798_761_600_000;
                while last < end {
                    // Nobody asks at the very moment.
                    let next = schedule.next(last + 250).unwrap();
                    let least = step - if step == 300_000 { 0 } else { 3_600_000 };
                    assert!(next > last, "{zone} {times}: stands still after {}", schedule.write(last));
                    assert!(
                        (least..=most).contains(&(next - last)),
                        "{zone} {times}: {} ms after {}",
                        next - last,
                        schedule.write(last)
                    );
                    last = next;
                }
            }
        }
    }
}
