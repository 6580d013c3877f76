//! Finds the change that may have caused a problem.

use crate::{
    app::{PathId, Timestamp},
    deployment::changed_fields,
    run_spec::RunSpec,
    scheduler::View,
};

impl View {
    /// The kept versions of an app or pod, the newest first.
    pub fn versions_of(&self, id: &PathId) -> impl Iterator<Item = RunSpec> + use<'_> {
        let apps = self.app_versions.get(id).into_iter().flat_map(|all| all.values().rev());
        let pods = self.pod_versions.get(id).into_iter().flat_map(|all| all.values().rev());
        apps.cloned().map(RunSpec::App).chain(pods.cloned().map(RunSpec::Pod))
    }

    /// Whether the deployment of this version failed, as far as ended deployments are remembered.
    #[must_use]
    pub fn has_failed(&self, version: Timestamp) -> bool {
        self.ended.values().any(|ended| ended.version == version && ended.failure.is_some())
    }

    /// The fields that the current configuration changed. Empty for a new app and after a plain restart.
    pub(super) fn last_change(&self, spec: &RunSpec) -> Vec<String> {
        let before = self.versions_of(spec.id()).find(|one| one.version() < spec.config_version());
        before.map(|before| changed_fields(&before, spec)).unwrap_or_default()
    }
}
