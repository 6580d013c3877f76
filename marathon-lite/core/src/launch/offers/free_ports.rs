//! An index of the offers in which fixed ports are free.

use fixedbitset::FixedBitSet;
use proto_types::resources::Ranges;
use std::{collections::BTreeSet, ops::Range};

/// For each port that some app needs, the lots on which it is free.
#[derive(Debug)]
pub(crate) struct FreePorts {
    /// Sorted.
    ports: Vec<u16>,
    /// In the order of `ports`.
    lots: Vec<FixedBitSet>,
}

impl FreePorts {
    /// Indexes these ports, given the free ports of each lot.
    pub(crate) fn new(ports: &BTreeSet<u16>, free: impl ExactSizeIterator<Item = Ranges>) -> Self {
        let ports: Vec<u16> = ports.iter().copied().collect();
        // A range may contain all ports. So only its two edges are noted, and each port then inherits from the one before.
        let mut lots = vec![FixedBitSet::with_capacity(free.len()); ports.len() + 1];
        for (lot, free) in free.enumerate() {
            for span in spans(&ports, &free) {
                lots[span.start].toggle(lot);
                lots[span.end].toggle(lot);
            }
        }
        lots.pop();
        lots.iter_mut().reduce(|before, next| {
            *next ^= &*before;
            next
        });
        Self { ports, lots }
    }

    /// The lots on which the port is free. None if the port is not indexed.
    pub(crate) fn lots(&self, port: u16) -> Option<&FixedBitSet> {
        self.ports.binary_search(&port).ok().map(|position| &self.lots[position])
    }

    /// Notes that these ports of a lot are taken.
    pub(crate) fn take(&mut self, lot: usize, taken: &Ranges) {
        spans(&self.ports, taken).flatten().for_each(|position| self.lots[position].remove(lot));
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
        fn the_index_agrees_with_a_look_at_each_lot(
            ports in collection::btree_set(0_u16..50, 0..12),
            lots in collection::vec((ranges(), ranges()), 0..8),
        ) {
            let mut index = FreePorts::new(&ports, lots.iter().map(|(free, _)| free.clone()));
            lots.iter().enumerate().for_each(|(lot, (_, taken))| index.take(lot, taken));
            for port in ports {
                let expected = (0..lots.len()).filter(|lot| is_free(&lots[*lot].0.difference(&lots[*lot].1), port));
                prop_assert_eq!(index.lots(port).unwrap().ones().collect::<Vec<_>>(), expected.collect::<Vec<_>>());
            }
        }
    }
}
