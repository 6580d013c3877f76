//! Controls a driver from outside the scheduler's handlers.

use crate::{Error, Unanswered};
use framework_core::{Question, UserCall};
use proto_types::{
    AgentId, ExecutorId, KillPolicy, ReservationId, ReservationInfo, TaskId, VolumeId,
    scheduling::{Explanation, Reply, Subject},
};
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering},
};
use tokio::sync::{mpsc, oneshot};

/// The maximum number of queued commands. When the queue is full, senders wait.
pub(crate) const COMMANDS_MAX: usize = 1024;

/// Controls a driver from other async tasks. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Handle {
    commands: mpsc::Sender<Command>,
    superseded_by: Arc<OnceLock<u64>>,
    /// Whether the program has called [`Self::wake`] since the driver last called [`crate::Scheduler::woken`].
    is_wake_due: Arc<AtomicBool>,
}

/// A request from a [`Handle`] to the driver.
#[derive(Debug)]
pub(crate) enum Command {
    Call(UserCall),
    /// Makes an idle driver check whether a wake-up is due. The driver checks that after every command.
    Wake,
    Ask {
        question: Question,
        answer: oneshot::Sender<Result<Reply, Unanswered>>,
    },
}

impl Handle {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Command>) {
        let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
        (Self { commands, superseded_by: Arc::default(), is_wake_due: Arc::default() }, receiver)
    }

    /// If the master refused this scheduler because another scheduler has taken over, returns the incarnation number of
    /// that other scheduler.
    #[must_use]
    pub fn superseded_by(&self) -> Option<u64> {
        self.superseded_by.get().copied()
    }

    /// Records the incarnation of the scheduler that has taken over.
    pub(crate) fn set_superseded_by(&self, by: Option<u64>) {
        if let Some(by) = by {
            // The value is only set once, because the first refusal ends the session.
            let _ = self.superseded_by.set(by);
        }
    }

    /// Makes the driver call [`crate::Scheduler::woken`] soon. The driver may merge several wake-ups into one.
    pub fn wake(&self) {
        self.is_wake_due.store(true, Ordering::SeqCst);
        // A full queue needs no further command, because the driver checks for a wake-up after each queued command.
        let _ = self.commands.try_send(Command::Wake);
    }

    /// Returns whether a wake-up is due, and marks it as delivered.
    pub(crate) fn take_wake(&self) -> bool {
        self.is_wake_due.swap(false, Ordering::SeqCst)
    }

    /// Kills tasks, see [`crate::Context::kill_all`].
    ///
    /// # Errors
    /// The driver has stopped.
    pub async fn kill(&self, tasks: Vec<TaskId>, policy: KillPolicy) -> Result<(), Error> {
        self.call(UserCall::Kill { tasks, policy }).await
    }

    /// Explains why there are no offers, what state a task is in, or whether and where a task would fit.
    ///
    /// # Errors
    /// The master refused, the call was lost, or the driver has stopped.
    pub async fn explain(&self, subject: Subject) -> Result<Explanation, Unanswered> {
        match self.ask(Question::Explain(subject)).await? {
            Reply::Explanation(explanation) => Ok(explanation),
            other => Err(Unanswered::Lost(format!("unexpected kind of answer: {other:?}"))),
        }
    }

    /// Sends bytes to an executor, and returns whether the executor's agent was connected to the master. The message
    /// arrives at most once.
    ///
    /// # Errors
    /// The master refused, the call was lost, or the driver has stopped.
    pub async fn send_message(&self, agent: AgentId, executor: ExecutorId, data: Vec<u8>) -> Result<bool, Unanswered> {
        let reply = self.ask(Question::Message { agent, executor, data }).await?;
        Ok(matches!(reply, Reply::Sent(true)))
    }

    /// Shuts a custom executor down and stops its tasks. Returns whether the executor's agent was connected to the
    /// master. The driver calls [`crate::Scheduler::failure`] when the executor has ended. The next launch that names
    /// the executor starts it again.
    ///
    /// # Errors
    /// The master or the agent is older than 0.5, the call was lost, or the driver has stopped.
    pub async fn shutdown_executor(&self, agent: AgentId, executor: ExecutorId) -> Result<bool, Unanswered> {
        let reply = self.ask(Question::ShutdownExecutor { agent, executor }).await?;
        Ok(matches!(reply, Reply::Sent(true)))
    }

    /// Reserves an agent's resources for one of the framework's roles. The resources must be free, or currently offered
    /// to this framework. The reserved resources then arrive in new offers, marked with the reservation's id. If the
    /// agent already has a reservation with this id, the call updates that reservation.
    ///
    /// # Errors
    /// The master refused, or the driver has stopped.
    pub async fn reserve(&self, agent: AgentId, reservation: ReservationInfo) -> Result<(), Unanswered> {
        self.ask(Question::Reserve { agent, reservation: Box::new(reservation) }).await.map(drop)
    }

    /// Destroys a persistent volume and removes its data. The other resources of the volume's reservation stay
    /// reserved.
    ///
    /// # Errors
    /// The master refused, for example because a task uses the volume, or the driver has stopped.
    pub async fn destroy_volume(&self, agent: AgentId, volume: VolumeId) -> Result<(), Unanswered> {
        self.ask(Question::DestroyVolume { agent, volume }).await.map(drop)
    }

    /// Waits until the master has stored all changes that the scheduler has made to the [`crate::State`] so far. Wait
    /// for this before you tell a client that the client's request is safely stored.
    ///
    /// # Errors
    /// The driver has stopped, so the changes may be lost.
    pub async fn stored(&self) -> Result<(), Unanswered> {
        self.ask(Question::Stored).await.map(drop)
    }

    /// Releases a reservation and deletes the data on its volumes.
    ///
    /// For a [named](crate::Builder::named) framework, the master refuses to release a reservation that still has
    /// volumes. Call [`Self::destroy_volume`] for each volume first.
    ///
    /// # Errors
    /// The master refused, for example because a task uses the reservation, or the driver has stopped.
    pub async fn unreserve(&self, agent: AgentId, reservation: ReservationId) -> Result<(), Unanswered> {
        self.ask(Question::Unreserve { agent, reservation }).await.map(drop)
    }

    /// Stops the driver. The framework stays registered, and the framework's tasks keep running until the failover
    /// timeout expires.
    ///
    /// # Errors
    /// The driver has stopped already.
    pub async fn stop(&self) -> Result<(), Error> {
        self.call(UserCall::Stop).await
    }

    /// Removes the framework permanently, kills its tasks and stops the driver.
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
