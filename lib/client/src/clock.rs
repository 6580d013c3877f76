//! This machine's clock.

use std::time::{SystemTime, UNIX_EPOCH};

/// The present moment by this machine's clock, in milliseconds since 1970.
#[must_use]
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
