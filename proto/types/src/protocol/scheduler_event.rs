//! The events that a scheduler handles. The SDK builds these events from the master's event stream and from the answers
//! to calls, and removes duplicates. The core logic of each framework takes the events as its input.

use crate::{
    AgentId, ExecutorId, FrameworkId, Offer, OfferId, Rejection, TaskId, TaskStatus,
    demand::{OfferDetails, ReleaseRequest},
    drain::AgentNotices,
    scheduling::Refusal,
    stored_state::Entries,
};

/// An event that a scheduler handles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SchedulerEvent {
    /// This scheduler is on standby, because another scheduler of the same named framework is active.
    Standby(FrameworkId),
    /// The keys and values that the master stores for the named framework. This event comes once, directly before the
    /// first `Subscribed`.
    StoredState(Entries),
    /// Reconciliation is complete: the master has answered for every task that the scheduler has asked about.
    ///
    /// The SDK starts to wait for these answers when a new session begins. A subscription that only resumes the
    /// previous session does not start a new wait.
    Reconciled,
    /// The scheduler is subscribed.
    Subscribed {
        /// The framework's id.
        framework: FrameworkId,
        /// Whether this subscription resumes an earlier one. If it does not, all earlier offers were rescinded.
        resumed: bool,
    },
    /// The subscription broke, or no master answers. The SDK delivers this event as soon as it notices the failure. It
    /// repeats the event from time to time until the scheduler is subscribed again.
    Disconnected {
        /// The reason.
        message: String,
    },
    /// Further details about some of the offers in the `Offers` event that follows.
    OfferDetails(Vec<OfferDetails>),
    /// New offers.
    Offers(Vec<Offer>),
    /// Offers that are no longer valid.
    Rescinded(Vec<OfferId>),
    /// A status update. The updates of each task arrive in order.
    Update(TaskStatus),
    /// A task was not launched.
    ///
    /// Either the SDK or the master has rejected the task, or the leader changed during the launch and the new leader
    /// does not know the task.
    Rejected {
        /// The task.
        task: TaskId,
        /// The reason.
        rejection: Rejection,
    },
    /// Bytes from an executor.
    Message {
        /// The executor's agent.
        agent: AgentId,
        /// The executor.
        executor: ExecutorId,
        /// The message.
        data: Vec<u8>,
    },
    /// An agent or one of its executors is lost. This is only informational.
    Failure {
        /// The agent.
        agent: AgentId,
        /// The executor, or none if the whole agent is lost.
        executor: Option<ExecutorId>,
        /// The reason.
        message: String,
    },
    /// Drains or maintenance of agents have changed.
    AgentNotices(AgentNotices),
    /// All tasks that the master currently asks the scheduler to end. This list replaces the list of the previous
    /// `Release` event.
    Release(Vec<ReleaseRequest>),
    /// The current master is too old to support [demands](crate::demand::Demand). It therefore does not hold resources
    /// back for the scheduler's waiting tasks.
    DemandsUnsupported,
    /// A call was refused as a whole.
    Refused {
        /// The name of the call.
        call: &'static str,
        /// The reason.
        refusal: Refusal,
    },
}
