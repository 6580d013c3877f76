//! Writes times, sizes and resources as Slurm does.

use crate::report::arguments::variable;
use batch_api::listing::Amounts;
use jiff::{Timestamp, tz::TimeZone};
use std::sync::LazyLock;

const STANDARD_TIME: &str = "%Y-%m-%dT%H:%M:%S";

/// The units of sizes, each 1024 times the one before.
pub(crate) const UNITS: [char; 5] = ['K', 'M', 'G', 'T', 'P'];

/// A duration as `[D-]HH:MM:SS`.
pub(crate) fn clock(seconds: u64) -> String {
    let time = format!("{:02}:{:02}:{:02}", seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    if seconds < 86_400 { time } else { format!("{}-{time}", seconds / 86_400) }
}

/// A duration without leading zeros, such as `0:04`.
pub(crate) fn short_clock(seconds: u64) -> String {
    match seconds {
        0..3600 => format!("{}:{:02}", seconds / 60, seconds % 60),
        _ => clock(seconds).trim_start_matches('0').to_owned(),
    }
}

/// A cpu time, which has milliseconds if it is less than an hour.
pub(crate) fn cpu_clock(milliseconds: u64) -> String {
    match milliseconds {
        1..3_600_000 => {
            format!("{:02}:{:02}.{:03}", milliseconds / 60_000, milliseconds / 1000 % 60, milliseconds % 1000)
        }
        _ => clock(milliseconds / 1000),
    }
}

/// A time limit in the given notation.
pub(crate) fn limit(seconds: Option<u64>, write: fn(u64) -> String) -> String {
    seconds.map_or_else(|| "UNLIMITED".to_owned(), write)
}

/// A moment in local time, or else `missing`. `SLURM_TIME_FORMAT` may contain a format for `strftime`.
pub(crate) fn moment(milliseconds: Option<u64>, missing: &str) -> String {
    static FORMAT: LazyLock<Option<String>> =
        LazyLock::new(|| variable("SLURM_TIME_FORMAT").filter(|text| text.contains('%')));
    let at = milliseconds.and_then(|at| Timestamp::from_millisecond(at.try_into().ok()?).ok());
    at.map_or_else(|| missing.to_owned(), |at| local(at, FORMAT.as_deref().unwrap_or(STANDARD_TIME)))
}

/// The present time in a format for `strftime`.
pub(crate) fn now(format: &str) -> String {
    local(Timestamp::now(), format)
}

/// The line with the present time above long lists.
pub(crate) fn date_line() -> String {
    now("%a %b %d %H:%M:%S %Y\n")
}

fn local(at: Timestamp, format: &str) -> String {
    let at = at.to_zoned_datetime(TimeZone::system());
    jiff::fmt::strtime::format(format, &at).unwrap_or_else(|_| at.strftime(STANDARD_TIME).to_string())
}

/// How the unit of a size is chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Units {
    /// The largest unit that shows the size exactly, with halves.
    Exact,
    /// The unit in which it was measured.
    Original,
    /// This position in [`UNITS`].
    Fixed(usize),
}

impl Units {
    /// The choice that `--noconvert` makes.
    pub(crate) const fn of(noconvert: bool) -> Self {
        if noconvert { Self::Original } else { Self::Exact }
    }

    pub(crate) fn kib(self, amount: u64) -> String {
        self.write(amount as f64, 0)
    }

    pub(crate) fn mib(self, amount: u64) -> String {
        self.write(amount as f64, 1)
    }

    fn write(self, mut amount: f64, mut unit: usize) -> String {
        if amount == 0.0 {
            return "0".to_owned();
        }
        if let Self::Fixed(wanted) = self {
            amount *= 1024_f64.powi(unit as i32 - wanted as i32);
            unit = wanted;
        }
        while self == Self::Exact && amount >= 1024.0 && amount % 512.0 == 0.0 && unit + 1 < UNITS.len() {
            amount /= 1024.0;
            unit += 1;
        }
        let decimals = if amount.fract() == 0.0 { 0 } else { 2 };
        format!("{amount:.decimals$}{}", UNITS[unit])
    }

    /// Trackable resources, such as `cpu=2`, without those that are 0.
    pub(crate) fn tres(self, amounts: Amounts, nodes: u64, is_billed: bool) -> Vec<String> {
        let Amounts { cpus, mem, gpus } = amounts;
        let all = [
            ("cpu", cpus),
            ("mem", mem),
            ("node", nodes),
            ("billing", cpus * u64::from(is_billed)),
            ("gres/gpu", gpus),
        ];
        let write = |(name, count): (&str, u64)| {
            if name == "mem" { format!("mem={}", self.mib(count)) } else { format!("{name}={count}") }
        };
        all.into_iter().filter(|(_, count)| *count > 0).map(write).collect()
    }
}

/// The text, or Slurm's word for a missing one.
pub(crate) fn or_null(text: &str) -> String {
    if text.is_empty() { "(null)" } else { text }.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_and_sizes_are_written_as_in_slurm() {
        assert_eq!([4, 3599, 3600, 90_061].map(short_clock), ["0:04", "59:59", "1:00:00", "1-01:01:01"]);
        assert_eq!([0, 61_005, 3_600_500].map(cpu_clock), ["00:00:00", "01:01.005", "01:00:00"]);
        assert_eq!([0, 512, 1536, 4000, 4096].map(|mem| Units::Exact.mib(mem)), ["0", "512M", "1.50G", "4000M", "4G"]);
        let chosen = [Units::Original, Units::Fixed(0), Units::Fixed(3)];
        assert_eq!(chosen.map(|units| units.mib(10_240)), ["10240M", "10485760K", "0.01T"]);
    }
}
