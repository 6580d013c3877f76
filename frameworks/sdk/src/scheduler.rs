//! The trait that a framework's scheduler implements.

use crate::{Context, OfferDetails, ReleaseRequest};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, Offer, OfferId, Rejection, TaskId, TaskStatus, drain::AgentNotices,
    scheduling::Refusal,
};

/// The handlers with which a scheduler reacts to offers and status updates.
///
/// The driver calls one handler at a time. A handler makes calls through its [`Context`], and must not block. Run slow
/// work in a separate async task, and give that task a [`crate::Handle`]. When a handler returns, the driver sends the
/// handler's calls together. Only then does the driver acknowledge the updates that the handler received.
#[expect(unused_variables, reason = "the names of parameters without a use are documentation here")]
pub trait Scheduler: Send {
    /// The scheduler is subscribed. If `resumed` is false, all earlier offers were rescinded, and the driver reconciles
    /// all tasks. Any changes of the tasks' states arrive as updates. From this call on, a named framework can use
    /// [`Context::state`].
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {}

    /// The reconciliation is complete. The scheduler now has the state of every task that the master knows, and of
    /// every task that the scheduler asked about in [`Scheduler::subscribed`]. After a change of leader, this only
    /// happens once the new leader has finished waiting for agents to reconnect. The driver calls this handler once
    /// after each subscription that was not resumed. Decide here which tasks to replace or to stop.
    fn reconciled(&mut self, context: &mut Context<'_>) {}

    /// Another scheduler of the named framework is active, so this scheduler waits as a standby. The driver calls
    /// [`Scheduler::subscribed`] when this scheduler takes over. By default, this handler logs that the scheduler is
    /// waiting.
    fn standby(&mut self, context: &mut Context<'_>, framework: &FrameworkId) {
        warn(&format!("another scheduler of framework {framework} is active; waiting as a standby"));
    }

    /// The subscription broke, or no master answers. The driver keeps retrying. It calls this handler at once, and then
    /// every 15 seconds until the scheduler is subscribed again. By default, this handler logs the reason, or prints
    /// the reason if logging is not set up.
    fn disconnected(&mut self, context: &mut Context<'_>, message: &str) {
        warn(&format!("not connected to a master: {message}"));
    }

    /// New offers have arrived. If you neither accept nor decline an offer, you hold it until the master rescinds it.
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>);

    /// Gives further facts about offers. The driver calls this just before it delivers these offers in
    /// [`Scheduler::offers`]. Most offers have no details.
    ///
    /// For example, the details say which of the offered resources the master has held back for your demands, whether
    /// tasks need a time limit, and which of your executors already run on the agent.
    fn offer_details(&mut self, context: &mut Context<'_>, details: Vec<OfferDetails>) {}

    /// The master asks the scheduler to end these tasks as soon as the scheduler can do so without losing work. The
    /// list replaces the list of the previous call. The driver only calls this handler if the scheduler has called
    /// [`Context::release_on_request`].
    fn release(&mut self, context: &mut Context<'_>, requests: Vec<ReleaseRequest>) {}

    /// The current master is older than release 0.4, so [`Context::set_demands`] has no effect.
    fn demands_unsupported(&mut self, context: &mut Context<'_>) {}

    /// These offers are no longer valid.
    fn rescinded(&mut self, context: &mut Context<'_>, offers: Vec<OfferId>) {}

    /// A status update has arrived. A task gets no further updates after it has reached a terminal state.
    ///
    /// One scheduler process sees each update only once. But if a new scheduler takes over, it gets all updates that
    /// the old scheduler had not acknowledged. The old scheduler may already have seen some of them.
    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus);

    /// A task's launch has failed, so the task will not run. You cannot use the launch's offer again. By default, this
    /// handler logs the reason.
    ///
    /// A launch can also be lost when the leader changes. The driver calls this handler for such a launch once it knows
    /// that neither the new leader nor the agent has the task.
    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        let field = if rejection.field.is_empty() { String::new() } else { format!("{}: ", rejection.field) };
        warn(&format!("task {task} was not launched: {field}{}", rejection.message));
    }

    /// A message from an executor has arrived.
    fn message(&mut self, context: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {}

    /// An agent or one of its executors is lost. The scheduler gets a separate status update for each affected task.
    fn failure(&mut self, context: &mut Context<'_>, agent: AgentId, executor: Option<ExecutorId>, message: &str) {}

    /// Something has changed about agents. For example, a drain has started or ended, or maintenance was planned. An
    /// agent with tasks of this framework may also have a new hostname or new attributes.
    ///
    /// The driver only calls this handler if you have set a policy other than the default with
    /// [`crate::Builder::drain_policy`].
    fn agent_notices(&mut self, context: &mut Context<'_>, notices: AgentNotices) {}

    /// The master has refused a call. `call` is the name of that call.
    ///
    /// A conflict means that the cluster's current state does not allow the call. Any other refusal indicates a bug in
    /// the scheduler.
    fn refused(&mut self, context: &mut Context<'_>, call: &'static str, refusal: Refusal) {
        warn(&format!("the master refused the call {call}: {refusal}"));
    }

    /// The driver passes events, timers and wake-ups to the scheduler in batches, and calls this handler at the end of
    /// each batch.
    ///
    /// Use it for work that is cheaper to do once per batch than once per event, such as writing changes to disk. The
    /// driver only sends the batch's calls and acknowledgements after this handler has returned.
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
