//! What the core of a framework says to its shell, if it stores everything before it acts.
//!
//! One input leads to writes, which are gathered into one commit, and to actions. Whatever acts on the world names the
//! commit that it rests on, so that no leader after this one can be surprised by it.

pub mod dry_run;

pub use coordination_core::{StoreFull, StoreUsage};

use proto_types::{Now, SchedulerEvent};
use std::{collections::BTreeMap, fmt};

/// A store has this key after a restore, until its framework removes it. The value is the time of the restore in
/// milliseconds since 1970, as text.
pub const RESTORED_KEY: &str = "restored";

/// A stored object that this program cannot read. Going on without it could lose work or data.
#[derive(Debug, thiserror::Error)]
#[error("the stored object {key:?} cannot be read: {why}; a newer version may have written it")]
pub struct Unreadable {
    key: String,
    why: String,
}

impl Unreadable {
    pub fn new(key: &impl fmt::Display, why: &impl fmt::Display) -> Self {
        Self { key: key.to_string(), why: why.to_string() }
    }
}

/// A core: a function of state, time and input.
pub trait Machine: Send + 'static {
    /// What happens.
    type Input;
    /// What it has done.
    type Action: Action + Send;
    /// What readers see.
    type View: Send + Sync;

    /// The input that says that time has passed.
    const TICK: Self::Input;

    /// The input for an event of the scheduler. None: the core ignores such events.
    fn input_for(event: SchedulerEvent) -> Option<Self::Input>;

    /// Something happened; what is to be done is added to `effects`. Those of one call belong together: the commit comes
    /// first, and the actions name it.
    fn handle(&mut self, now: Now, input: Self::Input, effects: &mut Vec<Effect<Self::Action>>);

    /// What readers see. A copy, which costs nothing.
    fn view(&self) -> Self::View;
}

/// Numbers commits to the object store, from 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommitNumber(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectWrite {
    pub key: String,
    /// Its value; none: it is removed.
    pub value: Option<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<D> {
    /// Store these, all or none. A commit whose fate is unknown ends this instance's leadership.
    Commit(CommitNumber, Vec<ObjectWrite>),
    Do {
        /// The commit that has to be stored before.
        after: Option<CommitNumber>,
        action: D,
    },
}

pub trait Action {
    /// Whether it may only be done once everything before it is stored.
    fn waits(&self) -> bool;

    /// Whether nobody waits for it, nor for the writes of its input. The driver may then store these a moment later,
    /// together with others, and later actions may overtake it.
    fn is_deferrable(&self) -> bool {
        false
    }
}

/// Gathers the writes and actions of one input.
#[derive(Debug)]
pub struct Outbox<D> {
    commits: u64,
    /// By key, so that only the last write of each counts.
    writes: BTreeMap<String, Option<Vec<u8>>>,
    actions: Vec<D>,
}

impl<D> Default for Outbox<D> {
    fn default() -> Self {
        Self { commits: 0, writes: BTreeMap::new(), actions: Vec::new() }
    }
}

impl<D: Action> Outbox<D> {
    pub fn put(&mut self, key: &impl fmt::Display, value: Vec<u8>) {
        self.writes.insert(key.to_string(), Some(value));
    }

    pub fn remove(&mut self, key: &impl fmt::Display) {
        self.writes.insert(key.to_string(), None);
    }

    pub fn write(&mut self, ObjectWrite { key, value }: ObjectWrite) {
        self.writes.insert(key, value);
    }

    pub fn push(&mut self, action: D) {
        self.actions.push(action);
    }

    pub fn extend(&mut self, actions: impl IntoIterator<Item = D>) {
        self.actions.extend(actions);
    }

    /// Hands over everything: the commit first, then the actions in the order in which they were asked for.
    pub fn flush(&mut self, effects: &mut Vec<Effect<D>>) {
        if !self.writes.is_empty() {
            self.commits += 1;
            let writes = std::mem::take(&mut self.writes).into_iter().map(|(key, value)| ObjectWrite { key, value });
            effects.push(Effect::Commit(CommitNumber(self.commits), writes.collect()));
        }
        let last = (self.commits > 0).then_some(CommitNumber(self.commits));
        effects
            .extend(self.actions.drain(..).map(|action| Effect::Do { after: last.filter(|_| action.waits()), action }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Told(bool);

    impl Action for Told {
        fn waits(&self) -> bool {
            self.0
        }
    }

    #[test]
    fn what_acts_on_the_world_names_the_last_commit() {
        let mut outbox = Outbox::default();
        let mut effects = Vec::new();
        outbox.push(Told(true));
        outbox.flush(&mut effects);
        outbox.put(&"a", vec![1]);
        outbox.remove(&"a");
        outbox.extend([Told(false), Told(true)]);
        outbox.flush(&mut effects);
        outbox.push(Told(true));
        outbox.flush(&mut effects);
        let first = Some(CommitNumber(1));
        let wanted = [
            Effect::Do { after: None, action: Told(true) },
            Effect::Commit(CommitNumber(1), vec![ObjectWrite { key: "a".to_owned(), value: None }]),
            Effect::Do { after: None, action: Told(false) },
            Effect::Do { after: first, action: Told(true) },
            Effect::Do { after: first, action: Told(true) },
        ];
        assert_eq!(effects, wanted);
    }
}
