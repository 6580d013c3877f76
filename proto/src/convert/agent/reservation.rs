//! Converts dynamic reservations.

use crate::{
    convert::{
        DESCRIPTION_BYTES_MAX, Invalid,
        field_path::{FieldPath, required},
        readable,
        resources::{bag, resources_to_wire},
        text::{check_size, id, role},
    },
    v1,
};
use proto_types::{ReservationInfo, Scalar, VolumeId, resources::Kind};
use std::collections::BTreeMap;

readable! { v1::ReservationInfo => ReservationInfo: reservation; }

/// Reads a reservation that must be there; `field` is what to call it in an error.
///
/// # Errors
/// The field that is wrong.
pub fn reservation_from_wire(
    wire: Option<v1::ReservationInfo>,
    field: &'static str,
) -> Result<ReservationInfo, Invalid> {
    reservation_info(wire, &FieldPath::root().field(field))
}

/// A reservation that must be there.
pub(crate) fn reservation_info(
    wire: Option<v1::ReservationInfo>,
    at: &FieldPath<'_>,
) -> Result<ReservationInfo, Invalid> {
    reservation(required(wire, at)?, at)
}

fn reservation(wire: v1::ReservationInfo, at: &FieldPath<'_>) -> Result<ReservationInfo, Invalid> {
    // It is stored whole.
    check_size(&wire, DESCRIPTION_BYTES_MAX, at)?;
    let info = ReservationInfo {
        id: id(&wire.id, &at.field("id"))?,
        role: role(&wire.role, &at.field("role"))?,
        resources: bag(wire.resources, &at.field("resources"))?,
        volumes: volumes(wire.volumes, &at.field("volumes"))?,
    };
    if info.role.is_any() {
        return Err(at.field("role").invalid("\"*\" means unreserved; name the role that the resources are for"));
    }
    if let Some(index) = info.resources.iter().position(|one| one.kind != Kind::plain(one.kind.name.clone())) {
        let message = "must be plain resources: not reserved, not a volume and not revocable";
        return Err(at.field("resources").index(index).invalid(message));
    }
    if info.resources.is_empty() && info.volumes.is_empty() {
        return Err(at.field("resources").invalid("must not be empty; to end the reservation, release it"));
    }
    if let Some(name) = info.needs().beyond_max() {
        return Err(at.invalid(format_args!("{name} adds up to more than {}", Scalar::MAX)));
    }
    Ok(info)
}

fn volumes(wire: Vec<v1::PersistentVolume>, at: &FieldPath<'_>) -> Result<BTreeMap<VolumeId, Scalar>, Invalid> {
    let mut volumes = BTreeMap::new();
    for (index, volume) in wire.into_iter().enumerate() {
        let at = at.index(index);
        let most = Scalar::MAX.milli() / 1000;
        if volume.size_mib == 0 || volume.size_mib > most {
            return Err(at.field("size_mib").invalid(format_args!("must be from 1 to {most}")));
        }
        let id = id(&volume.id, &at.field("id"))?;
        if volumes.insert(id, Scalar::from_units(volume.size_mib)).is_some() {
            return Err(at.field("id").invalid(format_args!("volume {} appears twice", volume.id)));
        }
    }
    Ok(volumes)
}

impl From<&ReservationInfo> for v1::ReservationInfo {
    fn from(info: &ReservationInfo) -> Self {
        let volume = |(id, size): (&VolumeId, &Scalar)| v1::PersistentVolume {
            id: id.to_string(),
            size_mib: size.milli() / 1000,
        };
        Self {
            id: info.id.to_string(),
            role: info.role.to_string(),
            resources: resources_to_wire(&info.resources),
            volumes: info.volumes.iter().map(volume).collect(),
        }
    }
}
