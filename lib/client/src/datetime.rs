//! Parses and prints dates and times. They are in the local time zone, unless they name another one.

use jiff::{Timestamp, ZonedDateTime, civil::DateTime, tz::TimeZone};

pub use crate::clock::now;

/// The moment that a text names, in milliseconds since 1970: `2030-12-01T02:00:00` in the local time zone,
/// `2030-12-01T02:00:00Z`, `2030-12-01T02:00:00+09:00` or `2030-12-01T02:00[Asia/Tokyo]`. None: it names none.
///
/// If the clocks skip the time, it is as long after the gap as it was to be after its beginning; if they repeat it, it is the
/// first of the two.
pub fn parse(text: &str) -> Option<u64> {
    parse_in(text, TimeZone::system())
}

/// The same for a moment in the past, which may also be `today`, `yesterday`, or how long ago it was: `2h`, `3 days ago`.
#[must_use]
pub fn parse_past(text: &str) -> Option<u64> {
    let today = || Timestamp::now().to_zoned_datetime(TimeZone::system()).date();
    match text.trim().to_ascii_lowercase().as_str() {
        "now" => Some(now()),
        "today" => parse(&today().to_string()),
        "yesterday" => parse(&today().yesterday().ok()?.to_string()),
        words => parse(text.trim()).or_else(|| {
            let ago = humantime::parse_duration(&words.trim_end_matches("ago").replace(' ', "")).ok()?;
            Some(now().saturating_sub(u64::try_from(ago.as_millis()).ok()?))
        }),
    }
}

fn parse_in(text: &str, local: TimeZone) -> Option<u64> {
    let named = text.parse::<Timestamp>().or_else(|_| text.parse::<ZonedDateTime>().map(|at| at.timestamp()));
    let moment = named.or_else(|_| text.parse::<DateTime>()?.to_zoned_datetime(local).map(|at| at.timestamp())).ok()?;
    // Before 1970 nothing was planned.
    Some(u64::try_from(moment.as_millisecond()).unwrap_or(0))
}

/// A moment in the local time zone, which it shows: `2030-12-01T02:00:00+09:00`.
pub fn show(milliseconds: u64) -> String {
    show_in(milliseconds, TimeZone::system())
}

fn show_in(milliseconds: u64, local: TimeZone) -> String {
    let moment = i64::try_from(milliseconds).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
    let text = moment.unwrap_or(Timestamp::MAX).to_zoned_datetime(local).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string();
    match text.strip_suffix("+00:00") {
        Some(utc) => format!("{utc}Z"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zone(name: &str) -> TimeZone {
        TimeZone::get(name).unwrap()
    }

    #[test]
    fn moments_without_a_zone_are_local() {
        let tokyo = || zone("Asia/Tokyo");
        let noon = parse_in("2030-12-01T12:00:00Z", tokyo());
        for text in [
            "2030-12-01T21:00:00",
            "2030-12-01 21:00",
            "2030-12-01T13:00:00+01:00",
            "2030-12-01T13:00[Europe/Berlin]",
            "2030-12-01 12:00:00Z",
        ] {
            assert_eq!(parse_in(text, tokyo()), noon, "{text}");
        }
        assert_eq!(show_in(noon.unwrap(), tokyo()), "2030-12-01T21:00:00+09:00");
        assert_eq!(show_in(noon.unwrap(), TimeZone::UTC), "2030-12-01T12:00:00Z");
        assert_eq!(parse_in("2030-12-01", tokyo()), parse_in("2030-11-30T15:00:00Z", tokyo()));
        assert_eq!(parse_in("tomorrow", tokyo()), None);
        assert!(show_in(u64::MAX, TimeZone::UTC).starts_with("9999-12-30T"));
    }

    #[test]
    fn times_that_clocks_skip_or_repeat_mean_one_moment() {
        let berlin = |text: &str| show_in(parse_in(text, zone("Europe/Berlin")).unwrap(), TimeZone::UTC);
        assert_eq!(berlin("2026-03-29T02:30"), "2026-03-29T01:30:00Z");
        assert_eq!(berlin("2026-10-25T02:30"), "2026-10-25T00:30:00Z");
    }
}
