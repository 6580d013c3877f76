//! The trait that a framework's scheduler implements.

use crate::{Context, OfferDetails, ReleaseRequest};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, Offer, OfferId, Rejection, TaskId, TaskStatus, drain::AgentNotices,
    scheduling::Refusal,
};

/// The handlers of a scheduler. They react to offers and status updates.
///
/// The driver calls one handler at a time. A handler makes calls through its [`Context`] and must not block. Run slow
/// work in a separate async task, and give it a [`crate::Handle`]. When a handler returns, the driver sends its calls
/// together. Only then does the driver acknowledge the updates that the handler received.
#[expect(unused_variables, reason = "the names of parameters without a use are documentation here")]
pub trait Scheduler: Send {
    /// The scheduler is subscribed. Unless `resumed` is true, all earlier offers were rescinded, and the driver
    /// reconciles all tasks. Any changes arrive as updates. A named framework has its [`Context::state`] from here on.
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {}

    /// The reconciliation is complete. The scheduler has the state of every task that the master knows, and of every
    /// task that it asked about in [`Scheduler::subscribed`]. A new leader first waits for its agents. The driver calls
    /// this once after each subscription that was not resumed. Decide here which tasks to replace or to stop.
    fn reconciled(&mut self, context: &mut Context<'_>) {}

    /// Another scheduler of the named framework is active. [`Scheduler::subscribed`] follows when this one takes over. By
    /// default, this logs that it waits.
    fn standby(&mut self, context: &mut Context<'_>, framework: &FrameworkId) {
        warn(&format!("another scheduler of framework {framework} is active; waiting as a standby"));
    }

    /// The subscription broke, or no master answers. The driver keeps retrying. It calls this handler at once, and then
    /// every 15 seconds until it is subscribed. By default, this logs the reason, or prints it if logging is not set
    /// up.
    fn disconnected(&mut self, context: &mut Context<'_>, message: &str) {
        warn(&format!("not connected to a master: {message}"));
    }

    /// New offers have arrived. If you neither accept nor decline an offer, you hold it until the master rescinds it.
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>);

    /// Gives details of some offers in the next call of [`Scheduler::offers`]: resources that the master kept for a
    /// demand, time limits and running executors.
    fn offer_details(&mut self, context: &mut Context<'_>, details: Vec<OfferDetails>) {}

    /// The master asks the scheduler to end these tasks as soon as that loses no work. The list replaces the previous
    /// one. The driver only calls this after [`Context::release_on_request`].
    fn release(&mut self, context: &mut Context<'_>, requests: Vec<ReleaseRequest>) {}

    /// The master of this subscription is older than 0.4, so [`Context::set_demands`] has no effect.
    fn demands_unsupported(&mut self, context: &mut Context<'_>) {}

    /// These offers are no longer valid.
    fn rescinded(&mut self, context: &mut Context<'_>, offers: Vec<OfferId>) {}

    /// A status update has arrived. No update follows a terminal state. A running scheduler sees each update once.
    /// After a failover, the new scheduler gets the updates that the old one had not acknowledged, even if the old one
    /// had seen them.
    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus);

    /// A task was not launched, and its offer is no longer valid. This also happens if the leader changed during the
    /// launch, and neither the new leader nor the agent has a record of the task. By default, this logs the reason.
    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        let field = if rejection.field.is_empty() { String::new() } else { format!("{}: ", rejection.field) };
        warn(&format!("task {task} was not launched: {field}{}", rejection.message));
    }

    /// A message from an executor has arrived.
    fn message(&mut self, context: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {}

    /// An agent or one of its executors is lost. Its tasks get separate updates.
    fn failure(&mut self, context: &mut Context<'_>, agent: AgentId, executor: Option<ExecutorId>, message: &str) {}

    /// Drains or maintenance of agents have changed, or an agent with this framework's tasks may have a new hostname or
    /// new attributes. The driver only calls this with [`crate::Builder::drain_policy`].
    fn agent_notices(&mut self, context: &mut Context<'_>, notices: AgentNotices) {}

    /// The master refused a whole call. Unless it is a conflict, this indicates a bug in the scheduler.
    fn refused(&mut self, context: &mut Context<'_>, call: &'static str, refusal: Refusal) {
        warn(&format!("the master refused the call {call}: {refusal}"));
    }

    /// All events, timers and wake-ups of a batch are handled. Use this for work that costs the same for one event as
    /// for many, such as storing changes. The driver sends calls and acknowledgements only afterwards.
    fn after_events(&mut self, context: &mut Context<'_>) {}

    /// A timer from [`Context::after`] has expired.
    fn timer(&mut self, context: &mut Context<'_>, token: u64) {}

    /// The program has called [`crate::Handle::wake`].
    fn woken(&mut self, context: &mut Context<'_>) {}
}

/// Logs a warning, or prints it if logging is not set up.
pub(crate) fn warn(message: &str) {
    if tracing::dispatcher::has_been_set() {
        tracing::warn!("{message}");
    } else {
        eprintln!("{message}");
    }
}
