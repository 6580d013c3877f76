//! The events that a scheduler handles. The SDK's session makes them from the master's stream and from the answers to
//! calls, without duplicates. The cores of frameworks take them as input.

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
    /// Another scheduler of the named framework is active, and this one waits.
    Standby(FrameworkId),
    /// The stored state of the named framework. It comes once, directly before the first `Subscribed`.
    StoredState(Entries),
    /// The master has answered for every task that the scheduler has asked about since the latest new session began.
    Reconciled,
    /// The scheduler is subscribed.
    Subscribed {
        /// The framework's id.
        framework: FrameworkId,
        /// Whether this continues an earlier subscription. If not, all earlier offers were rescinded.
        resumed: bool,
    },
    /// The subscription broke, or no master answers. This comes at once, and repeats until the scheduler is subscribed.
    Disconnected {
        /// The reason.
        message: String,
    },
    /// Details of offers in the next event.
    OfferDetails(Vec<OfferDetails>),
    /// New offers.
    Offers(Vec<Offer>),
    /// Offers that are no longer valid.
    Rescinded(Vec<OfferId>),
    /// A status update. The updates of each task arrive in order.
    Update(TaskStatus),
    /// A task was not launched, or the cluster has no record of its launch.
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
    /// All tasks that the scheduler is asked to end. The list replaces the one before.
    Release(Vec<ReleaseRequest>),
    /// The master of this subscription is of an earlier release, and keeps no room for demands.
    DemandsUnsupported,
    /// A call was refused as a whole.
    Refused {
        /// The name of the call.
        call: &'static str,
        /// The reason.
        refusal: Refusal,
    },
}
