//! The keys and values of named frameworks, and their share of the store.

use super::Framework;
use crate::{ConnectionId, LogIndex, Master};
use proto_types::{
    FrameworkId, Principal,
    registry::Fact,
    scheduling::{Event, Refusal},
    stored_state::{Changes, Entries, STATE_BYTES_MAX},
};

#[derive(Debug, Default)]
pub(crate) struct StoredState {
    entries: Entries,
    /// The number of writes so far.
    version: u64,
    /// The last write in this term. Offers and updates do not wait for it, so it is not the framework's last write.
    written: Option<LogIndex>,
}

impl StoredState {
    pub(crate) const fn version(&self) -> u64 {
        self.version
    }

    pub(crate) const fn bytes(&self) -> u64 {
        self.entries.bytes()
    }

    pub(crate) fn apply(&mut self, version: u64, changes: Changes) {
        self.version = version;
        self.entries.apply(changes);
    }

    /// The facts that rebuild it.
    pub(crate) fn facts(&self, id: &FrameworkId) -> impl Iterator<Item = Fact> {
        facts(id, self.version, self.entries.to_changes())
    }
}

fn facts(id: &FrameworkId, version: u64, changes: Changes) -> impl Iterator<Item = Fact> {
    changes.into_parts().into_iter().map(move |changes| Fact::StateWritten { framework: id.clone(), version, changes })
}

/// The name under which the store counts the state of this principal's frameworks.
pub(crate) fn store_owner(principal: &Principal) -> &str {
    principal.user().unwrap_or_default()
}

impl Framework {
    pub(crate) fn state_bytes(&self) -> u64 {
        self.named.as_ref().map_or(0, |named| named.state.bytes())
    }
}

impl Master {
    /// Returns the write that the answer has to wait for.
    pub(super) fn write_state(
        &mut self,
        id: &FrameworkId,
        version: u64,
        changes: Changes,
    ) -> Result<Option<LogIndex>, Refusal> {
        let invalid = |field: &str, message: String| Err(Refusal::Invalid { field: field.to_owned(), message });
        let Some(Framework { named: Some(named), principal, .. }) = self.frameworks.change(id) else {
            return invalid("session_id", "only a framework with a lasting name has stored state".to_owned());
        };
        let state = &mut named.state;
        if version == state.version && version > 0 {
            return Ok(state.written);
        }
        if version != state.version + 1 {
            return invalid("version", format!("is {version}, but the next version is {}", state.version + 1));
        }
        let before = state.bytes();
        let after = state.entries.bytes_after(&changes);
        if after > STATE_BYTES_MAX {
            return Err(Refusal::Conflict(format!(
                "the stored state would grow from {before} to {after} bytes, but a framework may have {STATE_BYTES_MAX}"
            )));
        }
        let owner = store_owner(principal);
        if after > before {
            self.store_usage.admit(owner, after - before).map_err(|full| Refusal::Conflict(full.to_string()))?;
        }
        self.store_usage.change(owner, before, after, self.now.wall);
        // The facts of one input reach the log in one batch, which counts completely or not at all.
        for fact in facts(id, version, changes.clone()) {
            state.written = Some(self.out.append(principal, fact));
        }
        state.apply(version, changes);
        Ok(state.written)
    }

    /// The record of the new scheduler follows every write in the log, so the parts only wait for that.
    pub(super) fn send_state(&mut self, id: &FrameworkId, connection: ConnectionId) {
        let Some(Framework { named: Some(named), written, .. }) = self.frameworks.get(id) else { return };
        let written = *written;
        let version = named.state.version;
        for entries in named.state.entries.to_changes().into_parts() {
            self.send_without_session(connection, written, Event::StoredState { version, entries });
        }
    }

    /// Whether a snapshot should replace the log now, because that has the state of a removed framework. Masters before
    /// 0.6 can only read a log without such entries.
    pub fn take_snapshot_request(&mut self) -> bool {
        std::mem::take(&mut self.frameworks.has_removed_state)
    }
}
