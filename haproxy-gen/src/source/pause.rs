//! How long to wait before a source that failed is asked again.

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use std::time::Duration;

/// The first wait: another instance may lead already.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The longest wait, and so how long a source that came back may go unnoticed.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Waits that grow.
pub(crate) fn pauses() -> ExponentialBackoff {
    let builder = ExponentialBuilder::default().with_min_delay(PAUSE_MIN).with_max_delay(PAUSE_MAX);
    builder.without_max_times().build()
}
