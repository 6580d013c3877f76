//! The pauses between retries of a source that failed.

use proto_types::retry::Backoff;
use std::time::Duration;

/// The first wait: another instance may lead already.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest wait, and so how long a source that came back may go unnoticed.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(2);

pub const BACKOFF: Backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
