//! Formats numbers and names for the messages and commands that users see.

use std::{borrow::Cow, time::Duration};

/// A description of the key types that Proffer's TLS supports, for use in messages to users.
pub const SUPPORTED_KEYS: &str = "ECDSA with P-256 or P-384, RSA with 2048 to 4096 bits, or Ed25519";

/// A number with its noun: `1 task`, `3 tasks`. The plural adds an s.
#[must_use]
pub fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// A duration in one unit, rounded down: `3 s`, `21 minutes`, `5 hours`, `12 days`.
#[must_use]
pub fn span(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7200 => count(seconds / 60, "minute"),
        seconds @ 7200..172_800 => count(seconds / 3600, "hour"),
        seconds => count(seconds / 86_400, "day"),
    }
}

/// Formats a size in a binary unit: `512 B`, `1.5 GiB`, `38 MiB`. Values below ten get one decimal.
#[must_use]
pub fn bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let power = bytes.max(1).ilog2() / 10;
    let tenths = u128::from(bytes) * 10 / (1 << (10 * power));
    let unit = UNITS[power as usize];
    match tenths < 100 && !tenths.is_multiple_of(10) {
        true => format!("{}.{} {unit}", tenths / 10, tenths % 10),
        false => format!("{} {unit}", tenths / 10),
    }
}

/// Formats thousandths of a CPU as CPUs with at most two decimals: `0.05`, `1.5`, `12`.
#[must_use]
pub fn cpus(milli: u64) -> String {
    let hundredths = milli.saturating_add(5) / 10;
    let text = format!("{}.{:02}", hundredths / 100, hundredths % 100);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Quotes a user's text as one word of a shell command, if it needs quotes.
#[must_use]
pub fn shell_word(text: &str) -> Cow<'_, str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:=@,+".contains(&byte);
    match !text.is_empty() && text.bytes().all(is_plain) {
        true => Cow::Borrowed(text),
        false => Cow::Owned(format!("'{}'", text.replace('\'', r"'\''"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_short() {
        let sizes = [0, 1023, 1536, 38 << 20, (10 << 30) + (1 << 29), u64::MAX].map(bytes);
        assert_eq!(sizes, ["0 B", "1023 B", "1.5 KiB", "38 MiB", "10 GiB", "15 EiB"]);
        assert_eq!([0, 4, 54, 1500, 10_000].map(cpus), ["0", "0", "0.05", "1.5", "10"]);
        let spans = [3, 119, 1260, 7200, 200_000].map(Duration::from_secs).map(span);
        assert_eq!(spans, ["3 s", "119 s", "21 minutes", "2 hours", "2 days"]);
    }

    #[test]
    fn a_name_stays_one_word_in_a_command() {
        assert_eq!(["/shop/web", "", "a b;'c"].map(shell_word), ["/shop/web", "''", r"'a b;'\''c'"]);
    }
}
