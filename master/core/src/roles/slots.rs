//! Sets of entries of the ranking.

use crate::roles::ranking::{Ranking, Slot};

/// A set with one bit for each entry. An entry for a role is in the set only if all active frameworks below it are.
#[derive(Debug, Default)]
pub(super) struct Slots(Vec<u64>);

impl Slots {
    pub(super) fn contains(&self, slot: Slot) -> bool {
        self.0.get(word(slot)).is_some_and(|word| word & bit(slot) != 0)
    }

    pub(super) fn insert(&mut self, slot: Slot) {
        if self.0.len() <= word(slot) {
            self.0.resize(word(slot) + 1, 0);
        }
        self.0[word(slot)] |= bit(slot);
    }

    /// Adds the entry if all its members are in the set.
    pub(super) fn insert_if_complete(&mut self, ranking: &Ranking, slot: Slot) {
        if ranking.members(slot).iter().all(|member| self.contains(*member)) {
            self.insert(slot);
        }
    }

    pub(super) fn remove(&mut self, slots: impl Iterator<Item = Slot>) {
        if self.0.is_empty() {
            return;
        }
        for slot in slots {
            if let Some(word) = self.0.get_mut(word(slot)) {
                *word &= !bit(slot);
            }
        }
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}

fn word(slot: Slot) -> usize {
    (slot / u64::BITS) as usize
}

fn bit(slot: Slot) -> u64 {
    1 << (slot % u64::BITS)
}
