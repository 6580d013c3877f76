//! The one task that owns the core: takes inputs in, and carries effects out in their order.
//!
//! It is the framework's scheduler, and so runs in the task of the framework's driver: what the master says comes as
//! calls, what others say waits in a queue until the bell is rung.

use crate::{api::Call, clock, homes, metrics::Metrics, probes::Probes, term::Term};
use access::Identity;
use coordination::objects::CommitError;
use framework_durable::{Driver, Inbox, Keeper, Ticket};
use kit::shutdown::CancellationToken;
use marathon_lite_core::{
    app::{AppDefinition, PathId, Timestamp},
    events::{Event, api_post, framework_message},
    instances::app_of,
    scheduler::{Answer, Body, Command, Input, Marathon, Refused, RequestId, View},
};
use proffer_framework::{
    AgentId, Context, ExecutorId, FrameworkId, Offer, OfferId, Rejection, Scheduler, TaskId, TaskStatus,
};
use serde_json::Value;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};
use tokio::sync::{mpsc, oneshot};

/// How often the core is told that time passes.
const TICK: Duration = Duration::from_millis(200);

/// The token of that timer.
const TICK_TOKEN: u64 = 1;

/// Messages taken in at one wakeup, before what the master says gets its turn.
const BATCH_MAX: usize = 256;

/// Effects that may wait for the store. With more, commands wait too: a store that is slow slows clients down and fills
/// no memory.
const HELD_MAX: usize = 100_000;

/// The key under which the shell keeps the addresses of callbacks. The core never sees it.
pub(crate) const CALLBACKS_KEY: &str = "shell/callbacks";

/// Something for the driver.
#[derive(Debug)]
pub(crate) enum Message {
    /// A client wants something.
    Command {
        /// Who.
        caller: Arc<Identity>,
        /// What.
        command: Box<Command>,
        /// What is told if it is done.
        notice: Option<Notice>,
        /// Where the answer goes.
        answer: oneshot::Sender<Result<Answer, Refused>>,
    },
    /// A probe found something out.
    Input(Input),
    /// This is to be kept. The core never sees it.
    Keep {
        /// Under which key.
        key: &'static str,
        /// As JSON.
        value: Value,
        /// Told once they are.
        done: oneshot::Sender<()>,
    },
}

impl From<Input> for Message {
    fn from(input: Input) -> Self {
        Self::Input(input)
    }
}

/// What is told of a request that was done: who asked for what.
#[derive(Debug)]
pub(crate) struct Notice {
    subject: Subject,
    client: String,
    uri: String,
}

/// An event about a request: when, by whom, and where.
pub(crate) type RequestEvent = fn(Timestamp, &str, &str) -> Event;

/// What a request was about.
#[derive(Debug)]
enum Subject {
    /// These apps were made or changed.
    Apps(Vec<PathId>),
    /// This happened to a pod.
    Pod(RequestEvent),
}

impl Notice {
    /// An app was made or changed.
    pub(crate) fn app(call: &Call) -> Self {
        let below: Vec<&str> = call.segments.iter().skip(2).map(String::as_str).collect();
        let apps = match below.as_slice() {
            [] => marathon_lite_core::json::parse(&call.body).map(|body| named(&body)).unwrap_or_default(),
            parts => PathId::parse(&format!("/{}", parts.join("/"))).into_iter().collect(),
        };
        Self { subject: Subject::Apps(apps), client: call.client.clone(), uri: call.uri.clone() }
    }

    /// A pod was made, changed or removed.
    pub(crate) fn pod(call: &Call, event: RequestEvent) -> Self {
        Self { subject: Subject::Pod(event), client: call.client.clone(), uri: call.uri.clone() }
    }
}

/// The ids in a body that is an app, a list of them, or has one.
fn named(body: &Value) -> Vec<PathId> {
    let id = |app: &Value| PathId::parse(app.get("id")?.as_str()?).ok();
    match body.get("apps").unwrap_or(body) {
        Value::Array(apps) => apps.iter().filter_map(id).collect(),
        app => id(app).into_iter().collect(),
    }
}

/// A request that is not answered yet.
struct Waiting {
    notice: Option<Notice>,
    answer: oneshot::Sender<Result<Answer, Refused>>,
}

/// The driver.
pub(crate) struct MarathonDriver {
    keeper: Keeper<Marathon>,
    term: Arc<Term>,
    messages: mpsc::Receiver<Message>,
    probes: Probes,
    inbox: Inbox<Message>,
    metrics: Arc<Metrics>,
    requests: BTreeMap<RequestId, Waiting>,
    next_request: u64,
    /// Shell writes that somebody waits for.
    kept: VecDeque<(Ticket, oneshot::Sender<()>)>,
    ticks: bool,
    /// Told why the term is over; taken when it is.
    end: Option<oneshot::Sender<CommitError>>,
}

impl MarathonDriver {
    /// A driver of this core.
    pub(crate) fn new(
        keeper: Keeper<Marathon>,
        term: Arc<Term>,
        messages: mpsc::Receiver<Message>,
        probes: Probes,
        inbox: Inbox<Message>,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            keeper,
            term,
            messages,
            probes,
            inbox,
            metrics,
            requests: BTreeMap::new(),
            next_request: 0,
            kept: VecDeque::new(),
            ticks: false,
            end: None,
        }
    }

    /// Takes one input in and carries out what may be.
    fn take(&mut self, context: &mut Context<'_>, input: Input) {
        self.handle(input);
        self.settle(context);
    }

    /// Takes an input in. What must be stored goes to the writer at once; the rest waits its turn.
    fn handle(&mut self, input: Input) {
        self.metrics.inputs.inc();
        let answered = match &input {
            Input::Readiness { instance, .. } => Some(instance.clone()),
            _ => None,
        };
        let view = self.keeper.handle(input);
        if let Some(instance) = answered {
            self.end_readiness(&instance, &view);
        }
    }

    /// Whoever is ready stays so, and is asked no more.
    fn end_readiness(&mut self, instance: &TaskId, view: &View) {
        let app = app_of(instance);
        let instances = app.and_then(|app| view.instances.get(&app));
        let waits = instances.and_then(|known| known.get(instance)).is_some_and(|known| !known.readiness.ready);
        if !waits {
            self.probes.stop_readiness(instance);
        }
    }

    /// Stores, shows and carries out all that may be.
    fn settle(&mut self, context: &mut Context<'_>) {
        let Self { keeper, kept, metrics, .. } = self;
        let settled = keeper.settle(|ticket, took| {
            took.into_iter().for_each(|took| metrics.on_commit(took));
            while let Some((_, done)) = kept.pop_front_if(|(pushed, _)| *pushed <= ticket) {
                // Whoever waited may have gone.
                let _ = done.send(());
            }
        });
        if let Err(error) = settled {
            if let Some(end) = self.end.take() {
                // Without a receiver the term is being ended already.
                let _ = end.send(error);
            }
            return;
        }
        if let Some(view) = self.keeper.news() {
            self.term.publish(view);
        }
        while let Some(deed) = self.keeper.next_deed() {
            self.carry_out(context, deed);
        }
        self.metrics.show_queues(self.keeper.held(), self.requests.len());
    }

    fn carry_out(&mut self, context: &mut Context<'_>, body: Body) {
        match body {
            Body::Accept(acceptance) => context.accept(acceptance),
            Body::Claim(agent, reservation) => homes::claim(context.handle(), &self.inbox, agent, *reservation),
            Body::GiveBack(agent, home) => homes::give_back(context.handle(), &self.inbox, agent, home),
            Body::Decline(offers, refuse) => context.decline_for(offers, refuse),
            Body::Kill(task, policy) => context.kill_all([task], policy),
            Body::Acknowledge(status) => context.acknowledge(&status),
            Body::Suppress => context.suppress(),
            Body::Revive => context.revive(),
            Body::SetRoles(roles) => context.set_roles(roles),
            Body::Reconcile(queries) => context.reconcile(queries),
            Body::StartHealthProbe(task, check, probe) => self.probes.start_health(&task, check, probe),
            Body::StartReadinessProbe(task, probe) => self.probes.start_readiness(&task, probe),
            Body::StopProbes(task) => self.probes.stop(&task),
            Body::Reply(request, result) => self.reply(request, result),
            Body::Publish(event) => self.term.events().publish(&event),
        }
    }

    fn reply(&mut self, request: RequestId, result: Result<Answer, Refused>) {
        let Some(Waiting { notice, answer }) = self.requests.remove(&request) else { return };
        if let (Some(notice), Ok(Answer::Deployed { created, .. })) = (notice, &result) {
            self.tell(notice, created.as_deref());
        }
        // Whoever asked may have gone.
        let _ = answer.send(result);
    }

    fn tell(&self, notice: Notice, created: Option<&AppDefinition>) {
        let Notice { subject, client, uri } = notice;
        let (events, now) = (self.term.events(), clock::timestamp());
        match subject {
            Subject::Pod(event) => events.publish(&event(now, &client, &uri)),
            Subject::Apps(apps) => {
                let apps = created.map_or(apps, |app| vec![app.id.clone()]);
                let view = self.term.view();
                for app in apps.iter().filter_map(|id| view.root.app(id)) {
                    events.publish(&api_post(now, &client, &uri, app));
                }
            }
        }
    }

    fn on_message(&mut self, message: Message) {
        match message {
            Message::Input(input) => self.handle(input),
            Message::Command { caller, command, notice, answer } => {
                self.next_request += 1;
                let request = RequestId(self.next_request);
                self.requests.insert(request, Waiting { notice, answer });
                self.handle(match caller.is_unchecked() {
                    true => Input::Command { request, command: *command },
                    false => Input::CommandOf { caller, request, command: *command },
                });
            }
            Message::Keep { key, value, done } => {
                let ticket = self.keeper.store(key.to_owned(), value.to_string().into_bytes());
                self.kept.push_back((ticket, done));
            }
        }
    }
}

impl Driver for MarathonDriver {
    fn unstored(&mut self) -> oneshot::Receiver<CommitError> {
        let (end, ended) = oneshot::channel();
        self.end = Some(end);
        ended
    }

    fn abdicated(&self) -> CancellationToken {
        self.term.abdicated()
    }

    async fn close(self) {
        let Self { keeper, requests, messages, .. } = self;
        drop((requests, messages));
        keeper.close().await;
    }
}

impl Scheduler for MarathonDriver {
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, resumed: bool) {
        tracing::info!(%framework, resumed, "subscribed");
        self.take(context, Input::Subscribed { framework: framework.clone(), resumed });
    }

    fn disconnected(&mut self, context: &mut Context<'_>, message: &str) {
        tracing::warn!(message, "not connected to a master");
        self.take(context, Input::Disconnected);
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        self.take(context, Input::Offers(offers));
    }

    fn rescinded(&mut self, context: &mut Context<'_>, offers: Vec<OfferId>) {
        self.take(context, Input::Rescinded(offers));
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        self.take(context, Input::Update(status));
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        self.take(context, Input::Rejected { task, rejection });
    }

    fn message(&mut self, _context: &mut Context<'_>, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {
        let data = String::from_utf8_lossy(&data);
        self.term.events().publish(&framework_message(clock::timestamp(), &executor, &agent, &data));
    }

    fn failure(&mut self, context: &mut Context<'_>, agent: AgentId, executor: Option<ExecutorId>, message: &str) {
        tracing::warn!(%agent, message, "a failure was reported");
        if executor.is_none() {
            self.take(context, Input::AgentLost(agent));
        }
    }

    fn timer(&mut self, context: &mut Context<'_>, _token: u64) {
        context.after(TICK, TICK_TOKEN);
        self.take(context, Input::Tick);
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        if !self.ticks {
            self.ticks = true;
            context.after(TICK, TICK_TOKEN);
        }
        let mut taken = 0;
        while taken < BATCH_MAX && self.keeper.held() < HELD_MAX {
            let Ok(message) = self.messages.try_recv() else { break };
            self.on_message(message);
            taken += 1;
        }
        if taken == BATCH_MAX {
            context.handle().wake();
        }
        self.settle(context);
    }
}
