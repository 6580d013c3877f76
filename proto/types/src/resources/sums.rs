//! The sums of a bag that has only the usual resources. Every offer and task changes many accounts, which then don't
//! have to read the bag's list.

use super::{Resource, ResourceName, Scalar, Value};

/// Describes a bag of cpus, memory, disk, GPUs and ports in which nothing is reserved.
#[derive(Clone, Copy)]
pub(crate) struct Sums {
    /// By [`place`].
    pub(super) amounts: [Scalar; 4],
    /// How many ranges the ports have.
    pub(crate) ranges: usize,
}

/// The place of a name among the usual amounts.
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

    /// None if there is any other resource. It stops at the first one, so a long list costs no more than a short one.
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
