//! Withdraws the trust in a release whose instances begin to crash soon after it was deployed.

use super::stability::HealthyTime;
use crate::{
    app::{PathId, Timestamp},
    run_spec::RunSpec,
    scheduler::{Marathon, View},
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
        self.withdraw_acceptance(spec);
        if self.is_accepted(spec) {
            return;
        }
        self.change_releases(spec.id(), |all| (all.stable, all.healthy) = (None, HealthyTime::INTERRUPTED));
        // The new version may have converted the data in a volume.
        if !spec.is_resident() && !self.view.is_unfinished(spec) && self.view.last_good(spec).is_some() {
            self.fail_release(spec, "its instances kept failing soon after the deployment".to_owned());
        }
    }

    /// Makes the previous version the last good one again, if this release has replaced it only recently.
    pub(super) fn withdraw_acceptance(&mut self, spec: &RunSpec) {
        let (now, current) = (self.wall(), spec.config_version());
        let releases = self.view.releases.get(spec.id()).filter(|all| all.last_good == Some(current));
        let previous = releases.and_then(|all| all.previous).filter(|one| now.since(one.replaced_at) <= RECENT_FOR);
        let Some(previous) = previous.map(|one| one.config_version) else { return };
        self.change_releases(spec.id(), |all| {
            all.accepted.retain(|one| ![current, previous].contains(one));
            all.accepted.push(previous);
            (all.last_good, all.previous) = (Some(previous), None);
        });
    }
}
