//! The reservations of resident apps and pods: resources and persistent volumes that the master keeps for them on an
//! agent.
//!
//! A home is stored before the master is asked for it, and stays when its instance ends: the next one moves in. It is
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

/// A home of instances of one app, of one at a time. Its ports on the agent are those of its place.
#[derive(Debug, Clone, PartialEq)]
pub struct Home {
    /// The id of its reservation.
    pub id: ReservationId,
    /// The instance for which it was made, which never ran under this name: it says whose it is, and where.
    pub place: Arc<Instance>,
}

/// A home that the master is to make, or to change.
#[derive(Debug, Clone, PartialEq)]
pub struct Claim {
    /// Which.
    pub home: Home,
    /// What is set aside.
    pub reservation: ReservationInfo,
}

/// All homes, by app. A clone costs nothing.
#[derive(Debug, Clone, Default)]
pub struct Homes {
    by_app: OrdMap<PathId, OrdMap<ReservationId, Home>>,
    /// The app or pod of each home.
    owners: OrdMap<ReservationId, PathId>,
    /// Offers that are kept from others until the master has answered.
    held: OrdMap<ReservationId, Vec<OfferId>>,
}

/// What came of asking the master.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Word {
    /// The home is there, as it was asked for.
    Made,
    /// It is no more: it was given back, or its agent is gone.
    Gone,
    /// Nothing was changed, for now. Why, for people.
    Refused(String),
}

impl Home {
    /// The home that is made for this instance; none: its id names no reservation.
    #[must_use]
    pub fn new(place: Instance) -> Option<Self> {
        Some(Self { id: ReservationId::new(place.id.as_str()).ok()?, place: Arc::new(place) })
    }

    /// On which agent.
    #[must_use]
    pub fn agent(&self) -> &AgentId {
        &self.place.agent
    }

    /// Whether the master is known to have made it.
    #[must_use]
    pub fn is_made(&self) -> bool {
        self.place.started_at.is_some()
    }

    /// The same from when the master has made it.
    #[must_use]
    pub fn made(&self, now: Timestamp) -> Self {
        Self {
            id: self.id.clone(),
            place: Arc::new(Instance { started_at: Some(now), ..Instance::clone(&self.place) }),
        }
    }

    /// The same once nobody is to move in any more.
    #[must_use]
    pub fn given_up(&self) -> Self {
        Self { id: self.id.clone(), place: Arc::new(Instance { goal_stopped: true, ..Instance::clone(&self.place) }) }
    }

    /// Whether it is to be given back as soon as nobody lives there.
    #[must_use]
    pub fn is_given_up(&self) -> bool {
        self.place.goal_stopped
    }

    /// The same with these ports on the agent. They belong to it like its disk: each instance that lives there has them.
    #[must_use]
    pub fn with_ports(&self, ports: &[Option<u16>]) -> Self {
        let host_ports = ports.iter().copied().flatten().collect();
        Self { id: self.id.clone(), place: Arc::new(Instance { host_ports, ..Instance::clone(&self.place) }) }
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
            value: Value::Ranges(port_ranges(&self.place.host_ports)),
        });
        let volumes = spec.persistent_volumes().into_iter().enumerate();
        let volumes = volumes.filter_map(|(index, (_, size))| Some((volume_id(&self.id, index)?, size))).collect();
        let reservation = ReservationInfo { id: self.id.clone(), role: role.clone(), resources, volumes };
        Claim { home: self.clone(), reservation }
    }
}

impl Homes {
    /// The homes of an app.
    pub fn of_app(&self, app: &PathId) -> impl Iterator<Item = &Home> {
        self.by_app.get(app).into_iter().flat_map(OrdMap::values)
    }

    /// All of them.
    pub fn iter(&self) -> impl Iterator<Item = &Home> {
        self.by_app.values().flat_map(OrdMap::values)
    }

    /// The home of this id.
    #[must_use]
    pub fn get(&self, id: &ReservationId) -> Option<&Home> {
        self.by_app.get(self.owners.get(id)?)?.get(id)
    }

    /// Takes one in, or changes it.
    pub fn put(&mut self, home: Home) {
        self.owners.insert(home.id.clone(), home.place.app.clone());
        self.by_app.entry(home.place.app.clone()).or_default().insert(home.id.clone(), home);
    }

    /// Keeps the offers of which a home is to be made.
    pub fn hold(&mut self, id: &ReservationId, offers: Vec<OfferId>) {
        self.held.entry(id.clone()).or_default().extend(offers);
    }

    /// The master has answered: the offers that were kept for it.
    pub fn release(&mut self, id: &ReservationId) -> Vec<OfferId> {
        self.held.remove(id).unwrap_or_default()
    }

    /// It is no more.
    pub fn remove(&mut self, home: &Home) {
        self.owners.remove(&home.id);
        if let Some(homes) = self.by_app.get_mut(&home.place.app) {
            homes.remove(&home.id);
            if homes.is_empty() {
                self.by_app.remove(&home.place.app);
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

/// The volume of this number in a home.
#[must_use]
pub fn volume_id(home: &ReservationId, index: usize) -> Option<VolumeId> {
    VolumeId::new(format!("{home}.{index}")).ok()
}
