//! A bit-sliced index: one number per candidate, stored so that a machine word compares 64 candidates at once.

use fixedbitset::FixedBitSet;

/// One number for each candidate.
#[derive(Debug)]
pub(crate) struct BitIndex {
    candidates: usize,
    /// For each binary digit, lowest first, the candidates whose number has it set.
    digits: Vec<FixedBitSet>,
}

impl BitIndex {
    pub(crate) fn new(numbers: impl ExactSizeIterator<Item = u64>) -> Self {
        let mut column = Self { candidates: numbers.len(), digits: Vec::new() };
        numbers.enumerate().for_each(|(candidate, number)| column.set(candidate, number));
        column
    }

    pub(crate) fn set(&mut self, candidate: usize, number: u64) {
        self.digits.resize_with(width(number).max(self.digits.len()), || FixedBitSet::with_capacity(self.candidates));
        for (digit, candidates) in self.digits.iter_mut().enumerate() {
            candidates.set(candidate, (number >> digit) & 1 == 1);
        }
    }

    /// The candidates whose number is at least `least`.
    pub(crate) fn at_least(&self, least: u64) -> FixedBitSet {
        let mut found = FixedBitSet::with_capacity(self.candidates);
        if width(least) > self.digits.len() {
            return found;
        }
        // After each digit, `found` is the answer for the numbers up to that digit.
        found.insert_range(..);
        for (digit, candidates) in self.digits.iter().enumerate() {
            if (least >> digit) & 1 == 1 { found &= candidates } else { found |= candidates }
        }
        found
    }

    /// The sum of the numbers of these candidates.
    pub(crate) fn sum(&self, chosen: &FixedBitSet) -> u64 {
        self.digits
            .iter()
            .enumerate()
            .map(|(digit, candidates)| (candidates.intersection_count(chosen) as u64) << digit)
            .sum()
    }
}

const fn width(number: u64) -> usize {
    (u64::BITS - number.leading_zeros()) as usize
}
