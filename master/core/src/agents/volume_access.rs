//! Decides which reservations and volumes a user's framework may change and use.
//!
//! A user's framework may change only the reservations of its user. It must not use a reservation that may belong to a
//! service such as marathon-lite, even if the framework has the reservation's role. The reason is that the apps of all
//! teams share the service's role. A user may have that role without being allowed to deploy any of those apps.
//!
//! The module `reservation_owners` has further rules on which tasks may use a reservation.

use crate::{Master, agents::Reserved};
use proto_types::{AgentId, FrameworkId, Principal, Resources, Role, VolumeId, VolumeInfo, scheduling::Refusal};

/// The last part of the error message when a user's framework asks for a reservation or volume that belongs
/// to a service.
pub(crate) const BELONGS_TO_SERVICE: &str =
    "belongs to a service such as marathon-lite, so a user's framework cannot have it";

impl Master {
    /// Returns the user who owns the calling framework. Returns `None` if the caller is an operator, a service, or a
    /// framework without a credential.
    fn user_of_framework(&self, framework: Option<&FrameworkId>) -> Option<&Principal> {
        Some(&self.frameworks.get(framework?)?.principal).filter(|principal| principal.user().is_some())
    }

    pub(super) fn is_role_of_service(&self, role: &Role) -> bool {
        self.frameworks
            .iter()
            .any(|(_, framework)| framework.principal.is_service() && framework.info.roles.contains(role))
    }

    /// Whether the caller is a user's framework and the reservation may belong to a service. If so, the framework must
    /// not use or change the reservation.
    ///
    /// The record of an app's reservation does not always name the app's service. An operator may have made the
    /// reservation, or it may date from before the cluster required credentials. The master assumes that such a
    /// reservation belongs to a service if any service has the reservation's role.
    pub(super) fn is_closed_reservation(&self, framework: Option<&FrameworkId>, reserved: &Reserved) -> bool {
        let is_recorded = reserved.is_schedulers() && reserved.by.is_verified();
        self.user_of_framework(framework).is_some_and(|user| {
            *user != reserved.by
                && (reserved.by.is_service() || !is_recorded && self.is_role_of_service(&reserved.info.role))
        })
    }

    /// Whether a user's framework is asking for something that belongs to someone else, namely `owner`. An `owner`
    /// without a credential does not count as someone else.
    pub(super) fn is_another_users(&self, framework: Option<&FrameworkId>, owner: &Principal) -> bool {
        owner.is_verified() && self.user_of_framework(framework).is_some_and(|user| user != owner)
    }

    /// Checks that the caller may change a reservation. A reservation that was made before the cluster required
    /// credentials has no owner until somebody first changes it.
    pub(super) fn check_owner(
        &self,
        framework: Option<&FrameworkId>,
        old: &Reserved,
        field: &str,
    ) -> Result<(), Refusal> {
        let caller = framework.and_then(|id| self.frameworks.get(id));
        let id = &old.info.id;
        let message = if self.is_another_users(framework, &old.by) {
            format!(
                "reservation {id} belongs to {}, and only its owner or an operator can change it; use another id",
                old.by
            )
        } else if let Some(keeper) = caller.and_then(|caller| old.keeper(caller, &self.frameworks)) {
            format!(
                "reservation {id} belongs to the framework {}, so no other can change it; use another id",
                keeper.info.name
            )
        } else {
            return Ok(());
        };
        Err(Refusal::Invalid { field: field.to_owned(), message })
    }

    /// Whether the caller is a user's framework and the volume may belong to an app. If so, the framework must not
    /// reserve the volume.
    ///
    /// A volume may belong to an app if its record names an app, or if its record has no role.
    pub(super) fn is_closed_unreserved_volume(&self, framework: Option<&FrameworkId>, volume: &VolumeInfo) -> bool {
        self.user_of_framework(framework).is_some() && (volume.app.is_some() || volume.role.is_none())
    }

    /// Returns the first volume in a task's resources that the task's framework may not use.
    pub(crate) fn closed_volume<'a>(
        &self,
        framework: &FrameworkId,
        agent: &AgentId,
        resources: &'a Resources,
    ) -> Option<&'a VolumeId> {
        resources.iter().find_map(|resource| {
            let volume = resource.kind.volume.as_ref()?;
            let reserved = self.agents.get(agent)?.reservation_of(resource)?;
            self.is_closed_reservation(Some(framework), reserved).then_some(volume)
        })
    }
}
