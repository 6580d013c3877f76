//! The reservations of resident apps and pods: resources and persistent volumes that the master keeps for them on an
//! agent.
//!
//! A reservation is stored before the master is asked for it, and outlives its instances and its app. Its data is only
//! removed by a command that says so, or when the retention time is over.

mod assign;
mod listed;
pub(crate) mod names;
mod note;
mod reservation;
mod slots;
pub(crate) mod stored;
mod table;

pub use listed::{ListedVolume, Presence, VolumeList};
pub use names::volume_id;
pub use note::VolumeNote;
pub use reservation::{Claim, Reservation, Status};
pub use slots::{Slot, persistent};
pub use table::Reservations;

use proto_types::{resources::Ranges, scheduling::Refusal};

/// What came of asking the master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReservationOutcome {
    /// The reservation is there, as it was asked for.
    Made,
    /// It is no more: it was given back, or its agent is gone.
    Gone,
    /// The master has refused, for the reason in the message.
    Refused(String),
    /// The master has refused for now, and the same request may succeed later.
    Busy(String),
}

impl From<&Refusal> for ReservationOutcome {
    fn from(refusal: &Refusal) -> Self {
        match refusal {
            Refusal::NotFound(_) => Self::Gone,
            _ if refusal.is_temporary() => Self::Busy(refusal.to_string()),
            _ => Self::Refused(refusal.to_string()),
        }
    }
}

/// Ports as a resource.
pub(crate) fn port_ranges<'a>(ports: impl IntoIterator<Item = &'a u16>) -> Ranges {
    // No range ends before it starts.
    Ranges::new(ports.into_iter().map(|port| (u64::from(*port), u64::from(*port)))).unwrap_or_default()
}
