//! The last good version of each app and pod.
//!
//! A release is a change of more than the number of instances, and is named by its `lastConfigChangeAt`. It is stable
//! when its first instances have stayed healthy, and accepted when it has also replaced the old instances.

mod accept;
mod crash_loop;
mod failing;
pub(crate) mod fallback;
mod objections;
mod outage;
mod recover;
mod rollback;
mod routing;
mod stability;
mod unserved;

pub use objections::Objection;

use super::View;
use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    secrets::Use,
};

/// The releases of one app or pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Releases {
    pub(crate) last_good: Option<Timestamp>,
    /// The accepted releases that were not rolled back, in the order of their acceptance.
    pub(crate) accepted: Vec<Timestamp>,
    pub(crate) failure: Option<ReleaseFailure>,
    /// Whether a deployment has yet to replace the instances. A new leader reads this from the deployments.
    pub(crate) is_rolling_out: bool,
    /// The release that is stable, but not accepted yet.
    pub(crate) stable: Option<Timestamp>,
    /// The last good version before the present one, for the case that the present one begins to crash.
    pub(crate) previous: Option<PreviousGood>,
    pub(crate) healthy: stability::HealthyTime,
    /// Whether only the last good version has run on the persistent volumes since it was last the current one.
    pub(crate) has_untouched_volumes: bool,
    /// A load balancer's objection to the current release, and the time until which it holds.
    pub(crate) objection: Option<(Objection, Timestamp)>,
    /// Why a load balancer does not serve the app, and the time until which that holds.
    pub(crate) unserved: Option<(String, Timestamp)>,
    /// Whether an instance has failed since the last check for a crash loop.
    pub(crate) has_new_failure: bool,
    /// When the last good version first failed after a provisional failure of the release.
    pub(crate) fallback_failed_at: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PreviousGood {
    pub(crate) config_version: Timestamp,
    pub(crate) replaced_at: Timestamp,
}

/// Why a release was given up, although its definition is still the current one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseFailure {
    pub(crate) config_version: Timestamp,
    pub at: Timestamp,
    pub reason: String,
    /// Whether the release had worked, and the last good version has yet to show that it does better.
    pub(crate) is_provisional: bool,
}

impl View {
    /// The first kept version of a release.
    #[must_use]
    pub fn release(&self, id: &PathId, config_version: Timestamp) -> Option<RunSpec> {
        let apps = self.app_versions.get(id).into_iter().flat_map(|all| all.range(config_version..));
        let pods = self.pod_versions.get(id).into_iter().flat_map(|all| all.range(config_version..));
        let apps = apps.map(|(_, app)| RunSpec::App(app.clone()));
        apps.chain(pods.map(|(_, pod)| RunSpec::Pod(pod.clone()))).find(|one| one.config_version() == config_version)
    }

    /// The failure of this release, if no deployment tries it any more.
    #[must_use]
    pub fn failed_release(&self, spec: &RunSpec) -> Option<&ReleaseFailure> {
        let failure = self.releases.get(spec.id())?.failure.as_ref();
        failure.filter(|failure| failure.config_version == spec.config_version())
    }

    /// The last good version, while it replaces instances instead of this current one.
    #[must_use]
    pub fn fallback(&self, spec: &RunSpec) -> Option<RunSpec> {
        self.is_unfinished(spec).then(|| self.last_good(spec)).flatten()
    }

    /// Whether the current release is being rolled out, or has failed.
    pub(crate) fn is_unfinished(&self, spec: &RunSpec) -> bool {
        self.releases.get(spec.id()).is_some_and(|all| all.is_rolling_out) || self.failed_release(spec).is_some()
    }

    /// The last good version, if it is another release and can run in the place of this one.
    pub(crate) fn last_good(&self, spec: &RunSpec) -> Option<RunSpec> {
        let config_version = self.releases.get(spec.id())?.last_good.filter(|good| *good != spec.config_version())?;
        let good = self.release(spec.id(), config_version)?;
        let can_run = good.is_pod() == spec.is_pod()
            && good.run_once().or(spec.run_once()).is_none()
            && (!good.is_resident() || good.persistent_volumes() == spec.persistent_volumes())
            && !Use::all_of(&good).iter().any(|one| self.secrets.has_removed(&one.name, one.version));
        can_run.then_some(good)
    }

    pub(crate) fn objection(&self, id: &PathId) -> Option<&Objection> {
        self.releases.get(id)?.objection.as_ref().map(|(objection, _)| objection)
    }

    /// Whether this release has been the last good version, and was not given up since.
    pub(crate) fn was_accepted(&self, spec: &RunSpec) -> bool {
        self.releases.get(spec.id()).is_some_and(|all| all.accepted.contains(&spec.config_version()))
    }

    /// The versions that replacements and the next rollback need.
    pub(crate) fn good_versions(&self, id: &PathId) -> Vec<Timestamp> {
        let Some(all) = self.releases.get(id) else { return Vec::new() };
        let previous = all.previous.map(|previous| previous.config_version);
        let needed = all.accepted.iter().rev().take(2).chain(&all.last_good).chain(&previous);
        needed.filter_map(|config_version| Some(self.release(id, *config_version)?.version())).collect()
    }

    pub(crate) fn explain_failed_release(&self, spec: &RunSpec) -> Option<String> {
        let (id, reason) = (spec.id(), &self.failed_release(spec)?.reason);
        let remedy = self.fallback(spec).map(|good| {
            let (version, kind) = (good.version(), if spec.is_pod() { "pod" } else { "app" });
            format!("; instances start from the last good version {version}, to which `proffer {kind} rollback {id}` returns. If the cause was elsewhere, apply the definition again")
        });
        Some(format!("its release has failed: {reason}{}", remedy.unwrap_or_default()))
    }
}
