//! The indices of a job that is run many times.

use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, num::NonZeroU32, str::FromStr};

pub const ELEMENTS_MAX: usize = 100_000;

/// The indices of an array, written as Slurm's users write them: `0-99`, `1,5,7-9`, `0-100:10`, with `%20` for twenty at
/// once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Array {
    /// As they were written.
    parts: Vec<Part>,
    /// The same indices in ascending parts that don't overlap, each with the number of indices before it.
    sorted: Vec<(Part, u32)>,
    /// How many of them may run at once; none: as many as fit.
    pub at_once: Option<NonZeroU32>,
}

/// From the first to the last, in such steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Part {
    first: u32,
    last: u32,
    step: NonZeroU32,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidArray {
    /// A part of it is none.
    #[error("{0:?} is not a valid index; write 0-99, 1,5,7-9 or 0-100:10, and add %20 to run 20 at a time")]
    Part(String),
    #[error("has more than {ELEMENTS_MAX} indices; split it into several jobs")]
    TooMany,
}

impl Array {
    /// All indices, in ascending order.
    pub fn indices(&self) -> impl Iterator<Item = u32> {
        self.sorted.iter().flat_map(|(part, _)| part.indices())
    }

    #[must_use]
    pub fn count(&self) -> u32 {
        self.sorted.last().map_or(0, |(part, before)| before + part.count() as u32)
    }

    #[must_use]
    pub fn has(&self, index: u32) -> bool {
        self.position(index).is_some()
    }

    /// The number of lower indices, or none if the array does not have this index.
    #[must_use]
    pub fn position(&self, index: u32) -> Option<u32> {
        let (part, before) = self.sorted.get(self.sorted.partition_point(|(part, _)| part.last < index))?;
        let offset = index.checked_sub(part.first).filter(|offset| offset.is_multiple_of(part.step.get()))?;
        Some(before + offset / part.step)
    }

    /// The index at a position, counted from 0.
    #[must_use]
    pub fn at(&self, position: u32) -> Option<u32> {
        let (part, before) = self.sorted[..self.sorted.partition_point(|(_, before)| *before <= position)].last()?;
        (position < self.count()).then(|| part.first + (position - before) * part.step.get())
    }

    /// The distance between the indices if they form one range, and 1 otherwise.
    #[must_use]
    pub fn step(&self) -> u32 {
        if let [part] = self.parts.as_slice() { part.step.get() } else { 1 }
    }

    #[must_use]
    pub fn bounds(&self) -> (u32, u32) {
        let lowest = self.sorted.first().map(|(part, _)| part.first);
        let highest = self.sorted.last().map(|(part, _)| part.highest());
        (lowest.unwrap_or_default(), highest.unwrap_or_default())
    }
}

/// Sorts parts for binary search. If any overlap, all are split into single indices.
fn sorted(parts: &[Part]) -> Vec<(Part, u32)> {
    let mut parts = parts.to_vec();
    parts.sort_by_key(|part| part.first);
    if !parts.is_sorted_by(|one, next| one.last < next.first) {
        let indices: BTreeSet<u32> = parts.into_iter().flat_map(Part::indices).collect();
        parts = indices.into_iter().map(|index| Part { first: index, last: index, step: NonZeroU32::MIN }).collect();
    }
    let numbered =
        |before: &mut u32, part: Part| Some((part, std::mem::replace(before, *before + part.count() as u32)));
    parts.into_iter().scan(0, numbered).collect()
}

impl Part {
    fn indices(self) -> impl Iterator<Item = u32> {
        (self.first..=self.last).step_by(self.step.get() as usize)
    }

    const fn highest(self) -> u32 {
        self.last - (self.last - self.first) % self.step.get()
    }

    const fn count(self) -> usize {
        ((self.last - self.first) / self.step.get()) as usize + 1
    }
}

impl FromStr for Part {
    type Err = InvalidArray;

    fn from_str(text: &str) -> Result<Self, InvalidArray> {
        let wrong = || InvalidArray::Part(text.to_owned());
        let number = |text: &str| text.trim().parse::<u32>().map_err(|_| wrong());
        let (range, step) = match text.split_once(':') {
            Some((range, step)) => (range, step.trim().parse().map_err(|_| wrong())?),
            None => (text, NonZeroU32::MIN),
        };
        let (first, last) = match range.split_once('-') {
            Some((first, last)) => (number(first)?, number(last)?),
            None => (number(range)?, number(range)?),
        };
        if first <= last { Ok(Self { first, last, step }) } else { Err(wrong()) }
    }
}

impl FromStr for Array {
    type Err = InvalidArray;

    fn from_str(text: &str) -> Result<Self, InvalidArray> {
        let (indices, at_once) = match text.split_once('%') {
            Some((indices, at_once)) => {
                let count = at_once.trim().parse().map_err(|_| InvalidArray::Part(format!("%{at_once}")))?;
                (indices, Some(count))
            }
            None => (text, None),
        };
        let indices = indices.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(indices);
        let parts = indices.split(',').map(str::parse).collect::<Result<Vec<Part>, _>>()?;
        if parts.iter().map(|part| part.count()).sum::<usize>() > ELEMENTS_MAX {
            return Err(InvalidArray::TooMany);
        }
        Ok(Self { sorted: sorted(&parts), parts, at_once })
    }
}

impl From<u32> for Array {
    fn from(index: u32) -> Self {
        let part = Part { first: index, last: index, step: NonZeroU32::MIN };
        Self { parts: vec![part], sorted: vec![(part, 0)], at_once: None }
    }
}

string_conversions!(Array);

impl fmt::Display for Array {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, Part { first, last, step }) in self.parts.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { "," })?;
            write!(f, "{first}")?;
            if first != last {
                write!(f, "-{last}")?;
            }
            if step.get() > 1 {
                write!(f, ":{step}")?;
            }
        }
        self.at_once.map_or(Ok(()), |at_once| write!(f, "%{at_once}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indices_are_read_as_they_are_written() {
        let cases: [(&str, &[u32]); 5] =
            [("3", &[3]), ("1-3", &[1, 2, 3]), ("0-14:5", &[0, 5, 10]), ("7,1-2", &[1, 2, 7]), ("1-3,2%2", &[1, 2, 3])];
        for (text, indices) in cases {
            let array: Array = text.parse().unwrap();
            assert_eq!(array.indices().collect::<Vec<_>>(), indices, "{text}");
            assert_eq!(array.to_string(), text);
            assert_eq!((0..9).filter_map(|position| array.at(position)).collect::<Vec<_>>(), indices, "{text}");
            assert!((0..20).all(|index| array.has(index) == indices.contains(&index)), "{text}");
            assert_eq!(array.bounds(), (indices[0], indices[indices.len() - 1]), "{text}");
        }
        assert_eq!("0-9%4".parse::<Array>().unwrap().at_once.map(NonZeroU32::get), Some(4));
        for wrong in ["", "a", "3-1", "1-", "1:0", "1-5:0", "1%0", "1%", "-1", "1,,2", "4294967296"] {
            assert!(matches!(wrong.parse::<Array>(), Err(InvalidArray::Part(_))), "{wrong:?}");
        }
        assert_eq!("0-4294967295".parse::<Array>(), Err(InvalidArray::TooMany));
    }
}
