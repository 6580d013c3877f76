//! Sets of entries of the ranking.

/// The index of an entry in the ranking. Indexes are small and are reused, so a set of entries fits into a
/// few machine words.
pub(crate) type Slot = u32;

/// A set with one bit for each entry.
#[derive(Debug, Clone, Default)]
pub(crate) struct Slots(Vec<u64>);

impl Slots {
    #[inline]
    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.word(word(slot)) & bit(slot) != 0
    }

    pub(crate) fn insert(&mut self, slot: Slot) {
        *self.word_mut(word(slot)) |= bit(slot);
    }

    #[inline]
    pub(super) fn toggle(&mut self, slot: Slot) {
        *self.word_mut(word(slot)) ^= bit(slot);
    }

    pub(crate) fn remove(&mut self, slots: impl Iterator<Item = Slot>) {
        if self.0.is_empty() {
            return;
        }
        for slot in slots {
            if let Some(word) = self.0.get_mut(word(slot)) {
                *word &= !bit(slot);
            }
        }
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Whether every slot in this set is also in at least one of the three given sets.
    pub(super) fn is_covered_by(&self, [first, second, third]: [&Self; 3]) -> bool {
        let covered = |index| first.word(index) | second.word(index) | third.word(index);
        self.0.iter().enumerate().all(|(index, word)| *word == 0 || word & !covered(index) == 0)
    }

    fn word(&self, index: usize) -> u64 {
        self.0.get(index).copied().unwrap_or(0)
    }

    #[inline]
    fn word_mut(&mut self, index: usize) -> &mut u64 {
        if self.0.len() <= index {
            self.0.resize(index + 1, 0);
        }
        &mut self.0[index]
    }
}

fn word(slot: Slot) -> usize {
    (slot / u64::BITS) as usize
}

fn bit(slot: Slot) -> u64 {
    1 << (slot % u64::BITS)
}
