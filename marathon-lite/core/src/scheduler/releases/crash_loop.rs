//! Withdraws the trust in a release whose instances begin to crash soon after it was deployed.

use super::stability::HealthyTime;
use crate::{
    app::{PathId, Timestamp},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{Marathon, View},
    secrets::{Kind, Use},
};
use std::time::Duration;

/// A shorter crash loop may end by itself, for example when a database of the same deployment is ready.
const CRASH_LOOP_MAX: Duration = Duration::from_secs(10);

/// For this long after its acceptance, a crash loop counts against the release. A later one usually has another cause.
const RECENT_FOR: Duration = Duration::from_secs(600);

/// Instances of a release have kept failing for [`CRASH_LOOP_MAX`].
pub(super) struct CrashLoop {
    since: Timestamp,
    /// How long an instance must run to show that this is over.
    pub(super) proof: Duration,
}

impl View {
    pub(super) fn lasting_crash_loop(&self, spec: &RunSpec) -> Option<CrashLoop> {
        let streak = self.restarts_of(spec)?.streak.as_ref().filter(|_| spec.run_once().is_none())?;
        let has_lasted = streak.repeats && streak.until.since(streak.since) >= CRASH_LOOP_MAX;
        has_lasted
            .then(|| CrashLoop { since: streak.since, proof: streak.longest.saturating_mul(2).max(CRASH_LOOP_MAX) })
    }
}

impl Marathon {
    /// The check looks at all instances, so it runs once for many failures.
    pub(crate) fn note_failure(&mut self, id: &PathId) {
        self.view.releases.entry(id.clone()).or_default().has_new_failure = true;
    }

    pub(super) fn check_crash_loop(&mut self, spec: &RunSpec) {
        if !self.view.releases.get(spec.id()).is_some_and(|all| all.has_new_failure) {
            return;
        }
        self.view.releases.entry(spec.id().clone()).or_default().has_new_failure = false;
        let Some(CrashLoop { since, proof }) = self.view.lasting_crash_loop(spec) else { return };
        // If an instance outlives the others, the cause is more likely one of their agents.
        if self.has_run_for(spec, proof.min(self.wall().since(since))) {
            return;
        }
        let had_worked = self.is_accepted(spec);
        // A worker may end itself regularly, for example to limit its memory.
        let has_finished =
            self.view.restarts_of(spec).is_some_and(|all| all.last.state == proto_types::TaskState::Finished);
        if had_worked && (has_finished || self.lacks_a_dependency(spec)) {
            return;
        }
        self.withdraw_acceptance(spec);
        if self.is_accepted(spec) {
            return;
        }
        self.change_releases(spec.id(), |all| (all.stable, all.healthy) = (None, HealthyTime::INTERRUPTED));
        // The new version may have converted the data in a volume.
        if !spec.is_resident() && !self.view.is_unfinished(spec) && self.view.last_good(spec).is_some() {
            self.fail_release(spec, "its instances kept failing soon after the deployment".to_owned());
            self.change_releases(spec.id(), |all| {
                all.fallback_failed_at = None;
                all.failure.iter_mut().for_each(|failure| failure.is_provisional = had_worked);
            });
        }
    }

    /// Whether a service that this app names as its dependency has no instance that serves.
    fn lacks_a_dependency(&self, spec: &RunSpec) -> bool {
        let named = spec.app().into_iter().flat_map(|app| &app.dependencies);
        let mut services =
            named.filter_map(|id| RunSpec::find(&self.view.root, id)).filter(|one| one.run_once().is_none());
        services.any(|one| self.instances.counts(one.id()).serving == 0)
    }

    /// Returns to a release that had worked, if the last good version keeps failing too. The cause is elsewhere then.
    pub(crate) fn note_fallback_failure(&mut self, instance: &Instance) {
        let (id, now) = (&instance.app, self.wall());
        let is_provisional = |spec: &RunSpec| self.view.failed_release(spec).is_some_and(|one| one.is_provisional);
        let Some(spec) = RunSpec::find(&self.view.root, id).filter(is_provisional) else { return };
        let Some(good) = self.view.last_good(&spec).filter(|good| good.config_version() == instance.config_version)
        else {
            return;
        };
        let ran = instance.started_at.map_or(Duration::ZERO, |started| now.since(started));
        let was_healthy = instance.health.iter().all(|check| check.first_success.is_some());
        let proof = self.view.lasting_crash_loop(&spec).map_or(CRASH_LOOP_MAX, |found| found.proof);
        let first = self.view.releases.get(id).and_then(|all| all.fallback_failed_at);
        if (was_healthy && ran >= proof) || self.has_run_for(&good, proof) {
            self.change_releases(id, |all| all.failure.iter_mut().for_each(|failure| failure.is_provisional = false));
        } else if first.is_some_and(|first| instance.staged_at >= first) {
            self.accept(&spec);
            self.change_releases(id, |all| all.previous = None);
        } else {
            self.change_releases(id, |all| all.fallback_failed_at = first.or(Some(now)));
        }
    }

    /// Makes the previous version the last good one again, if this release has replaced it only recently.
    pub(super) fn withdraw_acceptance(&mut self, spec: &RunSpec) {
        let (now, current) = (self.wall(), spec.config_version());
        let releases = self.view.releases.get(spec.id()).filter(|all| all.last_good == Some(current));
        let previous = releases.and_then(|all| all.previous).filter(|one| now.since(one.replaced_at) <= RECENT_FOR);
        let Some(previous) = previous.map(|one| one.config_version) else { return };
        if self.view.release(spec.id(), previous).is_some_and(|previous| has_replaced_secret(spec, &previous)) {
            return;
        }
        self.change_releases(spec.id(), |all| {
            all.accepted.retain(|one| ![current, previous].contains(one));
            all.accepted.push(previous);
            (all.last_good, all.previous) = (Some(previous), None);
        });
    }
}

/// Whether an earlier version has an old value of a secret. That password may no longer work, or may have leaked.
fn has_replaced_secret(spec: &RunSpec, earlier: &RunSpec) -> bool {
    let current = Use::all_of(spec);
    let is_replaced = |old: &Use| !current.contains(old) && current.iter().any(|new| new.name == old.name);
    Use::all_of(earlier).iter().any(|old| old.name.kind == Kind::Secret && is_replaced(old))
}
