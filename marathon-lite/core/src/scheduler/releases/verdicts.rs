//! What the state machine says about the release of an app or pod, in terms of definitions.

use crate::{
    app::{PathId, Timestamp},
    deployment::{ActionKind, ReleaseState},
    release::{Cause, Failure, Releases},
    run_spec::RunSpec,
    scheduler::View,
    secrets::Use,
};
use proto_types::wording::span;

impl View {
    /// The first kept version of a release.
    #[must_use]
    pub fn release(&self, id: &PathId, config_version: Timestamp) -> Option<RunSpec> {
        let apps = self.app_versions.get(id).into_iter().flat_map(|versions| versions.range(config_version..));
        let pods = self.pod_versions.get(id).into_iter().flat_map(|versions| versions.range(config_version..));
        let apps = apps.map(|(_, app)| RunSpec::App(app.clone()));
        let mut versions = apps.chain(pods.map(|(_, pod)| RunSpec::Pod(pod.clone())));
        versions.find(|version| version.config_version() == config_version)
    }

    /// The releases of an app or pod, if this definition has the newest one.
    #[must_use]
    pub fn releases_of(&self, spec: &RunSpec) -> Option<&Releases> {
        self.releases.get(spec.id()).filter(|releases| releases.newest() == spec.config_version())
    }

    /// Why this release was given up. A run-once app has the result of its runs instead.
    #[must_use]
    pub fn failed_release(&self, spec: &RunSpec) -> Option<&Failure> {
        self.releases_of(spec)?.failure().filter(|failure| failure.cause != Cause::Run)
    }

    /// Whether this definition is that of a release whose migration was undone, apart from the values of secrets.
    pub(crate) fn lacks_migration(&self, spec: &RunSpec) -> bool {
        let failure = self.releases.get(spec.id()).and_then(Releases::failure);
        failure.is_some_and(|failure| failure.cause == Cause::MigrationUndone)
            && RunSpec::find(&self.root, spec.id()).is_some_and(|current| current.differs_only_in_secrets(spec))
            && !self.needs_no_migration(spec)
    }

    /// The working release, while it replaces instances instead of this current one.
    #[must_use]
    pub fn fallback(&self, spec: &RunSpec) -> Option<RunSpec> {
        self.releases_of(spec)?.fallback()?;
        self.working_release(spec)
    }

    /// Whether this release has failed, and the working one has taken its place: none of its instances runs or will start.
    pub(crate) fn has_fallen_back(&self, spec: &RunSpec) -> bool {
        let release = spec.config_version();
        self.failed_release(spec).is_some()
            && self.fallback(spec).is_some()
            && self.releases_of(spec).and_then(Releases::obstacle).is_none()
            && self.queue.get(spec.id()).is_none_or(|item| item.spec.config_version() != release)
            && !self.instances_of(spec.id()).any(|one| one.config_version == release && one.is_wanted())
    }

    /// Whether the current release is being rolled out, or has failed.
    pub(crate) fn is_unfinished(&self, spec: &RunSpec) -> bool {
        self.releases_of(spec).is_some_and(|releases| {
            let is_returning = releases.working() == Some(releases.newest()) && !releases.has_succeeded();
            releases.fallback().is_some() || is_returning || !releases.may_roll_out()
        })
    }

    /// The working release, if it is another one and can run in the place of this one.
    pub(crate) fn working_release(&self, spec: &RunSpec) -> Option<RunSpec> {
        let working = self.releases.get(spec.id())?.working().filter(|working| *working != spec.config_version())?;
        self.release(spec.id(), working).filter(|working| self.can_replace(working, spec))
    }

    pub(crate) fn can_replace(&self, earlier: &RunSpec, spec: &RunSpec) -> bool {
        earlier.is_pod() == spec.is_pod()
            && earlier.run_once().or(spec.run_once()).is_none()
            && (!earlier.is_resident() || earlier.persistent_volumes() == spec.persistent_volumes())
            && !Use::all_of(earlier).iter().any(|used| self.secrets.has_removed(&used.name, used.version))
    }

    /// Whether instances of this release may start at all.
    pub(crate) fn may_start(&self, spec: &RunSpec) -> bool {
        self.releases_of(spec).is_none_or(Releases::may_start)
    }

    /// The number of instances that the app has without its newest release. The server chooses it for some apps.
    pub(crate) fn instances_before(&self, spec: &RunSpec) -> u32 {
        let Some(releases) = self.releases_of(spec) else { return spec.instances() };
        let before = releases.working().and_then(|working| self.release(spec.id(), working));
        let follows_server = spec.is_scaled_by_server() && before.is_none_or(|before| before.is_scaled_by_server());
        if follows_server && releases.instances_before() > 0 { spec.instances() } else { releases.instances_before() }
    }

    /// The definition with the number of instances that it has outside a rollout.
    pub(crate) fn with_kept_count(&self, spec: &RunSpec) -> RunSpec {
        if self.fallback(spec).is_some() { spec.with_instances(self.instances_before(spec)) } else { spec.clone() }
    }

    /// What a deployment to this version has to know about its release.
    pub(crate) fn release_state(&self, spec: &RunSpec, fallback: Option<&RunSpec>) -> ReleaseState {
        ReleaseState {
            fallback: fallback.map(RunSpec::config_version),
            is_in_trial: !self.has_passed_trial(spec),
            instances_before: self.instances_before(spec),
        }
    }

    /// Whether the instances of this release may replace others.
    #[must_use]
    pub fn has_passed_trial(&self, spec: &RunSpec) -> bool {
        spec.run_once().is_some() || self.releases_of(spec).is_some_and(Releases::has_passed_trial)
    }

    /// Whether a trial only waits for time to pass, and no instance has failed so far.
    pub(crate) fn is_trial_going_well(&self, id: &PathId) -> bool {
        self.releases.get(id).is_some_and(Releases::is_trial_going_well)
    }

    /// Whether this release has succeeded, and was not given up or rolled back since.
    pub(crate) fn is_in_history(&self, spec: &RunSpec) -> bool {
        self.releases.get(spec.id()).is_some_and(|releases| releases.history().contains(&spec.config_version()))
    }

    /// Whether the release keeps its deployment from carrying out an action of this kind.
    pub(crate) fn holds_back(&self, spec: &RunSpec, kind: ActionKind) -> bool {
        match kind {
            ActionKind::StartApplication | ActionKind::StopApplication => false,
            ActionKind::ScaleApplication => {
                spec.instances() > 0 && !self.may_start(spec) && self.fallback(spec).is_none()
            }
            ActionKind::RestartApplication => self.releases_of(spec).is_some_and(|releases| !releases.may_roll_out()),
        }
    }

    /// The failure for which a deployment no longer tries this app or pod, and only waits for a fix or a rollback.
    #[must_use]
    pub fn given_up(&self, id: &PathId) -> Option<&Failure> {
        let failure = self.releases.get(id)?.failure()?;
        let spec = RunSpec::find(&self.root, id)?;
        self.holds_back(&spec, self.unfinished_action(id)?).then_some(failure)
    }

    /// The versions that replacements and the next rollback need.
    pub(crate) fn needed_versions(&self, id: &PathId) -> Vec<Timestamp> {
        let Some(releases) = self.releases.get(id) else { return Vec::new() };
        let mut needed: Vec<Timestamp> = releases.history().iter().rev().take(2).copied().collect();
        needed.extend(releases.working());
        needed.extend(releases.predecessor());
        needed.extend(self.reservations.of_app(id).filter_map(|reservation| reservation.last_release));
        needed.sort_unstable();
        needed.dedup();
        needed.into_iter().filter_map(|release| Some(self.release(id, release)?.version())).collect()
    }

    /// What the state of a release means for its user, as clauses.
    pub(crate) fn explain_release(&self, spec: &RunSpec) -> Vec<String> {
        let mut reasons = Vec::new();
        if let Some(failure) = self.failed_release(spec) {
            reasons.push(format!("its release has failed: {}; {}", failure.reason, self.after_failure(spec)));
        } else {
            reasons.extend(self.explain_obstacle(spec));
        }
        if let Some(objection) = self.objection(spec.id()) {
            reasons.push(objection.reason.clone());
        } else if self.awaits_trial(spec) && self.releases_of(spec).is_some_and(Releases::awaits_healthy_time) {
            reasons
                .push(format!("the first new instances must stay healthy for {}", span(self.min_healthy_time(spec))));
        }
        reasons
    }

    /// What runs instead of a failed release, and what the user can do.
    pub(crate) fn after_failure(&self, spec: &RunSpec) -> String {
        if let Some(choices) = self.explain_obstacle(spec) {
            return choices;
        }
        match self.fallback(spec) {
            Some(working) => format!(
                "instances start from the working release {}, to which `{}` returns. If the cause was elsewhere, apply \
                 the definition again",
                working.version(),
                self.undo_command(spec)
            ),
            None if self.may_start(spec) => "its instances keep restarting".to_owned(),
            None => "no instance starts until you apply the definition again".to_owned(),
        }
    }

    /// Why a release keeps restarting although an older one has worked, with both choices.
    pub(crate) fn explain_obstacle(&self, spec: &RunSpec) -> Option<String> {
        let obstacle = self.releases_of(spec)?.obstacle()?;
        Some(format!(
            "the earlier release does not return by itself, because {obstacle}. Either deploy a corrected release, or go \
             back on purpose with `{}`",
            self.undo_command(spec)
        ))
    }
}
