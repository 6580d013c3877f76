//! The task that owns the core. It passes inputs to the core, and carries out the core's actions in order.
//!
//! It is the framework's scheduler, so it runs in the task of the SDK's driver. The master's events arrive as calls.
//! Other messages wait in the inbox until the driver is woken.

pub(crate) mod durable;
pub(crate) mod inbox;
pub(crate) mod shell;
pub(crate) mod storage;

use crate::{DurableCore, NewTerm, Shell};
use coordination::objects::CommitError;
use durable_core::Machine;
use membership::Member;
use proffer_framework::{
    AgentId, AgentNotices, Context, ExecutorId, FrameworkId, Offer, OfferDetails, OfferId, Rejection, Scheduler,
    TaskId, TaskStatus,
};
use proto_types::SchedulerEvent;
use std::{sync::Arc, time::Duration};
use tokio::sync::{mpsc, oneshot, watch};

/// How often the core is told that time passes.
const TICK: Duration = Duration::from_millis(200);

/// The token of that timer.
const TICK_TOKEN: u64 = 1;

/// How long writes may wait for others if nobody waits for them. The offer that follows the end of a task comes sooner.
const DEFERRAL: Duration = Duration::from_millis(10);

/// The token of that timer.
const DEFERRAL_TOKEN: u64 = 2;

/// Messages taken in at one wakeup, before the master's events get their turn.
const BATCH_MAX: usize = 256;

/// Actions that may wait for the store. With more, commands wait too, so a slow store slows clients down and fills no
/// memory.
const HELD_MAX: usize = 100_000;

/// What leads for a term.
pub(crate) struct Driver<S: Shell> {
    shell: S,
    durable: DurableCore<S::Core>,
    term: Arc<S::Term>,
    messages: mpsc::Receiver<S::Message>,
    member: Member,
    /// Counts new views.
    changes: watch::Sender<u64>,
    ticks: bool,
    has_deferral_timer: bool,
    /// Whether the master has sent an event in this batch. Timers and wake-ups settle by themselves.
    has_events: bool,
    /// Told why the term is over; taken when it is.
    end: Option<oneshot::Sender<CommitError>>,
}

impl<S: Shell> Driver<S> {
    /// The driver of a term that begins.
    pub(crate) fn new(new_term: NewTerm<S>, member: Member, changes: watch::Sender<u64>) -> Self {
        let NewTerm { shell, durable, term, messages } = new_term;
        term.set_exporter(durable.exporter());
        // It sets its clock when it is first woken.
        term.inbox().wake();
        Self {
            shell,
            durable,
            term,
            messages,
            member,
            changes,
            ticks: false,
            has_deferral_timer: false,
            has_events: false,
            end: None,
        }
    }

    /// Its term.
    pub(crate) const fn term(&self) -> &Arc<S::Term> {
        &self.term
    }

    /// Says that the term is over, because something could not be stored. Asked for once.
    pub(crate) fn store_failure(&mut self) -> oneshot::Receiver<CommitError> {
        let (end, ended) = oneshot::channel();
        self.end = Some(end);
        ended
    }

    /// Ends the term's writing. When this returns, another term may begin.
    pub(crate) async fn close(self) {
        let Self { shell, durable, messages, .. } = self;
        drop((shell, messages));
        durable.close().await;
    }

    fn deliver(&mut self, event: SchedulerEvent) {
        self.has_events = true;
        self.shell.on_event(&event);
        if let Some(input) = <S::Core as Machine>::input_for(event) {
            self.shell.handle(&mut self.durable, input);
        }
    }

    /// Stores, shows and carries out all that may be.
    fn settle(&mut self, context: &mut Context<'_>, is_news: bool) {
        if let Err(error) = self.durable.settle(|ticket, took| self.shell.on_stored(ticket, took)) {
            if let Some(end) = self.end.take() {
                // Without a receiver the term is being ended already.
                let _ = end.send(error);
            }
            return;
        }
        if let Some(view) = self.durable.take_new_view() {
            self.term.publish(view, is_news);
            if is_news {
                self.changes.send_modify(|count| *count += 1);
            }
        }
        while let Some(action) = self.durable.next_action() {
            self.shell.carry_out(context, &self.member, action);
        }
        if self.durable.has_deferred_writes() && !std::mem::replace(&mut self.has_deferral_timer, true) {
            context.after(DEFERRAL, DEFERRAL_TOKEN);
        }
        self.shell.on_settled(self.durable.held());
    }
}

impl<S: Shell> Scheduler for Driver<S> {
    fn subscribed(&mut self, _: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {
        tracing::info!(%framework, resumed, "subscribed");
        self.term.subscribed(framework);
        self.deliver(SchedulerEvent::Subscribed { framework: framework.clone(), resumed });
    }

    fn disconnected(&mut self, _: &mut Context<'_>, message: &str) {
        tracing::warn!(message, "not connected to a master");
        self.deliver(SchedulerEvent::Disconnected { message: message.to_owned() });
    }

    fn offers(&mut self, _: &mut Context<'_>, offers: Vec<Offer>) {
        self.deliver(SchedulerEvent::Offers(offers));
    }

    fn offer_details(&mut self, _: &mut Context<'_>, details: Vec<OfferDetails>) {
        self.deliver(SchedulerEvent::OfferDetails(details));
    }

    fn demands_unsupported(&mut self, _: &mut Context<'_>) {
        self.deliver(SchedulerEvent::DemandsUnsupported);
    }

    fn rescinded(&mut self, _: &mut Context<'_>, offers: Vec<OfferId>) {
        self.deliver(SchedulerEvent::Rescinded(offers));
    }

    fn update(&mut self, _: &mut Context<'_>, status: TaskStatus) {
        self.deliver(SchedulerEvent::Update(status));
    }

    fn rejected(&mut self, _: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        self.deliver(SchedulerEvent::Rejected { task, rejection });
    }

    fn message(&mut self, _: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {
        self.deliver(SchedulerEvent::Message { agent, executor, data });
    }

    fn failure(&mut self, _: &mut Context<'_>, agent: AgentId, executor: Option<ExecutorId>, message: &str) {
        self.deliver(SchedulerEvent::Failure { agent, executor, message: message.to_owned() });
    }

    fn agent_notices(&mut self, _: &mut Context<'_>, notices: AgentNotices) {
        self.deliver(SchedulerEvent::AgentNotices(notices));
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        if std::mem::take(&mut self.has_events) {
            self.settle(context, true);
        }
    }

    fn timer(&mut self, context: &mut Context<'_>, token: u64) {
        if token == DEFERRAL_TOKEN {
            self.has_deferral_timer = false;
            self.durable.stop_deferring();
            return self.settle(context, true);
        }
        context.after(TICK, TICK_TOKEN);
        self.shell.handle(&mut self.durable, <S::Core as Machine>::TICK);
        // A tick without effects wakes no reader, so that an idle framework costs nothing.
        self.settle(context, !self.durable.is_idle());
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        if !self.ticks {
            self.ticks = true;
            context.after(TICK, TICK_TOKEN);
        }
        let mut taken = 0;
        while taken < BATCH_MAX && self.durable.held() < HELD_MAX {
            let Ok(message) = self.messages.try_recv() else { break };
            self.shell.on_message(&mut self.durable, message);
            taken += 1;
        }
        if taken == BATCH_MAX {
            context.handle().wake();
        }
        self.settle(context, true);
    }
}
