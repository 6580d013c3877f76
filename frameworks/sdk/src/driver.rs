//! The loop that connects a session, a scheduler and the network.

use crate::{
    Context, Error, Handle, MasterAddress, Scheduler, connect,
    handle::Command,
    identity::{IdStore, Identity},
    transport,
};
use framework_core::{
    Config, Effect, Input, Moment, Outcome, Session, StreamEnd, StreamId, Ticket, Unanswered, UserCall,
};
use proffer_client::discovery::{Discovery, Leader, Retry};
use proffer_proto::v1::scheduler_service_client::SchedulerServiceClient;
use proto_types::{
    SchedulerEvent,
    scheduling::{Reply, Subscribe},
    time::Monotonic,
};
use std::{
    collections::{BTreeSet, HashMap},
    hash::{BuildHasher, RandomState},
    pin::pin,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::{AbortHandle, JoinSet},
    time::Instant,
};
use tonic::transport::Channel;

/// Inputs taken at once. What they cause leaves together: larger batches make fewer and larger calls.
const BATCH_MAX: usize = 256;
/// How long a stream waits for somebody to lead; less than the session waits for the stream.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// Inputs that may wait; then the event stream waits, and the master sees a slow reader.
const INPUTS_MAX: usize = 1024;

/// Times that handlers asked for.
#[derive(Debug)]
pub(crate) struct Timers {
    set: BTreeSet<(Instant, u64, u64)>,
    next: u64,
}

impl Timers {
    pub(crate) fn set(&mut self, wait: Duration, token: u64) {
        self.next += 1;
        self.set.insert((Instant::now() + wait, self.next, token));
    }

    fn next_due(&self) -> Option<Instant> {
        self.set.first().map(|(due, ..)| *due)
    }

    fn take_due(&mut self, now: Instant) -> Option<u64> {
        let first = *self.set.first().filter(|(due, ..)| *due <= now)?;
        self.set.remove(&first);
        Some(first.2)
    }
}

/// Who leads, for a stream that waits for it.
struct Found {
    stream: StreamId,
    subscribe: Box<Subscribe>,
    leader: Result<Leader, String>,
}

/// Runs one session.
pub(crate) struct Driver<'a, S> {
    session: Session,
    scheduler: &'a mut S,
    masters: String,
    id_store: Option<IdStore>,
    incarnation: u64,
    handle: Handle,
    started: Instant,
    inputs: mpsc::Sender<Input>,
    client: Option<SchedulerServiceClient<Channel>>,
    streams: HashMap<StreamId, AbortHandle>,
    discovery: Discovery,
    /// The addresses that the user gave.
    given: Vec<String>,
    /// A stream that waits until somebody leads.
    waiting: Option<StreamId>,
    /// Whether a subscription stands, or stood when the scheduler last heard of it.
    subscribed: bool,
    /// Whether the scheduler got an event since the last [`Scheduler::after_events`].
    has_delivered: bool,
    found: mpsc::Sender<Found>,
    work: JoinSet<()>,
    calls: Vec<UserCall>,
    timers: Timers,
    answers: HashMap<Ticket, oneshot::Sender<Result<Reply, Unanswered>>>,
    next_ticket: u64,
}

impl<'a, S: Scheduler> Driver<'a, S> {
    pub(crate) async fn run(
        config: Config,
        id_store: Option<IdStore>,
        handle: Handle,
        mut commands: mpsc::Receiver<Command>,
        scheduler: &'a mut S,
    ) -> Result<(), Error> {
        let (sender, mut inputs) = mpsc::channel(INPUTS_MAX);
        let (found, mut findings) = mpsc::channel(1);
        let incarnation = config.incarnation;
        if let (Some(id_store), Some(framework), Some(cluster)) = (&id_store, &config.framework.id, &config.cluster) {
            // Before anybody hears of this scheduler: the next one has to be of a higher incarnation.
            id_store.write(&Identity { framework: framework.clone(), cluster: cluster.clone(), incarnation }).await?;
        }
        let given: Vec<MasterAddress> = config.masters.iter().map(|master| master.parse()).collect::<Result<_, _>>()?;
        let mut driver = Self {
            discovery: connect::discovery(&given),
            given: config.masters.clone(),
            masters: given.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
            session: Session::new(config),
            scheduler,
            id_store,
            incarnation,
            handle,
            started: Instant::now(),
            inputs: sender,
            client: None,
            streams: HashMap::new(),
            waiting: None,
            subscribed: false,
            has_delivered: false,
            found,
            work: JoinSet::new(),
            calls: Vec::new(),
            timers: Timers { set: BTreeSet::new(), next: 0 },
            answers: HashMap::new(),
            next_ticket: 0,
        };
        let mut batch = vec![Input::Start];
        let mut asked = Vec::new();
        // One timer for all turns: moving it to a later time takes no lock and wakes no thread, unlike a new one.
        let mut timer = pin!(tokio::time::sleep_until(driver.started));
        loop {
            for command in asked.drain(..) {
                driver.on_command(command);
            }
            if let Some(end) = driver.settle(batch.drain(..)).await? {
                return end;
            }
            while driver.work.try_join_next().is_some() {}
            let due = driver.next_due();
            if let Some(due) = due.filter(|due| *due != timer.deadline()) {
                timer.as_mut().reset(due);
            }
            tokio::select! {
                Some(found) = findings.recv() => driver.on_found(found),
                _ = inputs.recv_many(&mut batch, BATCH_MAX) => {}
                _ = commands.recv_many(&mut asked, BATCH_MAX) => {}
                () = &mut timer, if due.is_some() => {}
            }
            driver.on_timers();
            batch.push(Input::Tick);
        }
    }

    fn next_due(&self) -> Option<Instant> {
        let session = self.session.next_deadline().map(|due| self.started + due.0);
        [session, self.timers.next_due()].into_iter().flatten().min()
    }

    fn moment(&self) -> Moment {
        let now = Monotonic(self.started.elapsed());
        // Random enough for pauses, and needs no library and no system call.
        let chance = RandomState::new().hash_one(now);
        Moment { now, jitter_permille: (chance % 1001) as u16 }
    }

    /// Handles inputs and all that follows at once; the end if there is one.
    async fn settle(&mut self, batch: impl Iterator<Item = Input>) -> Result<Option<Result<(), Error>>, Error> {
        let moment = self.moment();
        for input in batch {
            let effects = self.session.handle(moment, input);
            if let Some(end) = self.carry_out(effects).await? {
                return Ok(Some(end));
            }
        }
        loop {
            if std::mem::take(&mut self.has_delivered) {
                self.call_handler(|scheduler, context| scheduler.after_events(context));
            }
            let moment = self.moment();
            let mut effects = Vec::new();
            for call in std::mem::take(&mut self.calls) {
                effects.extend(self.session.handle(moment, Input::User(call)));
            }
            effects.extend(self.session.handle(moment, Input::Handled));
            if let Some(end) = self.carry_out(effects).await? {
                return Ok(Some(end));
            }
            if self.calls.is_empty() && !self.has_delivered {
                return Ok(None);
            }
        }
    }

    async fn carry_out(&mut self, effects: Vec<Effect>) -> Result<Option<Result<(), Error>>, Error> {
        for effect in effects {
            match effect {
                Effect::OpenStream { stream, master, subscribe } => self.open(stream, &master, *subscribe),
                Effect::CloseStream(stream) => {
                    self.waiting = self.waiting.filter(|waiting| *waiting != stream);
                    if let Some(task) = self.streams.remove(&stream) {
                        task.abort();
                    }
                }
                Effect::Call { call, session, body } => {
                    if let Some(client) = self.client.clone() {
                        self.work.spawn(transport::call(client, call, (session, body), self.inputs.clone()));
                    }
                }
                Effect::Deliver(notice) => self.deliver(notice),
                Effect::Answer { ticket, result } => {
                    if let Some(answer) = self.answers.remove(&ticket) {
                        // Whoever asked may have gone.
                        let _ = answer.send(result);
                    }
                }
                Effect::Keep { framework, cluster } => {
                    if let Some(id_store) = &self.id_store {
                        id_store.write(&Identity { framework, cluster, incarnation: self.incarnation }).await?;
                    }
                }
                Effect::Forget => {
                    if let Some(id_store) = &self.id_store {
                        id_store.remove().await?;
                    }
                }
                Effect::Stop(outcome) => return Ok(Some(self.end(outcome))),
            }
        }
        Ok(None)
    }

    /// Looks for the leader, where the stream is then opened. `master` is a given address or a known leader.
    fn open(&mut self, stream: StreamId, master: &str, subscribe: Subscribe) {
        self.streams.clear();
        self.waiting = Some(stream);
        self.discovery.forget(Some(master.to_owned()).filter(|master| !self.given.contains(master)));
        let (discovery, found, inputs) = (self.discovery.clone(), self.found.clone(), self.inputs.clone());
        let task = self.work.spawn(async move {
            let leader = find(&discovery, stream, &inputs).await;
            // Without a driver nobody is interested.
            let _ = found.send(Found { stream, subscribe: Box::new(subscribe), leader }).await;
        });
        self.streams.insert(stream, task);
    }

    fn on_found(&mut self, Found { stream, subscribe, leader }: Found) {
        if self.waiting.take_if(|waiting| *waiting == stream).is_none() {
            return;
        }
        let (discovery, inputs) = (self.discovery.clone(), self.inputs.clone());
        if let Ok(leader) = &leader {
            self.client = Some(transport::client(leader.channel.clone()));
        }
        let task = self.work.spawn(async move {
            let end = match leader {
                Err(why) => StreamEnd::Broken(why),
                Ok(leader) => {
                    let client = transport::client(leader.channel.clone());
                    tokio::select! {
                        () = Box::pin(transport::follow(client, stream, *subscribe, inputs.clone())) => return,
                        // A leader that froze or is cut off does not end its streams.
                        next = Box::pin(discovery.replaced(&leader)) => StreamEnd::NotLeader(Some(next.address)),
                    }
                }
            };
            let _ = inputs.send(Input::StreamEnded { stream, end }).await;
        });
        self.streams.insert(stream, task);
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Call(call) => self.calls.push(call),
            Command::Wake => self.call_handler(|scheduler, context| scheduler.woken(context)),
            Command::Ask { question, answer } => {
                self.next_ticket += 1;
                let ticket = Ticket(self.next_ticket);
                self.answers.insert(ticket, answer);
                self.calls.push(UserCall::Ask { ticket, question });
            }
        }
    }

    fn on_timers(&mut self) {
        let now = Instant::now();
        while let Some(token) = self.timers.take_due(now) {
            self.call_handler(|scheduler, context| scheduler.timer(context, token));
        }
    }

    fn call_handler(&mut self, handler: impl FnOnce(&mut S, &mut Context<'_>)) {
        let mut context = Context { calls: &mut self.calls, timers: &mut self.timers, handle: &self.handle };
        handler(self.scheduler, &mut context);
    }

    fn deliver(&mut self, notice: SchedulerEvent) {
        self.has_delivered = true;
        let was_subscribed = self.subscribed;
        match notice {
            SchedulerEvent::Subscribed { .. } => self.subscribed = true,
            SchedulerEvent::Disconnected { .. } => self.subscribed = false,
            _ => {}
        }
        let masters = if was_subscribed { String::new() } else { format!("no master at {}: ", self.masters) };
        self.call_handler(|scheduler, context| match notice {
            SchedulerEvent::Subscribed { framework, resumed } => scheduler.subscribed(context, &framework, resumed),
            SchedulerEvent::Disconnected { message } => scheduler.disconnected(context, &format!("{masters}{message}")),
            SchedulerEvent::Offers(offers) => scheduler.offers(context, offers),
            SchedulerEvent::Rescinded(offers) => scheduler.rescinded(context, offers),
            SchedulerEvent::Update(status) => scheduler.update(context, status),
            SchedulerEvent::Rejected { task, rejection } => scheduler.rejected(context, task, rejection),
            SchedulerEvent::Message { agent, executor, data } => scheduler.message(context, agent, executor, data),
            SchedulerEvent::Failure { agent, executor, message } => {
                scheduler.failure(context, agent, executor, &message)
            }
            SchedulerEvent::AgentNotices(notices) => scheduler.agent_notices(context, notices),
            SchedulerEvent::Refused { call, refusal } => scheduler.refused(context, call, refusal),
        });
    }

    fn end(&self, outcome: Outcome) -> Result<(), Error> {
        match outcome {
            Outcome::Asked | Outcome::TornDown => Ok(()),
            Outcome::TeardownUnconfirmed { message } => Err(Error::TeardownUnconfirmed(message)),
            Outcome::NeverConnected { message } => Err(Error::Unreachable { masters: self.masters.clone(), message }),
            Outcome::Superseded { message, by } => {
                self.handle.superseded(by);
                Err(Error::Superseded(message))
            }
            Outcome::Removed { message } => Err(Error::Removed(message)),
            Outcome::Refused(refusal) => Err(Error::Refused(refusal)),
        }
    }
}

/// Looks for the leader until the masters have elected one. The scheduler is notified of the first failure.
async fn find(discovery: &Discovery, stream: StreamId, inputs: &mpsc::Sender<Input>) -> Result<Leader, String> {
    let (mut retry, mut is_notified) = (Retry::new(None), false);
    loop {
        let missing = match discovery.connect().await {
            Ok(leader) => return Ok(leader),
            Err(missing) => missing,
        };
        let message = missing.why();
        if !retry.pause(missing.retry_for.min(DETECTION_TIMEOUT), &message).await {
            return Err(message);
        }
        if !std::mem::replace(&mut is_notified, true) {
            let _ = inputs.send(Input::StreamDelayed { stream, message }).await;
        }
    }
}
