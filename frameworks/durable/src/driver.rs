//! The one task that owns the core: it takes inputs in, and carries deeds out in their order.
//!
//! It is the framework's scheduler, so it runs in the task of the SDK's driver. The master's reports arrive as calls.
//! Messages from others wait in the inbox until the bell is rung.

use crate::{Keeper, Report, Shell, Taken};
use coordination::objects::CommitError;
use membership::Member;
use proffer_framework::{
    AgentId, AgentNotices, Context, ExecutorId, FrameworkId, Offer, OfferId, Rejection, Scheduler, TaskId, TaskStatus,
};
use std::{sync::Arc, time::Duration};
use tokio::sync::{mpsc, oneshot, watch};

/// How often the core is told that time passes.
const TICK: Duration = Duration::from_millis(200);

/// The token of that timer.
const TICK_TOKEN: u64 = 1;

/// Messages taken in at one wakeup, before the master's reports get their turn.
const BATCH_MAX: usize = 256;

/// Deeds that may wait for the store. With more, commands wait too, so a slow store slows clients down and fills no
/// memory.
const HELD_MAX: usize = 100_000;

/// What leads for a term.
pub(crate) struct Driver<S: Shell> {
    shell: S,
    keeper: Keeper<S::Core>,
    term: Arc<S::Term>,
    messages: mpsc::Receiver<S::Message>,
    member: Member,
    /// Counts new views.
    changes: watch::Sender<u64>,
    ticks: bool,
    /// Told why the term is over; taken when it is.
    end: Option<oneshot::Sender<CommitError>>,
}

impl<S: Shell> Driver<S> {
    /// The driver of a term that begins.
    pub(crate) fn new(taken: Taken<S>, member: Member, changes: watch::Sender<u64>) -> Self {
        let Taken { shell, keeper, term, messages } = taken;
        term.set_exporter(keeper.exporter());
        // It sets its clock when it is first woken.
        term.inbox().wake();
        Self { shell, keeper, term, messages, member, changes, ticks: false, end: None }
    }

    /// Its term.
    pub(crate) const fn term(&self) -> &Arc<S::Term> {
        &self.term
    }

    /// Says that the term is over, because something could not be stored. Asked for once.
    pub(crate) fn unstored(&mut self) -> oneshot::Receiver<CommitError> {
        let (end, ended) = oneshot::channel();
        self.end = Some(end);
        ended
    }

    /// Ends the term's writing. When this returns, another term may begin.
    pub(crate) async fn close(self) {
        let Self { shell, keeper, messages, .. } = self;
        drop((shell, messages));
        keeper.close().await;
    }

    fn take(&mut self, context: &mut Context<'_>, report: Report) {
        let is_tick = matches!(report, Report::Tick);
        let Some(input) = self.shell.input_for(report) else { return };
        self.shell.handle(&mut self.keeper, input);
        // A tick without effects wakes no reader, so that an idle framework costs nothing.
        let is_news = !(is_tick && self.keeper.is_idle());
        self.settle(context, is_news);
    }

    /// Stores, shows and carries out all that may be.
    fn settle(&mut self, context: &mut Context<'_>, is_news: bool) {
        if let Err(error) = self.keeper.settle(|ticket, took| self.shell.on_stored(ticket, took)) {
            if let Some(end) = self.end.take() {
                // Without a receiver the term is being ended already.
                let _ = end.send(error);
            }
            return;
        }
        if let Some(view) = self.keeper.news() {
            self.term.publish(view, is_news);
            if is_news {
                self.changes.send_modify(|count| *count += 1);
            }
        }
        while let Some(deed) = self.keeper.next_deed() {
            self.shell.carry_out(context, &self.member, deed);
        }
        self.shell.on_settled(self.keeper.held());
    }
}

impl<S: Shell> Scheduler for Driver<S> {
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {
        tracing::info!(%framework, resumed, "subscribed");
        self.term.subscribed(framework);
        self.take(context, Report::Subscribed { framework: framework.clone(), resumed });
    }

    fn disconnected(&mut self, context: &mut Context<'_>, message: &str) {
        tracing::warn!(message, "not connected to a master");
        self.take(context, Report::Disconnected);
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        self.take(context, Report::Offers(offers));
    }

    fn rescinded(&mut self, context: &mut Context<'_>, offers: Vec<OfferId>) {
        self.take(context, Report::Rescinded(offers));
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        self.take(context, Report::Update(status));
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        self.take(context, Report::Rejected { task, rejection });
    }

    fn message(&mut self, context: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {
        self.take(context, Report::Message { agent, executor, data });
    }

    fn failure(&mut self, context: &mut Context<'_>, agent: AgentId, executor: Option<ExecutorId>, message: &str) {
        self.take(context, Report::Failure { agent, executor, message: message.to_owned() });
    }

    fn agent_notices(&mut self, context: &mut Context<'_>, notices: AgentNotices) {
        self.take(context, Report::AgentNotices(notices));
    }

    fn timer(&mut self, context: &mut Context<'_>, _token: u64) {
        context.after(TICK, TICK_TOKEN);
        self.take(context, Report::Tick);
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        if !self.ticks {
            self.ticks = true;
            context.after(TICK, TICK_TOKEN);
        }
        let mut taken = 0;
        while taken < BATCH_MAX && self.keeper.held() < HELD_MAX {
            let Ok(message) = self.messages.try_recv() else { break };
            self.shell.on_message(&mut self.keeper, message);
            taken += 1;
        }
        if taken == BATCH_MAX {
            context.handle().wake();
        }
        self.settle(context, true);
    }
}
