//! The scheduler's side of the protocol, as a state machine called the session. The session finds the leader,
//! subscribes, and reconnects after failures. It also numbers calls, removes duplicate events, acknowledges updates and
//! reconciles tasks, so that a scheduler sees each event once and in order.
//!
//! ```text
//!            Start, Tick                       OpenStream, CloseStream
//!   shell    Event, StreamEnded   ┌─────────┐  Call                       master
//!   ────────►CallEnded           ►│ Session │►─────────────────────────────────►
//!   scheduler User, Handled       └─────────┘  Deliver, Answer, Stop      scheduler
//! ```
//!
//! **Architecture invariant:** This crate never waits, reads a clock or uses random numbers. The same inputs at the
//! same times give the same effects. The *shell* is the code around the session that does all I/O.

mod accept;
mod accept_refusal;
mod calls;
mod chains;
mod config;
mod demands;
mod effect;
mod events;
mod input;
mod keep_alive;
mod link;
mod long_waits;
mod outgoing;
mod packing;
pub mod placement;
mod reconcile;
mod reconciled;
mod replies;
mod stored_state;
mod suppression;
mod tasks;
mod updates;
mod user_calls;

pub use chains::Chains;
pub use config::{Check, Config, TASKS_MAX};
pub use effect::{Effect, Outcome, Unanswered};
pub use input::{CallEnd, CallId, Input, Moment, Question, StreamEnd, StreamId, Ticket, UserCall};
pub use packing::{Packing, usable};

use calls::Calls;
use link::Link;
use proto_types::{AgentId, Epoch, OfferId, SchedulerEvent, SessionId, capabilities::Capabilities, time::Monotonic};
use reconcile::PendingQueries;
use std::{collections::BTreeMap, time::Duration};
use tasks::Tasks;
use updates::Acknowledgements;

/// How long a stopping scheduler waits for the answers to its last calls. A longer timeout would delay the exit when
/// the master is down. A shorter timeout would lose acknowledgements on a busy machine, and the master would then
/// resend the unacknowledged updates.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the session waits for the master to confirm a teardown.
///
/// This is longer than [`STOP_TIMEOUT`], because giving up does more harm here. Without the confirmation, the scheduler
/// cannot know whether its framework was removed.
const TEARDOWN_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub struct Session {
    config: Config,
    /// Whether the framework may have existed before this scheduler started. If so, it may already have tasks, so the
    /// session asks the master for all tasks after the first subscription.
    adopted: bool,
    /// The highest epoch seen so far. The session ignores a master whose epoch is lower.
    epoch: Epoch,
    master_capabilities: Capabilities,
    link: Link,
    subscription: Option<Subscription>,
    offers: BTreeMap<OfferId, AgentId>,
    tasks: Tasks,
    calls: Calls,
    acknowledgements: Acknowledgements,
    queries: PendingQueries,
    /// The reconciliation answers that must still arrive before the session delivers [`SchedulerEvent::Reconciled`].
    /// This is `None` once that event was delivered, or if the event is turned off.
    awaited: Option<reconciled::Awaited>,
    state: stored_state::StoredState,
    long_wait: Option<long_waits::LongWait>,
    demands: demands::Demands,
    /// How many times in a row the session has rejected all tasks of an acceptance, without sending them to the master.
    rejected_acceptances: u32,
    stopping: Option<Stopping>,
    started: Option<Monotonic>,
    now: Monotonic,
    jitter_permille: u16,
    out: Vec<Effect>,
}

/// The current subscription. After the event stream has broken, this is the most recent subscription.
#[derive(Debug)]
struct Subscription {
    session: SessionId,
    /// The number of the last event that arrived.
    last: u64,
    /// Whether the next stream may resume this subscription.
    resumable: bool,
}

/// The scheduler's request to stop running, or to tear down its framework.
#[derive(Debug)]
struct Stopping {
    teardown: bool,
    deadline: Monotonic,
}

impl Session {
    /// Creates a session. It does nothing until it gets [`Input::Start`].
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self {
            tasks: Tasks::new(config.tasks_max),
            calls: Calls::new(config.request_prefix.clone()),
            adopted: config.framework.id.is_some() || config.by_name,
            config,
            epoch: Epoch::default(),
            master_capabilities: Capabilities::default(),
            link: Link::default(),
            subscription: None,
            offers: BTreeMap::new(),
            acknowledgements: Acknowledgements::default(),
            queries: PendingQueries::default(),
            awaited: None,
            state: stored_state::StoredState::default(),
            long_wait: None,
            demands: demands::Demands::default(),
            rejected_acceptances: 0,
            stopping: None,
            started: None,
            now: Monotonic::default(),
            jitter_permille: 0,
            out: Vec::new(),
        }
    }

    /// Handles an input and returns the effects to perform, in order.
    pub fn handle(&mut self, moment: Moment, input: Input) -> Vec<Effect> {
        self.now = moment.now;
        self.jitter_permille = moment.jitter_permille.min(1000);
        if self.link.is_stopped() {
            return self.ignore(input);
        }
        match input {
            Input::Start => self.on_start(),
            Input::Tick => self.on_tick(),
            Input::Event { stream, event } => self.on_event(stream, event),
            Input::StreamEnded { stream, end } => self.on_stream_ended(stream, end),
            Input::StreamDelayed { stream, message } => self.on_stream_delayed(stream, &message),
            Input::CallEnded { call, end } => self.on_call_ended(call, end),
            Input::User(call) => {
                self.on_user_call(call);
                // The session sends no calls until it gets `Input::Handled`, so that it can merge all calls that the
                // scheduler makes for one batch of events.
                return std::mem::take(&mut self.out);
            }
            Input::Handled => {
                self.on_handled();
                self.report_if_reconciled();
            }
        }
        self.send_due_calls();
        self.stop_if_done();
        std::mem::take(&mut self.out)
    }

    /// When the next [`Input::Tick`] is due. Returns `None` if no timer is pending.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Monotonic> {
        if self.link.is_stopped() {
            return None;
        }
        let stop = self.stopping.as_ref().map(|stopping| stopping.deadline);
        let connect = self.connect_deadline();
        [self.link.deadline(), stop, connect, self.calls_deadline()].into_iter().flatten().min()
    }

    /// Returns the number of known tasks, and the number of known tasks that have not reached a terminal state.
    #[must_use]
    pub fn task_counts(&self) -> (usize, usize) {
        self.tasks.counts()
    }

    /// The capabilities of the master to which the session most recently subscribed.
    #[must_use]
    pub fn master_capabilities(&self) -> Capabilities {
        self.master_capabilities
    }

    fn on_start(&mut self) {
        if self.started.is_none() {
            self.started = Some(self.now);
            self.connect();
        }
    }

    fn on_tick(&mut self) {
        if self.connect_deadline().is_some_and(|deadline| deadline <= self.now) {
            let message = self.link.last_error().to_owned();
            return self.stop(Outcome::NeverConnected { message });
        }
        self.on_link_tick();
    }

    /// The deadline by which some master must have answered for the first time. Returns `None` once a master has
    /// answered.
    fn connect_deadline(&self) -> Option<Monotonic> {
        let timeout = self.config.connect_timeout?;
        let started = self.started?;
        (!self.link.has_reached_master()).then(|| started + timeout)
    }

    fn deliver(&mut self, event: SchedulerEvent) {
        self.out.push(Effect::Deliver(event));
    }

    fn ignore(&mut self, input: Input) -> Vec<Effect> {
        if let Input::User(UserCall::Ask { ticket, .. }) = input {
            self.out.push(Effect::Answer { ticket, result: Err(Unanswered::Stopped) });
        }
        std::mem::take(&mut self.out)
    }

    /// Closes the stream, fails all of the scheduler's requests that still wait for an answer, and ends the session.
    /// Calling this function again does nothing.
    fn stop(&mut self, outcome: Outcome) {
        if self.link.is_stopped() {
            return;
        }
        if let Some(stream) = self.link.stop() {
            self.out.push(Effect::CloseStream(stream));
        }
        for ticket in self.calls.tickets() {
            self.out.push(Effect::Answer { ticket, result: Err(Unanswered::Stopped) });
        }
        if matches!(outcome, Outcome::TornDown | Outcome::Removed { .. }) {
            self.out.push(Effect::Forget);
        }
        self.out.push(Effect::Stop(outcome));
    }

    fn stop_if_done(&mut self) {
        let Some(stopping) = &self.stopping else { return };
        let is_overdue = stopping.deadline <= self.now;
        if stopping.teardown {
            if is_overdue {
                let message = self.link.last_error().to_owned();
                self.stop(Outcome::TeardownUnconfirmed { message });
            }
            return;
        }
        if self.state.awaited_version().is_some() {
            if is_overdue {
                self.stop(Outcome::StateUnconfirmed);
            }
            return;
        }
        let is_idle = self.calls.is_idle() && self.acknowledgements.is_empty();
        if is_overdue || is_idle || !self.link.is_open() {
            self.stop(Outcome::Asked);
        }
    }
}

#[cfg(test)]
mod tests;
