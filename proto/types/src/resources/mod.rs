//! The resources that agents have, offers contain and tasks use.
//!
//! Amounts are exact. Scalars are fixed-point numbers with three decimals, so sums have no rounding errors.

mod algebra;
mod limits;
mod quantities;
mod ranges;
mod rules;
mod scalar;
mod shared;
mod sums;
mod text;

pub use algebra::Insufficient;
pub use limits::Limits;
pub use quantities::Quantities;
pub use ranges::{InvalidRange, Ranges};
pub use rules::{InvalidName, is_item, validate_name};
pub use scalar::{InvalidScalar, Scalar};
pub use text::{InvalidText, parse_attributes};

use crate::{ReservationId, Role, VolumeId};
use std::{collections::BTreeSet, fmt, sync::Arc};

/// The name of a resource. The predefined names need no allocation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResourceName {
    /// Processors.
    Cpus,
    /// Memory, in MiB.
    Mem,
    /// Disk space, in MiB.
    Disk,
    /// Graphics processors.
    Gpus,
    /// TCP and UDP ports.
    Ports,
    /// A resource that the operator has defined.
    Custom(Arc<str>),
}

/// The amount of a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// An amount.
    Scalar(Scalar),
    /// Numbers, such as ports.
    Ranges(Ranges),
    /// A set of named items.
    Set(BTreeSet<String>),
}

/// Resources set aside for a role and the roles below it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reservation {
    /// The role that may use the resources.
    pub role: Role,
    /// The id of a dynamic reservation. A static reservation, which comes from the agent's flags, has no id.
    pub id: Option<ReservationId>,
}

/// All properties of a resource except its amount.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Kind {
    /// The resource's name, such as `cpus`.
    pub name: ResourceName,
    /// The resource's reservation. With `None`, every role may use the resource.
    pub reservation: Option<Box<Reservation>>,
    /// The id of the persistent volume, if the resource is the disk space of a persistent volume.
    pub volume: Option<VolumeId>,
    /// Whether the resource may be taken back at any time.
    pub revocable: bool,
}

/// One resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Resource {
    /// The resource's name, reservation and other properties.
    pub kind: Kind,
    /// The resource's amount.
    pub value: Value,
}

/// A collection of resources. It is sorted by kind, has each kind once, and has no empty entries, so that equal
/// collections compare equal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Resources(shared::Shared);

impl ResourceName {
    /// Creates a resource name from its text.
    #[must_use]
    pub fn new(name: &str) -> Self {
        match name {
            "cpus" => Self::Cpus,
            "mem" => Self::Mem,
            "disk" => Self::Disk,
            "gpus" => Self::Gpus,
            "ports" => Self::Ports,
            other => Self::Custom(Arc::from(other)),
        }
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        match self {
            Self::Cpus => "cpus",
            Self::Mem => "mem",
            Self::Disk => "disk",
            Self::Gpus => "gpus",
            Self::Ports => "ports",
            Self::Custom(name) => name,
        }
    }

    /// If this custom name looks like a misspelling of a predefined name, returns the predefined name. For example,
    /// `cpu` gives `cpus`, and `Memory` gives `mem`.
    #[must_use]
    pub fn probably_meant(&self) -> Option<Self> {
        let Self::Custom(name) = self else { return None };
        match name.to_ascii_lowercase().as_str() {
            "cpu" | "cpus" => Some(Self::Cpus),
            "mem" | "memory" => Some(Self::Mem),
            "disk" | "disks" => Some(Self::Disk),
            "gpu" | "gpus" => Some(Self::Gpus),
            "port" | "ports" => Some(Self::Ports),
            _ => None,
        }
    }
}

impl fmt::Display for ResourceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl Value {
    /// Whether the amount is zero or empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Scalar(scalar) => *scalar == Scalar::ZERO,
            Self::Ranges(ranges) => ranges.is_empty(),
            Self::Set(items) => items.is_empty(),
        }
    }
}

impl Kind {
    /// Creates the kind for an ordinary resource with this name: unreserved, not a volume, and not revocable.
    #[must_use]
    pub fn plain(name: ResourceName) -> Self {
        Self { name, reservation: None, volume: None, revocable: false }
    }

    /// Returns this kind without its persistent volume and its dynamic reservation. A static reservation stays.
    ///
    /// The result is the kind that the agent listed when it registered with the master. The master adds volumes and
    /// dynamic reservations later.
    #[must_use]
    pub fn as_registered(&self) -> Self {
        let reservation = self.reservation.clone().filter(|reservation| reservation.id.is_none());
        Self { reservation, volume: None, ..self.clone() }
    }

    /// Whether a framework with this role may use resources of this kind.
    #[must_use]
    pub fn usable_by(&self, role: &Role) -> bool {
        self.reservation.as_ref().is_none_or(|reservation| role.is_within(&reservation.role))
    }
}

impl Resource {
    /// Creates an unreserved scalar resource.
    #[must_use]
    pub fn scalar(name: ResourceName, amount: Scalar) -> Self {
        Self { kind: Kind::plain(name), value: Value::Scalar(amount) }
    }
}
