//! Connects a session and a scheduler to the simulated cluster, as the real driver connects them to the network.

use super::{
    cluster::{Cluster, ToScheduler},
    methods,
};
use crate::{Error, Handle, Scheduler, handle::Command, handlers::Handlers, timers::Clock, transport};
use framework_core::{CallEnd, CallId, Config, Effect, Input, Moment, Session, StreamEnd, StreamId};
use proto_types::{ClusterId, FrameworkId, scheduling::NumberedEvent, time::Monotonic};
use std::{collections::BTreeMap, time::Duration};
use tokio::sync::mpsc;

/// How many times the scheduler may react to events while the simulated time stands still. Above this limit, the driver
/// assumes that the scheduler is in an endless loop, and panics.
const TURNS_MAX: usize = 20_000;

#[derive(Debug)]
pub(super) struct Driver<S> {
    pub(super) scheduler: S,
    session: Session,
    handlers: Handlers,
    commands: mpsc::Receiver<Command>,
    inputs: Vec<Input>,
    /// The name of the gRPC method of each unanswered call, by call number.
    methods: BTreeMap<u64, &'static str>,
    /// The ids of the framework and the cluster, which a real driver would store in the id file.
    pub(super) identity: Option<(FrameworkId, ClusterId)>,
    pub(super) outcome: Option<Result<(), Error>>,
}

impl<S: Scheduler> Driver<S> {
    pub(super) fn new(
        config: Config,
        stores_id: bool,
        handle: Handle,
        commands: mpsc::Receiver<Command>,
        scheduler: S,
    ) -> Self {
        let mut handlers = Handlers::new(handle, config.masters.join(", "), Clock::Simulated(Monotonic::default()));
        handlers.stores_id = stores_id;
        Self {
            scheduler,
            identity: config.framework.id.clone().zip(config.cluster.clone()),
            handlers,
            session: Session::new(config),
            commands,
            inputs: vec![Input::Start],
            methods: BTreeMap::new(),
            outcome: None,
        }
    }

    pub(super) fn handle(&self) -> Handle {
        self.handlers.handle.clone()
    }

    pub(super) fn next_deadline(&self) -> Option<Duration> {
        self.handlers.next_deadline(&self.session).filter(|_| self.outcome.is_none()).map(|due| due.0)
    }

    /// Exchanges messages and calls handlers until nothing is left to do at this instant.
    #[track_caller]
    pub(super) fn settle(&mut self, cluster: &mut Cluster) {
        let moment = Moment { now: Monotonic(cluster.now()), jitter_permille: 0 };
        self.handlers.timers.clock = Clock::Simulated(moment.now);
        for _ in 0..TURNS_MAX {
            for message in cluster.take_messages() {
                let input = self.read(message);
                self.inputs.push(input);
            }
            let is_due = self.next_deadline().is_some_and(|due| due <= cluster.now());
            let is_idle = self.inputs.is_empty() && self.commands.is_empty() && self.handlers.is_idle() && !is_due;
            if is_idle || self.outcome.is_some() {
                return;
            }
            self.turn(moment, cluster);
        }
        panic!("the scheduler is in an endless loop: it reacted {TURNS_MAX} times while no time passed");
    }

    fn turn(&mut self, moment: Moment, cluster: &mut Cluster) {
        self.handlers.on_timers(&mut self.scheduler);
        for _ in 0..self.commands.len() {
            let Ok(command) = self.commands.try_recv() else { break };
            self.handlers.on_command(&mut self.scheduler, command);
        }
        for input in std::mem::take(&mut self.inputs).into_iter().chain([Input::Tick]) {
            let effects = self.session.handle(moment, input);
            self.carry_out(effects, cluster);
            if self.outcome.is_some() {
                return;
            }
        }
        let effects = self.handlers.finish_batch(&mut self.scheduler, &mut self.session, moment);
        self.carry_out(effects, cluster);
    }

    fn carry_out(&mut self, effects: Vec<Effect>, cluster: &mut Cluster) {
        for effect in effects {
            match effect {
                Effect::OpenStream { stream, subscribe, .. } => cluster.subscribe(stream.0, (*subscribe).into()),
                Effect::CloseStream(stream) => cluster.close_stream(stream.0),
                Effect::Call { call, session, body } => {
                    let (method, request) = methods::encode((session, body).into());
                    self.methods.insert(call.0, method);
                    cluster.call(call.0, method, request);
                }
                Effect::Deliver(event) => self.handlers.on_event(&mut self.scheduler, &self.session, event),
                Effect::Answer { ticket, result } => self.handlers.answer(&mut self.scheduler, ticket, result),
                Effect::Keep { framework, cluster } => self.identity = Some((framework, cluster)),
                Effect::Warn(warning) => crate::scheduler::warn(&warning),
                Effect::Forget => self.identity = None,
                Effect::Stop(outcome) => {
                    self.outcome = Some(self.handlers.end(outcome));
                    // The driver has stopped, so calls through its `Handle` must fail from now on.
                    self.commands.close();
                    while self.commands.try_recv().is_ok() {}
                    return cluster.forget_scheduler();
                }
            }
        }
    }

    fn read(&mut self, message: ToScheduler) -> Input {
        match message {
            ToScheduler::Event(stream, event) => match NumberedEvent::try_from(*event) {
                Ok(event) => Input::Event { stream: StreamId(stream), event },
                Err(invalid) => {
                    Input::StreamEnded { stream: StreamId(stream), end: StreamEnd::Broken(invalid.to_string()) }
                }
            },
            ToScheduler::StreamEnded(stream, status) => {
                Input::StreamEnded { stream: StreamId(stream), end: transport::stream_end(&status) }
            }
            ToScheduler::CallEnded(call, result) => {
                let method = self.methods.remove(&call).unwrap_or_default();
                let reply = result.and_then(|response| methods::read_response(method, &response));
                let end = reply.map_or_else(|status| transport::call_end(&status), CallEnd::Reply);
                Input::CallEnded { call: CallId(call), end }
            }
        }
    }
}
