//! Stores keys and values for named frameworks, and tracks how much of the store's budget each owner uses.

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
    /// The log entry of the last write to the state under this leader.
    ///
    /// Offers and updates wait until the entry in `Framework::written` is stored. They need not wait for writes to the
    /// state, so these writes have their own field.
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

    /// Lists the log entries from which a new leader can rebuild this state.
    pub(crate) fn facts(&self, id: &FrameworkId) -> impl Iterator<Item = Fact> {
        facts(id, self.version, self.entries.to_changes())
    }
}

fn facts(id: &FrameworkId, version: u64, changes: Changes) -> impl Iterator<Item = Fact> {
    changes.into_parts().into_iter().map(move |changes| Fact::StateWritten { framework: id.clone(), version, changes })
}

/// Returns the key under which `StoreUsage` adds up the stored state of this principal's frameworks. The key is the
/// user's name, or an empty string if the principal is not a user.
pub(crate) fn store_owner(principal: &Principal) -> &str {
    principal.user().unwrap_or_default()
}

impl Framework {
    pub(crate) fn state_bytes(&self) -> u64 {
        self.named.as_ref().map_or(0, |named| named.state.bytes())
    }
}

impl Master {
    /// Applies a scheduler's write to the framework's stored state. Returns the log entry that the reply must wait for.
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
        // A write may need several log entries. It is still atomic, because the log stores all entries from one input
        // in one atomic batch.
        for fact in facts(id, version, changes.clone()) {
            state.written = Some(self.out.append(principal, fact));
        }
        state.apply(version, changes);
        Ok(state.written)
    }

    /// Sends the stored state to a scheduler that has just become active.
    ///
    /// The scheduler must only see writes that are stored in the log. It is enough to wait for the log entry that made
    /// this scheduler active, because all writes come before that entry.
    pub(super) fn send_state(&mut self, id: &FrameworkId, connection: ConnectionId) {
        let Some(Framework { named: Some(named), written, .. }) = self.frameworks.get(id) else { return };
        let written = *written;
        let version = named.state.version;
        for entries in named.state.entries.to_changes().into_parts() {
            self.send_without_session(connection, written, Event::StoredState { version, entries });
        }
    }

    /// Whether the shell should replace the log with a snapshot now. This is true if the log still has the stored state
    /// of a removed framework, because masters before 0.6 cannot read a log with such entries.
    pub fn take_snapshot_request(&mut self) -> bool {
        std::mem::take(&mut self.frameworks.has_removed_state)
    }
}
