//! The loop that connects an executor with its agent.

use super::{COMMANDS_MAX, Command, Context, Environment, Executor, InvalidEnvironment, Reporter, updates::Updates};
use crate::connect::describe;
use proffer_proto::{
    convert::MESSAGE_BYTES_MAX,
    v1::{self, executor_service_client::ExecutorServiceClient},
};
use proto_types::{
    capabilities::Capabilities,
    executor_messages::{FromExecutor, Subscription, ToExecutor},
    retry::Backoff,
};
use std::{collections::VecDeque, sync::Arc, time::Duration};
use tokio::sync::mpsc;
use tokio_stream::{StreamExt, wrappers::ReceiverStream};
use tonic::{Code, Status, Streaming, transport::Channel};

/// The maximum number of commands in a batch.
const BATCH_MAX: usize = 256;
/// The maximum number of queued messages to the agent. When the queue is full, the driver waits.
const OUTGOING_MAX: usize = 64;
/// The maximum size of an event from the agent. A task group together with the paths of its sandboxes can exceed gRPC's
/// default limit of 4 MiB.
const EVENT_BYTES_MAX: usize = 64 << 20;
/// The pauses between attempts to reach the agent. The pauses are short, so that a restart of the agent causes little
/// delay.
const RETRY: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

/// Why an executor could not start or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This process was not started by an agent, so the environment lacks the executor's settings.
    #[error(transparent)]
    Environment(#[from] InvalidEnvironment),
    /// The agent refused the executor.
    #[error("the agent refused this executor: {0}")]
    Refused(String),
}

/// Runs an executor until it stops.
///
/// # Errors
/// No agent started this process, or the agent refused the executor.
pub async fn run<E: Executor>(executor: &mut E) -> Result<(), Error> {
    run_in(Environment::read()?, executor).await
}

async fn run_in<E: Executor>(environment: Environment, executor: &mut E) -> Result<(), Error> {
    let (commands, received) = mpsc::channel(COMMANDS_MAX);
    let reporter = Reporter { commands, environment: Arc::new(environment) };
    let mut driver = Driver {
        executor,
        reporter,
        commands: received,
        pending: VecDeque::new(),
        updates: Updates::default(),
        stopping: false,
    };
    let mut backoff = RETRY;
    loop {
        match driver.attach().await {
            Ok(true) => return Ok(()),
            Ok(false) => backoff.reset(),
            Err(status) if is_final(status.code()) => return Err(Error::Refused(describe(&status))),
            Err(status) => tracing::debug!(error = %describe(&status), "the agent is unreachable"),
        }
        driver.call_handler(|executor, context| executor.disconnected(context));
        driver.wait(backoff.next_pause()).await;
        if driver.stopping && driver.updates.is_finished() {
            return Ok(());
        }
    }
}

/// Whether the executor must give up after an error with this code. The agent sends `FailedPrecondition` if it has
/// replaced or forgotten this executor process.
const fn is_final(code: Code) -> bool {
    matches!(
        code,
        Code::FailedPrecondition
            | Code::InvalidArgument
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::NotFound
    )
}

struct Driver<'a, E> {
    executor: &'a mut E,
    reporter: Reporter,
    commands: mpsc::Receiver<Command>,
    /// The commands from the executor's handlers and from `Reporter`s that the driver has not carried out yet.
    pending: VecDeque<Command>,
    updates: Updates,
    stopping: bool,
}

impl<E: Executor> Driver<'_, E> {
    /// Connects to the agent and exchanges messages. Returns true if the executor has finished, and false if the
    /// connection was closed.
    async fn attach(&mut self) -> Result<bool, Status> {
        let socket = self.reporter.environment().socket.clone();
        let channel = proffer_client::channel::unix(socket)
            .await
            .map_err(|error| Status::unavailable(proffer_client::exit::chain(&error)))?;
        let (outgoing, receiver) = mpsc::channel::<v1::ExecutorCall>(OUTGOING_MAX);
        let subscribe = FromExecutor::Subscribe(self.subscription()).split();
        let calls = tokio_stream::iter(subscribe).map(v1::ExecutorCall::from).chain(ReceiverStream::new(receiver));
        let mut client: ExecutorServiceClient<Channel> =
            ExecutorServiceClient::new(channel).max_decoding_message_size(EVENT_BYTES_MAX);
        let mut events = client.attach(calls).await?.into_inner();
        self.exchange_messages(&mut events, &outgoing).await
    }

    fn subscription(&self) -> Subscription {
        let environment = self.reporter.environment();
        Subscription {
            framework: environment.framework.clone(),
            executor: environment.executor.clone(),
            token: environment.token.clone(),
            tasks: self.updates.active(),
            unacknowledged: self.updates.unacknowledged(),
            pid: std::process::id(),
            capabilities: Capabilities::default(),
        }
    }

    async fn exchange_messages(
        &mut self,
        events: &mut Streaming<v1::ExecutorEvent>,
        outgoing: &mpsc::Sender<v1::ExecutorCall>,
    ) -> Result<bool, Status> {
        let mut batch = Vec::new();
        loop {
            if self.flush(outgoing).await.is_err() {
                return Ok(false);
            }
            if self.stopping && self.updates.is_finished() {
                return Ok(true);
            }
            tokio::select! {
                event = events.message() => match event? {
                    Some(event) => match ToExecutor::try_from(event) {
                        Ok(event) => self.on_event(event),
                        Err(invalid) => tracing::warn!(%invalid, "the agent sent an invalid message"),
                    },
                    None => return Ok(false),
                },
                _ = self.commands.recv_many(&mut batch, BATCH_MAX) => self.pending.extend(batch.drain(..)),
            }
        }
    }

    fn on_event(&mut self, event: ToExecutor) {
        match event {
            ToExecutor::Subscribed { agent, hostname, kill_grace } => {
                self.call_handler(|executor, context| executor.connected(context, &agent, &hostname, kill_grace));
            }
            ToExecutor::Launch { mut tasks, group } => {
                tasks.retain(|launch| self.updates.add_task(&launch.task.id));
                if !tasks.is_empty() {
                    let tasks = tasks.into_iter().map(Into::into).collect();
                    self.call_handler(|executor, context| executor.launch(context, tasks, group));
                }
            }
            ToExecutor::Kill { tasks, policy } => {
                for task in tasks {
                    self.call_handler(|executor, context| executor.kill(context, task, policy));
                }
            }
            ToExecutor::Acknowledged(acknowledgements) => {
                for (task, number) in acknowledgements {
                    self.updates.acknowledge(&task, number);
                }
            }
            ToExecutor::Message(data) => self.call_handler(|executor, context| executor.message(context, data)),
            // The agent sends `ControlTask` only to the built-in executor, so a custom executor can ignore it.
            ToExecutor::ControlTask(_) => {}
            ToExecutor::Shutdown { grace } => self.call_handler(|executor, context| executor.shutdown(context, grace)),
            ToExecutor::FrameworkRemoved => self.call_handler(|executor, context| executor.framework_removed(context)),
        }
    }

    /// Carries out the pending commands.
    async fn flush(&mut self, outgoing: &mpsc::Sender<v1::ExecutorCall>) -> Result<(), mpsc::error::SendError<()>> {
        let mut updates = Vec::new();
        let mut messages = Vec::new();
        while let Some(command) = self.pending.pop_front() {
            match command {
                Command::Update(status) => updates.extend(self.updates.add(*status)),
                Command::Message(data) if data.len() > MESSAGE_BYTES_MAX => {
                    tracing::error!(
                        "dropped a message of {} bytes: at most {MESSAGE_BYTES_MAX} are allowed",
                        data.len()
                    );
                }
                Command::Message(data) => messages.push(data),
                Command::Stop => self.stopping = true,
            }
        }
        let closed = |_| mpsc::error::SendError(());
        for part in FromExecutor::Updates(updates).split() {
            outgoing.send(part.into()).await.map_err(closed)?;
        }
        for data in messages {
            outgoing.send(FromExecutor::Message(data).into()).await.map_err(closed)?;
        }
        Ok(())
    }

    /// Waits before the next attempt to connect to the agent. During the wait, the driver keeps new status updates for
    /// later, and drops messages to the scheduler.
    async fn wait(&mut self, wait: Duration) {
        let deadline = tokio::time::Instant::now() + wait;
        loop {
            while let Some(command) = self.pending.pop_front() {
                match command {
                    Command::Update(status) => drop(self.updates.add(*status)),
                    Command::Message(_) => {}
                    Command::Stop => self.stopping = true,
                }
            }
            tokio::select! {
                () = tokio::time::sleep_until(deadline) => return,
                command = self.commands.recv() => self.pending.extend(command),
            }
        }
    }

    fn call_handler(&mut self, handler: impl FnOnce(&mut E, &mut Context<'_>)) {
        let mut context = Context { commands: &mut self.pending, reporter: &self.reporter };
        handler(self.executor, &mut context);
    }
}
