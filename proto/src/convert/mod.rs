//! From the wire to the vocabulary, with validation, and back.
//!
//! Reading (`TryFrom` a wire type) checks all that the protos promise, fills in the defaults they document and names
//! the field that is wrong. Writing (`From` a domain type) cannot fail. Values are taken by value where they can be
//! moved; what the domain shares behind an `Arc` is written from a reference.

mod agent;
mod capabilities;
pub mod executor_messages;
mod field_path;
pub mod files;
mod framework;
pub mod link;
mod offer;
mod problem;
pub mod registration;
mod resources;
pub mod scheduling;
pub mod status;
pub mod storage;
mod task;
mod text;
pub mod usage;
mod volume;

/// Checks that a request stays so small that what it changes can be stored whole.
///
/// # Errors
/// It has more than [`DESCRIPTION_BYTES_MAX`] bytes.
pub fn check_request(request: &impl prost::Message, field: &'static str) -> Result<(), Invalid> {
    text::check_size(request, DESCRIPTION_BYTES_MAX, &field_path::FieldPath::root().field(field))
}

/// Reads the demand in a field of a request.
///
/// # Errors
/// It is invalid.
pub fn demand_from_wire(wire: crate::v1::Demand, field: &'static str) -> Result<proto_types::demand::Demand, Invalid> {
    offer::demand::demand(wire, &field_path::FieldPath::root().field(field))
}

pub use agent::{
    condition::{conditions_from_wire, conditions_to_wire},
    drain::unavailability_from_wire,
    reservation::reservation_from_wire,
};
pub use field_path::Invalid;
pub use resources::{
    limits_from_wire, limits_to_wire, quantities_from_wire, quantities_to_wire, resources_from_wire, resources_to_wire,
};

/// The most bytes that a message between a scheduler and an executor may have, and, encoded, one task, one executor and
/// one executor's report: with it, each of them fits into the 1 MiB of a message.
pub const MESSAGE_BYTES_MAX: usize = 512 * 1024;

/// The most bytes that the description of an agent or a framework may have, encoded. It is stored whole.
pub const DESCRIPTION_BYTES_MAX: usize = 256 * 1024;

/// Makes a read function, which knows where in a message it is, the `TryFrom` of a whole message.
macro_rules! readable {
    ($($wire:ty => $domain:ty: $read:path;)*) => {
        $(impl TryFrom<$wire> for $domain {
            type Error = $crate::convert::Invalid;

            fn try_from(wire: $wire) -> Result<Self, $crate::convert::Invalid> {
                $read(wire, &$crate::convert::field_path::FieldPath::root())
            }
        })*
    };
}
use readable;
