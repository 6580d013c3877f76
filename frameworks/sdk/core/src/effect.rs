//! Everything that a session does.

use crate::input::{CallId, StreamId, Ticket};
use proto_types::{
    ClusterId, FrameworkId, SchedulerEvent, SessionId,
    scheduling::{Call, Refusal, Reply, Subscribe},
};

/// An action for the shell. The shell must perform effects in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Open an event stream.
    OpenStream {
        /// Its number.
        stream: StreamId,
        /// The master's address, `host:port`.
        master: String,
        /// The subscription request.
        subscribe: Box<Subscribe>,
    },
    /// Close an event stream and ignore its remaining events.
    CloseStream(StreamId),
    /// Call the master of the stream opened last.
    Call {
        /// Its number.
        call: CallId,
        /// The session that the call belongs to.
        session: SessionId,
        /// The call's content.
        body: Call,
    },
    /// Tell the scheduler.
    Deliver(SchedulerEvent),
    /// Answer a question of the scheduler.
    Answer {
        /// The question's ticket.
        ticket: Ticket,
        result: Result<Reply, Unanswered>,
    },
    /// Store the framework's identity for the next scheduler.
    Keep {
        /// Its id.
        framework: FrameworkId,
        /// The cluster that issued the id.
        cluster: ClusterId,
    },
    /// Delete the stored identity, because the id is no longer valid.
    Forget,
    /// The session has ended. No effects follow.
    Stop(Outcome),
}

/// How a session ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The scheduler stopped. Its framework stays registered.
    Asked,
    /// The scheduler tore its framework down.
    TornDown,
    /// The scheduler requested a teardown, but no master confirmed it in time.
    TeardownUnconfirmed {
        /// The last error.
        message: String,
    },
    /// No master answered within the connect timeout.
    NeverConnected {
        /// The last error.
        message: String,
    },
    /// A scheduler of a higher incarnation has taken over.
    Superseded {
        /// What the master said.
        message: String,
        /// The other scheduler's incarnation. It is only set if the master refused this scheduler's first subscription.
        by: Option<u64>,
    },
    /// The framework was torn down, or its failover timeout expired.
    Removed {
        /// What the master said.
        message: String,
    },
    /// The master refused the subscription permanently.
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
