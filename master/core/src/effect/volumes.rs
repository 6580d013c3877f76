//! The persistent volumes in the view of an agent.

use super::{AgentState, AgentView};
use proto_types::{Principal, ReservationId, VolumeId, VolumeInfo};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Further facts about an agent's volumes. [`AgentView::volumes`] combines them with the agent's reservations and used
/// resources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeDetails {
    pub unreserved: Vec<Arc<VolumeInfo>>,
    pub removing: Vec<VolumeId>,
    /// The description of each volume, taken from the last task that used the volume.
    pub last_uses: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// The borrowed volumes. A task borrows a volume if it mounts a volume that belongs to another task of its task
    /// group.
    pub borrowed: Vec<VolumeId>,
    /// The principal that owns each of the agent's reservations.
    pub reserved_by: BTreeMap<ReservationId, Principal>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeState {
    Reserved,
    /// The volume is on the agent's disk, but not in the registry.
    Unreserved,
    /// The volume's agent is gone.
    Lost,
    /// The agent has not yet confirmed that it has removed the volume's data.
    Removing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeView {
    pub info: VolumeInfo,
    pub state: VolumeState,
    pub in_use: bool,
    pub reserved_by: Option<Principal>,
}

impl AgentView {
    /// Lists the agent's volumes, sorted by id.
    pub fn volumes(&self) -> impl Iterator<Item = VolumeView> + use<> {
        let VolumeDetails { unreserved, removing, last_uses, borrowed, reserved_by } = &self.volume_details;
        let used: BTreeSet<&VolumeId> =
            self.used.iter().filter_map(|resource| resource.kind.volume.as_ref()).chain(borrowed).collect();
        let view = |mut info: VolumeInfo, state| {
            let last_use = last_uses.get(&info.id);
            info.path = last_use.and_then(|used| used.path.clone());
            info.note = last_use.and_then(|used| used.note.clone());
            let reservation = info.reservation.as_ref().filter(|_| state == VolumeState::Reserved);
            let reserved_by = reservation.and_then(|id| reserved_by.get(id)).cloned();
            VolumeView { in_use: used.contains(&info.id), info, state, reserved_by }
        };
        let reserved = self.reservations.iter().flat_map(|info| VolumeInfo::of_reservation(info));
        let mut volumes: Vec<VolumeView> = reserved.map(|info| view(info, VolumeState::Reserved)).collect();
        let state = if self.state == AgentState::Gone { VolumeState::Lost } else { VolumeState::Unreserved };
        volumes.extend(unreserved.iter().map(|info| view(VolumeInfo::clone(info), state)));
        volumes.extend(removing.iter().map(|id| view(VolumeInfo::new(id.clone()), VolumeState::Removing)));
        volumes.sort_by(|left, right| left.info.id.cmp(&right.info.id));
        volumes.into_iter()
    }
}
