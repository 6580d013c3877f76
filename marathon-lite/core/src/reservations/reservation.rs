//! One reservation, and what the master sets aside for it.

use super::{Presence, Slot, VolumeNote, port_ranges, slots, volume_id};
use crate::{
    app::{PathId, Timestamp},
    instances::Instance,
    run_spec::RunSpec,
};
use proto_types::{
    AgentId, ReservationId, ReservationInfo, Resource, ResourceName, Resources, Role, Scalar, TaskId, VolumeId,
    resources::{Kind, Value},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// A reservation that one instance of an app uses at a time. Its host ports are those of its placeholder.
#[derive(Debug, Clone, PartialEq)]
pub struct Reservation {
    pub id: ReservationId,
    /// The instance for which it was made, which never ran under this name: it says whose it is, and where.
    pub placeholder: Arc<Instance>,
    pub(crate) slots: Vec<Slot>,
    pub(crate) status: Status,
    /// When it got this status.
    pub(crate) since: Timestamp,
    /// How long leaders have seen it unused with a status that expires. No clock is involved.
    pub(crate) kept_for: Duration,
    /// The version that ended its last use. The data that was used last is attached first.
    pub(crate) used_until: Timestamp,
    /// While it is unused, an app with fewer instances than this does not get it without a command.
    pub(crate) min_instances: usize,
    /// Whether its volumes differ in number or order from those of its app's definition.
    pub(crate) is_rearranged: bool,
    /// Whether it may lack the CPUs and the memory of an instance.
    pub(crate) is_reduced: bool,
    /// The ids that its app had before. Renaming the app back takes it along.
    pub earlier_apps: BTreeSet<PathId>,
    /// The release whose program has last started on its volumes.
    pub(crate) last_release: Option<Timestamp>,
    /// The instance that was last launched on its volumes.
    pub(crate) last_instance: Option<TaskId>,
    /// Whether a release that a restore has lost has used its volumes. The restored one then waits for the operator.
    pub(crate) has_later_release: bool,
    /// What the master said last. It is not stored, and neither are the next fields.
    pub(crate) presence: Presence,
    pub(crate) note: Option<VolumeNote>,
    /// Whether a task on a connected agent uses its volumes.
    pub(crate) is_in_use: bool,
    /// The other agents that have volumes of these names, with their hostnames.
    pub(crate) copies: BTreeMap<AgentId, String>,
}

/// How a reservation relates to its app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// An instance uses it, or waits for it.
    Attached,
    /// The app was scaled down.
    Spare,
    /// The app is gone, and gets it back if it returns in time.
    Kept,
    /// Only a command gives it to an app again.
    Detached,
    /// The stored state does not tell whether the app has used it last.
    Found,
    /// It goes with its data as soon as no instance uses it.
    Removing,
}

/// A reservation that the master is to make, or to change.
#[derive(Debug, Clone, PartialEq)]
pub struct Claim {
    pub reservation: Reservation,
    /// What is set aside.
    pub info: ReservationInfo,
}

impl Status {
    pub(super) const ALL: [Self; 6] =
        [Self::Attached, Self::Spare, Self::Kept, Self::Detached, Self::Found, Self::Removing];

    /// Its word in the store and in the API.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Attached => "attached",
            Self::Spare => "spare",
            Self::Kept => "kept",
            Self::Detached => "detached",
            Self::Found => "found",
            Self::Removing => "removing",
        }
    }

    pub(crate) const fn expires(self) -> bool {
        matches!(self, Self::Kept | Self::Detached)
    }

    /// Whether an instance of an existing app can get it without a command.
    pub(crate) const fn is_owned(self) -> bool {
        matches!(self, Self::Attached | Self::Spare)
    }
}

impl Reservation {
    /// The reservation that is made for this instance; none: its id names no reservation.
    #[must_use]
    pub fn new(placeholder: Instance) -> Option<Self> {
        Some(Self {
            id: ReservationId::new(placeholder.id.as_str()).ok()?,
            slots: Vec::new(),
            status: if placeholder.goal_stopped { Status::Removing } else { Status::Attached },
            since: placeholder.staged_at,
            kept_for: Duration::ZERO,
            used_until: Timestamp::default(),
            min_instances: 0,
            is_rearranged: false,
            is_reduced: false,
            earlier_apps: BTreeSet::new(),
            last_release: None,
            last_instance: None,
            has_later_release: false,
            presence: Presence::Reserved,
            note: None,
            is_in_use: false,
            copies: BTreeMap::new(),
            placeholder: Arc::new(placeholder),
        })
    }

    #[must_use]
    pub fn agent(&self) -> &AgentId {
        &self.placeholder.agent
    }

    #[must_use]
    pub fn app(&self) -> &PathId {
        &self.placeholder.app
    }

    pub fn volumes(&self) -> impl Iterator<Item = (VolumeId, &Slot)> {
        let existing = self.slots.iter().enumerate().filter(|(_, slot)| slot.exists());
        existing.filter_map(|(index, slot)| Some((volume_id(&self.id, index)?, slot)))
    }

    /// The name of its first volume, which stands for all of them in messages.
    pub(crate) fn name(&self) -> String {
        self.volumes().next().map_or_else(|| self.id.to_string(), |(name, _)| name.to_string())
    }

    /// Whether the master is known to have made it.
    pub(crate) fn is_made(&self) -> bool {
        self.placeholder.started_at.is_some()
    }

    /// When it was first asked for. An app that needs fewer volumes keeps its oldest ones.
    pub(crate) fn made_at(&self) -> Timestamp {
        self.placeholder.staged_at
    }

    /// The same from when the master has made it.
    pub(crate) fn made(&self, now: Timestamp) -> Self {
        if self.is_made() { self.clone() } else { self.with_placeholder(|one| one.started_at = Some(now)) }
    }

    pub(crate) fn with_placeholder(&self, change: impl FnOnce(&mut Instance)) -> Self {
        let mut changed = self.clone();
        change(Arc::make_mut(&mut changed.placeholder));
        changed
    }

    /// This also restarts the retention time.
    pub(crate) fn with_status(&self, status: Status, now: Timestamp) -> Self {
        let changed = self.with_placeholder(|one| {
            // Earlier releases only read this.
            one.goal_stopped = status == Status::Removing;
            if !status.is_owned() {
                one.host_ports.clear();
            }
        });
        let is_reduced = self.is_reduced || status != Status::Attached;
        let min_instances = if matches!(status, Status::Spare | Status::Kept) { self.min_instances } else { 0 };
        Self { status, since: now, kept_for: Duration::ZERO, min_instances, is_reduced, ..changed }
    }

    pub(crate) fn with_app(&self, app: &PathId) -> Self {
        let mut moved = self.with_placeholder(|one| one.app = app.clone());
        moved.earlier_apps.insert(self.app().clone());
        moved.earlier_apps.remove(app);
        // The releases of another app say nothing about this one's.
        moved.last_release.take_if(|_| app != self.app());
        moved
    }

    /// The same with these ports on the agent. They belong to it like its disk: each instance that uses it has them.
    pub(crate) fn with_ports(&self, ports: &[Option<u16>]) -> Self {
        self.with_placeholder(|one| one.host_ports = ports.iter().copied().flatten().collect())
    }

    /// The same with all volumes that the app or pod needs.
    pub(crate) fn fitted(&self, spec: &RunSpec) -> Self {
        Self { slots: slots::fitted(&self.slots, spec.persistent_volumes()), ..self.clone() }
    }

    /// Whether it was found, and an operator must confirm which volume gets which path.
    pub(crate) fn has_unclear_paths(&self, spec: &RunSpec) -> bool {
        self.status == Status::Found && slots::is_guessed(&self.slots, &spec.persistent_volumes())
    }

    /// Where an instance finds each volume, by its number. Empty: it does not mount that one.
    pub(crate) fn mounts(&self, spec: &RunSpec) -> Vec<String> {
        let wanted = spec.persistent_volumes();
        let is_mounted = |slot: &Slot| slot.exists() && wanted.iter().any(|(path, _)| *path == slot.path);
        let slots = self.fitted(spec).slots.into_iter();
        slots.map(|slot| if is_mounted(&slot) { slot.path } else { String::new() }).collect()
    }

    /// What the master has to set aside for an instance of the app or pod.
    pub(crate) fn claim(&self, spec: &RunSpec, role: &Role) -> Claim {
        let needed = spec.resources();
        let reservation = self.fitted(spec);
        let amounts = [
            (ResourceName::Cpus, needed.cpus),
            (ResourceName::Mem, needed.mem),
            (ResourceName::Disk, needed.disk),
            (ResourceName::Gpus, Scalar::from_units(u64::from(needed.gpus))),
        ];
        let mut info = reservation.reduced(role);
        info.resources.add(&amounts.into_iter().map(|(name, amount)| Resource::scalar(name, amount)).collect());
        Claim { reservation, info }
    }

    /// What the master has to set aside while no instance needs it.
    pub(crate) fn reduced(&self, role: &Role) -> ReservationInfo {
        let mut resources = Resources::default();
        resources.add_resource(Resource {
            kind: Kind::plain(ResourceName::Ports),
            value: Value::Ranges(port_ranges(&self.placeholder.host_ports)),
        });
        let volumes = self.volumes().map(|(name, slot)| (name, slot.size)).collect();
        ReservationInfo { id: self.id.clone(), role: role.clone(), resources, volumes }
    }
}
