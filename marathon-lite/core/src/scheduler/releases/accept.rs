//! Follows each release from the start of its deployment until it is accepted or has failed.

use super::{ReleaseFailure, Releases};
use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment},
    run_spec::RunSpec,
    scheduler::{
        Marathon,
        stored::{self, Key},
    },
};
use std::time::Duration;

/// Without health checks, even an instance that crashes serves for a moment. So one of them must run for this long.
const STABLE_AFTER: Duration = Duration::from_secs(10);

/// A shorter crash loop may end by itself, for example when a database of the same deployment is ready.
const CRASH_LOOP_MAX: Duration = Duration::from_secs(10);

impl Marathon {
    /// Accepts or gives up the current release of an app or pod, if it is time for that.
    pub(crate) fn follow_release(&mut self, id: &PathId) {
        match RunSpec::find(&self.view.root, id) {
            Some(spec) if self.is_accepted(&spec) => {}
            Some(spec) if self.works(&spec, STABLE_AFTER) => self.accept(&spec),
            Some(spec) => {
                self.give_up_crash_loop(&spec);
                if self.instances.counts(id).serving > 0 {
                    self.fallbacks.watched.insert(id.clone());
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
            // A release that works when the next one begins gets no more time to show it.
            let is_restarting = self.view.is_restarting(&before, self.wall());
            if !self.is_accepted(&before) && !is_restarting && self.works(&before, Duration::ZERO) {
                self.accept(&before);
            }
            self.change_releases(&action.id, |all| (all.is_rolling_out, all.failure) = (is_rolling_out, None));
        }
    }

    /// A failed release gets another attempt, for which its earlier crash loop does not count.
    pub(crate) fn retry_release(&mut self, id: &PathId) {
        self.change_releases(id, |all| all.failure = None);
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
        let failure = ReleaseFailure { config_version: spec.config_version(), at: self.wall(), reason };
        self.change_releases(spec.id(), |all| all.failure = Some(failure));
    }

    /// Gives up a release whose deployment has succeeded, but whose instances never keep running.
    fn give_up_crash_loop(&mut self, spec: &RunSpec) {
        let Some(restarts) = self.view.restarts_of(spec).filter(|_| !self.is_stable(spec)) else { return };
        let has_lasted =
            restarts.streak.as_ref().is_some_and(|all| all.repeats && all.until.since(all.since) >= CRASH_LOOP_MAX);
        // The new version may have converted the data in a volume.
        if has_lasted && !spec.is_resident() && !self.view.is_unfinished(spec) && self.view.last_good(spec).is_some() {
            self.fail_release(spec, "its instances kept failing right after the deployment".to_owned());
        }
    }

    /// In a crash loop, an instance may serve for a moment.
    pub(crate) fn has_never_worked(&self, spec: &RunSpec) -> bool {
        let time = if self.view.is_restarting(spec, self.wall()) { STABLE_AFTER } else { Duration::ZERO };
        let accepted = self.view.releases.get(spec.id()).map_or(&[][..], |all| &all.accepted);
        !accepted.contains(&spec.config_version()) && !self.has_run_for(spec, time)
    }

    fn is_accepted(&self, spec: &RunSpec) -> bool {
        let current = Some(spec.config_version());
        let is_latest = |all: &Releases| all.last_good == current && all.accepted.last().copied() == current;
        self.view.releases.get(spec.id()).is_some_and(|all| is_latest(all) && all.failure.is_none())
    }

    /// Whether a release has replaced the old instances, and one of its own has run for this long.
    fn works(&self, spec: &RunSpec, time: Duration) -> bool {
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
            && self.has_run_for(spec, time)
            && (self.view.failed_release(spec).is_none() || is_complete())
    }

    pub(super) fn is_stable(&self, spec: &RunSpec) -> bool {
        self.has_run_for(spec, STABLE_AFTER)
    }

    fn has_run_for(&self, spec: &RunSpec, time: Duration) -> bool {
        let mut own = self.instances.of_app(spec.id()).filter(|one| one.config_version == spec.config_version());
        own.any(|one| one.serves() && one.started_at.is_some_and(|started| self.wall().since(started) >= time))
    }

    pub(super) fn accept(&mut self, spec: &RunSpec) {
        let (id, current) = (spec.id(), spec.config_version());
        let earlier = self.view.releases.get(id).into_iter().flat_map(|all| &all.accepted);
        let mut earlier: Vec<RunSpec> =
            earlier.filter(|one| **one != current).filter_map(|one| self.view.release(id, *one)).collect();
        earlier.pop_if(|last| !self.view.is_rollback_step(last, spec));
        let accepted = earlier.iter().map(RunSpec::config_version).chain([current]).collect();
        self.change_releases(id, |all| *all = Releases { last_good: Some(current), accepted, ..Releases::default() });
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
