//! Decides when a release is stable: its first instances have stayed healthy for the minimum time.
//!
//! This one rule lets old instances stop, ends the deployment, and makes the release the last good version.

use crate::{
    app::{PathId, Timestamp},
    instances::Transition,
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};
use proto_types::wording::span;
use std::time::Duration;

/// A release may lose one of this many instances and still become stable. A large app always has some that fail.
const INSTANCES_PER_LOSS: usize = 10;

const RECHECK_AFTER: Duration = Duration::from_secs(1);

/// How long the current release has been healthy. It is not stored, so a new leader waits for the whole time again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct HealthyTime {
    /// Since when instances serve, and hardly any has stopped serving by itself.
    since: Option<Timestamp>,
    /// How many have stopped serving since then.
    lost: usize,
    /// Whether the time has had to begin again.
    was_interrupted: bool,
}

impl HealthyTime {
    pub(super) const INTERRUPTED: Self = Self { since: None, lost: 0, was_interrupted: true };

    fn has_lost_too_many(&self, left: usize) -> bool {
        self.lost.saturating_mul(INSTANCES_PER_LOSS) > self.lost + left
    }
}

impl View {
    /// Whether the instances of this release may replace others. A run-once app has its own result.
    #[must_use]
    pub fn is_stable(&self, spec: &RunSpec) -> bool {
        let current = Some(spec.config_version());
        spec.run_once().is_some()
            || self.releases.get(spec.id()).is_some_and(|all| all.last_good == current || all.stable == current)
    }

    /// Whether a release only waits for time to pass, and has not failed so far.
    pub(crate) fn is_becoming_stable(&self, id: &PathId) -> bool {
        self.releases.get(id).is_some_and(|all| all.healthy.since.is_some() && !all.healthy.was_interrupted)
    }

    pub(super) fn min_healthy_time(&self, spec: &RunSpec) -> Duration {
        let proof = self.lasting_crash_loop(spec).map(|found| found.proof).unwrap_or_default();
        spec.min_healthy_time().unwrap_or(self.settings.min_healthy_time).max(proof)
    }

    pub(crate) fn explain_stability(&self, spec: &RunSpec) -> Option<String> {
        if let Some(objection) = self.objection(spec.id()) {
            return Some(objection.reason.clone());
        }
        self.releases.get(spec.id()).filter(|all| all.is_rolling_out)?.healthy.since?;
        Some(format!("the first new instances must stay healthy for {}", span(self.min_healthy_time(spec))))
    }
}

impl Marathon {
    pub(super) fn follow_stability(&mut self, spec: &RunSpec) {
        if self.view.is_stable(spec) {
            return;
        }
        let (id, now, needed) = (spec.id(), self.wall(), self.view.min_healthy_time(spec));
        let (serving, proven) =
            (self.serving_for(spec, Duration::ZERO).count(), self.serving_for(spec, needed).count());
        let is_healthy = serving > 0 && self.view.objection(id).is_none() && !self.unconfirmed.has(id);
        let healthy = &mut self.view.releases.entry(id.clone()).or_default().healthy;
        if healthy.has_lost_too_many(serving) {
            *healthy = HealthyTime::INTERRUPTED;
        }
        healthy.since = is_healthy.then(|| healthy.since.unwrap_or(now));
        match healthy.since.map(|since| since.after(needed)) {
            Some(at) if at > now => drop(self.stable_at.insert(id.clone(), at)),
            // The later instances have not had the time to fail yet.
            Some(_) if healthy.has_lost_too_many(proven) => {
                self.stable_at.insert(id.clone(), now.after(RECHECK_AFTER));
            }
            Some(_) => self.change_releases(id, |all| {
                (all.stable, all.healthy) = (Some(spec.config_version()), HealthyTime::default());
            }),
            None => {}
        }
    }

    /// Counts an instance of an unstable release that stops serving, although nobody has asked for that.
    pub(crate) fn count_lost_instance(&mut self, transition: &Transition) {
        let (Some(before), Some(after)) = (&transition.before, &transition.after) else { return };
        if !before.serves() || after.serves() || after.is_going() {
            return;
        }
        let spec = RunSpec::find(&self.view.root, &after.app);
        if spec.is_some_and(|spec| spec.config_version() == after.config_version && !self.view.is_stable(&spec))
            && let Some(releases) = self.view.releases.get_mut(&after.app)
        {
            releases.healthy.lost += 1;
        }
    }

    /// How many serving instances may take the place of others. Those of a release may not until it is stable.
    pub(crate) fn trusted_count(&self, spec: &RunSpec) -> u32 {
        let is_unstable = self.view.is_unfinished(spec) && !self.view.is_stable(spec);
        let untrusted = if is_unstable { self.serving_for(spec, Duration::ZERO).count() } else { 0 };
        self.instances.counts(spec.id()).serving.saturating_sub(untrusted as u32)
    }

    pub(crate) fn watch_stability(&mut self) {
        let now = self.wall();
        self.dirty.extend(self.stable_at.extract_if(.., |_, at| *at <= now).map(|(id, _)| id));
    }
}
