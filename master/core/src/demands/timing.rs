//! The fixed times of sharing. None says how long tasks take: they bound a scheduler's answers, or pace the master.

use proto_types::retry::Backoff;
use std::time::Duration;

/// Ordinary offers get this time to serve a demand, and its scheduler to lower the count.
pub(super) const UPDATE_TIME: Duration = Duration::from_millis(400);
/// A scheduler gets this time to act on an offer or on the end of a task.
pub(crate) const ANSWER_TIME: Duration = Duration::from_secs(2);
/// How long a scheduler may hold an offer that others wait for. It doubles for a slow one, so that it can still launch.
pub(super) const HOLD_TIME: Backoff = Backoff::new(Duration::from_millis(1500), Duration::from_secs(3600));
/// A scheduler gets this time to use room that is ready, and in a new session to repeat its demands.
pub(super) const USE_WITHIN: Duration = Duration::from_secs(10);
/// Kept room waits this long for a scheduler that is away.
pub(super) const RETURN_WITHIN: Duration = Duration::from_secs(60);
/// The pause of a demand whose room was not used. The master also forgets a slow answer after the longest one.
pub(super) const PAUSE: Backoff = Backoff::new(USE_WITHIN, PAUSE_MAX);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(600);
/// Declined room is offered again, and waits are looked at again, after this time.
pub(crate) const REPEAT_EVERY: Duration = Duration::from_secs(1);
