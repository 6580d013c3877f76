//! Decides who owns a reservation, and which tasks may use it.
//!
//! If an operator has made a reservation, any task of the reservation's role may use it.
//!
//! If a scheduler has made a reservation, two kinds of tasks may use it: the tasks of the reservation's owner, and
//! tasks that use one of the reservation's volumes. To allow the second kind, the master also offers the reservation to
//! the schedulers of other users. If such a scheduler tries to launch a task there without one of the volumes, the
//! master rejects the task, and stops offering other users' reservations to that scheduler.
//!
//! The framework that made a reservation can also keep it for itself (see `Reserved::keeper`). The master then treats
//! the owner's other frameworks like the frameworks of other users.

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

/// The longest default failover timeout of Proffer's commands and worker pools.
///
/// Their frameworks never reserve resources. So when the master guesses who made an old reservation, it only considers
/// frameworks with a longer timeout.
const COMMANDS_FAILOVER_MAX: Duration = Duration::from_secs(60);

/// Says whose reservations the master offers to a framework, among the reservations for the framework's roles. Each
/// variant allows everything that the variants before it allow.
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

    /// Returns the framework that made this reservation, if it keeps the reservation for itself, so that the framework
    /// `other` must not use it.
    ///
    /// A named framework keeps its reservations until it is removed. An unnamed framework keeps only the reservations
    /// that have volumes, and only while its scheduler is connected or is expected back after a failover. A scheduler
    /// that has left may return with a new framework id, and must then be able to use its volumes. A service never
    /// keeps a reservation from another service.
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

    /// Adds two facts about each volume of a new task to the task's description: the volume's owner, and the named
    /// framework that made the volume, if any.
    ///
    /// The agent stores these facts beside the volume's data. This function also records the task's volumes in
    /// `volume_uses`.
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
    /// Checks that the framework `id` may use each reservation in `resources`, which a task or an executor requests.
    ///
    /// The reservations in `named` are always allowed, because the launch uses one of their volumes.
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

    /// Makes the next allocation round look at the agents on which this framework has made reservations.
    ///
    /// The framework may have stopped keeping those reservations for itself (see `Reserved::keeper`). Other frameworks
    /// of the same owner may then get offers for them.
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

    /// Guesses which old reservations a scheduler has made, and marks them. Masters before version 0.5 did not store
    /// this.
    ///
    /// An old reservation that this function does not mark stays open to all tasks of its role, until a scheduler of
    /// its owner sends the reservation again.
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
        // Assume that a user's scheduler made the reservation if the user `by` has a long-lived framework in the
        // reservation's role. Do not assume that if a service also has the role. The reservation may then belong to an
        // app, and `by` may be an operator who has only changed the reservation.
        let has_scheduler = || {
            by.user().is_some()
                && !self.is_role_of_service(&info.role)
                && self.frameworks.iter().any(|(_, framework)| is_owners(framework))
        };
        by_scheduler.is_none() && (by.is_service() || !info.volumes.is_empty() && has_scheduler())
    }
}
