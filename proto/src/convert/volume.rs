//! Converts the descriptions of persistent volumes, and names their states for people.

use super::{
    Invalid,
    field_path::FieldPath,
    readable,
    resources::{bag, resources_to_wire},
    text::{id, or_empty},
};
use crate::v1;
use proto_types::{Role, Scalar, VolumeInfo};

readable! { v1::VolumeInfo => VolumeInfo: volume_info; }

/// A wrong detail counts as unknown, because a damaged file must not keep an agent from registering.
pub(super) fn volume_info(wire: v1::VolumeInfo, at: &FieldPath<'_>) -> Result<VolumeInfo, Invalid> {
    Ok(VolumeInfo {
        id: id(&wire.id, &at.field("id"))?,
        reservation: wire.reservation_id.parse().ok(),
        role: Role::stored(&wire.role).ok(),
        size: (1..=Scalar::MAX.milli() / 1000).contains(&wire.size_mib).then(|| Scalar::from_units(wire.size_mib)),
        app: Some(wire.app_id).filter(|app| !app.is_empty()),
        path: Some(wire.path).filter(|path| !path.is_empty()),
        note: Some(wire.note).filter(|note| !note.is_empty()),
        owner: wire.owner.parse().ok(),
        framework: wire.framework_id.parse().ok(),
        resources: bag(wire.resources, &at.field("resources")).unwrap_or_default(),
    })
}

impl From<VolumeInfo> for v1::VolumeInfo {
    fn from(info: VolumeInfo) -> Self {
        Self {
            id: info.id.to_string(),
            size_mib: info.size_mib().unwrap_or(0),
            reservation_id: or_empty(info.reservation),
            role: or_empty(info.role),
            app_id: info.app.unwrap_or_default(),
            path: info.path.unwrap_or_default(),
            note: info.note.unwrap_or_default(),
            owner: or_empty(info.owner),
            framework_id: or_empty(info.framework),
            resources: resources_to_wire(&info.resources),
        }
    }
}

impl v1::VolumeRecord {
    /// Whether tasks can have it: it is reserved, and its agent is connected.
    #[must_use]
    pub fn is_available(&self) -> bool {
        self.state() == v1::VolumeState::Reserved && self.agent_state() == v1::AgentState::Connected
    }

    /// Its size for people.
    #[must_use]
    pub fn size_text(&self) -> String {
        match self.size_mib {
            0 => "unknown".to_owned(),
            size => proto_types::wording::bytes(size.saturating_mul(1 << 20)),
        }
    }

    /// Its state in commands and in the console.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        match self.state() {
            v1::VolumeState::Unspecified => "unknown",
            v1::VolumeState::Lost => "lost",
            v1::VolumeState::Removing => "removing",
            _ if self.agent_state() != v1::AgentState::Connected => "unreachable",
            v1::VolumeState::Unreserved => "unreserved",
            v1::VolumeState::Reserved if self.in_use => "in use",
            v1::VolumeState::Reserved => "idle",
        }
    }
}
