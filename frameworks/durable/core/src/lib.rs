//! The interface between the core and the driver of a framework that stores each change before it acts on it.
//!
//! One input leads to writes and to actions. The writes form one commit. An action that changes the cluster waits for
//! that commit, so the next leader finds a record of everything that this one has done.

pub mod dry_run;

pub use coordination_core::{StoreFull, StoreUsage};

use proto_types::{Now, SchedulerEvent};
use std::{collections::BTreeMap, fmt};

/// A store has this key after a restore, until its framework removes it. The value is the time of the restore in
/// milliseconds since 1970, as text.
pub const RESTORED_KEY: &str = "restored";

/// A stored object that this program cannot read. Continuing without it could lose work or data.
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

/// A framework's core: a function from state, time and input to effects.
pub trait Machine: Send + 'static {
    /// The events that the core reacts to.
    type Input;
    /// The actions that the core asks its driver to carry out.
    type Action: Action + Send;
    /// The state that readers see.
    type View: Send + Sync;

    /// The input that says that time has passed.
    const TICK: Self::Input;

    /// The input for an event of the scheduler, or `None` if the core ignores such events.
    fn input_for(event: SchedulerEvent) -> Option<Self::Input>;

    /// Handles one input, and appends its effects. The commit comes first, followed by the actions that wait for it.
    fn handle(&mut self, now: Now, input: Self::Input, effects: &mut Vec<Effect<Self::Action>>);

    /// A snapshot of the state for readers. It must be cheap to take.
    fn view(&self) -> Self::View;
}

/// The number of a commit to the object store. The first commit has the number 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommitNumber(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectWrite {
    pub key: String,
    /// The new value, or `None` to remove the object.
    pub value: Option<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect<A> {
    /// Store all of these writes, or none. If the result of a commit is unknown, this instance stops leading.
    Commit(CommitNumber, Vec<ObjectWrite>),
    Do {
        /// The commit that must be stored before the action is carried out.
        after: Option<CommitNumber>,
        action: A,
    },
}

pub trait Action {
    /// Whether the action must wait until all earlier writes are stored.
    fn waits(&self) -> bool;

    /// Whether nobody waits for the action, or for its input's writes. The driver may then store these writes a moment
    /// later, together with others, and later actions may overtake this one.
    fn is_deferrable(&self) -> bool {
        false
    }
}

/// Gathers the writes and actions of one input.
#[derive(Debug)]
pub struct Outbox<A> {
    commits: u64,
    /// The writes by key. Only the last write to each key counts.
    writes: BTreeMap<String, Option<Vec<u8>>>,
    actions: Vec<A>,
}

impl<A> Default for Outbox<A> {
    fn default() -> Self {
        Self { commits: 0, writes: BTreeMap::new(), actions: Vec::new() }
    }
}

impl<A: Action> Outbox<A> {
    pub fn put(&mut self, key: &impl fmt::Display, value: Vec<u8>) {
        self.writes.insert(key.to_string(), Some(value));
    }

    pub fn remove(&mut self, key: &impl fmt::Display) {
        self.writes.insert(key.to_string(), None);
    }

    pub fn write(&mut self, ObjectWrite { key, value }: ObjectWrite) {
        self.writes.insert(key, value);
    }

    pub fn push(&mut self, action: A) {
        self.actions.push(action);
    }

    pub fn extend(&mut self, actions: impl IntoIterator<Item = A>) {
        self.actions.extend(actions);
    }

    /// Moves everything to `effects`: first the commit, then the actions in their order.
    pub fn flush(&mut self, effects: &mut Vec<Effect<A>>) {
        if !self.writes.is_empty() {
            self.commits += 1;
            let writes = std::mem::take(&mut self.writes).into_iter().map(|(key, value)| ObjectWrite { key, value });
            effects.push(Effect::Commit(CommitNumber(self.commits), writes.collect()));
        }
        let last_commit = (self.commits > 0).then_some(CommitNumber(self.commits));
        for action in self.actions.drain(..) {
            let after = if action.waits() { last_commit } else { None };
            effects.push(Effect::Do { after, action });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct TestAction {
        waits: bool,
    }

    impl Action for TestAction {
        fn waits(&self) -> bool {
            self.waits
        }
    }

    #[test]
    fn waiting_actions_name_the_last_commit() {
        let mut outbox = Outbox::default();
        let mut effects = Vec::new();
        outbox.push(TestAction { waits: true });
        outbox.flush(&mut effects);
        outbox.put(&"a", vec![1]);
        outbox.remove(&"a");
        outbox.extend([TestAction { waits: false }, TestAction { waits: true }]);
        outbox.flush(&mut effects);
        outbox.push(TestAction { waits: true });
        outbox.flush(&mut effects);
        let first = Some(CommitNumber(1));
        let wanted = [
            Effect::Do { after: None, action: TestAction { waits: true } },
            Effect::Commit(CommitNumber(1), vec![ObjectWrite { key: "a".to_owned(), value: None }]),
            Effect::Do { after: None, action: TestAction { waits: false } },
            Effect::Do { after: first, action: TestAction { waits: true } },
            Effect::Do { after: first, action: TestAction { waits: true } },
        ];
        assert_eq!(effects, wanted);
    }
}
