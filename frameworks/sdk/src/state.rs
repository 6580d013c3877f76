//! A scheduler's local copy of the state that the master stores for the framework.

use proto_types::stored_state::{Changes, Entries};
use std::{ops::Bound, sync::Arc};

/// The keys and values that the master stores for a [named](crate::Builder::named) framework.
///
/// Reads are local, and show your changes at once. The master stores all changes from one batch of events together. The
/// driver only sends the calls and acknowledgements of that batch after the changes are stored. If the master refuses
/// the changes, the driver sends none of these calls and acknowledgements, and [`crate::Framework::run`] returns the
/// refusal.
///
/// A key has 1 to 256 bytes, and a value at most 512 KiB. The whole state is limited to [`State::BYTES_MAX`].
#[derive(Debug)]
pub struct State {
    entries: Entries,
    changes: Changes,
}

impl State {
    /// The limit of [`State::bytes`].
    pub const BYTES_MAX: u64 = proto_types::stored_state::STATE_BYTES_MAX;

    pub(crate) fn new(entries: Entries) -> Self {
        Self { entries, changes: Changes::default() }
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&[u8]> {
        self.entries.values().get(key).map(Arc::as_ref)
    }

    /// The entries whose keys begin with `prefix`, sorted by key.
    pub fn with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        let later = self.entries.values().range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        later.take_while(move |(key, _)| key.starts_with(prefix)).map(|(key, value)| (key.as_str(), value.as_ref()))
    }

    /// Sets the value of a key. If the key already has this value, nothing is written.
    pub fn put(&mut self, key: &str, value: impl AsRef<[u8]>) {
        self.set(key, Some(value.as_ref()));
    }

    /// Removes a key, if it exists.
    pub fn remove(&mut self, key: &str) {
        self.set(key, None);
    }

    /// The size of all entries, in bytes. Each entry counts as its key and its value, plus 32 bytes.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.entries.bytes()
    }

    pub(crate) fn take_changes(&mut self) -> Option<Changes> {
        Some(std::mem::take(&mut self.changes)).filter(|changes| !changes.0.is_empty())
    }

    fn set(&mut self, key: &str, value: Option<&[u8]>) {
        if self.get(key) != value {
            let value: Option<Arc<[u8]>> = value.map(Arc::from);
            self.entries.set(key.to_owned(), value.clone());
            self.changes.0.insert(key.to_owned(), value);
        }
    }
}
