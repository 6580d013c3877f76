//! The outputs of a session.

use crate::input::{CallId, StreamId, Ticket};
use proto_types::{
    ClusterId, FrameworkId, SchedulerEvent, SessionId,
    scheduling::{Call, Refusal, Reply, Subscribe},
};

/// An action for the shell, which is the code around the session that does the I/O. The shell must perform effects in
/// order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    OpenStream {
        stream: StreamId,
        /// The master's address, `host:port`.
        master: String,
        subscribe: Box<Subscribe>,
    },
    /// Close an event stream and ignore its remaining events.
    CloseStream(StreamId),
    /// Send a call to a master. Use the master of the most recent [`Effect::OpenStream`].
    Call {
        call: CallId,
        session: SessionId,
        body: Call,
    },
    Deliver(SchedulerEvent),
    /// Pass the result of a request to the scheduler, which is waiting for it.
    Answer {
        ticket: Ticket,
        result: Result<Reply, Unanswered>,
    },
    /// Store the framework's id and the cluster's id, so that the next scheduler can take the framework over.
    Keep {
        framework: FrameworkId,
        cluster: ClusterId,
    },
    /// Delete the stored ids of the framework and the cluster, because the framework's id is no longer valid.
    Forget,
    /// Show this warning to the person who runs the scheduler.
    Warn(String),
    /// The session has ended. No effects follow.
    Stop(Outcome),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The scheduler stopped. Its framework stays registered.
    Asked,
    TornDown,
    /// The scheduler requested a teardown, but no master confirmed it in time.
    TeardownUnconfirmed {
        message: String,
    },
    /// The scheduler stopped before a master confirmed the scheduler's last changes to the framework's stored state.
    StateUnconfirmed,
    /// No master answered within the connect timeout.
    NeverConnected {
        message: String,
    },
    /// Another scheduler has taken over the framework, for example because it has a higher incarnation number.
    Superseded {
        message: String,
        /// The other scheduler's incarnation number. This is only set if the master refused this scheduler's first
        /// subscription.
        by: Option<u64>,
    },
    /// The framework was torn down, or its failover timeout expired.
    Removed {
        message: String,
    },
    /// The master refused the subscription or a write of the stored state.
    Refused(Refusal),
}

/// Why a request of the scheduler got no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unanswered {
    /// The session ended before the answer arrived.
    #[error("the scheduler stopped before there was an answer")]
    Stopped,
    /// The master refused the request.
    #[error("the master refused")]
    Refused(#[source] Refusal),
    /// The call was lost.
    #[error("the call was lost: {0}")]
    Lost(String),
}
