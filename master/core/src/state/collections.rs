//! Collections for records that the master looks up many times for each offer. Their iteration order never
//! depends on hash values.

use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;
use smallvec::SmallVec;
use std::{collections::BTreeSet, hash::Hash};

/// A map with lookups in constant time. The iteration order depends only on the sequence of insertions and removals.
pub(crate) type Map<K, V> = IndexMap<K, V, FxBuildHasher>;

/// A set with the properties of [`Map`].
pub(crate) type Set<K> = IndexSet<K, FxBuildHasher>;

/// The position of a record in a [`Table`]. A lookup with a handle is faster, because it need not hash the key.
///
/// A handle can become outdated, because the removal of one record moves another. That is harmless. The lookup notices
/// that the position has another key, and falls back to hashing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Handle(u32);

/// A map that has lookups in constant time, and that iterates over its records in the order of their keys.
#[derive(Debug)]
pub(crate) struct Table<K, V> {
    records: Map<K, Box<V>>,
    order: BTreeSet<K>,
    /// The position of the record that was changed last. Lookups try this position first, because the handling of one
    /// input usually needs the same record several times.
    recent: usize,
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self { records: Map::default(), order: BTreeSet::new(), recent: 0 }
    }
}

impl<K: Clone + Hash + Ord, V> Table<K, V> {
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.get_key_value(key).map(|(_, record)| record)
    }

    pub(crate) fn get_key_value(&self, key: &K) -> Option<(&K, &V)> {
        self.records.get_index(self.position(key)?).map(|(key, record)| (key, &**record))
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.recent = self.position(key)?;
        Some(&mut self.records[self.recent])
    }

    pub(crate) fn handle(&self, key: &K) -> Option<Handle> {
        self.position(key).map(|position| Handle(position as u32))
    }

    pub(crate) fn get_by(&self, handle: Handle, key: &K) -> Option<&V> {
        Some(&*self.records[self.position_from(handle.0 as usize, key)?])
    }

    /// Makes the next lookups try this record first, so that finding it needs no hashing.
    pub(crate) fn select(&mut self, handle: Handle) {
        self.recent = handle.0 as usize;
    }

    fn position(&self, key: &K) -> Option<usize> {
        self.position_from(self.recent, key)
    }

    #[inline]
    fn position_from(&self, expected: usize, key: &K) -> Option<usize> {
        let is_there = self.records.get_index(expected).is_some_and(|(found, _)| found == key);
        if is_there { Some(expected) } else { self.records.get_index_of(key) }
    }

    pub(crate) fn get_or_insert_with(&mut self, key: &K, make: impl FnOnce() -> V) -> &mut V {
        self.records.entry(key.clone()).or_insert_with(|| {
            self.order.insert(key.clone());
            Box::new(make())
        })
    }

    pub(crate) fn insert(&mut self, key: K, record: V) {
        self.order.insert(key.clone());
        self.records.insert(key, Box::new(record));
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.order.remove(key);
        self.records.swap_remove(key).map(|record| *record)
    }

    /// Lists all records in the order in which they are stored. This is faster than `iter`, which looks up each key.
    ///
    /// The list starts at `position`, and wraps around to the beginning.
    pub(crate) fn starting_at(&self, position: usize) -> impl Iterator<Item = (&K, &V)> {
        let (before, after) = self.records.as_slice().split_at(position % self.records.len().max(1));
        after.iter().chain(before).map(|(key, record)| (key, &**record))
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&K, &V)> {
        self.order.iter().map(|key| (key, &*self.records[key]))
    }
}

/// A list of keys that stores one key without a heap allocation. Most inputs change only one record of each kind.
pub(crate) type Keys<K> = SmallVec<K, 1>;

/// The keys of the records that were changed or removed since they were last published.
#[derive(Debug)]
pub(crate) struct Touched<K>(Keys<K>);

impl<K> Default for Touched<K> {
    fn default() -> Self {
        Self(Keys::new())
    }
}

impl<K: Ord> Touched<K> {
    pub(crate) fn insert(&mut self, key: K) {
        if self.0.last() != Some(&key) {
            self.0.push(key);
        }
    }

    /// Lists the keys in any order, possibly with duplicates.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &K> {
        self.0.iter()
    }

    /// Removes the keys, and returns them sorted and without duplicates.
    pub(crate) fn take(&mut self) -> Keys<K> {
        if self.0.len() > 1 {
            self.0.sort_unstable();
            self.0.dedup();
        }
        std::mem::take(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moved_record_is_not_mistaken_for_the_removed_recent_one() {
        let mut table = Table::default();
        table.insert(1, "one");
        table.insert(2, "two");
        assert_eq!(table.get_mut(&1), Some(&mut "one"));
        table.remove(&1);
        assert_eq!((table.get(&1), table.get(&2)), (None, Some(&"two")));
    }

    #[test]
    fn handles_of_removed_and_moved_records_never_find_another_record() {
        let mut table = Table::default();
        table.insert(1, "one");
        table.insert(2, "two");
        let [first, second] = [1, 2].map(|key| table.handle(&key).unwrap());
        table.remove(&1);
        assert_eq!((table.get_by(first, &1), table.get_by(second, &2)), (None, Some(&"two")));
        table.select(first);
        assert_eq!(table.get_mut(&1), None);
    }
}
