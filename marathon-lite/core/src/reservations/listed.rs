//! The master's list of volumes, and what a reservation learns from it.

use super::{Reservation, Slot, Status, VolumeNote, names};
use crate::app::{PathId, Timestamp};
use proto_types::{AgentId, Scalar, VolumeId};

/// The volumes of marathon-lite's role and those of an unknown role, except those that agents are removing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VolumeList {
    pub volumes: Vec<ListedVolume>,
    /// Whether the registry was restored or lost, and the master still expects agents.
    pub awaits_agents: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedVolume {
    pub name: VolumeId,
    pub agent: AgentId,
    pub host: String,
    /// In MiB. Zero: unknown.
    pub size: Scalar,
    /// The app or pod that used it last, if the agent knows that.
    pub app: Option<PathId>,
    /// Its [`Slot::path`]. Empty: unknown.
    pub path: String,
    /// What the last instance has left beside its data. None: no instance has used it since 0.6.
    pub note: Option<VolumeNote>,
    /// Whether a task is known to use it.
    pub in_use: bool,
    pub presence: Presence,
}

/// Whether a volume's data can be used. The better one sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    Reserved,
    /// A connected agent has the data, but the master's registry lacks it.
    Unreserved,
    /// Its agent is not connected.
    Unreachable,
    /// An operator has marked its agent as gone.
    Gone,
    /// The master does not list it.
    Missing,
}

impl Presence {
    pub(crate) const fn is_reachable(self) -> bool {
        matches!(self, Self::Reserved | Self::Unreserved)
    }
}

impl Reservation {
    /// The same with what the master says about its volumes on any agent.
    pub(crate) fn as_listed(&self, listed: &[&ListedVolume], now: Timestamp) -> Self {
        let own = || listed.iter().filter(|volume| volume.agent == *self.agent());
        let others = listed.iter().filter(|volume| volume.agent != *self.agent() && volume.presence != Presence::Gone);
        let mut next = if listed.is_empty() { self.clone() } else { self.made(now) };
        next.presence = own().map(|volume| volume.presence).max().unwrap_or(Presence::Missing);
        next.note = own().find_map(|volume| volume.note.clone());
        next.is_in_use = own().any(|volume| volume.in_use && volume.presence.is_reachable());
        next.copies = others.map(|volume| (volume.agent.clone(), volume.host.clone())).collect();
        // The machine has returned under a new id. While the old id may return too, this could be a copy of its disk.
        // A removal only applies to the agent for which it was ordered.
        if next.presence >= Presence::Gone
            && next.status != Status::Removing
            && next.copies.len() == 1
            && let Some(moved) = next.copies.keys().find_map(|agent| next.on_copy(agent))
        {
            return moved.as_listed(listed, now);
        }
        own().for_each(|volume| next.learn(volume));
        next
    }

    /// The note of an instance that was launched after the last one that the store knows.
    pub(crate) fn later_note(&self) -> Option<&VolumeNote> {
        self.note.as_ref().filter(|note| self.last_instance.as_ref() != Some(&note.instance))
    }

    /// The same on another agent, if that one has its volumes too.
    pub(crate) fn on_copy(&self, agent: &AgentId) -> Option<Self> {
        let host = self.copies.get(agent)?;
        let moved = self.with_placeholder(|one| {
            one.agent = agent.clone();
            one.host = host.clone();
            one.host_ports = Vec::new();
        });
        Some(Self { is_reduced: true, presence: Presence::Unreserved, ..moved })
    }

    fn learn(&mut self, volume: &ListedVolume) {
        let Some((_, index)) = names::split(volume.name.as_str()) else { return };
        self.slots.resize(self.slots.len().max(index + 1), Slot::default());
        let Slot { size, path, .. } = &mut self.slots[index];
        if path.is_empty() {
            path.clone_from(&volume.path);
        }
        // A volume of unknown size still needs one, or it could not be reserved.
        *size = if volume.size > Scalar::ZERO { volume.size } else { Scalar::from_units(1).max(*size) };
        if self.placeholder.host != volume.host && !volume.host.is_empty() {
            *self = self.with_placeholder(|one| one.host.clone_from(&volume.host));
        }
    }
}
