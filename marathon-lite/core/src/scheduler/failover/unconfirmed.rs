//! Delays a new leader's kills until it has confirmed the state of the instances that stay.
//!
//! The stored state may be old, and an instance that was healthy then may have died since. Killing old instances in its
//! favour would leave too few.

use crate::{app::PathId, instances::Instance};
use proto_types::TaskId;
use std::collections::{BTreeMap, BTreeSet};

/// Confirms an instance's state: a status update of one of its tasks, or the result of a health check, by its index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Confirmation {
    /// Of this task.
    OfTask(TaskId),
    /// Of this instance.
    OfCheck(TaskId, usize),
}

/// The missing confirmations, by app or pod.
#[derive(Debug, Clone, Default)]
pub(crate) struct Unconfirmed(BTreeMap<PathId, BTreeSet<Confirmation>>);

impl Unconfirmed {
    /// Waits for a confirmation about an instance that an earlier leader stored.
    pub(crate) fn await_confirmation(&mut self, app: &PathId, confirmation: Confirmation) {
        self.0.entry(app.clone()).or_default().insert(confirmation);
    }

    /// Whether an app or pod still lacks a confirmation.
    pub(crate) fn has(&self, app: &PathId) -> bool {
        self.0.contains_key(app)
    }

    /// Whether the master has not yet said what became of this task.
    pub(crate) fn has_task(&self, app: &PathId, task: &TaskId) -> bool {
        self.0.get(app).is_some_and(|missing| missing.contains(&Confirmation::OfTask(task.clone())))
    }

    /// Notes these confirmations. Returns whether they were the last ones that their app or pod lacked.
    pub(crate) fn receive(&mut self, app: &PathId, receive: impl IntoIterator<Item = Confirmation>) -> bool {
        let Some(confirmations) = self.0.get_mut(app) else { return false };
        for confirmation in receive {
            confirmations.remove(&confirmation);
        }
        let is_all = confirmations.is_empty();
        if is_all {
            self.0.remove(app);
        }
        is_all
    }

    /// Nothing more is waited for; tells of which apps and pods something was.
    pub(crate) fn give_up(&mut self) -> impl Iterator<Item = PathId> + use<> {
        std::mem::take(&mut self.0).into_keys()
    }
}

/// All confirmations that an instance can get.
pub(crate) fn confirmations(instance: &Instance) -> impl Iterator<Item = Confirmation> + use<'_> {
    let checks = (0..instance.health.len()).map(|check| Confirmation::OfCheck(instance.id.clone(), check));
    instance.tasks().cloned().map(Confirmation::OfTask).chain(checks)
}
