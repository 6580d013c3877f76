//! Service ports for services that have none.

use super::{Options, PortKey};
use crate::source::Digest;
use std::collections::{BTreeMap, BTreeSet};

/// Gives each a port: the one it had, else one that follows from its name, else the next free one. None if all are taken.
/// No service gets one of the `named` ports, unless it had that port first.
pub(super) fn assign(wanting: &[PortKey], named: &BTreeSet<u16>, options: &Options) -> BTreeMap<PortKey, Option<u16>> {
    let mut taken = options.reserved_ports.clone();
    taken.extend(options.taken_ports.iter().map(|(port, _)| port));
    let of_others = options.excluded_ports.iter().chain(&options.other_haproxy_ports);
    taken.extend(of_others.filter(|(_, address)| address.overlaps(options.address)).map(|(port, _)| port));
    let mut assigned = BTreeMap::new();
    for key in wanting {
        let before = options.assigned.get(key).filter(|port| options.service_ports.contains(port));
        if let Some(port) = before.filter(|port| taken.insert(**port)) {
            assigned.insert(key.clone(), Some(*port));
        }
    }
    if assigned.len() == wanting.len() {
        return assigned;
    }
    taken.extend(named);
    let mut free: BTreeSet<u16> = options.service_ports.clone().filter(|port| !taken.contains(port)).collect();
    for key in wanting {
        assigned.entry(key.clone()).or_insert_with(|| take_next(&mut free, key, options));
    }
    assigned
}

/// Takes the first free port from the one that follows from the key, wrapping around at the end of the range.
fn take_next(free: &mut BTreeSet<u16>, key: &PortKey, options: &Options) -> Option<u16> {
    let offset = Digest::of(key).number().checked_rem(options.service_ports.len() as u64)?;
    let start = options.service_ports.start() + u16::try_from(offset).ok()?;
    let port = *free.range(start..).next().or(free.first())?;
    free.take(&port)
}
