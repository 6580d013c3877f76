//! Cached sums for a list of resources that are all predefined and unreserved. Every offer and every task changes many
//! totals. With the cached sums, updating a total needs no pass over the list.

use super::{Resource, ResourceName, Scalar, Value};

/// The sums of a list that has only unreserved cpus, memory, disk, GPUs and ports.
#[derive(Clone, Copy)]
pub(crate) struct Sums {
    /// The scalar amounts, indexed by [`place`].
    pub(super) amounts: [Scalar; 4],
    /// The number of port ranges in the list.
    pub(crate) ranges: usize,
}

/// The index of a predefined scalar name in the arrays of amounts.
#[inline]
pub(super) fn place(name: &ResourceName) -> Option<usize> {
    match name {
        ResourceName::Cpus => Some(0),
        ResourceName::Mem => Some(1),
        ResourceName::Disk => Some(2),
        ResourceName::Gpus => Some(3),
        ResourceName::Ports | ResourceName::Custom(_) => None,
    }
}

impl Sums {
    pub(super) const EMPTY: Self = Self { amounts: [Scalar::ZERO; 4], ranges: 0 };

    /// Computes the sums, or returns `None` at the first reserved or custom resource. This is fast even for a long
    /// list, because a list is only long if it has such resources.
    pub(super) fn of(resources: &[Resource]) -> Option<Self> {
        let mut sums = Self::EMPTY;
        for Resource { kind, value } in resources {
            match value {
                _ if kind.reservation.is_some() || kind.volume.is_some() => return None,
                Value::Scalar(amount) => sums.amounts[place(&kind.name)?] += *amount,
                Value::Ranges(ranges) if kind.name == ResourceName::Ports => sums.ranges += ranges.iter().count(),
                Value::Ranges(_) | Value::Set(_) => return None,
            }
        }
        Some(sums)
    }
}
