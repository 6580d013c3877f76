//! Durations and points in time as a policy writes them.

use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr};
use utoipa::ToSchema;

/// The longest duration: 100 years. Sums of times then cannot overflow.
const SECONDS_MAX: u64 = 36_500 * 86_400;

/// A duration: `90s`, `4h` or `1d 12h`, or as in Slurm `30` (minutes), `1:00:00` or `2-00:00:00`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String", into = "String")]
#[schema(value_type = String)]
pub struct Time(pub u64);

/// A point in time with its offset from UTC, as in RFC 3339: `2027-03-01T08:00:00Z`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String", into = "String")]
#[schema(value_type = String)]
pub struct UtcTime(pub u64);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTime {
    #[error("{0:?} is not a duration; write 90s, 4h, 1:30:00 or 2-00:00:00, or leave it out for no limit")]
    Duration(String),
    #[error("{0:?} is not a time with a zone; write 2027-03-01T08:00:00Z or 2027-03-01T09:00:00+01:00")]
    Instant(String),
}

impl FromStr for Time {
    type Err = InvalidTime;

    fn from_str(text: &str) -> Result<Self, InvalidTime> {
        let trimmed = text.trim();
        let has_units = trimmed.contains(|c: char| c.is_ascii_alphabetic());
        let seconds = if has_units { with_units(trimmed) } else { as_in_slurm(trimmed) };
        let seconds = seconds.filter(|seconds| *seconds <= SECONDS_MAX);
        seconds.map(Self).ok_or_else(|| InvalidTime::Duration(text.chars().take(100).collect()))
    }
}

fn with_units(mut text: &str) -> Option<u64> {
    let mut seconds = 0_u64;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit())?);
        let rest = rest.trim_start();
        let (unit, rest) = rest.split_at(rest.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(rest.len()));
        let each = match unit.to_ascii_lowercase().as_str() {
            "s" | "sec" | "second" | "seconds" => 1,
            "m" | "min" | "minute" | "minutes" => 60,
            "h" | "hour" | "hours" => 3600,
            "d" | "day" | "days" => 86_400,
            "w" | "week" | "weeks" => 7 * 86_400,
            _ => return None,
        };
        seconds = seconds.checked_add(u64::from(number.parse::<u32>().ok()?) * each)?;
        text = rest.trim_start();
    }
    Some(seconds)
}

fn as_in_slurm(text: &str) -> Option<u64> {
    let number = |text: &str| text.parse::<u32>().ok().map(u64::from);
    let (days, rest) = match text.split_once('-') {
        Some((days, rest)) => (Some(number(days)?), rest),
        None => (None, text),
    };
    let parts = rest.split(':').map(number).collect::<Option<Vec<u64>>>()?;
    // The first number is hours after days or before two others, and otherwise minutes.
    let units: &[u64] = if days.is_some() || parts.len() == 3 { &[3600, 60, 1] } else { &[60, 1] };
    let seconds: u64 = parts.iter().zip(units).map(|(part, unit)| part * unit).sum();
    (parts.len() <= 3).then(|| days.unwrap_or_default() * 86_400 + seconds)
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 >= 86_400 {
            write!(f, "{}-", self.0 / 86_400)?;
        }
        write!(f, "{:02}:{:02}:{:02}", self.0 / 3600 % 24, self.0 / 60 % 60, self.0 % 60)
    }
}

impl FromStr for UtcTime {
    type Err = InvalidTime;

    fn from_str(text: &str) -> Result<Self, InvalidTime> {
        let ms = text.trim().parse::<jiff::Timestamp>().ok().and_then(|time| time.as_millisecond().try_into().ok());
        ms.map(Self).ok_or_else(|| InvalidTime::Instant(text.chars().take(100).collect()))
    }
}

impl fmt::Display for UtcTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = i64::try_from(self.0).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        time.unwrap_or(jiff::Timestamp::MAX).fmt(f)
    }
}

string_conversions!(Time);
string_conversions!(UtcTime);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_in_both_notations() {
        let cases = [("30", 1800), ("1:30", 90), ("1:30:00", 5400), ("2-12", 216_000), ("1-0:30", 88_200)];
        for (text, seconds) in cases.into_iter().chain([("4H", 14_400), (" 1d 2 min", 86_520), ("1h30m", 5400)]) {
            assert_eq!(text.parse(), Ok(Time(seconds)), "{text}");
        }
        for wrong in ["", "h", "4x", "1h 3", "1:2:3:4", "-2", "1-", "UNLIMITED", "4000000000w"] {
            assert!(wrong.parse::<Time>().is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_time_needs_its_zone() {
        assert_eq!("1970-01-01T02:00:00+01:00".parse(), Ok(UtcTime(3_600_000)));
        assert_eq!(UtcTime(3_600_000).to_string(), "1970-01-01T01:00:00Z");
        assert!(["2027-03-01T08:00:00", "1969-01-01T00:00:00Z"].iter().all(|text| text.parse::<UtcTime>().is_err()));
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 2000, ..Default::default() })]
        #[test]
        fn what_is_read_can_be_written_and_read_again(text in r"[0-9]{0,11}[:\-hdé ]?[0-9:hm ]{0,8}") {
            if let Ok(time) = text.parse::<Time>() {
                assert_eq!(time.to_string().parse(), Ok(time));
            }
        }
    }
}
