//! How long instances are drained before they are ended. An extension, asked for by a label: clients of Marathon that
//! refuse fields which they do not know take every label.

use proto_types::Labels;
use std::time::Duration;

/// The label of apps and pods that says for how many seconds load balancers may take an instance out of use before it is
/// asked to end.
pub const DRAIN_LABEL: &str = "PROFFER_DRAIN_SECONDS";

/// The longest drain. A deployment waits for it, and so does whoever drains an agent without a deadline.
const SECONDS_MAX: u64 = 24 * 60 * 60;

/// How long the labels of an app or pod have its instances drained; none: no time.
pub(crate) fn drain(labels: &Labels) -> Option<Duration> {
    // They are checked before anything is made from them.
    read_drain(labels).ok().flatten()
}

#[derive(Debug, thiserror::Error)]
#[error("must be a whole number of seconds from 0 to {max}, but is '{text}'", max = SECONDS_MAX)]
pub(crate) struct InvalidDrain {
    text: String,
}

/// The drain time in these labels, if they set one.
pub(crate) fn read_drain(labels: &Labels) -> Result<Option<Duration>, InvalidDrain> {
    let Some(text) = labels.get(DRAIN_LABEL) else { return Ok(None) };
    match text.parse::<u64>() {
        Ok(seconds @ 0..=SECONDS_MAX) => Ok(Some(Duration::from_secs(seconds))),
        _ => Err(InvalidDrain { text: text.clone() }),
    }
}
