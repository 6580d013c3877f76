//! Tells the state machine which releases a deployment begins, scales or cancels.

use crate::{
    app::{PathId, Timestamp},
    deployment::{ActionKind, Deployment},
    group::dependencies_of,
    release::{Deployed, Releases, Start},
    run_spec::RunSpec,
    scheduler::{
        Marathon,
        deployments::change::{Change, Purpose},
        stored::{self, Key},
    },
};
use std::collections::BTreeSet;

impl Marathon {
    /// Begins the releases of a change. The root must still be the previous one.
    pub(crate) fn begin_releases(&mut self, change: &Change) {
        let root = &change.target;
        let released = change.released(&self.view.root);
        let mut scaled = root.changed_specs(&self.view.root);
        scaled.retain(|spec| !change.is_release_of(&self.view.root, spec));
        let starts = self.starts_of(change, &released);
        let undone = self.undone_migrations(change);
        self.fail_releases_behind(&undone);
        for (spec, start) in released.iter().zip(starts) {
            self.begin_release(spec, start, change);
            // A rollback may bring back an app that has never started, and remove its migration.
            let dependencies = spec.app().into_iter().flat_map(|app| &app.dependencies);
            let mut removed = dependencies.filter(|id| undone.contains(*id) && !root.has(id));
            if let Some(migration) = removed.next().filter(|_| change.purpose == Purpose::Rollback) {
                self.lose_migration(spec.id(), migration);
            }
        }
        let asked = change.scaled.iter().filter_map(|id| RunSpec::find(root, id));
        let suspended = released.into_iter().filter(|spec| spec.instances() == 0);
        for spec in scaled.into_iter().chain(asked).chain(suspended) {
            self.change_releases(spec.id(), |releases| releases.scale(spec.instances()));
            self.dirty.insert(spec.id().clone());
        }
    }

    fn starts_of(&self, change: &Change, released: &[RunSpec]) -> Vec<Start> {
        let start_of_run = |spec: &RunSpec| match change.purpose {
            Purpose::Rollback if self.view.has_worked(spec) => Start::AsSucceeded,
            Purpose::Rollback => Start::WithoutRun("a rollback has restored it, and does not run it"),
            Purpose::Secret if change.held_runs.contains(spec.id()) => {
                Start::WithoutRun("it had not succeeded, and a new value of a secret does not run it again")
            }
            Purpose::Secret if self.is_restored_run(spec.id()) || self.view.has_earlier_file(spec) => {
                Start::AsSucceeded
            }
            Purpose::Secret | Purpose::Definition => Start::AfterMigrations,
        };
        // A definition that has worked needs no newer migration. It only waits if its own one runs again.
        let repeats = |spec: &RunSpec| {
            spec.run_once().is_some() && start_of_run(spec) == Start::AfterMigrations && self.view.has_worked(spec)
        };
        let may_skip_wait = change.purpose != Purpose::Definition && !released.iter().any(repeats);
        let start_of = |spec: &RunSpec| match spec.run_once() {
            Some(_) => start_of_run(spec),
            None if may_skip_wait && self.view.needs_no_migration(spec) => Start::AtOnce,
            None => Start::AfterMigrations,
        };
        released.iter().map(start_of).collect()
    }

    /// The run-once apps that a change rolls back or removes before they have succeeded.
    fn undone_migrations(&self, change: &Change) -> BTreeSet<PathId> {
        let is_undone = |spec: &RunSpec| match RunSpec::find(&change.target, spec.id()) {
            Some(after) => change.purpose == Purpose::Rollback && !after.differs_only_in_secrets(spec),
            None => true,
        };
        let is_done = |spec: &RunSpec| self.view.releases.get(spec.id()).is_some_and(Releases::is_done);
        let mut changed = self.view.root.changed_specs(&change.target);
        changed.retain(|spec| spec.run_once().is_some() && is_undone(spec) && !is_done(spec));
        changed.iter().map(|spec| spec.id().clone()).collect()
    }

    /// An undone migration holds nothing back any more, so the releases that need it must not begin by themselves.
    fn fail_releases_behind(&mut self, undone: &BTreeSet<PathId>) {
        if undone.is_empty() {
            return;
        }
        for (id, _) in self.view.releases.clone().iter().filter(|(_, releases)| !releases.may_start()) {
            let dependencies = dependencies_of(&self.view.root, id);
            if let Some(migration) = dependencies.iter().find(|dependency| undone.contains(dependency.id())) {
                self.lose_migration(id, migration.id());
            }
        }
    }

    fn lose_migration(&mut self, id: &PathId, migration: &PathId) {
        let now = self.wall();
        let reason = format!("the run-once app {migration} was rolled back or removed before it had succeeded");
        self.change_releases(id, |releases| releases.lose_migration(now, reason));
        self.dirty.insert(id.clone());
    }

    /// Whether a rollback has restored a definition that is older than the last one that has succeeded.
    fn is_restored_run(&self, id: &PathId) -> bool {
        let Some(spec) = RunSpec::find(&self.view.root, id) else { return false };
        let releases = self.view.releases.get(id).filter(|releases| releases.is_done());
        let last = releases.and_then(|releases| self.view.release(id, releases.working()?));
        last.is_some_and(|last| self.view.is_rollback_step(&last, &spec))
    }

    fn begin_release(&mut self, spec: &RunSpec, start: Start, change: &Change) {
        let id = spec.id();
        let now = self.wall();
        let is_rollback = change.purpose == Purpose::Rollback;
        let before = RunSpec::find(&self.view.root, id);
        let is_same_kind = before.as_ref().map_or(is_rollback, |before| before.is_pod() == spec.is_pod());
        if !is_same_kind || !self.view.releases.contains_key(id) {
            self.view.releases.insert(id.clone(), Releases::new(spec.config_version()));
        }
        let before = before.filter(|_| is_same_kind);
        let deployed = self.deployed(spec, before.as_ref(), start, now);
        let undone = before.filter(|before| is_rollback && before.run_once().is_none());
        self.change_releases(id, |releases| {
            releases.deploy(&deployed);
            if let Some(undone) = undone.filter(|undone| undone.config_version() != spec.config_version()) {
                releases.undo(undone.config_version());
            }
        });
        self.store_releases(id);
        self.accept_data(spec);
        match start {
            Start::AsSucceeded | Start::WithoutRun(_) => self.count_as_ended(spec, start == Start::AsSucceeded),
            Start::AtOnce | Start::AfterMigrations if change.retried.contains(id) => self.forget_failures(id),
            Start::AtOnce | Start::AfterMigrations => {}
        }
        self.view.awaited.remove(id);
        self.wake_waiting_releases(id);
        self.dirty.insert(id.clone());
    }

    fn deployed(&self, spec: &RunSpec, before: Option<&RunSpec>, start: Start, now: Timestamp) -> Deployed {
        let service = before.filter(|before| before.run_once().is_none());
        let keeps_failing = service.is_some_and(|before| self.view.is_restarting(before, now));
        let is_in_doubt = |before: &&RunSpec| keeps_failing || before.instances() == 0;
        let surroundings = service.filter(is_in_doubt).map(|before| self.view.surroundings(before));
        let mut surroundings = surroundings.unwrap_or_default();
        // A dependency can only be the cause of failures.
        surroundings.dependency_down.take_if(|_| !keeps_failing);
        Deployed {
            release: spec.config_version(),
            start,
            now,
            instances_before: before.map_or(0, RunSpec::instances),
            replaced_serves: !keeps_failing && service.is_some_and(|before| !self.view.has_never_worked(before, now)),
            replaced_keeps_failing: keeps_failing,
            surroundings,
        }
    }

    /// A failed release gets another attempt, for which its earlier failures do not count.
    fn forget_failures(&mut self, id: &PathId) {
        if let Some(restarts) = self.view.restarts.get_mut(id) {
            restarts.streak = None;
            self.outbox.put(&Key::Restarts(id.clone()), stored::restarts(restarts));
        }
        self.retry_runs(id);
    }

    /// Gives up the releases that a deployment has not finished, except those that its successor continues.
    pub(crate) fn cancel_releases(&mut self, deployment: &Deployment, why: &str, continued: &BTreeSet<PathId>) {
        let now = self.wall();
        let unfinished = deployment.unfinished().filter(|action| action.kind == ActionKind::RestartApplication);
        for action in unfinished.filter(|action| !continued.contains(&action.id)) {
            let reason = format!("deployment {} ended because {why}", deployment.id.short());
            let is_run_once = self.view.root.app(&action.id).is_some_and(|app| app.run_once.is_some());
            self.change_releases(&action.id, |releases| releases.cancel(now, reason, is_run_once));
        }
    }
}
