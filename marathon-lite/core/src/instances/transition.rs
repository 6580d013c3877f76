//! What came of something that happened to an instance.

use super::{Instance, TaskFailure, stored};
use crate::events::Event;
use durable_core::ObjectWrite;
use proto_types::{KillPolicy, TaskId};
use std::sync::Arc;

/// What came of something that happened to an instance.
#[derive(Debug, Clone, PartialEq)]
#[must_use = "what follows has to be done"]
pub struct Transition {
    /// Of which instance; or which task, if nobody knows it.
    pub instance: TaskId,
    pub kind: TransitionKind,
    /// As it was; none: it is new, or unknown.
    pub before: Option<Arc<Instance>>,
    /// As it is; or, when it ended, as it was at its end.
    pub after: Option<Arc<Instance>>,
    /// What becomes of its stored form, before anything else follows.
    pub write: Write,
    /// The app's last failure is this one.
    pub failure: Option<TaskFailure>,
    /// It ended although nobody had asked for that, so: the app needs another one. None: it did not.
    pub restart: Option<TaskFailure>,
    /// Whether the app's next launch has to wait longer.
    pub delays_launch: bool,
    /// To be killed now, so; it is repeated until the end is told.
    pub kills: Vec<(TaskId, KillPolicy)>,
    /// To be told, in this order.
    pub events: Vec<Event>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransitionKind {
    /// Nothing is different: it was said before, or comes too late.
    Unchanged,
    /// It is there for the first time, or does otherwise than before.
    Changed,
    /// It ended and is in the table no more.
    Ended,
    /// It was unreachable for so long that it is forgotten; should it come back, it is killed.
    Expunged,
    /// Nobody knows the task.
    Unknown,
}

/// What becomes of the stored form of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Write {
    /// It is right as it is.
    Keep,
    Put,
    Remove,
}

impl Transition {
    /// Nothing came of it.
    pub(super) fn nothing(instance: &TaskId, kind: TransitionKind) -> Self {
        Self {
            instance: instance.clone(),
            kind,
            before: None,
            after: None,
            write: Write::Keep,
            failure: None,
            restart: None,
            delays_launch: false,
            kills: Vec::new(),
            events: Vec::new(),
        }
    }

    /// What has to be stored.
    #[must_use]
    pub fn object(&self) -> Option<ObjectWrite> {
        let key = stored::instance_key(&self.instance);
        match self.write {
            Write::Keep => None,
            Write::Remove => Some(ObjectWrite { key, value: None }),
            Write::Put => self.after.as_ref().map(|one| ObjectWrite { key, value: Some(stored::write_instance(one)) }),
        }
    }

    #[must_use]
    pub const fn is_gone(&self) -> bool {
        matches!(self.kind, TransitionKind::Ended | TransitionKind::Expunged)
    }

    /// Whether it runs now and did not before: its probes begin.
    #[must_use]
    pub fn started_running(&self) -> bool {
        let runs = |one: &Option<Arc<Instance>>| one.as_ref().is_some_and(|one| one.runs());
        !self.is_gone() && runs(&self.after) && !runs(&self.before)
    }

    /// Whether it runs no more: its probes end.
    #[must_use]
    pub fn stopped_running(&self) -> bool {
        let runs = |one: &Option<Arc<Instance>>| one.as_ref().is_some_and(|one| one.runs());
        runs(&self.before) && (self.is_gone() || !runs(&self.after))
    }
}
