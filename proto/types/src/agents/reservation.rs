//! Dynamic reservations. Each reservation sets resources of one agent aside for a role, and may include persistent
//! volumes.

use crate::{
    ReservationId, Resource, ResourceName, Resources, Role, Scalar, VolumeId,
    resources::{Kind, Reservation, Value},
};
use std::collections::BTreeMap;

/// The description of a reservation.
///
/// Unlike in Mesos, a reservation has an id. A request to reserve resources replaces any reservation with the same id.
/// It is therefore safe to repeat a request, because the resources are not reserved twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReservationInfo {
    /// The reservation's id, unique on its agent.
    pub id: ReservationId,
    /// The role that may use the resources. Its subroles may use the resources too.
    pub role: Role,
    /// The reserved resources, not counting the volumes.
    pub resources: Resources,
    /// The reservation's persistent volumes, with the size of each in MiB. A volume is a directory that outlives tasks.
    pub volumes: BTreeMap<VolumeId, Scalar>,
}

impl ReservationInfo {
    /// The unreserved resources that the reservation takes from its agent, including the disk for its volumes.
    #[must_use]
    pub fn needs(&self) -> Resources {
        self.makes().as_registered()
    }

    /// The reserved resources and volumes that the reservation provides.
    #[must_use]
    pub fn makes(&self) -> Resources {
        self.volumes().chain(self.plain()).collect()
    }

    /// Returns `all`, an agent's total resources, with the reserved parts marked as reserved.
    ///
    /// The agent may have fewer resources now than when the reservations were made. The reservations therefore take
    /// their resources in order, and each one gets at most what the earlier ones have left.
    pub fn apply<'a>(all: &Resources, reservations: impl IntoIterator<Item = &'a Self>) -> Resources {
        let mut plain = all.clone();
        let mut made = Vec::new();
        for resource in
            reservations.into_iter().flat_map(|reservation| reservation.volumes().chain(reservation.plain()))
        {
            let wanted = Resource { kind: resource.kind.as_registered(), value: resource.value };
            made.extend(plain.take(&wanted).map(|taken| Resource { kind: resource.kind, value: taken.value }));
        }
        made.extend(plain.iter().cloned());
        // Sorting first is faster, because each resource is then added at the end of the list.
        made.sort_unstable();
        made.into_iter().collect()
    }

    fn volumes(&self) -> impl Iterator<Item = Resource> {
        self.volumes.iter().map(|(id, size)| {
            let kind = Kind { volume: Some(id.clone()), ..self.kind(ResourceName::Disk) };
            Resource { kind, value: Value::Scalar(*size) }
        })
    }

    fn plain(&self) -> impl Iterator<Item = Resource> {
        let reserved = |resource: &Resource| Resource {
            kind: self.kind(resource.kind.name.clone()),
            value: resource.value.clone(),
        };
        self.resources.iter().map(reserved)
    }

    fn kind(&self, name: ResourceName) -> Kind {
        let reservation = Reservation { role: self.role.clone(), id: Some(self.id.clone()) };
        Kind { reservation: Some(Box::new(reservation)), ..Kind::plain(name) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(resources: &str, volumes: &[(&str, u64)]) -> ReservationInfo {
        ReservationInfo {
            id: "r".parse().unwrap(),
            role: Role::new("a").unwrap(),
            resources: resources.parse().unwrap(),
            volumes: volumes.iter().map(|(id, size)| (id.parse().unwrap(), Scalar::from_units(*size))).collect(),
        }
    }

    #[test]
    fn a_reservation_is_taken_from_the_unreserved_resources() {
        let reservation = info("cpus:2;disk:10;ports:[5-6]", &[("v", 100)]);
        let before: Resources = "cpus:4;cpus(b):1;disk:500;ports:[1-9]".parse().unwrap();
        let total = ReservationInfo::apply(&before, [&reservation]);
        assert_eq!(
            total.to_string(),
            "cpus:2;cpus(a, r):2;cpus(b):1;disk:390;disk(a, r):10;disk(a, r)[v]:100;ports:[1-4,7-9];ports(a, r):[5-6]"
        );
        assert!(total.contains(&reservation.makes()) && before.contains(&reservation.needs()));
        assert_eq!(total.as_registered(), before);
    }

    #[test]
    fn an_agent_that_has_shrunk_loses_no_volume_while_there_is_disk() {
        let all: Resources = "cpus:1;disk:90".parse().unwrap();
        let total = ReservationInfo::apply(&all, [&info("cpus:2;disk:10", &[("v", 60), ("w", 50)])]);
        assert_eq!(total.to_string(), "cpus(a, r):1;disk(a, r)[v]:60;disk(a, r)[w]:30");
    }
}
