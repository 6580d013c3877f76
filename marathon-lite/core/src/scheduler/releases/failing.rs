//! Finds deployments that wait for a release that does not work. As in Marathon, they never end by themselves.

use crate::{
    app::{PathId, Timestamp},
    deployment::{DeploymentId, OpenAction},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::View,
};
use std::time::Duration;

/// A release without a healthy instance counts as failing after this time without progress.
const STALLED_AFTER: Duration = Duration::from_secs(10);

impl View {
    /// Whether a deployment cannot finish because of one of its releases, so that a fix may take its place.
    #[must_use]
    pub fn is_failing(&self, id: &DeploymentId, now: Timestamp) -> bool {
        let mut open = self.deployments.get(id).into_iter().flat_map(|one| one.progress.all_open());
        open.any(|(id, action)| self.is_release_failing(id, action, now))
    }

    fn is_release_failing(&self, id: &PathId, action: &OpenAction, now: Timestamp) -> bool {
        // A run-once app ends its deployment when it has used up its attempts.
        let Some(spec) = RunSpec::find(&self.root, id).filter(|spec| spec.run_once().is_none()) else { return false };
        if self.given_up(id).is_some() {
            return true;
        }
        if self.is_stable(&spec) {
            return self.is_restarting(&spec, now);
        }
        let serves = |one: &Instance| one.config_version == spec.config_version() && one.serves();
        let streak = self.restarts_of(&spec).and_then(|restarts| restarts.streak.as_ref());
        let has_crashed = streak.is_some_and(|streak| streak.repeats || !self.instances_of(id).any(serves));
        let is_promising = |one: &Instance| {
            one.is_going()
                || (one.config_version == spec.config_version() && (one.serves() || one.condition.is_starting()))
        };
        let is_stalled = now.since(action.progressed_at) >= STALLED_AFTER && !self.awaited.contains_key(id);
        has_crashed || self.objection(id).is_some() || (is_stalled && !self.instances_of(id).any(is_promising))
    }
}
