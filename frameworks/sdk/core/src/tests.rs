//! Tests a session against a scripted master.

use crate::{CallEnd, CallId, Config, Effect, Input, Moment, Outcome, Session, StreamEnd, StreamId, UserCall};
use proto_types::{
    AgentId, AgentInfo, ClusterId, Epoch, Filters, FrameworkId, FrameworkInfo, KillPolicy, Labels, Offer, OfferId,
    Rejection, RejectionKind, Resources, Role, SchedulerEvent, SessionId, TaskId, TaskInfo, TaskState, TaskStatus,
    capabilities::Capabilities,
    reconcile::{Answer, Query},
    scheduling::{Acceptance, Call, CloseReason, Event, NumberedEvent, Refusal, Reply, Subscribe, Wants},
    status::Source,
    task::{Command, Launch},
    time::{Monotonic, Wall},
    verdict::TaskVerdict,
};
use std::{collections::VecDeque, sync::Arc, time::Duration};

mod calls;
mod demands;
mod named;
mod order;
mod reconnect;
mod updates;

const HEARTBEAT: Duration = Duration::from_secs(15);

/// A session, its scheduler and its master.
struct World {
    session: Session,
    now: Duration,
    stream: Option<StreamId>,
    master: String,
    subscribe: Option<Subscribe>,
    number: u64,
    epoch: u64,
    sessions: u64,
    calls: VecDeque<(CallId, SessionId, Call)>,
    delivered: VecDeque<SchedulerEvent>,
    stored_id: Option<FrameworkId>,
    forgotten: bool,
    warnings: Vec<String>,
    end: Option<Outcome>,
}

impl World {
    fn new() -> Self {
        Self::with(|_| {})
    }

    fn with(change: impl FnOnce(&mut Config)) -> Self {
        let framework = FrameworkInfo {
            id: None,
            name: "test".to_owned(),
            user: None,
            roles: vec![Role::any()],
            failover_timeout: Duration::from_secs(60),
            webui_url: String::new(),
            hostname: String::new(),
            labels: Labels::new(),
        };
        let mut config = Config {
            framework,
            cluster: None,
            incarnation: 7,
            wants: Wants::default(),
            masters: vec!["a:1".to_owned(), "b:1".to_owned()],
            request_prefix: "r".to_owned(),
            check: |_| Vec::new(),
            explicit_acknowledgements: false,
            drain_policy: Default::default(),
            small_offers: false,
            skips_reservations: false,
            by_name: false,
            reports_reconciled: false,
            tasks_max: 1000,
            connect_timeout: None,
        };
        change(&mut config);
        let mut world = Self {
            session: Session::new(config),
            now: Duration::ZERO,
            stream: None,
            master: String::new(),
            subscribe: None,
            number: 0,
            epoch: 1,
            sessions: 0,
            calls: VecDeque::new(),
            delivered: VecDeque::new(),
            stored_id: None,
            forgotten: false,
            warnings: Vec::new(),
            end: None,
        };
        world.handle(Input::Start);
        world
    }

    /// Creates a test setup in which the session is already subscribed.
    fn subscribed() -> Self {
        let mut world = Self::new();
        world.accept_subscription();
        world.delivered.clear();
        world
    }

    fn handle(&mut self, input: Input) {
        let moment = Moment { now: Monotonic(self.now), jitter_permille: 0 };
        for effect in self.session.handle(moment, input) {
            match effect {
                Effect::OpenStream { stream, master, subscribe } => {
                    self.stream = Some(stream);
                    self.master = master;
                    self.subscribe = Some(*subscribe);
                }
                Effect::CloseStream(stream) => {
                    if self.stream == Some(stream) {
                        self.stream = None;
                    }
                }
                Effect::Call { call, session, body } => self.calls.push_back((call, session, body)),
                Effect::Deliver(event) => self.delivered.push_back(event),
                Effect::Answer { .. } => {}
                Effect::Keep { framework, .. } => self.stored_id = Some(framework),
                Effect::Warn(warning) => self.warnings.push(warning),
                Effect::Forget => self.forgotten = true,
                Effect::Stop(outcome) => self.end = Some(outcome),
            }
        }
    }

    fn user(&mut self, call: UserCall) {
        self.handle(Input::User(call));
        self.handle(Input::Handled);
    }

    fn advance(&mut self, time: Duration) {
        self.now += time;
        self.handle(Input::Tick);
        // If the next deadline were still in the past after a tick, a shell would tick in a busy loop.
        let due = self.session.next_deadline();
        assert!(due.is_none_or(|due| due > Monotonic(self.now)), "{due:?} is due at {:?}", self.now);
    }

    /// Lets time pass until the session has opened a stream.
    fn reconnect(&mut self) {
        for _ in 0..20 {
            if self.stream.is_some() {
                return;
            }
            self.advance(Duration::from_secs(1));
        }
        panic!("no stream was opened");
    }

    fn accept_subscription(&mut self) {
        self.sessions += 1;
        self.number = 1;
        self.subscribed_as(self.sessions, false);
    }

    fn subscribed_as(&mut self, session: u64, resumed: bool) {
        let event = Event::Subscribed {
            framework: FrameworkId::new("F").unwrap(),
            session: SessionId::new(format!("S{session}")).unwrap(),
            cluster: ClusterId::new("C").unwrap(),
            heartbeat_interval: HEARTBEAT,
            resumed,
            version: String::new(),
            capabilities: Capabilities::MASTER,
        };
        self.raw_event(self.number, event);
    }

    fn event(&mut self, event: Event) {
        self.number += 1;
        self.raw_event(self.number, event);
    }

    fn raw_event(&mut self, number: u64, event: Event) {
        let stream = self.stream.expect("a stream is open");
        let event = NumberedEvent { number, epoch: Epoch(self.epoch), event };
        self.handle(Input::Event { stream, event });
    }

    fn end_stream(&mut self, end: StreamEnd) {
        let stream = self.stream.take().expect("a stream is open");
        self.handle(Input::StreamEnded { stream, end });
    }

    fn break_stream(&mut self) {
        self.end_stream(StreamEnd::Broken("broken".to_owned()));
    }

    /// Takes the next call. Panics if there is none.
    fn call(&mut self) -> (CallId, Call) {
        let (id, _, call) = self.calls.pop_front().expect("a call was made");
        (id, call)
    }

    fn no_call(&self) {
        assert!(self.calls.is_empty(), "{:?}", self.calls);
    }

    fn reply(&mut self, call: CallId, reply: Reply) {
        self.handle(Input::CallEnded { call, end: CallEnd::Reply(reply) });
    }

    fn offer(&mut self, id: &str) {
        self.event(Event::Offers(vec![offer(id)], Vec::new()));
        self.handle(Input::Handled);
        assert!(matches!(self.delivered.pop_front(), Some(SchedulerEvent::Offers(_))));
    }

    /// Launches a task on a new offer, and returns the Accept call.
    fn launch(&mut self, task: &str) -> (CallId, Call) {
        let id = format!("offer-{task}");
        self.offer(&id);
        self.user(accept(&id, &[task]));
        self.call()
    }

    /// Launches a task, and lets the master accept it.
    fn launched(&mut self, task: &str) {
        let (call, _) = self.launch(task);
        self.reply(call, verdicts(&[(task, None)]));
    }

    fn update(&mut self, task: &str, state: TaskState, sequence: u64) {
        self.event(Event::Updates(vec![status(task, state, sequence)]));
        self.handle(Input::Handled);
    }

    /// Takes the delivered updates. Panics if any other event was delivered.
    fn states(&mut self) -> Vec<(String, TaskState)> {
        self.delivered
            .drain(..)
            .map(|event| match event {
                SchedulerEvent::Update(status) => status,
                other => panic!("{other:?}"),
            })
            .map(|status| (status.task.to_string(), status.state))
            .collect()
    }

    /// Takes and answers the next Acknowledge call. Time advances if that call is not due yet.
    fn acknowledged(&mut self) -> Vec<(String, u64)> {
        if self.calls.is_empty() {
            self.advance(Duration::from_millis(10));
        }
        let (call, body) = self.call();
        let Call::Acknowledge(list) = body else { panic!("{body:?}") };
        self.reply(call, Reply::Done);
        list.into_iter().map(|(task, sequence)| (task.to_string(), sequence)).collect()
    }
}

fn id(text: &str) -> TaskId {
    TaskId::new(text).unwrap()
}

fn agent() -> AgentId {
    AgentId::new("A").unwrap()
}

fn offer(id: &str) -> Offer {
    Offer {
        id: OfferId::new(id).unwrap(),
        framework: FrameworkId::new("F").unwrap(),
        role: Role::any(),
        agent: agent(),
        agent_info: Arc::new(AgentInfo::default()),
        resources: Resources::default(),
        unavailability: None,
    }
}

fn task(id: &str) -> Arc<TaskInfo> {
    Arc::new(TaskInfo {
        id: TaskId::new(id).unwrap(),
        name: id.to_owned(),
        resources: Resources::default(),
        command: Command::default(),
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Labels::new(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    })
}

fn acceptance(offer: &str, tasks: &[&str]) -> Acceptance {
    let tasks = tasks.iter().map(|id| task(id)).collect();
    Acceptance {
        offers: vec![OfferId::new(offer).unwrap()],
        launches: vec![Launch { executor: None, tasks, group: false }],
        filters: Filters::default(),
    }
}

fn accept(offer: &str, tasks: &[&str]) -> UserCall {
    UserCall::Accept { acceptances: vec![acceptance(offer, tasks)], all_or_nothing: false }
}

fn verdicts(results: &[(&str, Option<RejectionKind>)]) -> Reply {
    let verdict = |(task, kind): &(&str, Option<RejectionKind>)| TaskVerdict {
        task: id(task),
        result: match kind {
            None => Ok(()),
            Some(kind) => Err(Rejection { kind: *kind, field: String::new(), message: String::new(), free: None }),
        },
    };
    Reply::Verdicts(results.iter().map(verdict).collect())
}

fn status(task: &str, state: TaskState, sequence: u64) -> TaskStatus {
    let mut status = TaskStatus::new(id(task), state, Source::Agent, Wall(sequence));
    status.sequence = sequence;
    status.agent = Some(agent());
    status
}

fn answers(results: &[(&str, TaskState)]) -> Reply {
    let answers = results.iter().map(|(task, state)| Answer::Status(status(task, *state, 0))).collect();
    Reply::Answers { answers, more: false, incomplete: false }
}

fn queried(call: &Call) -> Vec<String> {
    let Call::Reconcile { queries, .. } = call else { panic!("{call:?}") };
    queries.iter().map(|Query { task, .. }| task.to_string()).collect()
}
