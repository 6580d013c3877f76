//! Timestamps, which are also the names of versions.

use jiff::{
    SignedDuration,
    civil::{self, Date, DateTime, Time},
};
use std::{fmt, str::FromStr, time::Duration};

/// A civil time needs no time zone, and unlike `jiff::Timestamp` it reaches the end of the year 9999.
const EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);
/// Last millisecond of the year 9999, which is the last that four digits can write.
const MILLIS_MAX: u64 = 253_402_300_799_999;

/// Milliseconds since 1970, UTC, written `2015-09-28T19:47:37.681Z`. From the year 1970 to 9999.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(u64);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Invalid timestamp provided '{0}'. Expecting ISO-8601 datetime string.")]
pub struct InvalidTimestamp(pub String);

impl Timestamp {
    /// So many milliseconds after 1970 began; cut to the end of the year 9999.
    #[must_use]
    pub const fn from_millis(millis: u64) -> Self {
        if millis > MILLIS_MAX { Self(MILLIS_MAX) } else { Self(millis) }
    }

    /// Milliseconds since 1970 began.
    #[must_use]
    pub const fn millis(self) -> u64 {
        self.0
    }

    /// How long after `earlier` this is; zero if it is not.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self::from_millis(self.0.saturating_add(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
    }

    /// The first moment that is not before `now` and lies after this one: versions never repeat, even when clocks do.
    #[must_use]
    pub fn next(self, now: Self) -> Self {
        if now > self { now } else { Self::from_millis(self.0 + 1) }
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3}Z", EPOCH.saturating_add(SignedDuration::from_millis(self.0.cast_signed())))
    }
}

impl FromStr for Timestamp {
    type Err = InvalidTimestamp;

    /// Reads ISO-8601: a date, or a date and a time with or without fraction, with `Z` or an offset such as `+02:00`.
    fn from_str(text: &str) -> Result<Self, InvalidTimestamp> {
        parse(text).ok_or_else(|| InvalidTimestamp(text.to_owned()))
    }
}

/// Splits the text by hand, because jiff's parser accepts other forms, such as leap seconds and names of time zones.
fn parse(text: &str) -> Option<Timestamp> {
    if !text.is_ascii() {
        return None;
    }
    let (date, time) = text.split_once(['T', 't']).unwrap_or((text, "00:00:00Z"));
    let mut parts = date.splitn(3, '-');
    let date = Date::new(digits(parts.next()?, 4)?, digits(parts.next()?, 2)?, digits(parts.next()?, 2)?).ok()?;
    let (clock, offset_minutes) = split_offset(time)?;
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let mut parts = clock.splitn(3, ':');
    let hour = digits(parts.next()?, 2)?;
    let minute = digits(parts.next()?, 2)?;
    let second = parts.next().map_or(Some(0), |part| digits(part, 2))?;
    if fraction.is_empty() || !fraction.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let millis: i64 = format!("{fraction:0<3}")[..3].parse().ok()?;
    let local = date.to_datetime(Time::new(hour, minute, second, 0).ok()?).duration_since(EPOCH);
    let total = u64::try_from(local.as_secs() * 1000 + millis - offset_minutes * 60_000).ok()?;
    (total <= MILLIS_MAX).then_some(Timestamp(total))
}

/// The time without its zone, and the zone in minutes. No zone is UTC.
fn split_offset(time: &str) -> Option<(&str, i64)> {
    if let Some(clock) = time.strip_suffix(['Z', 'z']) {
        return Some((clock, 0));
    }
    let Some(sign) = time.find(['+', '-']) else { return Some((time, 0)) };
    let zone = time[sign + 1..].replace(':', "");
    let hours = digits::<i64>(zone.get(..2)?, 2)?;
    let minutes = zone.get(2..).filter(|rest| !rest.is_empty());
    let minutes = hours * 60 + minutes.map_or(Some(0), |part| digits::<i64>(part, 2))?;
    Some((&time[..sign], if time.as_bytes()[sign] == b'-' { -minutes } else { minutes }))
}

fn digits<T: FromStr>(text: &str, count: usize) -> Option<T> {
    (text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn known_moments() {
        for (text, millis) in [
            ("1970-01-01T00:00:00.000Z", 0),
            ("2000-02-29T23:59:59.999Z", 951_868_799_999),
            ("2015-09-28T19:47:37.681Z", 1_443_469_657_681),
            ("2100-03-01T00:00:00.000Z", 4_107_542_400_000),
            ("9999-12-31T23:59:59.999Z", MILLIS_MAX),
        ] {
            assert_eq!(Timestamp::from_millis(millis).to_string(), text);
            assert_eq!(text.parse::<Timestamp>().unwrap().millis(), millis, "{text}");
        }
    }

    #[test]
    fn other_ways_to_write_a_moment() {
        let expected = "2015-09-28T19:47:37.600Z".parse::<Timestamp>().unwrap();
        for text in ["2015-09-28T19:47:37.6Z", "2015-09-28T21:47:37.600+02:00", "2015-09-28T19:17:37.6004-0030"] {
            assert_eq!(text.parse::<Timestamp>().unwrap(), expected, "{text}");
        }
        assert_eq!("2015-09-28".parse::<Timestamp>().unwrap().to_string(), "2015-09-28T00:00:00.000Z");
        for wrong in
            ["", "now", "2015-13-01T00:00:00Z", "2015-02-29", "1969-12-31", "2015-09-28T25:00:00Z", "2015-9-28"]
        {
            assert!(wrong.parse::<Timestamp>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn versions_never_repeat() {
        let first = Timestamp::from_millis(10);
        assert_eq!(first.next(Timestamp::from_millis(12)).millis(), 12);
        assert_eq!(first.next(first).millis(), 11);
        assert_eq!(first.next(Timestamp::from_millis(3)).millis(), 11);
    }

    proptest! {
        #[test]
        fn what_is_written_is_read(millis in 0..=MILLIS_MAX) {
            let timestamp = Timestamp::from_millis(millis);
            prop_assert_eq!(timestamp.to_string().parse::<Timestamp>().unwrap(), timestamp);
        }

        #[test]
        fn no_text_panics(text in "\\PC{0,30}") {
            let _ = text.parse::<Timestamp>();
        }
    }
}
