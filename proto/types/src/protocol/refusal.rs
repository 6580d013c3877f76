//! The master's refusal of a call or a subscription.

use crate::{ClusterId, FrameworkId, SessionId};

/// Why a call or a subscription was refused as a whole.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The request itself is wrong.
    #[error("{field}: {message}")]
    Invalid {
        /// The path of the invalid field.
        field: String,
        /// What is wrong and what would be right.
        message: String,
    },
    /// The call belongs to a session that is no longer the framework's current session.
    #[error("session {0} is not current; subscribe again")]
    StaleSession(SessionId),
    /// Another scheduler of the framework has taken over.
    #[error("{}", superseded(*.current, *.given))]
    Superseded {
        /// The [incarnation number](crate::scheduling::Subscribe::incarnation) of the scheduler that is now in charge.
        current: u64,
        /// The [incarnation number](crate::scheduling::Subscribe::incarnation) of the scheduler that was refused.
        given: u64,
    },
    /// The framework was removed, or its id was never issued.
    #[error("framework {0} is not registered here: it was torn down, or its failover timeout passed")]
    FrameworkRemoved(FrameworkId),
    /// The framework belongs to another cluster.
    #[error("this is cluster {here}, but the framework belongs to cluster {theirs}")]
    WrongCluster {
        /// The master's cluster.
        here: ClusterId,
        /// The framework's cluster.
        theirs: ClusterId,
    },
    /// The named object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The principal may not do this.
    #[error("{0}")]
    Unauthorized(String),
    /// The requested resources are not free, or the object is in use.
    #[error("{0}")]
    Conflict(String),
    /// The name matches several objects.
    #[error("{0}")]
    Ambiguous(String),
}

/// A [`Refusal::Conflict`] is temporary if its message ends with this text.
///
/// Do not change the text, because masters and command-line tools older than release 0.6 use the same words. A separate
/// field is not possible: the SDK exports `Refusal`, so a new field would break the code of users.
const TEMPORARY_MARK: &str = "; try again later";

impl Refusal {
    /// Creates a `Conflict` that is expected to end by itself, so that the caller should try again later.
    #[doc(hidden)]
    #[must_use]
    pub fn temporary(cause: impl std::fmt::Display) -> Self {
        Self::Conflict(format!("{cause}{TEMPORARY_MARK}"))
    }

    /// Whether repeating the same call later may succeed, even if nobody changes anything in the meantime.
    #[doc(hidden)]
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Conflict(message) if message.ends_with(TEMPORARY_MARK))
    }
}

/// Returns the error message for a scheduler that was replaced by another scheduler of the same framework.
#[must_use]
pub fn superseded(current: u64, given: u64) -> String {
    if current == given {
        return format!(
            "another scheduler of this framework subscribed later with the same incarnation, {given}; use a higher \
             incarnation at each start"
        );
    }
    format!("a scheduler with incarnation {current} has taken over; this one has {given}")
}
