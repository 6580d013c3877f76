//! Fits tasks into offers.

use proto_types::{
    Offer, ResourceName, Resources,
    resources::{Kind, Ranges, Resource, Value},
};

/// The resources of an offer that the offer's role may use. These are the unreserved resources and the resources that
/// are reserved for that role.
#[must_use]
pub fn usable(offer: &Offer) -> Resources {
    offer.resources.usable_by(&offer.role)
}

/// Tracks how much is left of an agent's offers while you assign tasks to these offers.
#[derive(Debug, Clone, Default)]
pub struct Packing {
    left: Resources,
}

impl Packing {
    /// Starts with all usable resources of the offer.
    #[must_use]
    pub fn new(offer: &Offer) -> Self {
        Self { left: usable(offer) }
    }

    /// Adds another offer of the same agent.
    pub fn add(&mut self, offer: &Offer) {
        self.left.add(&usable(offer));
    }

    /// Takes the resources that a task needs out of the remaining resources, and returns the taken resources. Reserved
    /// resources are used if the unreserved resources are not enough. If too little remains, this takes nothing and
    /// returns `None`.
    pub fn take(&mut self, needed: &Resources) -> Option<Resources> {
        if self.left.subtract(needed).is_ok() {
            return Some(needed.clone());
        }
        let mut left = self.left.clone();
        let mut taken = Resources::default();
        let (exact, plain): (Vec<_>, Vec<_>) = needed.iter().partition(|resource| needs_exact_match(&resource.kind));
        for resource in exact.into_iter().chain(plain) {
            take_from_reservations(&mut left, &mut taken, resource)?;
        }
        self.left = left;
        Some(taken)
    }

    /// Takes one port, whether it is reserved or not. Returns the port's number, and the port as a resource that you
    /// must add to the task.
    pub fn take_port(&mut self) -> Option<(u16, Resources)> {
        let port = self.left.ports().numbers().next()?;
        let resource = Resource { kind: Kind::plain(ResourceName::Ports), value: Value::Ranges(Ranges::single(port)) };
        let taken = self.take(&Resources::from_iter([resource]))?;
        Some((u16::try_from(port).ok()?, taken))
    }

    /// The remaining resources.
    #[must_use]
    pub fn left(&self) -> &Resources {
        &self.left
    }
}

/// Whether a task that asks for this kind of resource must get exactly this kind.
///
/// That is the case if the task asks for a specific persistent volume, or for a reservation with a specific id. Any
/// other request can be met from reserved or unreserved resources of the same name.
fn needs_exact_match(kind: &Kind) -> bool {
    kind.volume.is_some() || kind.reservation.as_ref().is_some_and(|reservation| reservation.id.is_some())
}

/// Moves the needed amount from `left` to `taken`, using any suitable reserved or unreserved resources. Returns `None`
/// if `left` has too little.
fn take_from_reservations(left: &mut Resources, taken: &mut Resources, needed: &Resource) -> Option<()> {
    let mut missing = needed.value.clone();
    let is_usable = |kind: &Kind| match needs_exact_match(&needed.kind) {
        true => *kind == needed.kind,
        false => kind.name == needed.kind.name && !kind.revocable && kind.volume.is_none(),
    };
    let candidates: Vec<Resource> = left.iter().filter(|resource| is_usable(&resource.kind)).cloned().collect();
    for candidate in candidates {
        let part = match (&candidate.value, &mut missing) {
            (Value::Scalar(available), Value::Scalar(wanted)) => {
                let part = (*available).min(*wanted);
                *wanted = wanted.saturating_sub(part);
                Value::Scalar(part)
            }
            (Value::Ranges(available), Value::Ranges(wanted)) => {
                let rest = wanted.difference(available);
                let part = wanted.difference(&rest);
                *wanted = rest;
                Value::Ranges(part)
            }
            _ => continue,
        };
        let part = Resources::from_iter([Resource { kind: candidate.kind, value: part }]);
        left.subtract(&part).ok()?;
        taken.add(&part);
        if missing.is_empty() {
            return Some(());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{AgentId, AgentInfo, FrameworkId, OfferId, Role};
    use std::sync::Arc;

    fn offer(resources: &str) -> Offer {
        Offer {
            id: OfferId::new("o").unwrap(),
            framework: FrameworkId::new("f").unwrap(),
            role: Role::new("a").unwrap(),
            agent: AgentId::new("s").unwrap(),
            agent_info: Arc::new(AgentInfo::default()),
            resources: resources.parse().unwrap(),
            unavailability: None,
        }
    }

    #[test]
    fn tasks_are_taken_until_the_offer_is_full() {
        let mut packing = Packing::new(&offer("cpus:1;mem:100"));
        let task = "cpus:0.3;mem:10".parse().unwrap();
        assert_eq!(std::iter::from_fn(|| packing.take(&task)).count(), 3);
        assert_eq!(packing.left().to_string(), "cpus:0.1;mem:70");
    }

    #[test]
    fn reservations_of_the_role_are_used_and_those_of_others_are_not() {
        let mut packing = Packing::new(&offer("cpus:1;cpus(a):1;cpus(b):8"));
        let taken = packing.take(&"cpus:1.5".parse().unwrap()).unwrap();
        assert_eq!(taken.quantities().to_string(), "cpus:1.5");
        assert!(packing.take(&"cpus:1".parse().unwrap()).is_none());
    }

    #[test]
    fn plain_disk_does_not_stand_in_for_a_volume() {
        let reservation = proto_types::ReservationInfo {
            id: "r".parse().unwrap(),
            role: Role::new("a").unwrap(),
            resources: Resources::default(),
            volumes: [("v".parse().unwrap(), proto_types::Scalar::from_units(10))].into(),
        };
        let mut needed = reservation.makes();
        let mut offer = offer("cpus(a):1;disk:100");
        needed.add(&"cpus:1".parse().unwrap());
        assert_eq!(Packing::new(&offer).take(&needed), None);
        offer.resources.add(&reservation.makes());
        assert!(Packing::new(&offer).take(&needed).unwrap().contains(&reservation.makes()));
    }

    #[test]
    fn ports_are_taken_one_by_one() {
        let mut packing = Packing::new(&offer("ports:[7-8]"));
        let ports: Vec<String> =
            std::iter::from_fn(|| packing.take_port()).map(|(port, taken)| format!("{port} {taken}")).collect();
        assert_eq!(ports, ["7 ports:[7-7]", "8 ports:[8-8]"]);
    }
}
