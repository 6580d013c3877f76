//! Receives and writes the keys and values that the master stores for a named framework.
//!
//! Only one write is in flight at a time. The session collects later changes for the next write. Each call and each
//! acknowledgement waits until the master has stored all changes that the scheduler made earlier.

use crate::{Outcome, Session, outgoing::Outgoing};
use proto_types::{
    SchedulerEvent,
    scheduling::Refusal,
    stored_state::{Changes, Entries},
};

#[derive(Debug, Default)]
pub(crate) struct StoredState {
    /// The master sends the stored state in parts before it confirms a subscription. This field holds the state's
    /// version, and the entries from the parts that have arrived so far.
    received: Option<(u64, Entries)>,
    /// The latest version of the state that the master has stored. This is `None` until this scheduler first becomes
    /// the active scheduler.
    stored: Option<u64>,
    /// The changes in the current write, which creates the next version of the state. The session repeats this write
    /// unchanged until the master answers.
    next: Option<Changes>,
    gathered: Changes,
}

impl StoredState {
    pub(crate) const fn stored_version(&self) -> Option<u64> {
        self.stored
    }

    /// The version of the state that will contain all changes made so far. Returns `None` if the master has already
    /// stored all changes.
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
    /// Passes the received state to the scheduler. The state is complete at this point, because the master sends all
    /// parts before it confirms the subscription.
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
