//! How launches are made, where apps say nothing.

use crate::{app::Timestamp, role_aliases::RoleFields, run_spec::RunSpec};
use proto_types::{Role, agent::Unavailability};
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    pub role: String,
    /// Whether the default roles of earlier releases mean that role too.
    pub has_role_aliases: bool,
    /// Whose resources are used by apps that say nothing (`--default_accepted_resource_roles`); empty: everybody's and
    /// those of the framework's role.
    pub default_accepted_roles: BTreeSet<String>,
    /// Before the names of variables about ports and hosts (`--env_vars_prefix`).
    pub environment_prefix: String,
    /// How long an offer is refused that no app can use now (`--decline_offer_duration`).
    pub refuse_unused: Duration,
    /// How long an offer is refused while nothing is wanted at all: it comes back when something is.
    pub refuse_unwanted: Duration,
    /// How long an app waits for an agent that fits its preferences or its spread better than those that are offered.
    pub preference_timeout: Duration,
    /// So long before its maintenance an agent is used no more (`--draining_seconds`).
    pub draining: Duration,
    /// Whether agents with graphics processors are kept for apps that use them (`--gpu_scheduling_behavior restricted`);
    /// apps say otherwise with the label [`Settings::GPU_LABEL`].
    pub restrict_gpus: bool,
    /// Tells its volumes from those of other frameworks in the same role.
    pub framework_name: String,
    /// How long a volume is kept that no app has.
    pub volume_retention: Duration,
    /// How long the first instances of a release must stay healthy, unless its app or pod says so.
    pub min_healthy_time: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            role: "*".to_owned(),
            has_role_aliases: false,
            default_accepted_roles: BTreeSet::new(),
            environment_prefix: String::new(),
            refuse_unused: Duration::from_secs(120),
            refuse_unwanted: Duration::from_secs(3600),
            preference_timeout: Duration::from_secs(10),
            draining: Duration::ZERO,
            restrict_gpus: false,
            framework_name: Self::FRAMEWORK_NAME.to_owned(),
            volume_retention: Duration::from_secs(7 * 24 * 3600),
            min_healthy_time: Duration::from_secs(10),
        }
    }
}

impl Settings {
    /// The default name of the framework.
    pub const FRAMEWORK_NAME: &str = "marathon";

    /// The label with which an app says whether it may use agents with graphics processors without using those:
    /// `restricted` or `unrestricted`.
    pub const GPU_LABEL: &str = "GPU_SCHEDULING_BEHAVIOR";

    /// The role whose offers an app or pod uses.
    pub(crate) fn role_of(&self, spec: &RunSpec) -> Role {
        // Both were validated.
        Role::new(self.role_name(spec)).unwrap_or_else(|_| Role::any())
    }

    pub(crate) fn role_name<'a>(&'a self, spec: &'a RunSpec) -> &'a str {
        let accepted = spec.accepted_resource_roles();
        let is_resident = spec.is_resident();
        RoleFields { id: spec.id(), role: spec.role(), accepted, is_resident }
            .resolve(&self.role, self.has_role_aliases)
    }

    /// When maintenance begins, if it is on or so near that nothing is launched any more.
    pub(super) fn maintenance(&self, plan: Option<Unavailability>, now: Timestamp) -> Option<Timestamp> {
        let plan = plan?;
        let start = Timestamp::from_millis(plan.start.0);
        let end = plan.end.map(|end| Timestamp::from_millis(end.0));
        let over = end.is_some_and(|end| end <= now);
        (!over && start <= now.after(self.draining)).then_some(start)
    }
}
