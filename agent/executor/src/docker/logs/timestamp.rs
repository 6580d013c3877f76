//! Parses the timestamps in the engine's log.

/// Splits `2026-11-27T02:47:30.735671232Z text` into nanoseconds since 1970 and the text.
pub(crate) fn split(message: &[u8]) -> Option<(i64, &[u8])> {
    let end = message.iter().position(|byte| *byte == b' ')?;
    let stamp = std::str::from_utf8(&message[..end]).ok()?;
    Some((nanoseconds(stamp)?, &message[end + 1..]))
}

/// Nanoseconds since 1970 of a time as the engine writes it.
pub(crate) fn nanoseconds(stamp: &str) -> Option<i64> {
    i64::try_from(stamp.parse::<jiff::Timestamp>().ok()?.as_nanosecond()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps() {
        assert_eq!(split(b"1970-01-01T00:00:00.000000001Z a b"), Some((1, b"a b".as_slice())));
        assert_eq!(nanoseconds("2026-11-27T02:47:30.5Z"), Some(1_795_747_650_500_000_000));
        assert_eq!(nanoseconds("2026-11-27T04:17:30.5+01:30"), Some(1_795_747_650_500_000_000));
        assert_eq!(nanoseconds("2024-02-29T00:00:00Z"), Some(1_709_164_800_000_000_000));
        for wrong in
            ["", "x", "2026-11-27", "2026-11-27T02:47", "9999999999999999-1-1T0:0:0Z", "T:Z", "2026-11-27T1:1:1."]
        {
            let _ = nanoseconds(wrong);
        }
        assert_eq!(split(b"no stamp"), None);
    }
}
