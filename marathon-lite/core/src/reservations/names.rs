//! The names of volumes: `<safe path of the app>.<uuid>.<number>`.
//!
//! Several frameworks can share a role, and a framework that lost its state gets a new id. So the UUID has version 8,
//! and ends with a hash of the framework's name. Releases before 0.4 used version 4.

use proto_types::{ReservationId, TaskId, VolumeId};

const VERSION_FROM_END: usize = 22;
const HASH_DIGITS: usize = 8;

/// An agent has no more volumes than this.
const NUMBERS: usize = 1000;

/// The volume of this number in a reservation.
#[must_use]
pub fn volume_id(reservation: &ReservationId, index: usize) -> Option<VolumeId> {
    VolumeId::new(format!("{reservation}.{index}")).ok()
}

/// The reservation and the number in a volume's name.
pub(crate) fn split(name: &str) -> Option<(ReservationId, usize)> {
    let (reservation, number) = name.rsplit_once('.')?;
    let index = number.parse().ok().filter(|index: &usize| *index < NUMBERS && index.to_string() == number)?;
    Some((ReservationId::new(reservation).ok()?, index))
}

/// Turns the id of a new instance into that of a reservation of this framework.
pub(crate) fn marked(id: &TaskId, framework: &str) -> Option<TaskId> {
    let (start, rest) = id.as_str().split_at_checked(id.as_str().len().checked_sub(VERSION_FROM_END)?)?;
    TaskId::new(format!("{start}8{}{}", rest.get(1..VERSION_FROM_END - HASH_DIGITS)?, hash(framework))).ok()
}

/// Whether the framework of this name made a reservation. None: its id does not tell.
pub(crate) fn is_made_by(id: &ReservationId, framework: &str) -> Option<bool> {
    (id.as_str().bytes().nth_back(VERSION_FROM_END - 1)? == b'8').then(|| id.as_str().ends_with(&hash(framework)))
}

/// FNV-1a. It is part of stored names, so it must never change.
fn hash(text: &str) -> String {
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    format!("{:08x}", text.bytes().fold(0x811c_9dc5, step))
}
