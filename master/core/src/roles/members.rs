//! The sorted children (members) of one node in the ranking's tree. An index lets a search skip many members at once.

use super::slots::{Slot, Slots};
use std::ops::Range;

/// The number of members in one block of the index. A search tests the members of a block one by one. Smaller blocks
/// make searching faster, and make moving a member slower. Tests have few frameworks, so they need tiny blocks to
/// exercise the index.
const BLOCK: usize = if cfg!(test) { 2 } else { 64 };

#[derive(Debug, Clone, Default)]
pub(crate) struct Members {
    order: Vec<Slot>,
    /// The index. `order` is divided into blocks of `BLOCK` members. For each full block `i`, `prefixes[i]` is the set
    /// of all members in the blocks 0 to `i`.
    ///
    /// When a member moves across the end of block `i`, one member leaves `prefixes[i]` and one enters it.
    prefixes: Vec<Slots>,
}

impl Members {
    pub(crate) fn order(&self) -> &[Slot] {
        &self.order
    }

    /// Returns the first position at or after `start` whose member is in neither `first_set` nor `second_set`.
    pub(crate) fn first_outside(&self, start: usize, [first_set, second_set]: [&Slots; 2]) -> Option<usize> {
        // First test the members from `start` to the end of its block one by one. The answer is usually `start` itself.
        let next_block = start.next_multiple_of(BLOCK);
        let among = |range: Range<usize>| {
            range.take_while(|position| *position < self.order.len()).find(|position| {
                let slot = self.order[*position];
                !first_set.contains(slot) && !second_set.contains(slot)
            })
        };
        among(start..next_block.max(start + 1)).or_else(|| {
            let (passed, later) = self.prefixes.split_at_checked(next_block / BLOCK)?;
            let none = Slots::default();
            let known = [passed.last().unwrap_or(&none), first_set, second_set];
            let first = next_block + BLOCK * later.partition_point(|prefix| prefix.is_covered_by(known));
            among(first..first + BLOCK)
        })
    }

    pub(super) fn insert(&mut self, position: usize, slot: Slot) {
        self.order.push(slot);
        if let Some(block) = self.order.get(self.prefixes.len() * BLOCK..).filter(|block| block.len() == BLOCK) {
            let mut prefix = self.prefixes.last().cloned().unwrap_or_default();
            for slot in block {
                prefix.insert(*slot);
            }
            self.prefixes.push(prefix);
        }
        self.shift(self.order.len() - 1, position);
    }

    pub(super) fn remove(&mut self, position: usize) {
        self.shift(position, self.order.len() - 1);
        self.order.pop();
        self.prefixes.truncate(self.order.len() / BLOCK);
    }

    pub(super) fn shift(&mut self, from: usize, to: usize) {
        let slot = self.order[from];
        let blocks = from.min(to) / BLOCK..from.max(to) / BLOCK;
        for (prefix, block) in self.prefixes[blocks.clone()].iter_mut().zip(blocks) {
            // `slot` crosses the boundary between this block and the next one. To make space, `neighbour` crosses the
            // same boundary in the opposite direction.
            let neighbour = self.order[(block + 1) * BLOCK - usize::from(to < from)];
            prefix.toggle(slot);
            prefix.toggle(neighbour);
        }
        if from < to {
            self.order.copy_within(from + 1..=to, from);
        } else {
            self.order.copy_within(to..from, to + 1);
        }
        self.order[to] = slot;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection, prelude::*};

    fn slots() -> impl Strategy<Value = Slots> {
        collection::vec(0..150_u32, 0..200).prop_map(|list| {
            let mut slots = Slots::default();
            for slot in list {
                slots.insert(slot);
            }
            slots
        })
    }

    proptest! {
        #[test]
        fn the_indexed_search_agrees_with_a_linear_one_after_any_changes(
            changes in collection::vec((0..150_u32, 0..1000_usize, any::<bool>()), 0..100),
            (first_set, second_set) in (slots(), slots()),
        ) {
            let mut members = Members::default();
            let mut plain = Vec::new();
            for (slot, place, stays) in changes {
                let from = plain.iter().position(|member| *member == slot);
                plain.retain(|member| *member != slot);
                let to = place % (plain.len() + 1);
                match from {
                    None => members.insert(to, slot),
                    Some(from) if stays => members.shift(from, to),
                    Some(from) => members.remove(from),
                }
                if from.is_none() || stays {
                    plain.insert(to, slot);
                }
                prop_assert_eq!(members.order(), &plain);
                let is_outside = |position: &usize| !first_set.contains(plain[*position]) && !second_set.contains(plain[*position]);
                for start in 0..=plain.len() {
                    prop_assert_eq!(members.first_outside(start, [&first_set, &second_set]), (start..plain.len()).find(is_outside));
                }
            }
        }
    }
}
