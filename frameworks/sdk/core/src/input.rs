//! The inputs of a session.

use proto_types::{
    AgentId, ExecutorId, Filters, FrameworkInfo, KillPolicy, OfferId, ReservationId, ReservationInfo, Role, TaskId,
    VolumeId,
    control::TaskControl,
    demand::Demand,
    reconcile::Query,
    scheduling::{Acceptance, Call, NumberedEvent, Refusal, Reply, Subject, Wants},
    stored_state::Changes,
    time::Monotonic,
};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Moment {
    pub now: Monotonic,
    /// A random number from 0 to 1000. The session varies its retry delays by this number, so that schedulers don't all
    /// retry at the same time.
    pub jitter_permille: u16,
}

/// Identifies an event stream. The session never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// Identifies a unary call. The session never reuses a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// A number that matches an answer to the scheduler's request. The shell chooses a ticket for each [`UserCall::Ask`],
/// and gets the same ticket back in [`crate::Effect::Answer`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    Start,
    /// Time has passed. Send this at [`crate::Session::next_deadline`].
    Tick,
    Event {
        stream: StreamId,
        event: NumberedEvent,
    },
    /// A stream ended, or could not be opened.
    StreamEnded {
        stream: StreamId,
        end: StreamEnd,
    },
    /// A stream is still being opened. The message gives the reason for the delay.
    StreamDelayed {
        stream: StreamId,
        message: String,
    },
    CallEnded {
        call: CallId,
        end: CallEnd,
    },
    User(UserCall),
    /// The scheduler has handled all events that were delivered so far, and has made all its calls in response to them.
    Handled,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StreamEnd {
    /// The master refused the subscription.
    Refused(Refusal),
    /// This master is not the leader. The value is the leader's address, if known.
    NotLeader(Option<String>),
    TooSlow,
    /// The connection failed. The value is a human-readable reason.
    Broken(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallEnd {
    Reply(Reply),
    /// The master refused the whole call.
    Refused(Refusal),
    /// This master is not the leader. The value is the leader's address, if known.
    NotLeader(Option<String>),
    /// The call may or may not have arrived. The value is a human-readable reason.
    Lost(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UserCall {
    /// Change the state that the master stores for the framework. Later calls and acknowledgements wait until the
    /// master has stored the change, so pass this to the session before the other calls of a batch.
    WriteState(Changes),
    Accept {
        acceptances: Vec<Acceptance>,
        /// Whether the tasks on all of these offers must be launched together or not at all. If this is false, each
        /// acceptance succeeds or fails separately.
        all_or_nothing: bool,
    },
    Decline {
        offers: Vec<OfferId>,
        /// How long the master should wait before it offers the declined resources again.
        filters: Filters,
    },
    /// Resume offers and clear the filters of these roles. An empty list means all roles.
    Revive(Vec<Role>),
    /// Stop offers for these roles. An empty list means all roles.
    Suppress(Vec<Role>),
    SetRoles(Vec<Role>),
    /// Replace the list of demands, which tells the master about the tasks that wait for resources.
    SetDemands(Vec<Demand>),
    /// From now on, the master may ask the scheduler to end tasks when other frameworks are waiting for resources.
    ReleaseOnRequest,
    Kill {
        tasks: Vec<TaskId>,
        /// How much time the tasks get to stop.
        policy: KillPolicy,
    },
    /// Acknowledge an update of a task. Only use this call if explicit acknowledgements are turned on.
    ///
    /// A task's updates come from two sources: its agent and the master. The call also acknowledges the task's earlier
    /// updates from the same source, but not those from the other source.
    Acknowledge {
        task: TaskId,
        sequence: u64,
    },
    /// Request the status of these tasks. An empty list means all tasks. The answers arrive as updates.
    Reconcile(Vec<Query>),
    /// Replace the framework's description, and its settings for which offers it wants.
    UpdateFramework {
        framework: Box<FrameworkInfo>,
        wants: Wants,
    },
    Ask {
        ticket: Ticket,
        question: Question,
    },
    /// Remove the framework permanently, then stop.
    Teardown,
    /// Stop the session. The framework stays registered, and its tasks keep running.
    Stop,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// Asks why there are no offers, what state a task is in, or whether a task would fit.
    Explain(Subject),
    /// Sends bytes to an executor, at most once.
    Message { agent: AgentId, executor: ExecutorId, data: Vec<u8> },
    /// Changes a running task that uses the built-in executor. If the call is lost, the session does not repeat it.
    ControlTask { agent: AgentId, control: TaskControl },
    /// Shuts a custom executor down, at most once.
    ShutdownExecutor { agent: AgentId, executor: ExecutorId },
    /// Reserves resources on an agent for one of the framework's roles.
    Reserve {
        agent: AgentId,
        /// The reservation. If the agent already has a reservation with the same id, that reservation is updated.
        reservation: Box<ReservationInfo>,
    },
    /// Releases a reservation and deletes the data on its volumes.
    Unreserve { agent: AgentId, reservation: ReservationId },
    /// Destroys a persistent volume and removes its data.
    DestroyVolume { agent: AgentId, volume: VolumeId },
    /// Waits for the framework's stored state. The answer comes once the master has stored all earlier changes.
    Stored,
}

impl Question {
    /// Whether the session sends this request again if the call is lost. Only idempotent requests are sent again.
    pub(crate) const fn is_safe_to_retry(&self) -> bool {
        matches!(self, Self::Reserve { .. } | Self::Unreserve { .. } | Self::DestroyVolume { .. } | Self::Stored)
    }

    pub(crate) fn to_call(&self) -> Call {
        match self.clone() {
            Self::Explain(subject) => Call::Explain(subject),
            Self::Message { agent, executor, data } => Call::SendMessage { agent, executor, data },
            Self::ControlTask { agent, control } => Call::ControlTask { agent, control },
            Self::ShutdownExecutor { agent, executor } => Call::ShutdownExecutor { agent, executor },
            Self::Reserve { agent, reservation } => Call::Reserve { agent, reservation },
            Self::Unreserve { agent, reservation } => Call::Unreserve { agent, reservation },
            Self::DestroyVolume { agent, volume } => Call::DestroyVolume { agent, volume },
            Self::Stored => Call::KeepAlive,
        }
    }
}
