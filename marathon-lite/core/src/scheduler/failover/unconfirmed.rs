//! Delays a new leader's kills until it has confirmed the state of the instances that stay.
//!
//! It begins with what was stored, and that may be long ago: who counted as healthy then may have died unheard. Killing old
//! instances because of them would leave too few. So nobody goes before each of those that count was heard of once.

use crate::{app::PathId, instances::Instance};
use proto_types::TaskId;
use std::collections::{BTreeMap, BTreeSet};

/// Who says how an instance does: the master, of one of its tasks; or it answers a health check, by its index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Word {
    /// Of this task.
    OfTask(TaskId),
    /// Of this instance.
    OfCheck(TaskId, usize),
}

/// The words that are waited for, by app or pod.
#[derive(Debug, Clone, Default)]
pub(crate) struct Unheard(BTreeMap<PathId, BTreeSet<Word>>);

impl Unheard {
    /// A word on an instance that a leader before this one knew is waited for.
    pub(crate) fn await_word(&mut self, app: &PathId, word: Word) {
        self.0.entry(app.clone()).or_default().insert(word);
    }

    /// Whether anything is still to be heard of an app or pod.
    pub(crate) fn has(&self, app: &PathId) -> bool {
        self.0.contains_key(app)
    }

    /// These were heard. Whether they were the last ones that were missing of their app or pod.
    pub(crate) fn heard(&mut self, app: &PathId, heard: impl IntoIterator<Item = Word>) -> bool {
        let Some(words) = self.0.get_mut(app) else { return false };
        for word in heard {
            words.remove(&word);
        }
        let is_all = words.is_empty();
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

/// Everything that may be heard of an instance.
pub(crate) fn words(instance: &Instance) -> impl Iterator<Item = Word> + use<'_> {
    let checks = (0..instance.health.len()).map(|check| Word::OfCheck(instance.id.clone(), check));
    instance.tasks().cloned().map(Word::OfTask).chain(checks)
}
