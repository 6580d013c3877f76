//! What other tasks may do.

use crate::{Error, Unanswered};
use framework_core::{Question, UserCall};
use proto_types::{
    AgentId, ExecutorId, KillPolicy, ReservationId, ReservationInfo, TaskId,
    scheduling::{Explanation, Reply, Subject},
};
use std::sync::{Arc, OnceLock};
use tokio::sync::{mpsc, oneshot};

/// How many commands may wait for the driver; whoever sends more waits.
pub(crate) const COMMANDS_MAX: usize = 1024;

/// What other tasks may ask of a driver. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Handle {
    commands: mpsc::Sender<Command>,
    superseded_by: Arc<OnceLock<u64>>,
}

/// Something asked from outside the handlers.
#[derive(Debug)]
pub(crate) enum Command {
    Call(UserCall),
    Wake,
    Ask { question: Question, answer: oneshot::Sender<Result<Reply, Unanswered>> },
}

impl Handle {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Command>) {
        let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
        (Self { commands, superseded_by: Arc::default() }, receiver)
    }

    /// The incarnation of the scheduler in whose favour the master refused this one. None if that did not happen.
    #[must_use]
    pub fn superseded_by(&self) -> Option<u64> {
        self.superseded_by.get().copied()
    }

    /// The master refused this scheduler in favour of one of this incarnation.
    pub(crate) fn superseded(&self, by: Option<u64>) {
        if let Some(by) = by {
            // The first refusal ended the session, so there is no other.
            let _ = self.superseded_by.set(by);
        }
    }

    /// Has [`crate::Scheduler::woken`] called soon. Several calls may become one.
    pub fn wake(&self) {
        // A full queue wakes the driver as well.
        let _ = self.commands.try_send(Command::Wake);
    }

    /// Kills tasks, see [`crate::Context::kill_all`].
    ///
    /// # Errors
    /// The driver has stopped.
    pub async fn kill(&self, tasks: Vec<TaskId>, policy: KillPolicy) -> Result<(), Error> {
        self.call(UserCall::Kill { tasks, policy }).await
    }

    /// Why there are no offers, where a task stands, or whether and where a task would fit.
    ///
    /// # Errors
    /// The master refused, the call was lost, or the driver has stopped.
    pub async fn explain(&self, subject: Subject) -> Result<Explanation, Unanswered> {
        match self.ask(Question::Explain(subject)).await? {
            Reply::Explanation(explanation) => Ok(explanation),
            other => Err(Unanswered::Lost(format!("unexpected kind of answer: {other:?}"))),
        }
    }

    /// Sends bytes to an executor, at most once; says whether its agent was connected.
    ///
    /// # Errors
    /// The master refused, the call was lost, or the driver has stopped.
    pub async fn send_message(&self, agent: AgentId, executor: ExecutorId, data: Vec<u8>) -> Result<bool, Unanswered> {
        let reply = self.ask(Question::Message { agent, executor, data }).await?;
        Ok(matches!(reply, Reply::Sent(true)))
    }

    /// Sets resources of an agent aside for a role of the framework, out of what is free there or offered to it. They come
    /// as new offers, marked with the reservation's id. One of the same id is changed.
    ///
    /// # Errors
    /// The master refused, or the driver has stopped.
    pub async fn reserve(&self, agent: AgentId, reservation: ReservationInfo) -> Result<(), Unanswered> {
        self.ask(Question::Reserve { agent, reservation: Box::new(reservation) }).await.map(drop)
    }

    /// Gives reserved resources back. Data on their volumes is removed.
    ///
    /// # Errors
    /// The master refused, such as while a task uses them, or the driver has stopped.
    pub async fn unreserve(&self, agent: AgentId, reservation: ReservationId) -> Result<(), Unanswered> {
        self.ask(Question::Unreserve { agent, reservation }).await.map(drop)
    }

    /// Stops the driver. The framework stays for its failover timeout, and its tasks run on.
    ///
    /// # Errors
    /// The driver has stopped already.
    pub async fn stop(&self) -> Result<(), Error> {
        self.call(UserCall::Stop).await
    }

    /// Removes the framework for good, kills its tasks and stops the driver.
    ///
    /// # Errors
    /// The driver has stopped already.
    pub async fn teardown(&self) -> Result<(), Error> {
        self.call(UserCall::Teardown).await
    }

    async fn call(&self, call: UserCall) -> Result<(), Error> {
        self.commands.send(Command::Call(call)).await.map_err(|_| Error::Stopped)
    }

    async fn ask(&self, question: Question) -> Result<Reply, Unanswered> {
        let (answer, answered) = oneshot::channel();
        self.commands.send(Command::Ask { question, answer }).await.map_err(|_| Unanswered::Stopped)?;
        answered.await.map_err(|_| Unanswered::Stopped)?
    }
}
