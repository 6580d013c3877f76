//! Collects the facts about a release, hands them to the state machine, and follows its actions.

use crate::{
    app::{PathId, Timestamp},
    deployment::{ActionKind, Deployment},
    instances::{Instance, Transition},
    release::{CrashLoop, Instances, Migrations, Observation, Outage, Releases, Rollout, Runs, Surroundings},
    run_spec::RunSpec,
    scheduler::{Marathon, View, stored::Key},
};
use proto_types::TaskState;
use std::time::Duration;

/// A release that has taken its app down may need this long to serve, unless it says how long it needs.
const OUTAGE_MAX: Duration = Duration::from_secs(120);

impl Marathon {
    /// Brings the state of an app's or pod's release up to date.
    pub(crate) fn follow_release(&mut self, id: &PathId) {
        let Some(spec) = RunSpec::find(&self.view.root, id) else {
            // The rollback of a removal needs the record.
            if !self.view.locks.contains_key(id) {
                self.forget_releases(id);
            }
            return self.follow_fallback(id);
        };
        self.follow_objection(&spec);
        if !self.view.releases.get(id).is_some_and(Releases::is_done) {
            self.observe_release(&spec);
        }
        self.follow_fallback(id);
    }

    fn observe_release(&mut self, spec: &RunSpec) {
        let id = spec.id();
        self.update_instances_in_view();
        let seen = self.observation_of(spec);
        let before = self.view.releases.get(id).map(Releases::state_name);
        let Some(actions) = self.change_releases(id, |releases| releases.observe(&seen)) else { return };
        self.release_checks.extend(actions.observe_at.map(|at| (at, id.clone())));
        self.view.awaited.remove(id);
        if let Migrations::Pending(migration) = seen.migrations {
            self.wait_for_migration(id, migration);
        }
        if actions.starts_deadline {
            self.restart_deadline(id);
        }
        if self.view.releases.get(id).map(Releases::state_name) != before {
            self.on_new_state(spec);
        }
    }

    fn on_new_state(&mut self, spec: &RunSpec) {
        let id = spec.id();
        if self.view.releases.get(id).is_some_and(Releases::has_succeeded) {
            self.shorten_history(spec);
        }
        // The state decides which definition counts the agents.
        if spec.is_every_agent() {
            self.follow_scaling(id);
        }
        self.wake_waiting_releases(id);
    }

    /// A restart or a new value of a secret is no step for a rollback, so it takes the place of the entry before it.
    fn shorten_history(&mut self, spec: &RunSpec) {
        let id = spec.id();
        let history = self.view.releases.get(id).map(Releases::history).unwrap_or_default();
        let earlier = history.iter().filter(|release| **release != spec.config_version());
        let mut kept: Vec<RunSpec> = earlier.filter_map(|release| self.view.release(id, *release)).collect();
        if history.contains(&spec.config_version()) {
            kept.pop_if(|last| !self.view.is_rollback_step(last, spec));
        }
        kept.push(spec.clone());
        let is_kept = |release| kept.iter().any(|version| version.config_version() == release);
        self.change_releases(id, |releases| releases.retain_history(is_kept));
    }

    fn restart_deadline(&mut self, id: &PathId) {
        let deployment = self.view.deployment_of(id).filter(|deployment| deployment.progress.open(id).is_some());
        if let Some(mut deployment) = deployment.map(|deployment| Deployment::clone(deployment)) {
            deployment.restart_deadline(id, self.wall());
            // A new leader starts all deadlines again, so this is not worth storing.
            self.view.deployments.insert(deployment.id.clone(), deployment.into());
        }
    }

    fn observation_of(&mut self, spec: &RunSpec) -> Observation {
        let id = spec.id();
        let now = self.wall();
        let is_waiting = self.view.releases.get(id).is_some_and(Releases::is_waiting);
        let migrations = if is_waiting { self.migrations_of(id) } else { Migrations::Succeeded };
        let min_healthy_time = self.view.min_healthy_time(spec);
        let instances = self.view.count_instances(spec, min_healthy_time, now);
        let crash_loop = self.view.crash_loop_of(spec, now);
        let surroundings = match crash_loop {
            Some(_) => self.view.surroundings(spec),
            // Only a crash loop lets the predecessor return, so the dependencies need no search otherwise.
            None => Surroundings { on_volumes: self.view.newest_on_volumes(id), ..Surroundings::default() },
        };
        Observation {
            now,
            wanted: spec.instances(),
            rollout: self.view.rollout_of(id),
            migrations,
            runs: self.view.result_of_runs(spec),
            instances,
            min_healthy_time,
            is_health_trusted: self.view.objection(id).is_none() && !self.unconfirmed.has(id),
            crash_loop,
            outage: self.has_taken_down(spec, instances).then(|| Outage { limit: outage_limit(spec) }),
            surroundings,
        }
    }

    /// Whether no instance serves because the rollout has stopped the old ones, and leaves no place for another.
    fn has_taken_down(&self, spec: &RunSpec, instances: Instances) -> bool {
        let id = spec.id();
        let action = self.view.deployment_of(id).and_then(|deployment| deployment.progress.open(id));
        let is_rolling_out = action.is_some_and(|action| action.kind == ActionKind::RestartApplication);
        let is_down = instances.serving == 0 && instances.old == 0 && !self.unconfirmed.has(id);
        is_rolling_out && is_down && self.fallbacks.has_no_place(id, self.instances.of_app(id).next().is_some())
    }

    /// Counts an instance of the newest release that stops serving, although nobody has asked for that.
    pub(crate) fn count_lost_instance(&mut self, transition: &Transition) {
        let (Some(before), Some(after)) = (&transition.before, &transition.after) else { return };
        let is_lost = before.serves() && !after.serves() && !after.is_going();
        let is_on_trial = |releases: &Releases| releases.is_in_trial() && releases.newest() == after.config_version;
        if is_lost && self.view.releases.get(&after.app).is_some_and(is_on_trial) {
            self.change_releases(&after.app, Releases::count_lost_instance);
        }
    }

    /// Looks at the releases whose time has come.
    pub(crate) fn watch_releases(&mut self) {
        let now = self.wall();
        while self.release_checks.first().is_some_and(|(at, _)| *at <= now) {
            self.dirty.extend(self.release_checks.pop_first().map(|(_, id)| id));
        }
    }

    /// Changes the releases of an app or pod, and stores them if their stored form differs.
    pub(super) fn change_releases<T>(&mut self, id: &PathId, change: impl FnOnce(&mut Releases) -> T) -> Option<T> {
        let releases = self.view.releases.get_mut(id)?;
        let before = releases.clone();
        let result = change(releases);
        if *releases != before && releases.write(false) != before.write(false) {
            self.store_releases(id);
        }
        Some(result)
    }

    pub(crate) fn store_releases(&mut self, id: &PathId) {
        let Some(releases) = self.view.releases.get(id) else { return };
        let on_volumes = self.reservations.of_app(id).filter_map(|reservation| reservation.last_release).max();
        let has_untouched_volumes = on_volumes.is_some() && on_volumes <= releases.working();
        self.outbox.put(&Key::Releases(id.clone()), releases.write(has_untouched_volumes));
    }

    fn forget_releases(&mut self, id: &PathId) {
        self.view.awaited.remove(id);
        self.view.objections.remove(id);
        self.view.unserved.remove(id);
        if self.view.releases.remove(id).is_some() {
            self.outbox.remove(&Key::Releases(id.clone()));
            self.wake_waiting_releases(id);
        }
    }

    /// How many serving instances may take the place of others. Those of a release may not until its trial is over.
    pub(crate) fn trusted_count(&self, spec: &RunSpec) -> u32 {
        let is_untrusted = self.view.is_unfinished(spec) && !self.view.has_passed_trial(spec);
        let own = self.instances.of_app(spec.id()).filter(|instance| instance.config_version == spec.config_version());
        let untrusted = if is_untrusted { own.filter(|instance| instance.serves()).count() } else { 0 };
        self.instances.counts(spec.id()).serving.saturating_sub(untrusted as u32)
    }
}

impl View {
    fn rollout_of(&self, id: &PathId) -> Rollout {
        match self.deployment_of(id).zip(self.locks.get(id)) {
            Some((deployment, lock)) if lock.last_step > deployment.current_step => Rollout::Ahead,
            Some((deployment, _)) if deployment.progress.open(id).is_some() => Rollout::Open,
            _ => Rollout::Over,
        }
    }

    pub(super) fn count_instances(&self, spec: &RunSpec, proof: Duration, now: Timestamp) -> Instances {
        let mut counts = Instances::default();
        for instance in self.instances_of(spec.id()) {
            if instance.config_version != spec.config_version() {
                counts.old += u32::from(instance.is_wanted());
            } else if instance.serves() {
                counts.serving += 1;
                counts.proven += u32::from(age(instance, now) >= proof);
            }
        }
        counts
    }

    /// The instances of a release keep failing. If one outlives the others, the cause is more likely one of their agents.
    pub(crate) fn crash_loop_of(&self, spec: &RunSpec, now: Timestamp) -> Option<CrashLoop> {
        let proof = self.proof_against_crash_loop(spec)?;
        let restarts = self.restarts_of(spec)?;
        let streak = restarts.streak.as_ref()?;
        let has_survivor = self.count_instances(spec, proof.min(now.since(streak.since)), now).proven > 0;
        (self.is_restarting(spec, now) && !has_survivor).then(|| CrashLoop {
            since: streak.since,
            until: streak.until,
            exits_cleanly: restarts.last.state == TaskState::Finished,
            message: restarts.last.message.clone(),
        })
    }

    /// How long an instance must run to show that a crash loop is over. None: the release has had none.
    fn proof_against_crash_loop(&self, spec: &RunSpec) -> Option<Duration> {
        let streak = self.restarts_of(spec)?.streak.as_ref().filter(|_| spec.run_once().is_none())?;
        let has_lasted = streak.repeats && streak.until.since(streak.since) >= CrashLoop::DURATION_MIN;
        has_lasted.then(|| streak.longest.saturating_mul(2).max(CrashLoop::DURATION_MIN))
    }

    pub(super) fn min_healthy_time(&self, spec: &RunSpec) -> Duration {
        let proof = self.proof_against_crash_loop(spec).unwrap_or_default();
        spec.min_healthy_time().unwrap_or(self.settings.min_healthy_time).max(proof)
    }

    /// Whether no instance of this release has worked. In a crash loop, one may serve for a moment.
    pub(crate) fn has_never_worked(&self, spec: &RunSpec, now: Timestamp) -> bool {
        let proof = if self.is_restarting(spec, now) { self.min_healthy_time(spec) } else { Duration::ZERO };
        !self.is_in_history(spec) && self.count_instances(spec, proof, now).proven == 0
    }

    /// Without any run, a run-once app has not succeeded.
    pub(super) fn result_of_runs(&self, spec: &RunSpec) -> Option<Runs> {
        let (succeeded, failed) = self.ended_runs(spec)?;
        if succeeded >= spec.instances().max(1) {
            let last = self.releases.get(spec.id()).and_then(|releases| self.release(spec.id(), releases.working()?));
            let is_repeated = last.is_some_and(|last| !self.is_rollback_step(&last, spec));
            return Some(if is_repeated { Runs::Repeated } else { Runs::Succeeded });
        }
        if failed == 0 {
            return Some(Runs::Pending);
        }
        let last = self.failures.get(spec.id()).filter(|last| last.version >= spec.config_version());
        Some(Runs::Failed(last.map(|last| last.message.clone()).unwrap_or_default()))
    }
}

fn age(instance: &Instance, now: Timestamp) -> Duration {
    instance.started_at.map_or(Duration::ZERO, |started| now.since(started))
}

/// A grace period only counts if the definition has its own, because the default of five minutes says nothing.
fn outage_limit(spec: &RunSpec) -> Duration {
    if let Some(deadline) = spec.upgrade_strategy().progress_deadline {
        return deadline.max(OUTAGE_MAX);
    }
    let mut limit = OUTAGE_MAX;
    for (grace_period, interval) in spec.check_times() {
        let start = grace_period.map_or(OUTAGE_MAX, |own| own.max(OUTAGE_MAX));
        limit = limit.max(start.saturating_add(interval));
    }
    limit
}
