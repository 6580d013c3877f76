//! Times as pages show them: in the server's time zone, which the foot of every page names.

use jiff::{Timestamp, ZonedDateTime, tz::TimeZone};
use proto_types::wording;
use std::time::Duration;

/// `13:41` for a time of today, otherwise `Dec 24, 13:41`. Times are in milliseconds since 1970.
#[must_use]
pub fn minute(time_ms: u64) -> String {
    with_day(time_ms, "%H:%M")
}

/// The same with seconds.
#[must_use]
pub fn second(time_ms: u64) -> String {
    with_day(time_ms, "%H:%M:%S")
}

/// How long ago a time was, such as `21 minutes`.
#[must_use]
pub fn age(time_ms: u64) -> String {
    wording::span(Duration::from_millis(proffer_client::datetime::now().saturating_sub(time_ms)))
}

/// The short name of the time zone.
pub(crate) fn zone() -> String {
    local(proffer_client::datetime::now()).strftime("%Z").to_string()
}

fn with_day(time_ms: u64, form: &str) -> String {
    let then = local(time_ms);
    let now = local(proffer_client::datetime::now());
    let day = match (then.date() == now.date(), then.year() == now.year()) {
        (true, _) => "",
        (false, true) => "%b %-d, ",
        (false, false) => "%b %-d %Y, ",
    };
    then.strftime(&format!("{day}{form}")).to_string()
}

fn local(time_ms: u64) -> ZonedDateTime {
    let moment = i64::try_from(time_ms).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
    moment.unwrap_or(Timestamp::MAX).to_zoned_datetime(TimeZone::system())
}
