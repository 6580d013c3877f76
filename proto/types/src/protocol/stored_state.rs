//! The keys and values that a master stores for a named framework.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

/// The maximum size of one framework's state, in bytes. The limit is low enough that a scheduler can write its whole
/// state in one request.
pub const STATE_BYTES_MAX: u64 = 3 << 20;

/// The maximum length of a key, in bytes.
pub const KEY_BYTES_MAX: usize = 256;

/// The maximum size of a value, in bytes.
///
/// [`Changes::into_parts`] splits a large write into parts, but never splits a value. A part that is nearly full can
/// therefore grow by one value of this size. It must then still fit into one message, and into one entry of the
/// masters' stored log.
pub const VALUE_BYTES_MAX: usize = 512 << 10;

/// [`Changes::into_parts`] starts a new part once the current part has this many bytes.
const PART_BYTES: u64 = 128 << 10;

/// Each entry counts as this many bytes more than its key and value. Tiny entries therefore also use up
/// [`STATE_BYTES_MAX`], which limits the number of entries.
const ENTRY_BYTES: u64 = 32;

/// How often the active scheduler of a named framework must make a call.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// If the active scheduler makes no call for this long, a standby scheduler takes over.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(15);

/// New values by key. `None` removes the key.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Changes(pub BTreeMap<String, Option<Arc<[u8]>>>);

/// The keys and values of one framework.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Entries {
    values: BTreeMap<String, Arc<[u8]>>,
    bytes: u64,
}

fn size(key: &str, value: Option<&Arc<[u8]>>) -> u64 {
    value.map_or(0, |value| ENTRY_BYTES + (key.len() + value.len()) as u64)
}

impl Changes {
    /// Splits the changes into parts that each fit into a message. It always returns at least one part.
    #[must_use]
    pub fn into_parts(self) -> Vec<Self> {
        let mut parts = Vec::new();
        let mut part = Self::default();
        let mut bytes = 0;
        for (key, value) in self.0 {
            if bytes >= PART_BYTES {
                parts.push(std::mem::take(&mut part));
                bytes = 0;
            }
            bytes += size(&key, value.as_ref()).max(ENTRY_BYTES + key.len() as u64);
            part.0.insert(key, value);
        }
        parts.push(part);
        parts
    }

    /// The approximate size of the changes in a message, in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.0.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, |value| value.len())).sum()
    }
}

impl Entries {
    /// The values by key.
    #[must_use]
    pub const fn values(&self) -> &BTreeMap<String, Arc<[u8]>> {
        &self.values
    }

    /// The size of the state in bytes, which [`STATE_BYTES_MAX`] limits. It includes all keys and values, and a fixed
    /// overhead for each entry.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The size that the state would have after these changes, in bytes.
    #[must_use]
    pub fn bytes_after(&self, changes: &Changes) -> u64 {
        let mut bytes = self.bytes;
        for (key, value) in &changes.0 {
            bytes = bytes + size(key, value.as_ref()) - size(key, self.values.get(key));
        }
        bytes
    }

    /// Sets the value of a key. If `value` is `None`, removes the key.
    pub fn set(&mut self, key: String, value: Option<Arc<[u8]>>) {
        self.bytes = self.bytes + size(&key, value.as_ref()) - size(&key, self.values.get(&key));
        match value {
            Some(value) => self.values.insert(key, value),
            None => self.values.remove(&key),
        };
    }

    /// Applies these changes to the entries.
    pub fn apply(&mut self, changes: Changes) {
        for (key, value) in changes.0 {
            self.set(key, value);
        }
    }

    /// Returns changes that recreate all entries when they are applied to an empty state.
    #[must_use]
    pub fn to_changes(&self) -> Changes {
        Changes(self.values.iter().map(|(key, value)| (key.clone(), Some(Arc::clone(value)))).collect())
    }
}

/// Values may be secret, so logs only get the keys.
impl fmt::Debug for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

/// Values may be secret, so logs only get the keys.
impl fmt::Debug for Entries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(sizes: &[(&str, Option<usize>)]) -> Changes {
        Changes(sizes.iter().map(|(key, size)| ((*key).to_owned(), size.map(|size| vec![7; size].into()))).collect())
    }

    #[test]
    fn the_size_follows_every_change() {
        let mut entries = Entries::default();
        let steps = [
            (changes(&[("a", Some(10)), ("bb", Some(0))]), 77),
            (changes(&[("a", Some(1)), ("c", None)]), 68),
            (changes(&[("a", None), ("bb", None)]), 0),
        ];
        for (step, bytes) in steps {
            assert_eq!(entries.bytes_after(&step), bytes);
            entries.apply(step);
            assert_eq!(entries.bytes(), bytes);
        }
    }

    #[test]
    fn parts_stay_small_and_lose_nothing() {
        let written = changes(&[("a", Some(100_000)), ("b", Some(VALUE_BYTES_MAX)), ("c", None), ("d", Some(5))]);
        let parts = written.clone().into_parts();
        assert_eq!(format!("{parts:?}"), r#"[{"a", "b"}, {"c", "d"}]"#);
        assert_eq!(Changes(parts.into_iter().flat_map(|part| part.0).collect()), written);
        assert_eq!(Changes::default().into_parts().len(), 1);
    }
}
