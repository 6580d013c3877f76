//! The planner's fixed durations. Each one either limits how long a scheduler may take to answer, or sets how often the
//! master acts. No constant here assumes how long tasks run.

use proto_types::retry::Backoff;
use std::time::Duration;

/// A new demand waits this long before it gets an earmark. Meanwhile, ordinary offers can serve the demand, and the
/// scheduler can lower the demand's count.
pub(super) const UPDATE_TIME: Duration = Duration::from_millis(400);
/// A scheduler gets this time to act on an offer or on the end of a task.
pub(crate) const ANSWER_TIME: Duration = Duration::from_secs(2);
/// How long a scheduler may hold an offer whose resources other frameworks wait for. The time doubles whenever a
/// scheduler turns out to be too slow, so that even a slow scheduler can launch tasks in the end.
pub(super) const HOLD_TIME: Backoff = Backoff::new(Duration::from_millis(1500), Duration::from_secs(3600));
/// A scheduler gets this long to launch a task once an earmark has enough resources. It also gets this long to set its
/// demands again in a new session.
pub(super) const USE_WITHIN: Duration = Duration::from_secs(10);
/// The master keeps resources earmarked for this long while their scheduler is disconnected.
pub(super) const RETURN_WITHIN: Duration = Duration::from_secs(60);
/// How long a demand gets no earmarks after its scheduler has left earmarked resources unused. `PAUSE_MAX` is also the
/// time after which the master forgets that a scheduler was slow.
pub(super) const PAUSE: Backoff = Backoff::new(USE_WITHIN, PAUSE_MAX);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(600);
/// If a scheduler declines the kept resources of a gang, the master offers them again at this interval. The master also
/// updates the published waits this often.
pub(crate) const REPEAT_EVERY: Duration = Duration::from_secs(1);
