//! Cached sums for the most common kind of resource list, which has no reservations and no custom resources.
//!
//! The master adds the resources of every offer and every task to many totals. With the cached sums, it need not walk
//! through the list for each total.

use super::{Resource, ResourceName, Scalar, Value};

/// The sums of a list that has only unreserved cpus, memory, disk, GPUs and ports.
#[derive(Clone, Copy)]
pub(crate) struct Sums {
    /// The scalar amounts, indexed by [`place`].
    pub(super) amounts: [Scalar; 4],
    /// The number of port ranges in the list.
    pub(crate) ranges: usize,
}

/// The index of this resource in [`Sums::amounts`], and in the fixed slots of `Quantities`. Ports and custom resources
/// have no index.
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

    /// Computes the sums. Returns `None` if the list has a reserved or custom resource.
    ///
    /// This is fast even for a long list. There are only a few predefined resources, so a long list must have reserved
    /// or custom ones, and the loop stops at the first of them.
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
