//! The reservations of resident apps and pods: resources and persistent volumes that the master keeps for them on an
//! agent.
//!
//! A reservation is stored before the master is asked for it, and stays when its instance ends: the next one uses it. It is
//! given back with its data only when the app is gone, or when somebody kills its instance and wants that.

use crate::{
    app::{AppDefinition, PathId, Timestamp, Volume},
    instances::Instance,
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{
    AgentId, OfferId, ReservationId, ReservationInfo, Resource, ResourceName, Resources, Role, Scalar, VolumeId,
    resources::{Kind, Ranges, Value},
};
use std::sync::Arc;

/// A reservation that one instance of an app uses at a time. Its host ports are those of its placeholder.
#[derive(Debug, Clone, PartialEq)]
pub struct Reservation {
    pub id: ReservationId,
    /// The instance for which it was made, which never ran under this name: it says whose it is, and where.
    pub placeholder: Arc<Instance>,
}

/// A reservation that the master is to make, or to change.
#[derive(Debug, Clone, PartialEq)]
pub struct Claim {
    pub reservation: Reservation,
    /// What is set aside.
    pub info: ReservationInfo,
}

/// All reservations, by app. A clone costs nothing.
#[derive(Debug, Clone, Default)]
pub struct Reservations {
    by_app: OrdMap<PathId, OrdMap<ReservationId, Reservation>>,
    /// The app or pod of each reservation.
    owners: OrdMap<ReservationId, PathId>,
    /// Offers that are kept from others until the master has answered.
    held: OrdMap<ReservationId, Vec<OfferId>>,
}

/// What came of asking the master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReservationOutcome {
    /// The reservation is there, as it was asked for.
    Made,
    /// It is no more: it was given back, or its agent is gone.
    Gone,
    /// Nothing was changed, for now. Why, for people.
    Refused(String),
}

impl Reservation {
    /// The reservation that is made for this instance; none: its id names no reservation.
    #[must_use]
    pub fn new(placeholder: Instance) -> Option<Self> {
        Some(Self { id: ReservationId::new(placeholder.id.as_str()).ok()?, placeholder: Arc::new(placeholder) })
    }

    #[must_use]
    pub fn agent(&self) -> &AgentId {
        &self.placeholder.agent
    }

    /// Whether the master is known to have made it.
    #[must_use]
    pub fn is_made(&self) -> bool {
        self.placeholder.started_at.is_some()
    }

    /// The same from when the master has made it.
    #[must_use]
    pub fn made(&self, now: Timestamp) -> Self {
        Self {
            id: self.id.clone(),
            placeholder: Arc::new(Instance { started_at: Some(now), ..Instance::clone(&self.placeholder) }),
        }
    }

    /// The same once no instance may use it any more.
    #[must_use]
    pub fn given_up(&self) -> Self {
        Self {
            id: self.id.clone(),
            placeholder: Arc::new(Instance { goal_stopped: true, ..Instance::clone(&self.placeholder) }),
        }
    }

    /// Whether it is to be given back as soon as no instance uses it.
    #[must_use]
    pub fn is_given_up(&self) -> bool {
        self.placeholder.goal_stopped
    }

    /// The same with these ports on the agent. They belong to it like its disk: each instance that uses it has them.
    #[must_use]
    pub fn with_ports(&self, ports: &[Option<u16>]) -> Self {
        let host_ports = ports.iter().copied().flatten().collect();
        Self {
            id: self.id.clone(),
            placeholder: Arc::new(Instance { host_ports, ..Instance::clone(&self.placeholder) }),
        }
    }

    /// What the master has to set aside for an instance of the app or pod.
    #[must_use]
    pub fn claim(&self, spec: &RunSpec, role: &Role) -> Claim {
        let needed = spec.resources();
        let amounts = [
            (ResourceName::Cpus, needed.cpus),
            (ResourceName::Mem, needed.mem),
            (ResourceName::Disk, needed.disk),
            (ResourceName::Gpus, Scalar::from_units(u64::from(needed.gpus))),
        ];
        let mut resources: Resources =
            amounts.into_iter().map(|(name, amount)| Resource::scalar(name, amount)).collect();
        resources.add_resource(Resource {
            kind: Kind::plain(ResourceName::Ports),
            value: Value::Ranges(port_ranges(&self.placeholder.host_ports)),
        });
        let volumes = spec.persistent_volumes().into_iter().enumerate();
        let volumes = volumes.filter_map(|(index, (_, size))| Some((volume_id(&self.id, index)?, size))).collect();
        let info = ReservationInfo { id: self.id.clone(), role: role.clone(), resources, volumes };
        Claim { reservation: self.clone(), info }
    }
}

impl Reservations {
    pub fn of_app(&self, app: &PathId) -> impl Iterator<Item = &Reservation> {
        self.by_app.get(app).into_iter().flat_map(OrdMap::values)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Reservation> {
        self.by_app.values().flat_map(OrdMap::values)
    }

    #[must_use]
    pub fn get(&self, id: &ReservationId) -> Option<&Reservation> {
        self.by_app.get(self.owners.get(id)?)?.get(id)
    }

    pub fn put(&mut self, reservation: Reservation) {
        self.owners.insert(reservation.id.clone(), reservation.placeholder.app.clone());
        self.by_app.entry(reservation.placeholder.app.clone()).or_default().insert(reservation.id.clone(), reservation);
    }

    /// Keeps the offers of which a reservation is to be made.
    pub fn hold(&mut self, id: &ReservationId, offers: Vec<OfferId>) {
        self.held.entry(id.clone()).or_default().extend(offers);
    }

    /// The master has answered: the offers that were kept for it.
    pub fn release(&mut self, id: &ReservationId) -> Vec<OfferId> {
        self.held.remove(id).unwrap_or_default()
    }

    pub fn remove(&mut self, reservation: &Reservation) {
        self.owners.remove(&reservation.id);
        if let Some(reservations) = self.by_app.get_mut(&reservation.placeholder.app) {
            reservations.remove(&reservation.id);
            if reservations.is_empty() {
                self.by_app.remove(&reservation.placeholder.app);
            }
        }
    }
}

/// Ports as a resource.
pub(crate) fn port_ranges<'a>(ports: impl IntoIterator<Item = &'a u16>) -> Ranges {
    // No range ends before it starts.
    Ranges::new(ports.into_iter().map(|port| (u64::from(*port), u64::from(*port)))).unwrap_or_default()
}

/// The volumes of an app, in its order: where an instance finds each, and its size.
pub fn persistent(app: &AppDefinition) -> impl Iterator<Item = (&str, Scalar)> {
    app.volumes().iter().filter_map(|volume| match volume {
        Volume::Persistent(volume) => Some((volume.container_path.as_str(), Scalar::from_units(volume.disk.size))),
        Volume::Host(_) | Volume::Secret(_) => None,
    })
}

/// The volume of this number in a reservation.
#[must_use]
pub fn volume_id(reservation: &ReservationId, index: usize) -> Option<VolumeId> {
    VolumeId::new(format!("{reservation}.{index}")).ok()
}
