//! Waiting for conditions, with a generous limit.

use std::{thread, time::Duration};

/// How long anything may take: a loaded machine is no failure.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(90);

/// Between two looks.
const PAUSE: Duration = Duration::from_millis(10);

/// Looks again and again until it is so.
#[expect(clippy::disallowed_types, reason = "a real HAProxy takes real time")]
pub(crate) fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let start = std::time::Instant::now();
    while !is_so() {
        assert!(start.elapsed() < TIMEOUT, "still not so: {what}");
        thread::park_timeout(PAUSE);
    }
}
