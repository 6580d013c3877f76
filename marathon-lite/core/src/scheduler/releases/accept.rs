//! Follows each release from the start of its deployment until it is accepted or has failed.

use super::{PreviousGood, ReleaseFailure, Releases, stability::HealthyTime};
use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{
        Marathon,
        stored::{self, Key},
    },
};
use std::{sync::Arc, time::Duration};

impl Marathon {
    /// Accepts the current release of an app or pod, if it is time for that.
    pub(crate) fn follow_release(&mut self, id: &PathId) {
        let spec = RunSpec::find(&self.view.root, id);
        if let Some(spec) = &spec {
            self.check_crash_loop(spec);
            self.follow_objection(spec);
        }
        match spec {
            Some(spec) if self.is_accepted(&spec) => {}
            Some(spec) => {
                self.follow_stability(&spec);
                if self.view.is_stable(&spec) && self.has_taken_over(&spec) {
                    self.accept(&spec);
                }
            }
            None => {
                if self.view.releases.remove(id).is_some() {
                    self.outbox.remove(&Key::Releases(id.clone()));
                }
            }
        }
        self.follow_fallback(id);
    }

    /// Notes the releases that a deployment begins. The root must still be the previous one.
    pub(crate) fn begin_releases(&mut self, deployment: &Deployment) {
        for action in deployment.actions() {
            let Some(before) = RunSpec::find(&self.view.root, &action.id) else { continue };
            let Some(after) = RunSpec::find(&deployment.target, &action.id) else { continue };
            let is_rolling_out = action.kind == ActionKind::RestartApplication;
            if !is_rolling_out && before.config_version() == after.config_version() {
                continue;
            }
            let is_first = self.view.releases.get(&action.id).is_none_or(|all| all.last_good.is_none());
            if self.view.is_restarting(&before, self.wall()) {
                self.withdraw_acceptance(&before);
            } else if is_first && self.has_taken_over(&before) {
                // A first version that works so far is better than no version to fall back to.
                self.accept(&before);
            }
            self.change_releases(&action.id, |all| {
                let was_settled = all.last_good == Some(before.config_version()) && !all.is_rolling_out;
                all.has_untouched_volumes |= was_settled && before.is_resident();
                (all.is_rolling_out, all.failure) = (is_rolling_out, None);
                if before.config_version() != after.config_version() {
                    (all.stable, all.healthy) = (None, HealthyTime::default());
                }
            });
        }
    }

    /// A failed release gets another attempt, for which its earlier crash loop does not count.
    pub(crate) fn retry_release(&mut self, id: &PathId) {
        self.change_releases(id, |all| (all.failure, all.stable, all.healthy) = (None, None, HealthyTime::default()));
        if let Some(restarts) = self.view.restarts.get_mut(id) {
            restarts.streak = None;
            self.outbox.put(&Key::Restarts(id.clone()), stored::restarts(restarts));
        }
    }

    pub(crate) fn finish_rollout(&mut self, id: &PathId) {
        if let Some(releases) = self.view.releases.get_mut(id) {
            releases.is_rolling_out = false;
        }
        self.dirty.insert(id.clone());
    }

    /// Gives up the releases that a deployment has not finished.
    pub(crate) fn fail_releases(&mut self, deployment: &Deployment, why: &str) {
        for action in deployment.unfinished().filter(|action| action.kind == ActionKind::RestartApplication) {
            self.finish_rollout(&action.id);
            // A run-once app has its own result.
            if let Some(spec) = RunSpec::find(&self.view.root, &action.id).filter(|spec| spec.run_once().is_none()) {
                self.fail_release(&spec, format!("deployment {} ended because {why}", deployment.id.short()));
            }
        }
    }

    pub(super) fn fail_release(&mut self, spec: &RunSpec, reason: String) {
        let failure =
            ReleaseFailure { config_version: spec.config_version(), at: self.wall(), reason, is_provisional: false };
        self.change_releases(spec.id(), |all| all.failure = Some(failure));
    }

    /// In a crash loop, an instance may serve for a moment.
    pub(crate) fn has_never_worked(&self, spec: &RunSpec) -> bool {
        let is_restarting = self.view.is_restarting(spec, self.wall());
        let time = if is_restarting { self.view.min_healthy_time(spec) } else { Duration::ZERO };
        !self.view.was_accepted(spec) && !self.has_run_for(spec, time)
    }

    pub(super) fn is_accepted(&self, spec: &RunSpec) -> bool {
        let current = Some(spec.config_version());
        let is_latest = |all: &Releases| all.last_good == current && all.accepted.last().copied() == current;
        self.view.releases.get(spec.id()).is_some_and(|all| is_latest(all) && all.failure.is_none())
    }

    /// Whether a release has replaced the old instances, and one of its own serves.
    fn has_taken_over(&self, spec: &RunSpec) -> bool {
        if self.view.releases.get(spec.id()).is_some_and(|all| all.is_rolling_out) {
            return false;
        }
        if let Some((succeeded, _)) = self.view.ended_runs(spec) {
            return succeeded >= spec.instances().max(1);
        }
        let is_complete = || {
            let mut wanted = self.instances.of_app(spec.id()).filter(|one| one.is_wanted());
            self.instances.counts(spec.id()).serving >= spec.instances()
                && wanted.all(|one| one.config_version == spec.config_version())
        };
        !self.unconfirmed.has(spec.id())
            && self.has_run_for(spec, Duration::ZERO)
            && (self.view.failed_release(spec).is_none() || is_complete())
    }

    /// Whether an instance of this release serves, and has run for this long.
    pub(super) fn has_run_for(&self, spec: &RunSpec, time: Duration) -> bool {
        self.serving_for(spec, time).next().is_some()
    }

    pub(super) fn serving_for<'a>(
        &'a self,
        spec: &'a RunSpec,
        time: Duration,
    ) -> impl Iterator<Item = &'a Arc<Instance>> {
        let own = self.instances.of_app(spec.id()).filter(|one| one.config_version == spec.config_version());
        own.filter(move |one| one.serves() && one.started_at.is_some_and(|started| self.wall().since(started) >= time))
    }

    pub(super) fn accept(&mut self, spec: &RunSpec) {
        let (id, current) = (spec.id(), spec.config_version());
        let earlier = self.view.releases.get(id).into_iter().flat_map(|all| &all.accepted);
        let mut earlier: Vec<RunSpec> =
            earlier.filter(|one| **one != current).filter_map(|one| self.view.release(id, *one)).collect();
        earlier.pop_if(|last| !self.view.is_rollback_step(last, spec));
        let accepted = earlier.iter().map(RunSpec::config_version).chain([current]).collect();
        let replaced_at = self.wall();
        self.change_releases(id, |all| {
            let replaced = all.last_good.filter(|good| *good != current);
            let previous = replaced.map(|config_version| PreviousGood { config_version, replaced_at }).or(all.previous);
            // A release that was rolled back must never return by itself.
            let previous = previous.filter(|one| all.accepted.contains(&one.config_version));
            *all = Releases { last_good: Some(current), accepted, previous, ..Releases::default() };
        });
    }

    pub(super) fn change_releases(&mut self, id: &PathId, change: impl FnOnce(&mut Releases)) {
        let before = self.view.releases.get(id).map(stored::releases);
        let releases = self.view.releases.entry(id.clone()).or_default();
        change(releases);
        let after = stored::releases(releases);
        if before.as_ref() != Some(&after) {
            self.outbox.put(&Key::Releases(id.clone()), after);
        }
    }
}
