//! An index of the offers in which fixed ports are free.

use fixedbitset::FixedBitSet;
use proto_types::resources::Ranges;
use std::{collections::BTreeSet, ops::Range};

/// For each port that some app needs, the candidates on which it is free.
#[derive(Debug)]
pub(crate) struct FreePorts {
    /// Sorted.
    ports: Vec<u16>,
    /// In the order of `ports`.
    candidates: Vec<FixedBitSet>,
}

impl FreePorts {
    /// Indexes these ports, given the free ports of each candidate.
    pub(crate) fn new(ports: &BTreeSet<u16>, free: impl ExactSizeIterator<Item = Ranges>) -> Self {
        let ports: Vec<u16> = ports.iter().copied().collect();
        // A range may contain all ports. So only its two edges are noted, and each port then inherits from the one before.
        let mut candidates = vec![FixedBitSet::with_capacity(free.len()); ports.len() + 1];
        for (candidate, free) in free.enumerate() {
            for span in spans(&ports, &free) {
                candidates[span.start].toggle(candidate);
                candidates[span.end].toggle(candidate);
            }
        }
        candidates.pop();
        candidates.iter_mut().reduce(|before, next| {
            *next ^= &*before;
            next
        });
        Self { ports, candidates }
    }

    /// The candidates on which the port is free. None if the port is not indexed.
    pub(crate) fn candidates(&self, port: u16) -> Option<&FixedBitSet> {
        self.ports.binary_search(&port).ok().map(|position| &self.candidates[position])
    }

    /// Notes that these ports of a candidate are taken.
    pub(crate) fn take(&mut self, candidate: usize, taken: &Ranges) {
        spans(&self.ports, taken).flatten().for_each(|position| self.candidates[position].remove(candidate));
    }
}

/// For each range, the positions of the sorted ports that it contains.
fn spans(ports: &[u16], ranges: &Ranges) -> impl Iterator<Item = Range<usize>> {
    ranges.iter().map(|(first, last)| {
        ports.partition_point(|port| u64::from(*port) < first)..ports.partition_point(|port| u64::from(*port) <= last)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::launch::matching::ports::is_free;
    use proptest::{collection, prelude::*};

    fn ranges() -> impl Strategy<Value = Ranges> {
        let range = (0_u64..40, 0_u64..8).prop_map(|(first, length)| (first, first + length));
        collection::vec(range, 0..5).prop_map(|ranges| Ranges::new(ranges).unwrap())
    }

    proptest! {
        #[test]
        fn the_index_agrees_with_a_look_at_each_candidate(
            ports in collection::btree_set(0_u16..50, 0..12),
            candidates in collection::vec((ranges(), ranges()), 0..8),
        ) {
            let mut index = FreePorts::new(&ports, candidates.iter().map(|(free, _)| free.clone()));
            candidates.iter().enumerate().for_each(|(candidate, (_, taken))| index.take(candidate, taken));
            for port in ports {
                let expected = (0..candidates.len()).filter(|candidate| is_free(&candidates[*candidate].0.difference(&candidates[*candidate].1), port));
                prop_assert_eq!(index.candidates(port).unwrap().ones().collect::<Vec<_>>(), expected.collect::<Vec<_>>());
            }
        }
    }
}
