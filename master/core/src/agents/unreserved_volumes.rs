//! Handles persistent volumes that have data but no reservation.
//!
//! Agents report their volumes when they register. The registry may lack some of those volumes after it was restored
//! from a backup. It lacks all volumes of an agent that has a new id. The data of such a volume stays until a
//! reservation names the same volume id, or until an operator removes the volume.

use crate::{
    LogIndex, Master,
    agents::{Agent, Reserved},
    effect::AgentState,
};
use proto_types::{
    AgentId, FrameworkId, Principal, ReservationId, ReservationInfo, Resources, VolumeId, VolumeInfo, registry::Fact,
    scheduling::Refusal,
};
use std::{collections::BTreeMap, sync::Arc};

impl Agent {
    /// Ends the reservations of an agent that is gone, and moves the volumes of those reservations to `unreserved`.
    pub(super) fn lose_volumes(&mut self) {
        let reservations = std::mem::take(&mut self.reservations);
        let volumes = reservations.values().flat_map(|reserved| {
            let owner = Some(reserved.by.clone()).filter(Principal::is_verified);
            let describe =
                move |info| VolumeInfo { owner: owner.clone(), framework: reserved.framework.clone(), ..info };
            VolumeInfo::of_reservation(&reserved.info).map(describe)
        });
        self.unreserved = volumes.map(|info| (info.id.clone(), Arc::new(info))).collect();
        self.discarded.clear();
    }

    /// Rebuilds the reservations that a gone agent had, from the list of its volumes. This reverses
    /// [`Agent::lose_volumes`].
    pub(crate) fn lost_reservations(&self) -> Vec<Reserved> {
        let mut reservations = BTreeMap::new();
        for volume in self.unreserved.values() {
            let (Some(id), Some(role), Some(size)) = (&volume.reservation, &volume.role, volume.size) else { continue };
            let (reservation, ..) = reservations.entry(id).or_insert_with(|| {
                let resources = Resources::default();
                let volumes = BTreeMap::new();
                let owner = volume.owner.clone().unwrap_or_else(Principal::anonymous);
                (
                    ReservationInfo { id: id.clone(), role: role.clone(), resources, volumes },
                    owner,
                    volume.framework.clone(),
                )
            });
            reservation.volumes.insert(volume.id.clone(), size);
        }
        reservations
            .into_values()
            .map(|(info, by, framework)| Reserved { info: Arc::new(info), by, by_scheduler: None, framework })
            .collect()
    }

    pub(super) fn uses_volume(&self, volume: &VolumeId) -> bool {
        let owned = self.used.iter().filter_map(|resource| resource.kind.volume.as_ref());
        owned.chain(self.borrowed.ids()).any(|used| used == volume)
    }
}

impl Master {
    /// Compares the volumes on an agent's disk with the registry.
    pub(super) fn record_reported_volumes(&mut self, id: &AgentId, reported: Vec<VolumeInfo>) {
        let Some(agent) = self.agents.change(id) else {
            debug_assert!(false, "an agent is admitted before its volumes are recorded");
            return;
        };
        agent.unreserved = reported.into_iter().map(|info| (info.id.clone(), Arc::new(info))).collect();
        agent.volume_uses = agent.unreserved.clone();
        for known in
            agent.reservations.values().flat_map(|reserved| reserved.info.volumes.keys()).chain(&agent.discarded)
        {
            agent.unreserved.remove(known);
        }
    }

    /// Handles a machine that registers under a new agent id and still has its volumes. Each such volume is no longer
    /// lost, so this removes the volume from the gone agent that had it.
    pub(super) fn find_lost_volumes(&mut self, id: &AgentId, principal: &Principal) {
        let Some(agent) = self.agents.get(id).filter(|agent| !agent.unreserved.is_empty()) else { return };
        let gone = self.agents.gone.iter().rev().filter_map(|(_, id)| Some((id, self.agents.get(id)?)));
        let gone: Vec<(&AgentId, &Agent)> = gone.filter(|(_, former)| !former.unreserved.is_empty()).collect();
        let mut found = Vec::new();
        for volume in agent.unreserved.keys() {
            let mut owners: Vec<_> = gone.iter().filter(|(_, former)| former.unreserved.contains_key(volume)).collect();
            // Two agents can have volumes with the same id, so several gone agents may match. The hostname then
            // decides. If only one agent matches, ignore the hostname, because a machine may return with a new
            // hostname.
            if owners.len() > 1 {
                owners.retain(|(_, former)| former.info.hostname == agent.info.hostname);
            }
            found.extend(owners.first().map(|(former, _)| (AgentId::clone(former), volume.clone())));
        }
        for (former, volume) in found {
            self.forget_lost_volume(principal, &former, &volume);
        }
    }

    /// If the agent is gone, this removes the reservation's volumes from the agent's list of lost volumes.
    pub(super) fn forget_lost_reservation(
        &mut self,
        framework: Option<&FrameworkId>,
        principal: &Principal,
        id: &AgentId,
        reservation: &ReservationId,
    ) {
        let Some(agent) = self.agents.get(id).filter(|agent| agent.state == AgentState::Gone) else { return };
        let is_selected = |lost: &Reserved| {
            lost.info.id == *reservation
                && self.may_reserve_for(framework, &lost.info.role)
                && !self.is_closed_reservation(framework, lost)
                && self.check_owner(framework, lost, "reservation_id").is_ok()
        };
        let Some(lost) = agent.lost_reservations().into_iter().find(is_selected) else { return };
        for volume in lost.info.volumes.keys() {
            self.forget_lost_volume(principal, id, volume);
        }
    }

    pub(super) fn forget_lost_volume(
        &mut self,
        principal: &Principal,
        id: &AgentId,
        volume: &VolumeId,
    ) -> Option<LogIndex> {
        let agent = self.agents.change(id)?;
        if agent.unreserved.remove(volume).is_some() {
            let fact = Fact::AgentVolumesWiped { agent: id.clone(), volumes: vec![volume.clone()] };
            agent.written = Some(self.out.append(principal, fact));
        }
        agent.written
    }

    pub(super) fn discard_unreserved_volume(
        &mut self,
        principal: &Principal,
        id: &AgentId,
        volume: &VolumeId,
    ) -> Option<LogIndex> {
        let agent = self.agents.change(id)?;
        if agent.unreserved.remove(volume).is_none() {
            return agent.written;
        }
        agent.discarded.insert(volume.clone());
        let fact = Fact::AgentVolumesDiscarded { agent: id.clone(), volumes: vec![volume.clone()] };
        let written = self.out.append(principal, fact);
        agent.written = Some(written);
        self.wipe_volumes(id);
        Some(written)
    }

    /// Checks that the caller may reserve the volumes in `info` that already have data on the agent, but no
    /// reservation. The new reservation would give the caller access to that data.
    pub(super) fn check_unreserved_volumes(
        &self,
        framework: Option<&FrameworkId>,
        agent: &Agent,
        info: &ReservationInfo,
    ) -> Result<(), Refusal> {
        for (index, id) in info.volumes.keys().enumerate() {
            let Some(volume) = agent.unreserved.get(id) else { continue };
            if volume.role.as_ref().is_some_and(|role| !self.may_reserve_for(framework, role)) {
                let message = format!("the agent has a volume {id} with data of another role; use another id");
                return Err(Refusal::Invalid { field: format!("reservation.volumes[{index}].id"), message });
            }
            if self.is_closed_unreserved_volume(framework, volume) {
                let message = format!(
                    "the agent has a volume {id} with data that may be an app's; use another id, or ask an operator to \
                     reserve it for a role that no service has"
                );
                return Err(Refusal::Invalid { field: format!("reservation.volumes[{index}].id"), message });
            }
            if let Some(owner) = volume.owner.as_ref().filter(|owner| self.is_another_users(framework, owner)) {
                let message = format!("the agent has a volume {id} with data of {owner}; use another id");
                return Err(Refusal::Invalid { field: format!("reservation.volumes[{index}].id"), message });
            }
            if let Some(keeper) = self.named_keeper(volume, framework) {
                let message =
                    format!("the agent has a volume {id} with data of the framework {keeper}; use another id");
                return Err(Refusal::Invalid { field: format!("reservation.volumes[{index}].id"), message });
            }
            // A running task holds the volume under the old reservation and role. Under another reservation or role,
            // the master would take the volume for a different resource, which is free. A second task could then get
            // it.
            let is_same = volume.reservation.as_ref() == Some(&info.id) && volume.role.as_ref() == Some(&info.role);
            if !is_same && agent.uses_volume(id) {
                let message = format!("a task uses volume {id} with another reservation or role; stop it first");
                return Err(Refusal::Conflict(message));
            }
        }
        Ok(())
    }

    /// Returns the name of the named framework that the volume belongs to, if that framework is not the caller `other`.
    /// Returns `None` if the caller is an operator, for whom `other` is `None`.
    fn named_keeper(&self, volume: &VolumeInfo, other: Option<&FrameworkId>) -> Option<&str> {
        let other = other?;
        let id = volume.framework.as_ref().filter(|id| *id != other)?;
        let keeper = self.frameworks.get(id).filter(|keeper| keeper.named.is_some())?;
        Some(&keeper.info.name)
    }

    /// Cancels each removal of a volume that the volume's agent has not confirmed yet.
    ///
    /// A registry that was restored from a backup may list removals that were carried out long ago. A newer volume may
    /// have the same id by now, and a repeated removal would destroy its data.
    pub(crate) fn cancel_volume_removals(&mut self) {
        let pending = self.agents.iter().filter(|(_, agent)| !agent.discarded.is_empty());
        for id in pending.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            if let Some(agent) = self.agents.change(&id) {
                agent.discarded.clear();
            }
        }
    }
}
