//! Moments in Slurm's notations.

use jiff::{
    Timestamp, ZonedDateTime,
    civil::{Date, Time},
    tz::TimeZone,
};
use std::{str::FromStr, time::Duration};

/// Times of day that have names.
const NAMED: [(&str, &str); 5] =
    [("midnight", "0:00"), ("elevenses", "11:00"), ("noon", "12:00"), ("fika", "15:00"), ("teatime", "16:00")];

/// A moment in milliseconds since 1970. A time of day without a date means its next occurrence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Begin(pub(crate) u64);

impl FromStr for Begin {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let now = Timestamp::now().to_zoned_datetime(TimeZone::system());
        let moment = proffer_client::datetime::parse(text).or_else(|| read(&text.trim().to_ascii_lowercase(), &now));
        moment.map(Self).ok_or("write a time such as 2030-12-01T02:00:00 (local time), 16:00, tomorrow, now+60 or 2h")
    }
}

fn read(text: &str, now: &ZonedDateTime) -> Option<u64> {
    let milliseconds = |at: &ZonedDateTime| u64::try_from(at.timestamp().as_millisecond()).ok();
    let length = |text: &str| {
        humantime::parse_duration(text).ok().map(|length| u64::try_from(length.as_millis()).unwrap_or(u64::MAX))
    };
    let offset = |text: &str| {
        text.parse()
            .ok()
            .map(|seconds: u32| Duration::from_secs(seconds.into()).as_millis() as u64)
            .or_else(|| length(text))
    };
    if let Some(later) = text.strip_prefix("now+").map_or_else(|| length(text), offset).or((text == "now").then_some(0))
    {
        return Some(milliseconds(now)?.saturating_add(later));
    }
    if let Some(earlier) = text.strip_prefix("now-") {
        return Some(milliseconds(now)?.saturating_sub(offset(earlier)?));
    }
    let (day, time) = match time_of_day(text) {
        Some(time) => (if time > now.time() { now.date() } else { now.date().tomorrow().ok()? }, time),
        None => {
            let (day, time) = text.split_once(['-', ' ']).unwrap_or((text, "0:00"));
            (date(day, now.date())?, time_of_day(time)?)
        }
    };
    milliseconds(&day.to_datetime(time).to_zoned_datetime(now.time_zone().clone()).ok()?)
}

fn time_of_day(text: &str) -> Option<Time> {
    let text = NAMED.iter().find(|(name, _)| *name == text).map_or(text, |(_, time)| time).replace(' ', "");
    ["%H:%M", "%H:%M:%S", "%I:%M%P", "%I:%M:%S%P", "%I%P"]
        .into_iter()
        .find_map(|format| Time::strptime(format, &text).ok())
}

/// Reads `today`, `tomorrow`, `MM/DD[/YY]`, `MM.DD[.YY]` or `MMDD[YY]`.
fn date(text: &str, today: Date) -> Option<Date> {
    let digits = text.replace(['/', '.'], "");
    match (text, digits.len()) {
        ("today", _) => Some(today),
        ("tomorrow", _) => today.tomorrow().ok(),
        (_, 6) => Date::strptime("%m%d%y", &digits).ok(),
        (_, 4) => (today.year()..=today.year() + 1)
            .filter_map(|year| Date::strptime("%m%d%Y", format!("{digits}{year}")).ok())
            .find(|day| *day >= today),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_read_as_slurm_reads_them() {
        let now: ZonedDateTime = "2030-12-01T14:00[Asia/Tokyo]".parse().unwrap();
        let minutes = |text| read(text, &now).map(|at| (at as i64 - now.timestamp().as_millisecond()) / 60_000);
        let cases = [
            ("now", 0),
            ("now+60", 1),
            ("now+1hour", 60),
            ("now-2days", -2880),
            ("2h", 120),
            ("16:00", 120),
            ("4:00 pm", 120),
            ("teatime", 120),
            ("noon", 1320),
            ("tomorrow", 600),
            ("12/02/30-01:00", 660),
            ("1202", 600),
        ];
        for (text, wanted) in cases {
            assert_eq!(minutes(text), Some(wanted), "{text}");
        }
        assert_eq!(["", "25:00", "now+", "soon"].map(minutes), [None; 4]);
        assert_eq!("1970-01-02T00:00:00Z".parse(), Ok(Begin(86_400_000)));
        assert_eq!("500000000000years".parse(), Ok(Begin(u64::MAX)), "never");
    }
}
