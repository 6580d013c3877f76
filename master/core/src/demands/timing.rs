//! The fixed times of sharing. None says how long tasks take: they bound a scheduler's answers, or pace the master.

use proto_types::retry::Backoff;
use std::time::Duration;

/// A demand gets no earmark for this time, in which ordinary offers can serve it and its scheduler can lower its count.
pub(super) const UPDATE_TIME: Duration = Duration::from_millis(400);
/// A scheduler gets this time to act on an offer or on the end of a task.
pub(crate) const ANSWER_TIME: Duration = Duration::from_secs(2);
/// How long a scheduler may hold an offer that others wait for. It doubles for a slow one, so that it can still launch.
pub(super) const HOLD_TIME: Backoff = Backoff::new(Duration::from_millis(1500), Duration::from_secs(3600));
/// A scheduler gets this time to use room that is ready, and in a new session to repeat its demands.
pub(super) const USE_WITHIN: Duration = Duration::from_secs(10);
/// Kept room waits this long for a scheduler that is away.
pub(super) const RETURN_WITHIN: Duration = Duration::from_secs(60);
/// The pause of a demand that has left its room unused. After the longest pause, the master also forgets that a
/// scheduler was slow.
pub(super) const PAUSE: Backoff = Backoff::new(USE_WITHIN, PAUSE_MAX);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(600);
/// After this time, declined room is offered again, and the waits are checked again.
pub(crate) const REPEAT_EVERY: Duration = Duration::from_secs(1);
