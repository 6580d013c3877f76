//! Passes state transitions from the driver to the task that records them in the history.
//!
//! The driver only compares two records and copies pointers. It never waits.

use master_core::effect::{AgentView, FrameworkView, TaskView};
use proto_types::{AgentId, FrameworkId, TaskKey, TaskState};
use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicU64, Ordering},
};
use tokio::sync::mpsc;

/// Transitions that may wait. A new leader hears of all tasks at once.
const WAITING_MAX: usize = 500_000;

/// A change that may be worth an event, with the record before it.
#[derive(Debug)]
pub(crate) enum Transition {
    Agent(AgentId, Option<Arc<AgentView>>, Arc<AgentView>),
    Framework(FrameworkId, Option<Arc<FrameworkView>>, Arc<FrameworkView>),
    Task(TaskKey, Option<Arc<TaskView>>, Arc<TaskView>),
    /// A task is forgotten although it has not ended.
    TaskAbandoned(TaskKey),
}

impl Transition {
    pub(super) fn of_agent(id: &AgentId, old: Option<Arc<AgentView>>, new: &Arc<AgentView>) -> Option<Self> {
        let gist = |view: &AgentView| (view.state, view.duty.name(), view.condition_kinds());
        (old.as_deref().map(gist) != Some(gist(new))).then(|| Self::Agent(id.clone(), old, Arc::clone(new)))
    }

    pub(super) fn of_framework(
        id: &FrameworkId,
        old: Option<Arc<FrameworkView>>,
        new: &Arc<FrameworkView>,
    ) -> Option<Self> {
        let gist = |view: &FrameworkView| (view.connected, view.removed);
        (old.as_deref().map(gist) != Some(gist(new))).then(|| Self::Framework(id.clone(), old, Arc::clone(new)))
    }

    pub(super) fn of_task(key: &TaskKey, old: Option<Arc<TaskView>>, new: &Arc<TaskView>) -> Option<Self> {
        // A framework may use an id again, so one end can follow another.
        let gist =
            |view: &TaskView| (view.latest.state, view.latest.state.is_terminal().then_some(view.latest.timestamp));
        let is_launch = matches!(new.latest.state, TaskState::Staging | TaskState::Starting);
        let is_new = !is_launch && old.as_deref().map(gist) != Some(gist(new));
        is_new.then(|| Self::Task(key.clone(), old, Arc::clone(new)))
    }
}

#[derive(Debug)]
pub(super) struct Transitions {
    sender: mpsc::Sender<Transition>,
    reading: Mutex<Option<TransitionReceiver>>,
    lost: Arc<AtomicU64>,
}

/// The other end. It closes when the term's model is dropped.
#[derive(Debug)]
pub(crate) struct TransitionReceiver {
    pub(crate) receiver: mpsc::Receiver<Transition>,
    /// Counts the transitions that found no room.
    pub(crate) lost: Arc<AtomicU64>,
}

impl Transitions {
    pub(super) fn new() -> Self {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let lost = Arc::default();
        Self { sender, reading: Mutex::new(Some(TransitionReceiver { receiver, lost: Arc::clone(&lost) })), lost }
    }

    pub(super) fn push(&self, transition: Transition) {
        if self.sender.try_send(transition).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn take(&self) -> Option<TransitionReceiver> {
        self.reading.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}
