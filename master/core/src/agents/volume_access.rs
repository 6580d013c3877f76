//! Decides which reservations and volumes a user's framework may change and use.
//!
//! It changes only its user's own reservations, and uses all of its role. But all teams' apps share the role of their
//! service, and a user may have that role without the permission to deploy any of them.

use crate::{Master, agents::Reserved};
use proto_types::{AgentId, FrameworkId, Principal, Resources, Role, VolumeId, VolumeInfo, scheduling::Refusal};

/// The end of each refusal.
pub(crate) const OF_SERVICE: &str = "belongs to a service such as marathon-lite, so a user's framework cannot have it";

impl Master {
    /// None: it is an operator, a service, or a framework without a credential.
    fn user_behind(&self, framework: Option<&FrameworkId>) -> Option<&Principal> {
        Some(&self.frameworks.get(framework?)?.principal).filter(|principal| principal.user().is_some())
    }

    pub(super) fn is_role_of_service(&self, role: &Role) -> bool {
        self.frameworks.iter().any(|(_, one)| one.principal.is_service() && one.info.roles.contains(role))
    }

    /// The role only counts if no scheduler is recorded as the owner. An app's reservation may be older than the
    /// cluster's security, or an operator may have made it.
    pub(super) fn is_closed_reservation(&self, framework: Option<&FrameworkId>, reserved: &Reserved) -> bool {
        let is_recorded = reserved.is_schedulers() && reserved.by.is_verified();
        self.user_behind(framework).is_some_and(|user| {
            *user != reserved.by
                && (reserved.by.is_service() || !is_recorded && self.is_role_of_service(&reserved.info.role))
        })
    }

    /// Whether the framework is a user's, and `owner` is known to be somebody else.
    pub(super) fn is_another_users(&self, framework: Option<&FrameworkId>, owner: &Principal) -> bool {
        owner.is_verified() && self.user_behind(framework).is_some_and(|user| user != owner)
    }

    /// A reservation from before the cluster was secured has no owner until its first change.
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

    /// A volume without a role may be an app's too.
    pub(super) fn is_closed_unreserved_volume(&self, framework: Option<&FrameworkId>, volume: &VolumeInfo) -> bool {
        self.user_behind(framework).is_some() && (volume.app.is_some() || volume.role.is_none())
    }

    /// The first volume among a task's resources that its framework may not use.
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
