//! Decides which scheduler of a framework is the active one. If two schedulers have the same incarnation number, the
//! scheduler that first subscribed later wins.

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
    /// The scheduler's first session in this term. The framework's later sessions belong to the same scheduler.
    first: SessionOrder,
    /// The session of an earlier term that the scheduler asked to resume.
    resumed: Option<SessionOrder>,
}

/// How a subscribing scheduler relates to the framework's active scheduler, when both have the same incarnation number.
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
        // If both schedulers had sessions in earlier terms, the one with the later session is the later scheduler.
        let is_later = session.0 < self.first.0 && self.resumed.is_some_and(|resumed| session > resumed);
        if is_later { Subscriber::Later } else { Subscriber::Earlier }
    }
}

fn session_order(resume: &Resume) -> Option<SessionOrder> {
    number_of(resume.session.as_str())
}
