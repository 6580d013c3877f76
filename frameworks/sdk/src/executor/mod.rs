//! Write a custom executor. An executor runs a framework's tasks on an agent.
//!
//! Implement [`Executor`] and [`run`] it. The agent starts your program, and passes the executor's settings in
//! environment variables. The driver connects to the agent's Unix socket, and keeps every status update until the agent
//! has stored the update. If the agent restarts, the driver reconnects and the tasks keep running.

mod driver;
mod environment;
mod launch;
mod updates;

pub use driver::{Error, run};
pub use environment::{Environment, InvalidEnvironment};
pub use launch::TaskLaunch;

use proto_types::{AgentId, KillPolicy, TaskId, TaskState, TaskStatus, status::Source, time::Wall};
use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::sync::mpsc;

/// The maximum number of queued updates and messages. When the queue is full, a [`Reporter`] waits.
const COMMANDS_MAX: usize = 1024;

/// The handlers of an executor. The driver calls one at a time. A handler must not block.
#[expect(unused_variables, reason = "the names of parameters without a use are documentation here")]
pub trait Executor: Send {
    /// The executor has connected to the agent, for the first time or after the agent's restart. `kill_grace` is the
    /// default grace period, for tasks whose kill policy has none.
    fn connected(&mut self, context: &mut Context<'_>, agent: &AgentId, hostname: &str, kill_grace: Duration) {}

    /// The connection to the agent is lost. Tasks keep running, and the driver keeps their updates.
    fn disconnected(&mut self, context: &mut Context<'_>) {}

    /// Start these tasks. If `group` is true, they must start together and fail together. The driver passes each task
    /// once.
    fn launch(&mut self, context: &mut Context<'_>, tasks: Vec<TaskLaunch>, group: bool);

    /// Kill a task. Unset fields of the policy come from the task's own kill policy, or else from the agent's defaults.
    ///
    /// A kill has two phases. During the drain time, the task keeps running while load balancers take it out of
    /// service. Then the task is asked to stop, and has the grace period to do so. Report the task as KILLING at the
    /// start of the drain time.
    ///
    /// A second kill can only shorten the time that the task has left. If the task has not ended 25 s after the end of
    /// both phases, the agent kills the executor.
    fn kill(&mut self, context: &mut Context<'_>, task: TaskId, policy: KillPolicy);

    /// A message from the scheduler has arrived.
    fn message(&mut self, context: &mut Context<'_>, data: Vec<u8>) {}

    /// Kill all tasks without waiting for their drain time, then call [`Context::stop`].
    fn shutdown(&mut self, context: &mut Context<'_>, grace: Option<Duration>);

    /// The framework was removed, so the executor may delete its data for that framework. By default, this calls
    /// [`Executor::shutdown`].
    fn framework_removed(&mut self, context: &mut Context<'_>) {
        self.shutdown(context, None);
    }
}

/// The calls that a handler can make.
#[derive(Debug)]
pub struct Context<'a> {
    commands: &'a mut VecDeque<Command>,
    reporter: &'a Reporter,
}

/// Sends updates and messages from outside a handler, such as from another async task. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Reporter {
    commands: mpsc::Sender<Command>,
    environment: Arc<Environment>,
}

#[derive(Debug)]
enum Command {
    Update(Box<TaskStatus>),
    Message(Vec<u8>),
    Stop,
}

impl Context<'_> {
    /// Sends a status update. If the agent is down, the driver keeps the update until the agent is back.
    ///
    /// If an update exceeds 512 KiB, the driver replaces the update's content with an error message, and changes the
    /// state FINISHED to FAILED.
    pub fn update(&mut self, status: TaskStatus) {
        self.commands.push_back(Command::Update(Box::new(status)));
    }

    /// Sends bytes to the scheduler. The message arrives at most once, and is lost if the agent is down. The driver
    /// drops messages above 512 KiB and logs an error.
    pub fn send_message(&mut self, data: Vec<u8>) {
        self.commands.push_back(Command::Message(data));
    }

    /// Stops the driver once all tasks have ended and the agent has received all updates.
    pub fn stop(&mut self) {
        self.commands.push_back(Command::Stop);
    }

    /// Returns a reporter for use outside handlers.
    #[must_use]
    pub fn reporter(&self) -> Reporter {
        self.reporter.clone()
    }
}

impl Reporter {
    /// Sends a status update. If the agent is down, the driver keeps the update until the agent is back.
    ///
    /// If an update exceeds 512 KiB, the driver replaces the update's content with an error message, and changes the
    /// state FINISHED to FAILED.
    pub async fn update(&self, status: TaskStatus) {
        // Sending only fails if the driver has stopped, and then the process is about to exit.
        let _ = self.commands.send(Command::Update(Box::new(status))).await;
    }

    /// Sends bytes to the scheduler. The message arrives at most once, and is lost if the agent is down. The driver
    /// drops messages above 512 KiB and logs an error.
    pub async fn send_message(&self, data: Vec<u8>) {
        let _ = self.commands.send(Command::Message(data)).await;
    }

    /// Stops the driver once all tasks have ended and the agent has received all updates.
    pub async fn stop(&self) {
        let _ = self.commands.send(Command::Stop).await;
    }

    /// The settings that the agent passed to the executor.
    #[must_use]
    pub fn environment(&self) -> &Environment {
        &self.environment
    }
}

/// Creates a status update with this state and message, and the current time.
#[must_use]
pub fn report(task: &TaskId, state: TaskState, message: impl Into<String>) -> TaskStatus {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let wall = Wall(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
    let mut status = TaskStatus::new(task.clone(), state, Source::Executor, wall);
    status.message = message.into();
    status
}
