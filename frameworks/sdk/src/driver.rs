//! The loop that connects a session, a scheduler and the network.

use crate::{
    Error, Handle, MasterAddress, Scheduler,
    handle::Command,
    handlers::Handlers,
    identity::{IdStore, Identity},
    timers::Clock,
    transport,
};
use framework_core::{CallId, Config, Effect, Input, Moment, Session, StreamEnd, StreamId};
use proffer_client::discovery::{Discovery, Leader, Retry};
use proffer_proto::v1::scheduler_service_client::SchedulerServiceClient;
use proto_types::{
    SessionId,
    scheduling::{Call, Subscribe},
};
use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    pin::pin,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    task::{AbortHandle, JoinSet},
    time::Instant,
};
use tonic::transport::Channel;

/// The maximum number of inputs that the driver handles in one batch. The scheduler's calls from one batch are merged,
/// so larger batches lead to fewer calls to the master.
const BATCH_MAX: usize = 256;
/// How long the driver looks for a leader.
///
/// This is shorter than the session's timeout for a subscription. The search therefore normally ends first, and can
/// report why it has found no leader.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// The maximum number of queued inputs. When the queue is full, the driver stops reading the event stream.
const INPUTS_MAX: usize = 1024;
/// How long the driver sleeps after it has started a `KeepAlive` call in the middle of a batch of events. A
/// single-threaded async runtime can only send the call while the driver sleeps.
const KEEP_ALIVE_PAUSE: Duration = Duration::from_millis(10);

/// The result of a search for the leader, together with the subscription that the driver sends once the leader is
/// found.
struct LeaderLookup {
    stream: StreamId,
    subscribe: Box<Subscribe>,
    leader: Result<Leader, String>,
}

/// Runs one session.
pub(crate) struct Driver<'a, S> {
    session: Session,
    scheduler: &'a mut S,
    handlers: Handlers,
    id_store: Option<IdStore>,
    stored_id: Option<crate::FrameworkId>,
    incarnation: u64,
    is_named: bool,
    started: Instant,
    inputs: mpsc::Sender<Input>,
    client: Option<SchedulerServiceClient<Channel>>,
    streams: HashMap<StreamId, AbortHandle>,
    discovery: Discovery,
    /// The addresses that the user gave.
    configured_masters: Vec<String>,
    /// The stream that will be opened once the leader is found.
    awaiting_leader: Option<StreamId>,
    lookup_sender: mpsc::Sender<LeaderLookup>,
    background: JoinSet<()>,
}

impl<'a, S: Scheduler> Driver<'a, S> {
    pub(crate) async fn run(
        config: Config,
        id_store: Option<IdStore>,
        discovery: Discovery,
        handle: Handle,
        mut commands: mpsc::Receiver<Command>,
        scheduler: &'a mut S,
    ) -> Result<(), Error> {
        let (sender, mut inputs) = mpsc::channel(INPUTS_MAX);
        let (lookup_sender, mut lookups) = mpsc::channel(1);
        let incarnation = config.incarnation;
        let is_named = config.by_name;
        let stored_id = config.framework.id.clone();
        if let (Some(id_store), Some(framework), Some(cluster)) = (&id_store, &config.framework.id, &config.cluster) {
            // Store the incarnation number before any master sees it, so that the next scheduler always picks a higher
            // number.
            id_store.write(&Identity { framework: framework.clone(), cluster: cluster.clone(), incarnation }).await?;
        }
        let configured_masters: Vec<MasterAddress> =
            config.masters.iter().map(|master| master.parse()).collect::<Result<_, _>>()?;
        let masters = configured_masters.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        let started = Instant::now();
        let mut driver = Self {
            discovery,
            configured_masters: config.masters.clone(),
            handlers: Handlers::new(handle, masters, Clock::Since(started)),
            session: Session::new(config),
            scheduler,
            id_store,
            stored_id,
            incarnation,
            is_named,
            started,
            inputs: sender,
            client: None,
            streams: HashMap::new(),
            awaiting_leader: None,
            lookup_sender,
            background: JoinSet::new(),
        };
        driver.handlers.stores_id = is_named || driver.id_store.is_some();
        let mut batch = vec![Input::Start];
        let mut command_batch = Vec::new();
        // The loop reuses one timer. Postponing an existing timer takes no lock and wakes no thread, whereas creating a
        // new timer does.
        let mut timer = pin!(tokio::time::sleep_until(driver.started));
        loop {
            for command in command_batch.drain(..) {
                driver.handlers.on_command(driver.scheduler, command);
            }
            if let Some(end) = driver.handle_batch(batch.drain(..)).await? {
                return end;
            }
            while driver.background.try_join_next().is_some() {}
            let due = driver.next_due();
            if let Some(due) = due.filter(|due| *due != timer.deadline()) {
                timer.as_mut().reset(due);
            }
            tokio::select! {
                Some(lookup) = lookups.recv() => driver.on_leader_lookup(lookup),
                _ = inputs.recv_many(&mut batch, BATCH_MAX) => {}
                _ = commands.recv_many(&mut command_batch, BATCH_MAX) => {}
                () = &mut timer, if due.is_some() => {}
            }
            driver.handlers.on_timers(driver.scheduler);
            batch.push(Input::Tick);
        }
    }

    fn next_due(&self) -> Option<Instant> {
        self.handlers.next_deadline(&self.session).and_then(|due| self.started.checked_add(due.0))
    }

    fn moment(&self) -> Moment {
        let now = self.handlers.timers.now();
        // This hash is random enough for jitter, and needs no library or system call.
        let random = RandomState::new().hash_one(now);
        Moment { now, jitter_permille: (random % 1001) as u16 }
    }

    /// Handles a batch of inputs, and the calls that the scheduler makes in response. Returns the driver's result if
    /// the session has ended.
    async fn handle_batch(&mut self, batch: impl Iterator<Item = Input>) -> Result<Option<Result<(), Error>>, Error> {
        let moment = self.moment();
        for input in batch {
            let effects = self.session.handle(moment, input);
            if let Some(end) = self.carry_out(effects).await? {
                return Ok(Some(end));
            }
        }
        loop {
            let moment = self.moment();
            let effects = self.handlers.finish_batch(self.scheduler, &mut self.session, moment);
            if let Some(end) = self.carry_out(effects).await? {
                return Ok(Some(end));
            }
            if self.handlers.is_idle() {
                return Ok(None);
            }
        }
    }

    async fn carry_out(&mut self, effects: Vec<Effect>) -> Result<Option<Result<(), Error>>, Error> {
        for effect in effects {
            match effect {
                Effect::OpenStream { stream, master, subscribe } => self.open(stream, &master, *subscribe),
                Effect::CloseStream(stream) => {
                    self.awaiting_leader = self.awaiting_leader.filter(|waiting| *waiting != stream);
                    if let Some(task) = self.streams.remove(&stream) {
                        task.abort();
                    }
                }
                Effect::Call { call, session, body } => self.call(call, session, body),
                Effect::Deliver(event) => {
                    self.handlers.on_event(self.scheduler, &self.session, event);
                    self.keep_alive().await;
                }
                Effect::Answer { ticket, result } => self.handlers.answer(self.scheduler, ticket, result),
                Effect::Keep { framework, cluster } => {
                    self.stored_id = Some(framework.clone());
                    if let Some(id_store) = &self.id_store {
                        id_store.write(&Identity { framework, cluster, incarnation: self.incarnation }).await?;
                    }
                }
                Effect::Warn(warning) => crate::scheduler::warn(&warning),
                Effect::Forget => {
                    if let Some(id_store) = &self.id_store {
                        id_store.remove(self.stored_id.as_ref()).await?;
                    }
                }
                Effect::Stop(outcome) => return Ok(Some(self.handlers.end(outcome))),
            }
        }
        Ok(None)
    }

    fn call(&mut self, call: CallId, session: SessionId, body: Call) {
        if let Some(client) = self.client.clone() {
            self.background.spawn(transport::call(client, call, (session, body), self.inputs.clone()));
        }
    }

    /// Sends a `KeepAlive` call if one is due.
    ///
    /// A batch with many slow handlers can take a long time. If the master heard nothing from a named framework's
    /// scheduler during that time, it would assume that the scheduler is dead.
    async fn keep_alive(&mut self) {
        if !self.is_named {
            return;
        }
        for effect in self.session.keep_alive(self.handlers.timers.now()) {
            if let Effect::Call { call, session, body } = effect {
                self.call(call, session, body);
                // A single-threaded runtime only sends the call while the driver is awaiting something, so sleep
                // briefly.
                tokio::time::sleep(KEEP_ALIVE_PAUSE).await;
            }
        }
    }

    /// Starts to open an event stream. The first step is a search for the leader, which runs in the background.
    ///
    /// If `master` is not one of the configured addresses, the session has learned that it is the leader's address. The
    /// search then tries that address first.
    fn open(&mut self, stream: StreamId, master: &str, subscribe: Subscribe) {
        self.streams.clear();
        self.awaiting_leader = Some(stream);
        self.discovery.forget(Some(master.to_owned()).filter(|master| !self.configured_masters.contains(master)));
        let discovery = self.discovery.clone();
        let lookup_sender = self.lookup_sender.clone();
        let inputs = self.inputs.clone();
        let task = self.background.spawn(async move {
            let leader = find_leader(&discovery, stream, &inputs).await;
            // Sending only fails if the driver has stopped.
            let _ = lookup_sender.send(LeaderLookup { stream, subscribe: Box::new(subscribe), leader }).await;
        });
        self.streams.insert(stream, task);
    }

    fn on_leader_lookup(&mut self, LeaderLookup { stream, subscribe, leader }: LeaderLookup) {
        if self.awaiting_leader.take_if(|waiting| *waiting == stream).is_none() {
            return;
        }
        let discovery = self.discovery.clone();
        let inputs = self.inputs.clone();
        if let Ok(leader) = &leader {
            self.client = Some(transport::client(leader.channel.clone()));
        }
        let task = self.background.spawn(async move {
            let end = match leader {
                Err(why) => StreamEnd::Broken(why),
                Ok(leader) => {
                    let client = transport::client(leader.channel.clone());
                    tokio::select! {
                        () = Box::pin(transport::forward_events(client, stream, *subscribe, inputs.clone())) => return,
                        // Also watch for a new leader, because a leader that has frozen or is cut off from the network
                        // does not end its streams.
                        next = discovery.replaced(&leader) => StreamEnd::NotLeader(Some(next.address)),
                    }
                }
            };
            let _ = inputs.send(Input::StreamEnded { stream, end }).await;
        });
        self.streams.insert(stream, task);
    }
}

/// Looks for the leader, and keeps retrying while the masters elect one. The scheduler is told about the first failed
/// attempt.
async fn find_leader(discovery: &Discovery, stream: StreamId, inputs: &mpsc::Sender<Input>) -> Result<Leader, String> {
    let mut retry = Retry::new(None);
    let mut is_notified = false;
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
