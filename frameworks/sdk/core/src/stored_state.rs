//! Receives and writes the stored state of a named framework.
//!
//! One write is under way at a time, and the changes of later batches gather for the next. Calls and acknowledgements
//! wait for the version that has all changes before them.

use crate::{Outcome, Session, outgoing::Outgoing};
use proto_types::{
    SchedulerEvent,
    scheduling::Refusal,
    stored_state::{Changes, Entries},
};

#[derive(Debug, Default)]
pub(crate) struct StoredState {
    /// The parts that have arrived on the present stream, with their version.
    received: Option<(u64, Entries)>,
    /// The latest version that the master has stored. None: the scheduler has not been active yet.
    stored: Option<u64>,
    /// The write of the next version. It is repeated unchanged until it is answered.
    next: Option<Changes>,
    gathered: Changes,
}

impl StoredState {
    pub(crate) const fn stored_version(&self) -> Option<u64> {
        self.stored
    }

    /// The version that has all changes so far, unless that is stored.
    pub(crate) fn awaited_version(&self) -> Option<u64> {
        let unstored = u64::from(self.next.is_some()) + u64::from(!self.gathered.0.is_empty());
        self.stored.filter(|_| unstored > 0).map(|stored| stored + unstored)
    }

    pub(crate) fn receive(&mut self, version: u64, part: Changes) {
        self.received.get_or_insert_with(|| (version, Entries::default())).1.apply(part);
    }

    pub(crate) fn forget_parts(&mut self) {
        self.received = None;
    }

    pub(crate) fn next_write(&mut self) -> Option<Outgoing> {
        if self.next.is_none() && !self.gathered.0.is_empty() {
            self.next = Some(std::mem::take(&mut self.gathered));
        }
        Some(Outgoing::WriteState { version: self.stored? + 1, changes: self.next.clone()? })
    }
}

impl Session {
    /// All parts have arrived, because the subscription stands.
    pub(crate) fn deliver_state(&mut self) {
        if let Some((version, entries)) = self.state.received.take() {
            self.state.stored = Some(version);
            self.deliver(SchedulerEvent::StoredState(entries));
        }
    }

    pub(crate) fn on_write_state(&mut self, changes: Changes) {
        if self.state.stored.is_none() {
            let message = "only the active scheduler of a named framework can write it".to_owned();
            return self.stop(Outcome::Refused(Refusal::Invalid { field: "state".to_owned(), message }));
        }
        let before = self.state.awaited_version();
        self.state.gathered.0.extend(changes.0);
        if let Some(version) = self.state.awaited_version().filter(|version| Some(*version) != before) {
            self.calls.await_version(version);
        }
    }

    pub(crate) fn on_state_stored(&mut self, version: u64) {
        self.state.stored = Some(version);
        self.state.next = None;
        self.release_acknowledgements(version);
    }
}
