//! Decides which scheduler of a framework is the active one.
//!
//! The scheduler with the higher incarnation number wins. If the numbers are equal, the newer scheduler wins. A
//! scheduler's age counts from its first subscription, so a scheduler does not become newer by reconnecting.

use crate::state::ids::number_of;
use proto_types::{
    Epoch, SchedulerId, SessionId,
    scheduling::{Resume, Subscribe},
};

/// The epoch and the number of a session. A later session compares as greater, even if the sessions are
/// from different terms.
type SessionOrder = (Epoch, u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ActiveScheduler {
    scheduler: Option<SchedulerId>,
    /// The first session that this leader has opened for the scheduler. Every later session of the framework was opened
    /// for the same scheduler, when it reconnected.
    first: SessionOrder,
    /// The session that the scheduler had with an earlier leader, if the scheduler asked this leader to resume one.
    resumed: Option<SessionOrder>,
}

/// Says whether a subscribing scheduler is the framework's active scheduler, a newer scheduler or an older one. This
/// only applies if both have the same incarnation number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subscriber {
    Active,
    /// The subscriber is newer than the active scheduler, and takes over.
    Later,
    /// Another scheduler has already replaced the subscriber.
    Earlier,
}

impl ActiveScheduler {
    pub(crate) fn new(request: &Subscribe, session: &SessionId) -> Self {
        let first = number_of(session.as_str()).unwrap_or_default();
        let resumed = request.resume.as_ref().and_then(session_order).filter(|order| order.0 < first.0);
        Self { scheduler: request.scheduler.clone(), first, resumed }
    }

    pub(crate) fn classify(&self, request: &Subscribe) -> Subscriber {
        let other = match (&self.scheduler, &request.scheduler) {
            (Some(present), Some(claimant)) if present == claimant => return Subscriber::Active,
            (Some(_), Some(_)) => true,
            _ => false,
        };
        let Some(session) = request.resume.as_ref().and_then(session_order) else { return Subscriber::Later };
        if !other && (session >= self.first || self.resumed == Some(session)) {
            return Subscriber::Active;
        }
        // The subscriber wants to resume `session`, but is not the active scheduler. It only counts as newer if both
        // schedulers come from sessions with earlier leaders, and the subscriber's session is the later one.
        let is_later = session.0 < self.first.0 && self.resumed.is_some_and(|resumed| session > resumed);
        if is_later { Subscriber::Later } else { Subscriber::Earlier }
    }
}

fn session_order(resume: &Resume) -> Option<SessionOrder> {
    number_of(resume.session.as_str())
}
