//! Waiting for conditions of which nobody tells, with a generous limit.

use std::time::{Duration, Instant};

/// How long anything may take: a loaded machine is no failure.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// Between two looks.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Looks again and again until it is so.
pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let end = Instant::now() + TIMEOUT;
    let mut looks = tokio::time::interval(POLL_INTERVAL);
    while !is_so() {
        assert!(Instant::now() < end, "{what}: not within {} s", TIMEOUT.as_secs());
        looks.tick().await;
    }
}
