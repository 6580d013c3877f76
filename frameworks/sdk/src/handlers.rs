//! Calls a scheduler's handlers, and collects the calls that the handlers make. This module does no I/O, so the
//! simulated cluster in `testing` uses it too.

use crate::{
    Context, Error, Handle, Scheduler, State,
    handle::Command,
    timers::{Clock, Timers},
};
use framework_core::{Effect, Input, Moment, Outcome, Session, Ticket, Unanswered, UserCall};
use proto_types::{
    Offer, OfferId, SchedulerEvent, TaskId, demand::OfferDetails, offer::REFUSE_DEFAULT, scheduling::Reply,
    time::Monotonic,
};
use std::collections::{BTreeSet, HashMap};
use tokio::sync::oneshot;

/// A [`crate::TaskQueue`] asks the master whether the queue's next task can ever run. That request always uses this
/// ticket, so that the driver can recognise the answer.
pub(crate) const QUEUE_TICKET: Ticket = Ticket(u64::MAX);

/// The reserved request ids for calls that a handler makes through its [`Context`]. If the master refuses such a call,
/// the driver passes the refusal to [`Scheduler::refused`].
pub(crate) const RESERVE_TICKET: Ticket = Ticket(u64::MAX - 1);
pub(crate) const UNRESERVE_TICKET: Ticket = Ticket(u64::MAX - 2);
pub(crate) const SHUTDOWN_TICKET: Ticket = Ticket(u64::MAX - 3);
pub(crate) const DESTROY_TICKET: Ticket = Ticket(u64::MAX - 4);

#[derive(Debug)]
pub(crate) struct Handlers {
    pub(crate) handle: Handle,
    pub(crate) timers: Timers,
    /// Whether the framework's id or name outlasts this process, so that the next scheduler can take over the
    /// framework.
    pub(crate) stores_id: bool,
    /// The masters' addresses, for use in error messages.
    masters: String,
    /// Whether the scheduler is subscribed, according to the last event that the scheduler got.
    subscribed: bool,
    /// Whether the driver must call [`Scheduler::after_events`] at the end of this batch. That is the case once the
    /// scheduler has got an event, an expired timer or a wake-up.
    has_delivered: bool,
    calls: Vec<UserCall>,
    /// The details of the offers that the session delivers next.
    offer_details: Vec<OfferDetails>,
    state: Option<State>,
    answers: HashMap<Ticket, oneshot::Sender<Result<Reply, Unanswered>>>,
    next_ticket: u64,
    /// A task queue asks the master whether its next task can ever run. This is the id of that task, which the warning
    /// needs if the answer is no.
    queue_head: Option<TaskId>,
    queues: crate::queues::Queues,
}

impl Handlers {
    pub(crate) fn new(handle: Handle, masters: String, clock: Clock) -> Self {
        Self {
            handle,
            timers: Timers::new(clock),
            stores_id: true,
            masters,
            subscribed: false,
            has_delivered: false,
            calls: Vec::new(),
            offer_details: Vec::new(),
            state: None,
            answers: HashMap::new(),
            next_ticket: 0,
            queue_head: None,
            queues: Default::default(),
        }
    }

    /// When the next timer of the session or of the scheduler expires.
    pub(crate) fn next_deadline(&self, session: &Session) -> Option<Monotonic> {
        [session.next_deadline(), self.timers.next_due()].into_iter().flatten().min()
    }

    /// Whether [`Self::finish_batch`] has nothing to do.
    pub(crate) fn is_idle(&self) -> bool {
        self.calls.is_empty() && !self.has_delivered
    }

    /// Passes the scheduler's collected calls to the session, and tells the session that the scheduler has handled all
    /// events.
    pub(crate) fn finish_batch(
        &mut self,
        scheduler: &mut impl Scheduler,
        session: &mut Session,
        moment: Moment,
    ) -> Vec<Effect> {
        if std::mem::take(&mut self.has_delivered) {
            scheduler.after_events(&mut self.context());
        }
        let mut effects = Vec::new();
        let write = self.state.as_mut().and_then(State::take_changes).map(UserCall::WriteState);
        for call in write.into_iter().chain(std::mem::take(&mut self.calls)) {
            effects.extend(session.handle(moment, Input::User(call)));
        }
        effects.extend(session.handle(moment, Input::Handled));
        effects
    }

    pub(crate) fn on_command(&mut self, scheduler: &mut impl Scheduler, command: Command) {
        match command {
            Command::Call(call) => self.calls.push(call),
            Command::Wake => {}
            Command::Ask { question, answer } => {
                self.next_ticket += 1;
                let ticket = Ticket(self.next_ticket);
                self.answers.insert(ticket, answer);
                self.calls.push(UserCall::Ask { ticket, question });
            }
        }
        if self.handle.take_wake() {
            self.has_delivered = true;
            scheduler.woken(&mut self.context());
        }
    }

    pub(crate) fn on_timers(&mut self, scheduler: &mut impl Scheduler) {
        for token in self.timers.take_due() {
            self.has_delivered = true;
            scheduler.timer(&mut self.context(), token);
        }
    }

    pub(crate) fn answer(&mut self, scheduler: &mut impl Scheduler, ticket: Ticket, result: Result<Reply, Unanswered>) {
        if let Some(answer) = self.answers.remove(&ticket) {
            // Ignore a failure to send, because the caller may have stopped waiting for the answer.
            let _ = answer.send(result);
            return;
        }
        let call = match ticket {
            QUEUE_TICKET => return self.warn_of_queue_head(result),
            RESERVE_TICKET => "Reserve",
            UNRESERVE_TICKET => "Unreserve",
            SHUTDOWN_TICKET => "ShutdownExecutor",
            DESTROY_TICKET => "DestroyVolume",
            _ => return,
        };
        match result {
            Err(Unanswered::Refused(refusal)) => self.deliver(scheduler, SchedulerEvent::Refused { call, refusal }),
            Err(Unanswered::Lost(why)) => crate::scheduler::warn(&format!("the call {call} may be lost: {why}")),
            _ => {}
        }
    }

    fn warn_of_queue_head(&self, result: Result<Reply, Unanswered>) {
        let (Ok(Reply::Explanation(explanation)), Some(task)) = (result, &self.queue_head) else { return };
        for reason in explanation.reasons.iter().filter(|reason| reason.code == "impossible") {
            crate::scheduler::warn(&format!("task {task} holds up the queue, because it {}", reason.message));
        }
    }

    pub(crate) fn on_event(&mut self, scheduler: &mut impl Scheduler, session: &Session, event: SchedulerEvent) {
        match event {
            SchedulerEvent::OfferDetails(details) => self.offer_details = details,
            SchedulerEvent::Offers(offers) => self.on_offers(scheduler, session, offers),
            event => self.deliver(scheduler, event),
        }
    }

    /// Declines the offers that were already on their way when the scheduler suppressed their role, and delivers the
    /// others. Otherwise a scheduler that launches a task and then suppresses offers could launch that task again.
    fn on_offers(&mut self, scheduler: &mut impl Scheduler, session: &Session, mut offers: Vec<Offer>) {
        let mut details = std::mem::take(&mut self.offer_details);
        let suppressed = session.suppressed_roles(&self.calls);
        let late: BTreeSet<OfferId> =
            offers.extract_if(.., |offer| suppressed.contains(&offer.role)).map(|offer| offer.id).collect();
        if !late.is_empty() {
            details.retain(|details| !late.contains(&details.offer));
            self.context().decline_for(late, REFUSE_DEFAULT);
        }
        if !details.is_empty() {
            self.deliver(scheduler, SchedulerEvent::OfferDetails(details));
        }
        if !offers.is_empty() {
            self.deliver(scheduler, SchedulerEvent::Offers(offers));
        }
    }

    fn deliver(&mut self, scheduler: &mut impl Scheduler, event: SchedulerEvent) {
        self.has_delivered = true;
        let was_subscribed = self.subscribed;
        match event {
            SchedulerEvent::Subscribed { .. } => self.subscribed = true,
            SchedulerEvent::Disconnected { .. } => self.subscribed = false,
            _ => {}
        }
        let masters = if was_subscribed { String::new() } else { format!("no master at {}: ", self.masters) };
        let context = &mut self.context();
        match event {
            SchedulerEvent::Standby(framework) => scheduler.standby(context, &framework),
            SchedulerEvent::StoredState(entries) => self.state = Some(State::new(entries)),
            SchedulerEvent::Reconciled => scheduler.reconciled(context),
            SchedulerEvent::Subscribed { framework, resumed } => scheduler.subscribed(context, &framework, resumed),
            SchedulerEvent::Disconnected { message } => scheduler.disconnected(context, &format!("{masters}{message}")),
            SchedulerEvent::Offers(offers) => scheduler.offers(context, offers),
            SchedulerEvent::OfferDetails(details) => scheduler.offer_details(context, details),
            SchedulerEvent::Release(requests) => scheduler.release(context, requests),
            SchedulerEvent::DemandsUnsupported => scheduler.demands_unsupported(context),
            SchedulerEvent::Rescinded(offers) => scheduler.rescinded(context, offers),
            SchedulerEvent::Update(status) => scheduler.update(context, status),
            SchedulerEvent::Rejected { task, rejection } => scheduler.rejected(context, task, rejection),
            SchedulerEvent::Message { agent, executor, data } => scheduler.message(context, agent, executor, data),
            SchedulerEvent::Failure { agent, executor, message } => {
                scheduler.failure(context, agent, executor, &message)
            }
            SchedulerEvent::AgentNotices(notices) => scheduler.agent_notices(context, notices),
            SchedulerEvent::Refused { call, refusal } => scheduler.refused(context, call, refusal),
        }
    }

    /// Converts the session's outcome into the result of [`crate::Framework::run`].
    pub(crate) fn end(&self, outcome: Outcome) -> Result<(), Error> {
        match outcome {
            Outcome::Asked | Outcome::TornDown => Ok(()),
            Outcome::TeardownUnconfirmed { message } => Err(Error::TeardownUnconfirmed(message)),
            Outcome::StateUnconfirmed => Err(Error::StateUnconfirmed),
            Outcome::NeverConnected { message } => Err(Error::Unreachable { masters: self.masters.clone(), message }),
            Outcome::Superseded { message, by } => {
                self.handle.set_superseded_by(by);
                Err(Error::Superseded(message))
            }
            Outcome::Removed { message } => Err(Error::Removed(message)),
            Outcome::Refused(refusal) => Err(Error::Refused(refusal)),
        }
    }

    fn context(&mut self) -> Context<'_> {
        Context {
            calls: &mut self.calls,
            timers: &mut self.timers,
            handle: &self.handle,
            stores_id: self.stores_id,
            state: self.state.as_mut(),
            queue_head: &mut self.queue_head,
            queues: &mut self.queues,
        }
    }
}
