//! Decides who owns a reservation, and which tasks may use it.
//!
//! Any task of the role may use a reservation that an operator has made. A reservation that a scheduler has made is
//! only for its owner's tasks, and for tasks that name one of the reservation's volumes. The master also offers such a
//! reservation to other users' schedulers, so that they can name a volume. It stops offering the reservation to a
//! scheduler that tries to use it for other work.
//!
//! The framework that made a reservation can keep it for itself (see `Reserved::keeper`). The master then treats the
//! owner's other frameworks like the frameworks of other users.

use crate::{
    Master,
    agents::{Agent, Reserved},
    frameworks::{Framework, Frameworks},
    offers::{
        accept::reject,
        plan::{FieldPath, Plan},
    },
    state::cluster::Cluster,
};
use proto_types::{
    AgentId, FrameworkId, Principal, Rejection, RejectionKind, ReservationId, ReservationInfo, Resource, Resources,
    Role, TaskInfo, VolumeInfo, registry::Fact,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The longest default failover timeout that Proffer's commands and worker pools use. Frameworks of those kinds never
/// reserve resources.
const COMMANDS_FAILOVER_MAX: Duration = Duration::from_secs(60);

/// Selects which reservations of its roles a framework is offered. Each variant includes the variants before it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OfferedReservations {
    OfOperators,
    /// The reservations of operators, and those of the framework's own user.
    Own,
    #[default]
    All,
}

impl Reserved {
    pub(crate) fn is_schedulers(&self) -> bool {
        self.by_scheduler == Some(true)
    }

    /// Whether the principal owns the reservation. All services count as one owner, because each instance
    /// of a service has a different principal. A reservation that was made before the cluster required
    /// credentials belongs to every principal.
    pub(super) fn belongs_to(&self, principal: &Principal) -> bool {
        !self.by.is_verified() || self.by == *principal || self.by.is_service() && principal.is_service()
    }

    /// Returns the framework that made this reservation, if that framework keeps `other` from using the reservation.
    ///
    /// A named framework keeps its reservations until it is removed. An unnamed framework keeps only reservations with
    /// volumes. It loses them when its scheduler is neither connected nor expected, because the scheduler may return
    /// under a new id.
    pub(super) fn keeper<'a>(&self, other: &Framework, frameworks: &'a Frameworks) -> Option<&'a Framework> {
        let id = self.framework.as_ref().filter(|id| other.info.id.as_ref() != Some(*id))?;
        let maker = frameworks.get(id).filter(|maker| !maker.removed)?;
        let is_present = maker.is_connected() || maker.is_expected;
        let keeps = maker.named.is_some() || is_present && !self.info.volumes.is_empty();
        let are_services = maker.principal.is_service() && other.principal.is_service();
        (keeps && !are_services).then_some(maker)
    }

    fn serves(&self, framework: &Framework, frameworks: &Frameworks) -> bool {
        !self.is_schedulers()
            || framework.offered_reservations >= OfferedReservations::Own
                && self.belongs_to(&framework.principal)
                && self.keeper(framework, frameworks).is_none()
    }

    pub(crate) fn fact(&self, agent: &AgentId) -> Fact {
        let agent = agent.clone();
        let reservation = Arc::clone(&self.info);
        Fact::AgentReserved { agent, reservation, by_scheduler: self.by_scheduler, framework: self.framework.clone() }
    }
}

impl Agent {
    pub(crate) fn reservation_of(&self, resource: &Resource) -> Option<&Reserved> {
        self.reservations.get(reservation_id(resource)?)
    }

    /// Returns the part of `resources` that the framework may be offered in this role.
    pub(crate) fn usable(
        &self,
        resources: &Resources,
        framework: &Framework,
        role: &Role,
        frameworks: &Frameworks,
    ) -> Resources {
        let usable = resources.usable_by(role);
        if self.reservations.is_empty() || framework.offered_reservations == OfferedReservations::All {
            return usable;
        }
        let is_offered = |resource: &&Resource| {
            self.reservation_of(resource).is_none_or(|reserved| reserved.serves(framework, frameworks))
        };
        usable.iter().filter(is_offered).cloned().collect()
    }

    /// Writes the owner and the framework of each of a new task's volumes into the task's description. The agent stores
    /// this information beside the volume's data. Also updates `volume_uses` from the task.
    pub(crate) fn describe_volumes(&mut self, task: &mut Arc<TaskInfo>, frameworks: &Frameworks) {
        let owner = |resource: &Resource| {
            let volume = resource.kind.volume.as_ref()?;
            let reserved = self.reservation_of(resource)?;
            reserved.by.is_verified().then(|| (volume.clone(), reserved.by.clone()))
        };
        let owners = task.resources.iter().filter_map(owner).collect();
        if task.options.volume_owners != owners {
            Arc::make_mut(task).options.volume_owners = owners;
        }
        let keeper = |resource: &Resource| {
            let id = self.reservation_of(resource)?.framework.as_ref()?;
            frameworks.get(id)?.named.as_ref()?;
            Some((resource.kind.volume.clone()?, id.clone()))
        };
        let keepers = task.resources.iter().filter_map(keeper).collect();
        if task.options.volume_frameworks != keepers {
            Arc::make_mut(task).options.volume_frameworks = keepers;
        }
        self.volume_uses.extend(VolumeInfo::of_task(task).map(|info| (info.id.clone(), Arc::new(info))));
    }
}

fn reservation_id(resource: &Resource) -> Option<&ReservationId> {
    resource.kind.reservation.as_ref()?.id.as_ref()
}

/// Returns the reservations that contain a volume which one of these tasks uses.
pub(crate) fn reservations_named_by(tasks: &[Arc<TaskInfo>]) -> BTreeSet<ReservationId> {
    let resources = tasks.iter().flat_map(|task| task.resources.iter());
    resources.filter(|resource| resource.kind.volume.is_some()).filter_map(reservation_id).cloned().collect()
}

impl Cluster<'_> {
    /// Returns the part of `resources` that the framework `id` may be offered on this agent in this role.
    pub(crate) fn usable_on(self, agent: &Agent, resources: &Resources, id: &FrameworkId, role: &Role) -> Resources {
        match self.frameworks.get(id) {
            Some(framework) => agent.usable(resources, framework, role, self.frameworks),
            None => resources.usable_by(role),
        }
    }
}

impl Master {
    /// Checks that a task or an executor uses no reservation that is meant for other work.
    pub(crate) fn check_reservations(
        &self,
        plan: &mut Plan,
        at: FieldPath<'_>,
        (id, agent): (&FrameworkId, &AgentId),
        resources: &Resources,
        named: &BTreeSet<ReservationId>,
    ) -> Result<(), Rejection> {
        let foreign = resources.iter().find_map(|resource| {
            reservation_id(resource).filter(|id| !named.contains(*id))?;
            let framework = self.frameworks.get(id)?;
            self.agents
                .get(agent)?
                .reservation_of(resource)
                .filter(|reserved| !reserved.serves(framework, &self.frameworks))
        });
        let Some(Reserved { info, by, .. }) = foreign else { return Ok(()) };
        plan.takes_reservations = true;
        let message = format!("reservation {} is kept for a scheduler of {by}; use other resources", info.id);
        Err(reject(RejectionKind::Conflict, format!("{at}.resources"), message))
    }

    /// Builds the record of a reservation that an operator makes. If the operator changes an existing reservation, or
    /// reserves a volume that had lost its reservation, the record keeps the earlier owner.
    pub(super) fn operators_reservation(&self, operator: &Principal, agent: &Agent, info: ReservationInfo) -> Reserved {
        let found = info.volumes.keys().find_map(|volume| agent.unreserved.get(volume));
        let old = agent.reservations.get(&info.id).filter(|old| old.info.role == info.role);
        let of_role = found.filter(|volume| volume.role.as_ref() == Some(&info.role));
        let (by, by_scheduler) = match old {
            Some(old) => (Some(&old.by).filter(|by| by.is_verified() || old.is_schedulers()), old.by_scheduler),
            None => (of_role.and_then(|volume| volume.owner.as_ref()), found.is_none().then_some(false)),
        };
        let framework = match old {
            Some(old) => old.framework.clone(),
            None => of_role.and_then(|volume| volume.framework.clone()),
        };
        let mut reserved =
            Reserved { info: Arc::new(info), by: by.unwrap_or(operator).clone(), by_scheduler, framework };
        if self.seems_made_by_scheduler(&reserved) {
            reserved.by_scheduler = Some(true);
        }
        reserved
    }

    /// Makes the next allocation round look at the agents on which this framework has made reservations. The framework
    /// may have lost its exclusive claim, so other frameworks of the same owner may now get those reservations.
    pub(crate) fn offer_reservations_again(&mut self, id: &FrameworkId) {
        if !self.frameworks.get(id).is_some_and(|framework| framework.has_reserved) {
            return;
        }
        let has_its_reservation =
            |agent: &Agent| agent.reservations.values().any(|reserved| reserved.framework.as_ref() == Some(id));
        let agents: Vec<AgentId> =
            self.agents.iter().filter(|(_, agent)| has_its_reservation(agent)).map(|(id, _)| id.clone()).collect();
        for agent in &agents {
            self.agents.mark_for_allocation(agent);
        }
    }

    pub(crate) fn note_makers_of_reservations(&mut self) {
        let reservations = self.agents.iter().flat_map(|(_, agent)| agent.reservations.values());
        for id in reservations.filter_map(|reserved| reserved.framework.as_ref()) {
            if let Some(framework) = self.frameworks.change_unseen(id) {
                framework.has_reserved = true;
            }
        }
    }

    /// Masters before 0.5 did not store whether a scheduler made a reservation, so this function guesses. The other old
    /// reservations stay open to all tasks of their role, until the owner's scheduler sends the reservation again.
    pub(crate) fn migrate_reservations(&mut self) {
        let mut found = Vec::new();
        for (id, agent) in self.agents.iter() {
            let of_schedulers = agent.reservations.values().filter(|reserved| self.seems_made_by_scheduler(reserved));
            found.extend(of_schedulers.map(|reserved| (id.clone(), reserved.info.id.clone())));
        }
        for (agent, id) in found {
            if let Some(reserved) = self.agents.change(&agent).and_then(|agent| agent.reservations.get_mut(&id)) {
                reserved.by_scheduler = Some(true);
            }
        }
    }

    fn seems_made_by_scheduler(&self, Reserved { info, by, by_scheduler, .. }: &Reserved) -> bool {
        let is_lasting =
            |framework: &Framework| !framework.removed && framework.info.failover_timeout > COMMANDS_FAILOVER_MAX;
        let is_owners = |framework: &Framework| {
            is_lasting(framework) && framework.principal == *by && framework.info.roles.contains(&info.role)
        };
        // If a service uses the role, the reservation may belong to an app. `by` may then name an operator who only
        // changed the reservation, so do not take that user for the owner.
        let has_scheduler = || {
            by.user().is_some()
                && !self.is_role_of_service(&info.role)
                && self.frameworks.iter().any(|(_, framework)| is_owners(framework))
        };
        by_scheduler.is_none() && (by.is_service() || !info.volumes.is_empty() && has_scheduler())
    }
}
