//! A bit-sliced index: one number per offer, stored so that a machine word compares 64 offers at once.

use fixedbitset::FixedBitSet;

/// One number for each lot.
#[derive(Debug)]
pub(crate) struct Column {
    lots: usize,
    /// For each binary digit, lowest first, the lots whose number has it set.
    digits: Vec<FixedBitSet>,
}

impl Column {
    pub(crate) fn new(numbers: impl ExactSizeIterator<Item = u64>) -> Self {
        let mut column = Self { lots: numbers.len(), digits: Vec::new() };
        numbers.enumerate().for_each(|(lot, number)| column.set(lot, number));
        column
    }

    pub(crate) fn set(&mut self, lot: usize, number: u64) {
        self.digits.resize_with(width(number).max(self.digits.len()), || FixedBitSet::with_capacity(self.lots));
        for (digit, lots) in self.digits.iter_mut().enumerate() {
            lots.set(lot, (number >> digit) & 1 == 1);
        }
    }

    /// The lots whose number is at least `least`.
    pub(crate) fn at_least(&self, least: u64) -> FixedBitSet {
        let mut found = FixedBitSet::with_capacity(self.lots);
        if width(least) > self.digits.len() {
            return found;
        }
        // After each digit, `found` is the answer for the numbers up to that digit.
        found.insert_range(..);
        for (digit, lots) in self.digits.iter().enumerate() {
            if (least >> digit) & 1 == 1 { found &= lots } else { found |= lots }
        }
        found
    }

    /// The sum of the numbers of these lots.
    pub(crate) fn sum(&self, chosen: &FixedBitSet) -> u64 {
        self.digits.iter().enumerate().map(|(digit, lots)| (lots.intersection_count(chosen) as u64) << digit).sum()
    }
}

const fn width(number: u64) -> usize {
    (u64::BITS - number.leading_zeros()) as usize
}
