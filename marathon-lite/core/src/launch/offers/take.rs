//! Takes the resources of one task out of an offer or a reservation.

use super::offered_resources::is_usable;
use crate::{app::AppResources, launch::matching::needs::Accepted, reservations::port_ranges};
use proto_types::{
    Resource, ResourceName, Resources, Scalar,
    resources::{Quantities, Ranges, Value},
};

/// Takes a container's part out of a reservation. The first container also gets all volumes, which its whole group may
/// mount.
pub(crate) fn take_of_reservation(
    reservation: &mut Resources,
    amounts: &AppResources,
    ports: &[u16],
) -> Option<Resources> {
    let mut taken = take(reservation, amounts, ports, Accepted { shared: false, reserved: true })?;
    let volumes: Resources = reservation.iter().filter(|resource| resource.kind.volume.is_some()).cloned().collect();
    reservation.subtract(&volumes).ok()?;
    taken.add(&volumes);
    Some(taken)
}

/// Takes amounts and ports out of `left`, reserved ones first. Takes nothing if any of them is missing.
pub(crate) fn take(
    left: &mut Resources,
    amounts: &AppResources,
    ports: &[u16],
    accepted: Accepted,
) -> Option<Resources> {
    let mut taken = Resources::default();
    for (name, amount) in [
        (ResourceName::Cpus, amounts.cpus),
        (ResourceName::Mem, amounts.mem),
        (ResourceName::Disk, amounts.disk),
        (ResourceName::Gpus, Scalar::from_units(u64::from(amounts.gpus))),
    ] {
        take_scalar(left, &name, amount, accepted, &mut taken)?;
    }
    take_ports(left, port_ranges(ports), accepted, &mut taken)?;
    left.subtract(&taken).ok()?;
    Some(taken)
}

/// Takes as much of these amounts out of `left` as it has, reserved resources first.
pub(crate) fn take_up_to(left: &mut Resources, amounts: &Quantities) -> Resources {
    let mut taken = Resources::default();
    for (name, amount) in amounts.iter() {
        take_scalar(left, name, *amount, Accepted { shared: true, reserved: true }, &mut taken);
    }
    left.saturating_subtract(&taken);
    taken
}

fn take_scalar(
    left: &Resources,
    name: &ResourceName,
    needed: Scalar,
    accepted: Accepted,
    taken: &mut Resources,
) -> Option<()> {
    let mut missing = needed;
    for resource in admitted(left, name, accepted) {
        let Value::Scalar(free) = resource.value else { continue };
        let part = free.min(missing);
        missing = missing.saturating_sub(part);
        taken.add_resource(Resource { kind: resource.kind.clone(), value: Value::Scalar(part) });
    }
    (missing == Scalar::ZERO).then_some(())
}

fn take_ports(left: &Resources, needed: Ranges, accepted: Accepted, taken: &mut Resources) -> Option<()> {
    let mut missing = needed;
    for resource in admitted(left, &ResourceName::Ports, accepted) {
        let Value::Ranges(free) = &resource.value else { continue };
        let elsewhere = missing.difference(free);
        let part = missing.difference(&elsewhere);
        taken.add_resource(Resource { kind: resource.kind.clone(), value: Value::Ranges(part) });
        missing = elsewhere;
    }
    missing.is_empty().then_some(())
}

/// What of a resource may be used, the reserved part first.
fn admitted<'a>(left: &'a Resources, name: &'a ResourceName, accepted: Accepted) -> impl Iterator<Item = &'a Resource> {
    [true, false].into_iter().filter(move |reserved| accepted.admits(*reserved)).flat_map(move |reserved| {
        let mine = move |resource: &&Resource| {
            resource.kind.name == *name && resource.kind.reservation.is_some() == reserved && is_usable(resource)
        };
        left.iter().filter(mine)
    })
}
