//! The one task that owns the core: takes inputs in, many at a wakeup, and carries effects out.

pub(crate) mod handle;
mod log_writer;
mod message_size;
pub(crate) mod metrics;
mod outbox;
mod pacing;
pub(crate) mod queue;

use crate::{options::Options, read_model::ReadModel};
use coordination::{LeaderLease, Term, TermError};
use log_writer::{LogWriter, WriteResult};
use master_core::{Body, CallId, ConnectionId, Effect, Input, LinkId, Master, MissingAgents, OperatorReply};
use metrics::Metrics;
use outbox::Outbox;
use pacing::Pacing;
use proffer_proto::convert::status;
use proffer_server::shutdown::CancellationToken;
use proto_types::{
    Epoch, Now,
    files::OpenData,
    link::{REGISTRATION_PING, RefusedReason, ToAgent},
    registry::RegistryChange,
    scheduling::{NumberedEvent, Refusal, Reply},
    time::{Monotonic, Wall},
};
use queue::{PushError, Writer};
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::{OwnedSemaphorePermit, mpsc, oneshot},
    time::{Instant, MissedTickBehavior},
};
use tonic::Status;
/// Inputs that may wait for the driver. Fuller, and whoever sends waits: that is what slows the world down to our pace.
const INPUTS_MAX: usize = 8192;

/// Inputs taken in at one wakeup, before their effects leave.
const BATCH_MAX: usize = 1024;

/// Effects that may wait for a write. With more, inputs wait until some are stored: a disk that is slow slows us down
/// and fills no memory.
const HELD_MAX: usize = 100_000;

/// A driver that slept for longer did not run, such as in a process that was stopped.
const STALL_MIN: Duration = Duration::from_secs(1);

/// How long acknowledgements wait for another message to the same agent. Each write wakes the agent up.
const ACKNOWLEDGEMENT_DELAY: Duration = Duration::from_millis(10);

/// Something for the driver. Streams and calls come with where their answers go.
#[derive(Debug)]
pub(crate) enum Message {
    Link {
        link: LinkId,
        messages: Writer<LinkMessage>,
    },
    /// The first that an agent says. The turn ends when this is dropped: then the next agent may register.
    Register {
        input: Input,
        turn: OwnedSemaphorePermit,
    },
    /// Parts of a registration are still arriving.
    Registering {
        link: LinkId,
    },
    RefuseAgent {
        link: LinkId,
        reason: RefusedReason,
        message: String,
    },
    Subscribe {
        connection: ConnectionId,
        events: Writer<Arc<NumberedEvent>>,
        input: Input,
    },
    Call {
        call: CallId,
        answer: oneshot::Sender<Result<Reply, Refusal>>,
        input: Input,
    },
    Operate {
        call: CallId,
        answer: oneshot::Sender<Result<OperatorReply, Refusal>>,
        input: Input,
    },
    OpenData {
        link: LinkId,
        request: LinkMessage,
    },
    /// Asks for the whole registry.
    Snapshot(oneshot::Sender<Vec<RegistryChange>>),
    Input(Input),
}

#[derive(Debug)]
pub(crate) enum LinkMessage {
    Control(ToAgent),
    OpenData(OpenData),
    /// The token of the stream.
    OpenVolume(String),
}

pub(crate) struct Driver {
    core: Master,
    inputs: mpsc::Receiver<Message>,
    registry: LogWriter,
    lease: LeaderLease,
    outbox: Outbox,
    model: Arc<ReadModel>,
    metrics: Arc<Metrics>,
    links: BTreeMap<LinkId, Writer<LinkMessage>>,
    /// Links on which acknowledgements may be waiting.
    unflushed: BTreeSet<LinkId>,
    connections: BTreeMap<ConnectionId, Writer<Arc<NumberedEvent>>>,
    calls: BTreeMap<CallId, oneshot::Sender<Result<Reply, Refusal>>>,
    operator_calls: BTreeMap<CallId, oneshot::Sender<Result<OperatorReply, Refusal>>>,
    /// Made and not yet carried out.
    effects: Vec<Effect>,
    /// Streams found closed or full while carrying effects out.
    broken: Vec<Input>,
    start: Instant,
    pacing: Pacing,
    missing_agents: Option<MissingAgents>,
    /// The term has to end, since others have seen this epoch.
    later_epoch: Option<Epoch>,
}

impl Driver {
    pub(crate) fn new(
        options: &Options,
        term: Term,
        model: Arc<ReadModel>,
        metrics: Arc<Metrics>,
        budgets: Vec<(String, access::budget::Budgets)>,
    ) -> (Self, mpsc::Sender<Message>) {
        let (sender, inputs) = mpsc::channel(INPUTS_MAX);
        let start = Instant::now();
        let mut core = Master::recover(options.core(), term.cluster, term.epoch, term.changes, now(start));
        core.set_budgets(budgets);
        model.first_servers.get_or_init(|| core.servers().clone());
        let mut driver = Self {
            core,
            inputs,
            registry: LogWriter::new(term.log),
            lease: term.lease,
            outbox: Outbox::new(),
            model,
            metrics,
            links: BTreeMap::new(),
            unflushed: BTreeSet::new(),
            connections: BTreeMap::new(),
            calls: BTreeMap::new(),
            operator_calls: BTreeMap::new(),
            effects: Vec::new(),
            broken: Vec::new(),
            start,
            pacing: Pacing::new(options.allocation_interval, start),
            missing_agents: None,
            later_epoch: None,
        };
        // What the registry holds is shown before anybody hears that this master leads.
        driver.tick();
        driver.carry_out();
        (driver, sender)
    }

    /// Works until asked to stop, or until a write ends the term. When this returns, the log is closed, everybody who
    /// waits for an answer is told that this master leads no more, and so is every stream.
    pub(crate) async fn run(mut self, stop: &CancellationToken) -> Result<(), TermError> {
        let ended = self.work(stop).await;
        let Self { registry, inputs, links, connections, calls, operator_calls, .. } = self;
        drop((inputs, links, connections, calls, operator_calls));
        registry.close().await;
        ended
    }

    async fn work(&mut self, stop: &CancellationToken) -> Result<(), TermError> {
        let mut ticks = tokio::time::interval(master_core::config::TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut batch = Vec::with_capacity(BATCH_MAX);
        let mut flush = pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let was_flushed = self.unflushed.is_empty();
            let wants_round = self.core.wants_allocation();
            let next_round = self.pacing.next_round();
            let takes_inputs = self.outbox.held() < HELD_MAX;
            let asleep = Instant::now();
            tokio::select! {
                biased;
                () = stop.cancelled() => return Ok(()),
                written = self.registry.written() => self.on_written(written)?,
                error = self.lease.ended() => return Err(error),
                // While inputs wait, time stands still for the core: the next tick is late, and it knows what that means.
                _ = ticks.tick(), if takes_inputs => self.tick(),
                () = &mut flush, if !was_flushed => self.flush_links(),
                count = self.inputs.recv_many(&mut batch, BATCH_MAX), if takes_inputs => {
                    if count == 0 {
                        return Ok(());
                    }
                    self.metrics.inputs.inc_by(count as u64);
                }
                () = tokio::time::sleep_until(next_round), if wants_round => {}
            }
            if !self.lease.holds() {
                // Another may lead: what waits is not for this master any more. The term ends here whatever ZooKeeper
                // answers late.
                return Err(TermError::Lost(lease_loss_reason(asleep.elapsed()).into()));
            }
            batch.drain(..).for_each(|message| self.on_message(message));
            if self.core.wants_allocation() && Instant::now() >= self.pacing.next_round() {
                self.allocate();
            }
            self.carry_out();
            if was_flushed && !self.unflushed.is_empty() {
                flush.as_mut().reset(Instant::now() + ACKNOWLEDGEMENT_DELAY);
            }
            if let Some(seen) = self.later_epoch {
                return Err(TermError::StaleEpoch(seen));
            }
        }
    }

    fn on_message(&mut self, message: Message) {
        match message {
            Message::Register { input, turn } => {
                self.on_message(Message::Input(input));
                drop(turn);
            }
            Message::Input(input) => {
                match &input {
                    // It was read while the link was being closed; nobody could answer it.
                    Input::Agent { link, .. } if !self.links.contains_key(link) => return,
                    Input::AgentLinkClosed { link } => self.close_link(*link),
                    Input::SchedulerClosed { connection, .. } => self.close_connection(*connection, None),
                    _ => {}
                }
                self.handle(input);
            }
            Message::Snapshot(answer) => drop(answer.send(self.core.snapshot())),
            Message::Link { link, messages } => drop(self.links.insert(link, messages)),
            Message::Subscribe { connection, events, input } => {
                self.connections.insert(connection, events);
                self.handle(input);
            }
            Message::Call { call, answer, input } => {
                self.calls.insert(call, answer);
                self.handle(input);
            }
            Message::Operate { call, answer, input } => {
                self.operator_calls.insert(call, answer);
                self.handle(input);
            }
            Message::OpenData { link, request } => self.send_agent(link, request),
            Message::Registering { link } => {
                self.send_agent(link, LinkMessage::Control(ToAgent::Ping(REGISTRATION_PING)))
            }
            Message::RefuseAgent { link, reason, message } => {
                let refused = ToAgent::Refused { reason, message };
                self.send_agent(link, LinkMessage::Control(refused));
                self.close_link(link);
                self.handle(Input::AgentLinkClosed { link });
            }
        }
    }

    fn handle(&mut self, input: Input) {
        self.pacing.on_input(&input);
        self.core.handle_in_batch(now(self.start), input, &mut self.effects);
    }

    fn tick(&mut self) {
        self.handle(Input::Tick);
        let missing_agents = self.core.many_missing_agents();
        if let Some(missing_agents) = missing_agents.filter(|_| self.missing_agents.is_none()) {
            let missing = missing_agents.missing;
            let agents = missing_agents.agents;
            tracing::warn!(
                missing,
                agents,
                "many agents are missing at once, so the master limits the rate at which it marks them unreachable"
            );
        }
        self.missing_agents = missing_agents;
    }

    fn allocate(&mut self) {
        let begin = Instant::now();
        self.handle(Input::Allocate);
        let cost = begin.elapsed();
        let report = self.core.last_round();
        self.metrics.on_round(report, cost);
        self.pacing.on_round(begin, cost, report.offers);
    }

    fn on_written(&mut self, written: WriteResult) -> Result<(), TermError> {
        match written {
            WriteResult::Failed(error) => return Err(error),
            WriteResult::Stored { index, took, wants_compaction } => {
                self.metrics.on_written(took);
                let released = self.outbox.release(index);
                self.deliver_all(released);
                if self.core.take_snapshot_request() || wants_compaction {
                    let core = &self.core;
                    self.registry.compact(|| core.snapshot());
                }
            }
        }
        Ok(())
    }

    /// Sends what may leave, starts writing what must be stored, and takes in what broke on the way.
    fn carry_out(&mut self) {
        loop {
            self.core.end_batch(&mut self.effects);
            let effects = self.effects.drain(..).filter_map(|effect| self.outbox.push(effect)).collect();
            self.deliver_all(effects);
            if self.broken.is_empty() {
                break;
            }
            for input in std::mem::take(&mut self.broken) {
                self.handle(input);
            }
        }
        self.registry.flush();
        self.metrics.show_queues(self.outbox.held(), self.registry.pending());
    }

    /// Changes are shown first, so that whoever gets an answer finds its result in the lists.
    fn deliver_all(&mut self, effects: Vec<Effect>) {
        self.model.publish(effects.iter().filter_map(|effect| match &effect.body {
            Body::Changed(change) => Some(change),
            _ => None,
        }));
        effects.into_iter().for_each(|effect| self.deliver(effect));
    }

    fn deliver(&mut self, effect: Effect) {
        match effect.body {
            Body::Append(index, change) => self.registry.append(index, *change),
            Body::ToAgent(link, message) => self.send_agent(link, LinkMessage::Control(message)),
            Body::CloseLink(link) => self.close_link(link),
            Body::ToScheduler(connection, event) => self.send_scheduler(connection, event),
            Body::RefuseSubscription(connection, refusal) => {
                self.close_connection(connection, Some(status::refused(&refusal)));
            }
            Body::CloseConnection(connection) => self.close_connection(connection, None),
            Body::Reply(call, reply) => {
                if let Some(answer) = self.calls.remove(&call) {
                    let _ = answer.send(reply);
                }
            }
            Body::OperatorReply(call, reply) => {
                if let Some(answer) = self.operator_calls.remove(&call) {
                    let _ = answer.send(reply);
                }
            }
            Body::Changed(_) => {}
            Body::EndTerm(seen) => self.later_epoch = Some(seen),
        }
    }

    fn send_agent(&mut self, link: LinkId, message: LinkMessage) {
        let Some(messages) = self.links.get(&link) else { return };
        let may_wait = matches!(message, LinkMessage::Control(ToAgent::Acknowledge(_)));
        if may_wait {
            self.unflushed.insert(link);
        }
        let push = if may_wait { Writer::push_delayed } else { Writer::push };
        if let Err(error) = message.split().into_iter().try_for_each(|part| push(messages, part)) {
            // It is gone, or reads so slowly that it is as good as gone; it comes back with all it has.
            tracing::warn!(link = link.0, "disconnected an agent: {error}");
            self.links.remove(&link);
            self.broken.push(Input::AgentLinkClosed { link });
        }
    }

    fn flush_links(&mut self) {
        std::mem::take(&mut self.unflushed).iter().filter_map(|link| self.links.get(link)).for_each(Writer::flush);
    }

    fn send_scheduler(&mut self, connection: ConnectionId, event: Arc<NumberedEvent>) {
        let Some(events) = self.connections.get(&connection) else { return };
        self.metrics.events.inc();
        if let Err(error) = events.push(event) {
            tracing::warn!(connection = connection.0, "disconnected a scheduler: {error}");
            self.connections.remove(&connection);
            self.broken.push(Input::SchedulerClosed { connection, too_slow: error == PushError::Full });
        }
    }

    fn close_link(&mut self, link: LinkId) {
        if let Some(messages) = self.links.remove(&link) {
            messages.close(None);
        }
    }

    fn close_connection(&mut self, connection: ConnectionId, reason: Option<Status>) {
        if let Some(events) = self.connections.remove(&connection) {
            events.close(reason);
        }
    }
}

/// The reason for a lost lease. `slept` is the driver's last pause: it wakes up at every tick unless the whole process
/// stands still.
fn lease_loss_reason(slept: Duration) -> String {
    if slept > STALL_MIN {
        return format!("this master stalled for {:.1} s, and its lease expired", slept.as_secs_f64());
    }
    "the lease expired because ZooKeeper did not answer; check that its servers are running".to_owned()
}

fn now(start: Instant) -> Now {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Now { monotonic: Monotonic(start.elapsed()), wall: Wall(u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_slept_too_long_stood_still() {
        assert!(lease_loss_reason(Duration::from_millis(250)).starts_with("the lease expired because ZooKeeper"));
        assert!(lease_loss_reason(Duration::from_secs(20)).starts_with("this master stalled for 20.0 s"));
    }
}
