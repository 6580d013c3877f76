//! Handles dynamic reservations and persistent volumes, which operators and frameworks make.
//!
//! The registry stores each reservation. So a reservation lasts while its agent is disconnected, and every leader knows
//! it. When a volume is destroyed, the master asks the agent to remove the data. The master repeats that request until
//! the agent confirms the removal.

use crate::{
    LogIndex, Master,
    agents::{Agent, Reserved, maintenance::PILOT_ENDS, unused, volume_access::BELONGS_TO_SERVICE},
    effect::AgentState,
};
use proto_types::{
    AgentId, FrameworkId, OfferId, Principal, ReservationId, ReservationInfo, Resources, Role, VolumeId, link::ToAgent,
    registry::Fact, resources::Quantities, scheduling::Refusal,
};
use std::{collections::BTreeSet, sync::Arc};

/// The maximum number of reservations on one agent. The registry and the agent's view hold all of them.
const RESERVATIONS_MAX: usize = 1000;

/// The maximum number of wiped volumes in one log entry. This keeps an entry far below the log's size limit.
const WIPED_MAX: usize = 1000;

/// The maximum number of volumes on one agent. This many volume ids fit into one message, even if the ids are long.
const VOLUMES_MAX: usize = 1000;

impl Master {
    /// Reserves resources of an agent. If the agent already has a reservation with the id `info.id`, the new
    /// reservation replaces it. A framework may reserve free resources, and resources that are in its own offers. If
    /// the caller is an operator, the master rescinds any offer that conflicts.
    pub(crate) fn reserve(
        &mut self,
        framework: Option<&FrameworkId>,
        principal: &Principal,
        agent_id: &AgentId,
        mut info: ReservationInfo,
    ) -> Result<Option<LogIndex>, Refusal> {
        self.check_framework_has_role(framework, &info.role, "reservation.role")?;
        if let Some(message) = info.resources.mistaken() {
            return Err(Refusal::Invalid { field: "reservation.resources".to_owned(), message });
        }
        let agent = self.connected_agent(agent_id)?;
        let old = agent.reservations.get(&info.id);
        if let Some(old) = old {
            self.check_change(framework, old, "reservation.id")?;
            // A scheduler that only wants to change the amounts may leave out the volumes, and that must not destroy
            // their data. So a named framework always keeps its old volumes. Any other framework keeps them if the
            // request lists no volumes.
            if self.is_named(framework) || framework.is_some() && info.volumes.is_empty() {
                for (volume, size) in &old.info.volumes {
                    info.volumes.entry(volume.clone()).or_insert(*size);
                }
            }
        }
        // A request that repeats an operator's reservation unchanged skips the owner check. Every other request for an
        // existing reservation needs that check, even if it changes nothing. Otherwise, a scheduler could repeat
        // another user's reservation with success, and would believe that it owns the reservation.
        if let Some(old) = old.filter(|old| old.is_schedulers() || *old.info != info) {
            self.check_owner(framework, old, "reservation.id")?;
        }
        if let Some(old) = old.filter(|old| *old.info == info) {
            let gets_owner = old.is_schedulers() && !old.by.is_verified() && principal.is_verified();
            let has_other_maker = old.by_scheduler != Some(false) && old.framework.as_ref() != framework;
            let is_unclaimed = gets_owner || has_other_maker && old.belongs_to(principal);
            if framework.is_none() || !is_unclaimed {
                return Ok(agent.written);
            }
            let claimed = Reserved {
                by: principal.clone(),
                by_scheduler: Some(true),
                framework: framework.cloned(),
                ..old.clone()
            };
            return Ok(Some(self.store_reservation(agent_id, claimed, BTreeSet::new())));
        }
        let old = old.map(|reserved| &reserved.info);
        check_count(agent_id, agent, &info)?;
        self.check_reserved_budget(framework, (agent_id, &info))?;
        check_volumes(agent, &info)?;
        self.check_unreserved_volumes(framework, agent, &info)?;
        let before = old.map(|old| agent.total.common(&old.makes()).as_registered()).unwrap_or_default();
        check_room(agent_id, agent, &info, &before)?;
        let total = agent.total_with(&info.id, Some(&info));
        let mut offers = self.conflicting_offers(agent_id, agent, &total, framework)?;
        let same_role = old.is_some_and(|old| old.role == info.role);
        let more = if same_role { info.needs().minus(&before) } else { info.needs() };
        offers.extend(self.check_bounds(framework, &info.role, &more.quantities(), &offers)?);
        let reserved = match framework {
            Some(id) => Reserved {
                info: Arc::new(info),
                by: principal.clone(),
                by_scheduler: Some(true),
                framework: Some(id.clone()),
            },
            None => self.operators_reservation(principal, agent, info),
        };
        Ok(Some(self.store_reservation(agent_id, reserved, offers)))
    }

    fn store_reservation(&mut self, agent_id: &AgentId, reserved: Reserved, offers: BTreeSet<OfferId>) -> LogIndex {
        let written = self.out.append(&reserved.by, reserved.fact(agent_id));
        if let Some(maker) = reserved.framework.as_ref().and_then(|id| self.frameworks.change_unseen(id)) {
            maker.has_reserved = true;
        }
        self.change_reservation(agent_id, &reserved.info.id.clone(), Some(reserved), offers, written);
        written
    }

    fn is_named(&self, framework: Option<&FrameworkId>) -> bool {
        framework.and_then(|id| self.frameworks.get(id)).is_some_and(|framework| framework.named.is_some())
    }

    /// Destroys the data of one volume for a framework, if the framework may change the volume's reservation.
    pub(crate) fn destroy_volume(
        &mut self,
        framework: &FrameworkId,
        principal: &Principal,
        agent_id: &AgentId,
        volume: &VolumeId,
    ) -> Result<Option<LogIndex>, Refusal> {
        let gone = self.agents.get(agent_id).filter(|agent| agent.state == AgentState::Gone);
        let lost = gone.map(Agent::lost_reservations).unwrap_or_default();
        let agent = gone.map_or_else(|| self.connected_agent(agent_id), Ok)?;
        let mut reservations = agent.reservations.values().chain(&lost);
        let Some(reserved) = reservations.find(|reserved| reserved.info.volumes.contains_key(volume)) else {
            return Ok(agent.written);
        };
        self.check_change(Some(framework), reserved, "volume_id")?;
        self.check_owner(Some(framework), reserved, "volume_id")?;
        self.remove_volume(principal, agent_id, volume)
    }

    /// Destroys the data of one volume. The other resources and volumes of the same reservation stay reserved.
    pub(crate) fn remove_volume(
        &mut self,
        principal: &Principal,
        agent_id: &AgentId,
        volume: &VolumeId,
    ) -> Result<Option<LogIndex>, Refusal> {
        if self.agents.get(agent_id).is_some_and(|agent| agent.state == AgentState::Gone) {
            return Ok(self.forget_lost_volume(principal, agent_id, volume));
        }
        let agent = self.connected_agent(agent_id)?;
        if agent.uses_volume(volume) {
            return Err(Refusal::Conflict(format!("a task on agent {agent_id} uses volume {volume}; stop it first")));
        }
        let Some(reserved) = agent.reservations.values().find(|reserved| reserved.info.volumes.contains_key(volume))
        else {
            return Ok(self.discard_unreserved_volume(principal, agent_id, volume));
        };
        let mut rest = ReservationInfo::clone(&reserved.info);
        rest.volumes.remove(volume);
        if rest.volumes.is_empty() && rest.resources.is_empty() {
            return self.unreserve(None, principal, agent_id, &rest.id);
        }
        let offers = self.conflicting_offers(agent_id, agent, &agent.total_with(&rest.id, Some(&rest)), None)?;
        let rest = Reserved { info: Arc::new(rest), ..reserved.clone() };
        Ok(Some(self.store_reservation(agent_id, rest, offers)))
    }

    /// Ends a reservation, unless a task uses the reserved resources.
    pub(crate) fn unreserve(
        &mut self,
        framework: Option<&FrameworkId>,
        principal: &Principal,
        agent_id: &AgentId,
        id: &ReservationId,
    ) -> Result<Option<LogIndex>, Refusal> {
        if !self.is_named(framework) {
            self.forget_lost_reservation(framework, principal, agent_id, id);
        }
        let agent = self.connected_agent(agent_id)?;
        let Some(old) = agent.reservations.get(id) else { return Ok(agent.written) };
        self.check_change(framework, old, "reservation_id")?;
        self.check_owner(framework, old, "reservation_id")?;
        if let Some(volume) = old.info.volumes.keys().next().filter(|_| self.is_named(framework)) {
            let message =
                format!("reservation {id} has the volume {volume}; destroy that first, if you mean to lose its data");
            return Err(Refusal::Invalid { field: "reservation_id".to_owned(), message });
        }
        let total = agent.total_with(id, None);
        let offers = self.conflicting_offers(agent_id, agent, &total, framework)?;
        let fact = Fact::AgentUnreserved { agent: agent_id.clone(), reservation: id.clone() };
        let written = self.out.append(principal, fact);
        self.change_reservation(agent_id, id, None, offers, written);
        Ok(Some(written))
    }

    fn change_reservation(
        &mut self,
        agent_id: &AgentId,
        id: &ReservationId,
        reserved: Option<Reserved>,
        offers: BTreeSet<OfferId>,
        written: LogIndex,
    ) {
        self.rescind(offers);
        let Some(agent) = self.agents.change(agent_id) else {
            debug_assert!(false, "reservations only change on a connected agent");
            return;
        };
        self.roles.subtract_total(&agent.total);
        agent.reserve(id, reserved);
        agent.recompute_total();
        agent.written = Some(written);
        self.roles.add_total(&agent.total);
        self.wipe_volumes(agent_id);
        self.agents.account(agent_id);
    }

    /// Whether the caller may reserve resources for the role. A framework may only reserve for its own roles. An
    /// operator, for whom `framework` is `None`, may reserve for any role.
    pub(super) fn may_reserve_for(&self, framework: Option<&FrameworkId>, role: &Role) -> bool {
        framework.and_then(|id| self.frameworks.get(id)).is_none_or(|framework| framework.info.roles.contains(role))
    }

    fn check_framework_has_role(
        &self,
        framework: Option<&FrameworkId>,
        role: &Role,
        field: &str,
    ) -> Result<(), Refusal> {
        if self.may_reserve_for(framework, role) {
            return Ok(());
        }
        let message = format!("role {role} is not among the framework's roles");
        Err(Refusal::Invalid { field: field.to_owned(), message })
    }

    fn check_change(&self, framework: Option<&FrameworkId>, old: &Reserved, field: &str) -> Result<(), Refusal> {
        self.check_framework_has_role(framework, &old.info.role, field)?;
        if !self.is_closed_reservation(framework, old) {
            return Ok(());
        }
        Err(Refusal::Invalid {
            field: field.to_owned(),
            message: format!("reservation {} {BELONGS_TO_SERVICE}", old.info.id),
        })
    }

    /// Returns the agent, or a refusal if the agent is not connected. Without a connection, the master cannot know
    /// which of the agent's resources are in use.
    fn connected_agent(&self, id: &AgentId) -> Result<&Agent, Refusal> {
        let Some(agent) = self.agents.get(id) else {
            return Err(if self.expects_lost_agents() && self.may_be_lost_agent(id) {
                Refusal::temporary(format!("agent {id} is expected back"))
            } else {
                Refusal::NotFound(format!("there is no agent {id}"))
            });
        };
        match agent.state {
            AgentState::Connected => Ok(agent),
            AgentState::Gone => Err(Refusal::NotFound(format!("agent {id} is gone"))),
            state => Err(Refusal::temporary(format!("agent {id} is {}", state.name()))),
        }
    }

    /// Returns the offers that the master must rescind if a reservation changes the agent's resources to `total`.
    ///
    /// If the caller is a framework, the result has all of that framework's offers of this agent, because a framework
    /// may reserve resources that it is offered.
    ///
    /// Fails if a task would lose resources. A framework's call also fails if another framework would lose an offer.
    fn conflicting_offers(
        &self,
        id: &AgentId,
        agent: &Agent,
        total: &Resources,
        framework: Option<&FrameworkId>,
    ) -> Result<BTreeSet<OfferId>, Refusal> {
        let mut used = agent.used.clone();
        used.add(&agent.borrowed.among(&agent.total).minus(&agent.used));
        let newly_missing = used.minus(total).minus(&used.minus(&agent.total));
        if !newly_missing.is_empty() {
            let message = format!("tasks on agent {id} use {newly_missing}; stop them first");
            return Err(Refusal::Conflict(message));
        }
        let mut left = unused(total, &agent.used);
        let mut conflicting = BTreeSet::new();
        for offer in agent.offers.iter().filter_map(|id| self.offers.get(id)) {
            let own = framework == Some(&offer.framework);
            if !own && left.subtract(&offer.resources).is_ok() {
                continue;
            }
            // Only an operator's reservation may cause the master to rescind another framework's offer.
            if framework.is_some() && !own {
                let cause = format!("{} of agent {id} are offered to other frameworks", offer.resources);
                return Err(Refusal::temporary(cause));
            }
            conflicting.insert(offer.id.clone());
        }
        Ok(conflicting)
    }

    /// Checks that the role's limits allow reserving the additional resources `more`. If the caller is a framework,
    /// this also checks the guarantees of other roles.
    ///
    /// `taken_back` lists the offers that the master will rescind anyway, so their resources do not count towards the
    /// limits. An operator's reservation may fit only if the master rescinds all offers of the role. In that case, this
    /// function returns those offers. Otherwise, it returns an empty set.
    fn check_bounds(
        &self,
        framework: Option<&FrameworkId>,
        role: &Role,
        more: &Quantities,
        taken_back: &BTreeSet<OfferId>,
    ) -> Result<BTreeSet<OfferId>, Refusal> {
        let held = |ids: &BTreeSet<OfferId>| {
            let mut held = Quantities::default();
            let offers = ids.iter().filter_map(|id| self.offers.get(id)).filter(|offer| offer.role.is_within(role));
            for offer in offers {
                held.add_unreserved(&offer.resources);
            }
            held
        };
        let room = self.as_cluster().room(role);
        let wanted = more.minus(&held(taken_back));
        if !room.limit.admit(&wanted) {
            let of_role = self.offers.iter().filter(|offer| offer.role.is_within(role));
            let role_offers: BTreeSet<OfferId> = of_role.map(|offer| offer.id.clone()).collect();
            if framework.is_none() && room.limit.admit(&more.minus(&held(&role_offers))) {
                return Ok(role_offers);
            }
            let message = format!("needs {wanted} more, but the limits of role {role} allow only {} more", room.limit);
            return Err(Refusal::Conflict(message));
        }
        let more = wanted;
        if framework.is_some() && !room.spare.admit(&more) {
            let withheld = self.roles.withheld_from(role);
            let message = format!("needs {more} more, but {withheld} are kept free for the guarantees of other roles");
            return Err(Refusal::Conflict(message));
        }
        Ok(BTreeSet::new())
    }

    pub(crate) fn wipe_volumes(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id).filter(|agent| !agent.discarded.is_empty()) else { return };
        let Some(link) = agent.link else { return };
        let volumes: Vec<VolumeId> = agent.discarded.iter().cloned().collect();
        for chunk in volumes.chunks(VOLUMES_MAX) {
            self.out.send_agent(agent.written, link, ToAgent::WipeVolumes(chunk.to_vec()));
        }
    }

    pub(crate) fn on_volumes_wiped(&mut self, id: &AgentId, volumes: Vec<VolumeId>) {
        let Some(agent) = self.agents.change(id) else { return };
        // The master may no longer know that it has ordered the removal, because the registry was restored from a
        // backup. It then lists the volumes in `unreserved`, so remove them from that list too.
        agent.unreserved.retain(|volume, _| !volumes.contains(volume));
        let wiped: Vec<VolumeId> = volumes.into_iter().filter(|volume| agent.discarded.remove(volume)).collect();
        if wiped.is_empty() {
            return;
        }
        // An agent that was disconnected for a long time may confirm more volumes than fit into one log entry.
        for volumes in wiped.chunks(WIPED_MAX) {
            let fact = Fact::AgentVolumesWiped { agent: id.clone(), volumes: volumes.to_vec() };
            agent.written = Some(self.out.append(&agent.principal, fact));
        }
    }
}

/// Checks that the agent stays within the maximum numbers of reservations and volumes.
fn check_count(id: &AgentId, agent: &Agent, info: &ReservationInfo) -> Result<(), Refusal> {
    let others = || agent.reservations.values().filter(|reserved| reserved.info.id != info.id);
    let volumes = info.volumes.len() + others().map(|reserved| reserved.info.volumes.len()).sum::<usize>();
    if others().count() < RESERVATIONS_MAX && volumes <= VOLUMES_MAX {
        return Ok(());
    }
    let message = format!("agent {id} may have at most {RESERVATIONS_MAX} reservations and {VOLUMES_MAX} volumes");
    Err(Refusal::Conflict(message))
}

/// Checks that the agent can have the volumes of the reservation `info`.
///
/// A volume's id must not belong to another reservation, or to a volume that the agent is still removing. An agent that
/// runs inside a batch job (a pilot) gets no new volumes, because its files are removed when the job ends.
fn check_volumes(agent: &Agent, info: &ReservationInfo) -> Result<(), Refusal> {
    let others = agent.reservations.values().filter(|reserved| reserved.info.id != info.id);
    let taken: BTreeSet<&VolumeId> = others.flat_map(|reserved| reserved.info.volumes.keys()).collect();
    for (index, volume) in info.volumes.keys().enumerate() {
        if taken.contains(volume) {
            let field = format!("reservation.volumes[{index}].id");
            let message = format!("another reservation of the agent has a volume {volume}; use another id");
            return Err(Refusal::Invalid { field, message });
        }
        let is_new = agent.reservations.get(&info.id).is_none_or(|old| !old.info.volumes.contains_key(volume));
        if is_new && agent.info.attributes.named(PILOT_ENDS).next().is_some() {
            let message = "is a pilot, whose files are removed when its job ends; create the volume on another agent";
            return Err(Refusal::Invalid { field: "agent_id".to_owned(), message: message.to_owned() });
        }
        if agent.discarded.contains(volume) {
            return Err(Refusal::temporary(format!(
                "the agent is still removing the data of an earlier volume {volume}"
            )));
        }
    }
    Ok(())
}

/// Checks that the agent has enough unreserved resources for a reservation. If the reservation already exists, its
/// present resources are passed as `before`, and count as available.
fn check_room(id: &AgentId, agent: &Agent, info: &ReservationInfo, before: &Resources) -> Result<(), Refusal> {
    // Tasks may use resources that are not in the agent's total, for example a reservation that the registry has lost.
    // Such tasks really occupy unreserved resources, which are therefore not available. `excess` is the amount that
    // they occupy, without the part that the new reservation will provide for them.
    let excess = agent.used.minus(&agent.total).minus(&info.makes().minus(&agent.total)).as_registered();
    let mut available = agent.total.unreserved().minus(&excess);
    available.add(before);
    let needed = info.needs();
    if available.contains(&needed) {
        return Ok(());
    }
    let left = if available.is_empty() { "nothing".to_owned() } else { format!("only {available}") };
    Err(Refusal::Conflict(format!("needs {needed} on agent {id}, which has {left} unreserved")))
}
