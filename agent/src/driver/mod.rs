//! The driver: one task that owns the core and the journal, and carries out what the core decides.
//!
//! It takes all inputs that wait, writes what the core appends in one go, and only then lets the rest leave.

mod connection;
mod generation;
mod outbox;
pub(crate) mod terms;
mod unwritable;
mod volumes;

use crate::{
    clock::Clock,
    event::{Event, LinkHandle},
    executors::supervisor::{Supervisor, SupervisorRequest},
    gc::sandboxes::EndedSandbox,
    journal::{Journal, JournalError},
    link::gone::Gone,
    read_model::Model,
    volume_transfers::LockedVolumes,
};
use agent_core::{
    Agent, Body, Change, ConnectionId, Durability, Effect, ExecutorCloseReason, Input, LinkId, LogIndex, config::TICK,
};
use agent_executor::layout::Layout;
use connection::{Connection, HOLD_MAX};
use generation::Generation;
use outbox::Outbox;
use proto_types::{
    FrameworkId,
    executor_messages::{FromExecutor, ToExecutor},
    link::FromAgent,
};
use std::{
    collections::{BTreeMap, VecDeque},
    io,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::MissedTickBehavior,
};
use tonic::Status;
use tracing::{debug, info, warn};
use unwritable::Unwritable;

/// Events taken at once at most: enough to write and send in large groups, few enough to answer a ping meanwhile.
const BATCH: usize = 1024;

/// Between two signs of life to built-in executors, which would not notice a frozen agent otherwise.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Driver {
    pub(crate) agent: Agent,
    pub(crate) journal: Result<Journal, Unwritable>,
    pub(crate) boot_id: String,
    pub(crate) generation: Generation,
    pub(crate) clock: Clock,
    pub(crate) layout: Layout,
    pub(crate) model: Model,
    pub(crate) supervisor: Supervisor,
    pub(crate) retired: mpsc::Sender<Vec<EndedSandbox>>,
    pub(crate) link: Option<(LinkId, LinkHandle)>,
    pub(crate) executors: BTreeMap<ConnectionId, Connection>,
    pub(crate) durability: Durability,
    /// The sync that is under way, off the driver's task.
    pub(crate) sync: Option<JoinHandle<io::Result<()>>>,
    /// What the master is told once it is safe.
    pub(crate) pending: VecDeque<PendingMessage>,
    pub(crate) idle: Vec<oneshot::Sender<()>>,
    pub(crate) gone: Gone,
    pub(crate) locked_volumes: LockedVolumes,
}

/// A message to a master that may not be true after a crash of the machine.
pub(crate) struct PendingMessage {
    after: Option<LogIndex>,
    message: FromAgent,
}

impl Driver {
    /// Runs until it is told to stop or the journal cannot be written.
    pub(crate) async fn run(
        mut self,
        first: Vec<Effect>,
        events: &mut mpsc::Receiver<Event>,
    ) -> Result<(), JournalError> {
        self.carry_out(first).await?;
        self.locked_volumes.mark_changed();
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut heartbeat = tokio::time::interval(HEARTBEAT_INTERVAL);
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut batch = Vec::with_capacity(BATCH);
        let mut effects = Vec::new();
        let mut hold = std::pin::pin!(tokio::time::sleep(HOLD_MAX));
        let mut is_holding = false;
        loop {
            // The timer is not cancelled when they leave earlier, so short tasks set it only once in a while.
            if !is_holding && self.executors.values().any(Connection::is_holding) {
                is_holding = true;
                hold.as_mut().reset(tokio::time::Instant::now() + HOLD_MAX);
            }
            tokio::select! {
                biased;
                _ = heartbeat.tick() => self.executors.values().for_each(Connection::send_heartbeat),
                _ = tick.tick() => {
                    self.retry_journal(&mut effects).await;
                    self.agent.handle(self.clock.now(), Input::Tick, &mut effects);
                    self.sync_in_background();
                }
                synced = finished(&mut self.sync) => self.on_synced(synced)?,
                () = &mut hold, if is_holding => {
                    is_holding = false;
                    self.release_acknowledgements();
                }
                taken = events.recv_many(&mut batch, BATCH) => if taken == 0 { return Ok(()) },
            }
            if self.locked_volumes.has_changed().unwrap_or(false) {
                let volumes = self.locked_volumes.borrow_and_update().clone();
                self.on_event(Event::Input(Input::VolumesInTransfer(volumes)), &mut effects);
            }
            let mut stop = None;
            for event in batch.drain(..) {
                match event {
                    Event::Stop(done) => stop = Some(done),
                    event => self.on_event(event, &mut effects),
                }
            }
            self.carry_out(std::mem::take(&mut effects)).await?;
            if !self.idle.is_empty() && self.agent.is_idle() {
                for done in self.idle.drain(..) {
                    // Whoever asked may have given up waiting.
                    let _ = done.send(());
                }
            }
            if let Some(done) = stop {
                if let Err(error) = self.sync_now().await {
                    warn!(
                        "{}; the journal may lose its latest records if the machine crashes",
                        proffer_client::exit::chain(&error)
                    );
                }
                self.send_to_master();
                self.release_acknowledgements();
                let _ = done.send(());
                return Ok(());
            }
        }
    }

    fn on_event(&mut self, event: Event, effects: &mut Vec<Effect>) {
        let input = match event {
            Event::Input(input) => input,
            // The handle is let go of, and with it the link.
            Event::LinkOpened(..) if self.gone.forbids_links(&self.agent) => return,
            Event::LinkOpened(link, handle) => {
                self.link = Some((link, handle));
                self.pending.clear();
                Input::LinkOpened { link }
            }
            Event::ExecutorOpened(connection, sender) => {
                self.executors.insert(connection, Connection::new(sender));
                return;
            }
            Event::ExecutorProtocolError(connection, status) => {
                self.end_connection(connection, status);
                Input::ExecutorClosed { connection }
            }
            Event::FindExecutor(connection, answer) => {
                let _ = answer.send(self.agent.executor_of(connection));
                return;
            }
            Event::CheckTransfer(volume, answer) => {
                let _ = answer.send(self.agent.transfer_conflict(&volume));
                return;
            }
            Event::EndAll(done) => {
                self.idle.push(done);
                Input::EndAll
            }
            Event::Stop(_) => return,
        };
        match &input {
            Input::ExecutorClosed { connection } => drop(self.executors.remove(connection)),
            Input::FromExecutor { connection, message: FromExecutor::Subscribe(subscription) } => {
                if let Some(connection) = self.executors.get_mut(connection) {
                    connection.framework = Some(subscription.framework.clone());
                    connection.is_built_in = subscription.executor.is_built_in();
                }
            }
            _ => {}
        }
        self.agent.handle(self.clock.now(), input, effects);
    }

    /// Writes what is appended, then lets the rest leave, in order for each recipient.
    async fn carry_out(&mut self, effects: Vec<Effect>) -> Result<(), JournalError> {
        self.write(&effects).await?;
        self.supervisor.limits.note(&effects);
        let mut outbox = Outbox::default();
        let mut changes: Vec<Change> = Vec::new();
        let mut requests = Vec::new();
        let mut retired = Vec::new();
        for effect in effects {
            match effect.body {
                Body::Append(..) => {}
                Body::ToMaster(link, mut message) => {
                    self.add_state_of_disk(&mut message).await;
                    if self.link.as_ref().is_some_and(|(present, _)| *present == link) {
                        self.pending.push_back(PendingMessage { after: effect.after, message });
                    }
                }
                Body::CloseLink(link, why) => {
                    self.send_to_master();
                    self.gone.check_closed(&why);
                    self.close_link(link, why);
                }
                Body::ToExecutor(connection, ToExecutor::Acknowledged(numbers))
                    if let Err(unwritable) = &mut self.journal =>
                {
                    unwritable.withhold(connection, numbers);
                }
                Body::ToExecutor(connection, message) => outbox.add_for_executor(connection, message),
                Body::CloseExecutor(connection, why) => {
                    if let Some(queue) = outbox.executors.remove(&connection) {
                        self.send_to_executor(connection, queue.messages);
                    }
                    self.close_executor(connection, &why);
                }
                Body::StartExecutor(start) => requests.push(SupervisorRequest::Start(start)),
                Body::WatchExecutor { framework, executor, token } => {
                    requests.push(SupervisorRequest::Watch { framework, executor, token });
                }
                Body::KillExecutor { framework, executor, token } => {
                    requests.push(SupervisorRequest::Kill { framework, executor, token });
                }
                Body::WipeVolume(volume) => requests.push(SupervisorRequest::Wipe(volume)),
                Body::LookUpUser { name, for_master } => {
                    requests.push(SupervisorRequest::LookUpUser { name, for_master })
                }
                Body::RetireSandbox(completed_tasks) => retired.push(EndedSandbox(completed_tasks)),
                Body::Changed(change) => changes.push(change),
            }
        }
        // Before an executor is made its directory, it is known that it may live: nobody takes the directory for a dead
        // one's.
        self.model.apply(changes);
        for request in requests {
            self.supervisor.send(request).await;
        }
        for (connection, queue) in outbox.executors {
            self.send_to_executor(connection, queue.messages);
        }
        self.send_to_master();
        if !self.pending.is_empty() {
            self.sync_in_background();
        }
        if !retired.is_empty() {
            // A sandbox that is not marked is kept from when it was last written, which is a little early at worst.
            let _ = self.retired.try_send(retired);
        }
        Ok(())
    }

    /// Writes what is appended; what everything rests on is synced too before anything leaves.
    async fn write(&mut self, effects: &[Effect]) -> Result<(), JournalError> {
        let mut must = false;
        let facts = effects.iter().filter_map(|effect| match &effect.body {
            Body::Append(_, fact) => Some(fact),
            _ => None,
        });
        facts.clone().for_each(|fact| self.durability.wrote(fact));
        let Ok(journal) = &mut self.journal else {
            self.durability.synced_all();
            return Ok(());
        };
        for fact in facts {
            journal.add(fact)?;
            must |= fact.must_be_synced();
        }
        journal.flush()?;
        if must {
            self.sync_now().await?;
        }
        if self.compact().await? {
            self.durability.synced_all();
        }
        Ok(())
    }

    /// Compacts a large journal on the blocking pool, because the agent has one thread. Says whether there is a new file.
    ///
    /// `self.journal` is outdated if this fails or is cancelled. Both end [`Self::run`], which drops it.
    async fn compact(&mut self) -> Result<bool, JournalError> {
        let Some(present) = self.journal.as_mut().ok().filter(|journal| journal.is_large()) else { return Ok(false) };
        let mut journal = present.clone();
        let snapshot = self.agent.snapshot();
        let compacting =
            tokio::task::spawn_blocking(move || journal.compact(&snapshot).map(|is_new| (journal, is_new)));
        let (journal, is_new) = compacting.await.map_err(|broken| present.unsynced(broken.into()))??;
        let old = std::mem::replace(present, journal);
        // Closing the removed file frees its blocks, which can be slow too.
        drop(tokio::task::spawn_blocking(move || drop(old)));
        Ok(is_new)
    }

    /// Completes a message to the master with the facts that only the disk has.
    async fn add_state_of_disk(&mut self, message: &mut FromAgent) {
        let generation = match message {
            FromAgent::Register(registration) => {
                volumes::add_to(registration, &self.layout).await;
                &mut registration.boot.generation
            }
            FromAgent::Pong { generation, .. } => generation,
            _ => return,
        };
        *generation = self.generation.report(self.agent.is_registered(), self.clock.now().wall);
    }

    /// Sends the master what is safe, in order.
    fn send_to_master(&mut self) {
        let safe = self.durability.safe();
        let mut outbox = Outbox::default();
        while let Some(pending) = self.pending.pop_front_if(|pending| pending.after.is_none_or(|after| after <= safe)) {
            outbox.add_for_master(pending.message);
        }
        let Some((link, handle)) = &self.link else { return };
        if !outbox.master.is_empty() && handle.messages.try_send(outbox.master).is_err() {
            debug!(?link, "closing the connection to the master, which reads too slowly or is gone");
            self.link = None;
            self.pending.clear();
        }
    }

    fn close_link(&mut self, link: LinkId, why: agent_core::Closed) {
        let present = self.link.as_ref().is_some_and(|(present, _)| *present == link);
        if !present {
            return;
        }
        self.pending.clear();
        if let Some((_, handle)) = self.link.take() {
            let _ = handle.close.send(why);
        }
    }

    fn send_to_executor(&mut self, connection: ConnectionId, messages: Vec<ToExecutor>) {
        let Some(known) = self.executors.get_mut(&connection) else { return };
        let mut messages = known.hold_or_release(messages);
        if messages.is_empty() {
            return;
        }
        for message in &mut messages {
            if let (ToExecutor::Launch { tasks, .. }, Some(framework)) = (message, &known.framework) {
                for launch in tasks {
                    launch.sandbox = self.layout.sandbox(framework, &launch.task.id);
                }
            }
        }
        if known.events.try_send(Ok(messages)).is_err() {
            warn!(?connection, "closing the connection to an executor that reads too slowly or is gone");
            self.executors.remove(&connection);
        }
    }

    fn release_acknowledgements(&mut self) {
        let holding = self.executors.iter().filter(|(_, known)| known.is_holding());
        for connection in holding.map(|(connection, _)| *connection).collect::<Vec<_>>() {
            self.send_to_executor(connection, Vec::new());
        }
    }

    fn close_executor(&mut self, connection: ConnectionId, why: &ExecutorCloseReason) {
        let status = match why {
            ExecutorCloseReason::Superseded => {
                Status::failed_precondition("a newer process of this executor has taken over its tasks")
            }
            ExecutorCloseReason::Unknown => Status::not_found("the agent does not know this executor"),
            ExecutorCloseReason::ProtocolError(how) => Status::invalid_argument(*how),
            ExecutorCloseReason::Replaced => Status::aborted("a newer connection of this executor replaced this one"),
        };
        self.end_connection(connection, status);
    }

    fn end_connection(&mut self, connection: ConnectionId, status: Status) {
        let Some(known) = self.executors.remove(&connection) else { return };
        let framework = known.framework.as_ref().map(FrameworkId::as_str);
        info!(?connection, framework, %status, "closing an executor's connection");
        let _ = known.events.try_send(Err(status));
    }

    /// Syncs everything written so far, and waits for it.
    async fn sync_now(&mut self) -> Result<(), JournalError> {
        let synced = finished(&mut Some(self.start_sync())).await;
        synced.map_err(|error| JournalError::Write(self.layout.journal(), error))?;
        self.durability.synced_all();
        Ok(())
    }

    /// Starts a sync, unless one is under way: all that comes meanwhile shares the next. It is due when a message to the
    /// master waits for it, and at each tick.
    fn sync_in_background(&mut self) {
        if self.durability.begin_sync() {
            self.sync = Some(self.start_sync());
        }
    }

    fn start_sync(&self) -> JoinHandle<io::Result<()>> {
        let file = self.journal.as_ref().ok().map(Journal::file);
        tokio::task::spawn_blocking(move || file.map_or(Ok(()), |file| file.sync_data()))
    }

    fn on_synced(&mut self, synced: io::Result<()>) -> Result<(), JournalError> {
        synced.map_err(|error| JournalError::Write(self.layout.journal(), error))?;
        self.durability.end_sync();
        Ok(())
    }
}

/// Waits for a sync, if one is under way; else for ever.
async fn finished(sync: &mut Option<JoinHandle<io::Result<()>>>) -> io::Result<()> {
    let Some(handle) = sync else { return std::future::pending().await };
    let synced = handle.await;
    *sync = None;
    synced.unwrap_or_else(|broken| Err(broken.into()))
}
