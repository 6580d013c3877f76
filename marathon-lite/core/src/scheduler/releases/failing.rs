//! Finds deployments that wait for a release that does not work. As in Marathon, they never end by themselves.

use crate::{
    app::{PathId, Timestamp},
    deployment::{ActionKind, Deployment, DeploymentId, OpenAction},
    instances::Instance,
    release::Cause,
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::wording::count;
use std::time::Duration;

/// A release without a healthy instance counts as failing after this time without progress.
const STALLED_AFTER: Duration = Duration::from_secs(10);

impl View {
    /// Whether a deployment cannot finish because of one of its releases, so that a fix may take its place.
    #[must_use]
    pub fn is_failing(&self, id: &DeploymentId, now: Timestamp) -> bool {
        let Some(deployment) = self.deployments.get(id) else { return false };
        self.failed_in(deployment).is_some()
            || deployment.progress.all_open().any(|(id, action)| self.is_release_failing(id, action, now))
    }

    /// The first app or pod that a deployment has given up.
    pub(crate) fn failed_in<'a>(&self, deployment: &'a Deployment) -> Option<&'a PathId> {
        deployment.unfinished().map(|action| &action.id).find(|id| self.given_up(id).is_some())
    }

    /// Whether a deployment only stays listed to show that a migration has failed. It then blocks no change.
    pub(crate) fn has_failed_migration(&self, deployment: &Deployment) -> bool {
        let mut failures = deployment.unfinished().filter_map(|action| self.given_up(&action.id));
        failures.any(|failure| failure.cause == Cause::Migration)
    }

    fn is_release_failing(&self, id: &PathId, action: &OpenAction, now: Timestamp) -> bool {
        // A run-once app fails when it has used up its attempts.
        let Some(spec) = RunSpec::find(&self.root, id).filter(|spec| spec.run_once().is_none()) else { return false };
        if self.has_passed_trial(&spec) {
            return self.is_restarting(&spec, now);
        }
        let is_own = |instance: &Instance| instance.config_version == spec.config_version();
        let has_serving_instance = self.instances_of(id).any(|instance| is_own(instance) && instance.serves());
        let streak = self.restarts_of(&spec).and_then(|restarts| restarts.streak.as_ref());
        let has_crashed = streak.is_some_and(|streak| streak.repeats || !has_serving_instance);
        let is_promising = |instance: &Instance| {
            instance.is_going() || (is_own(instance) && (instance.serves() || instance.condition.is_starting()))
        };
        let is_stalled = now.since(action.progressed_at) >= STALLED_AFTER && !self.awaited.contains_key(id);
        has_crashed || self.objection(id).is_some() || (is_stalled && !self.instances_of(id).any(is_promising))
    }

    /// Describes the crash loop of an app or pod for which a deployment waits. Commands stop waiting for it then.
    #[must_use]
    pub fn blocking_crash_loop(&self, id: &PathId, now: Timestamp) -> Option<String> {
        self.deployment_of(id)?.progress.open(id)?;
        let spec = RunSpec::find(&self.root, id)?;
        let crash_loop = self.crash_loop_of(&spec, now)?;
        let failures = count(self.restarts_of(&spec)?.count.into(), "instance");
        let is_down = !self.instances_of(id).any(|instance| {
            instance.serves() || (instance.config_version != spec.config_version() && instance.condition.is_active())
        });
        let down = if is_down { "; no instance is in service" } else { "" };
        let choices = self.explain_obstacle(&spec).map(|choices| format!("; {choices}")).unwrap_or_default();
        Some(format!(
            "{id} is in a crash loop: {failures} have failed, the last one with: {}{down}{choices}; `proffer logs --stderr \
             {id}` shows its errors",
            crash_loop.message
        ))
    }

    /// Whether the deployment of this app or pod waits for its trial. A first release only does if it replaces an app that serves.
    pub(crate) fn awaits_trial(&self, spec: &RunSpec) -> bool {
        let id = spec.id();
        let Some(kind) = self.unfinished_action(id) else { return false };
        let replaces_others = || {
            let mut removals = self.deployment_of(id).into_iter().flat_map(|deployment| deployment.pending_removals());
            removals.any(|removed| self.instances_of(removed).any(Instance::serves))
        };
        let is_in_trial = self.releases_of(spec).is_some_and(|releases| releases.is_in_trial());
        is_in_trial && spec.instances() > 0 && (kind == ActionKind::RestartApplication || replaces_others())
    }
}
