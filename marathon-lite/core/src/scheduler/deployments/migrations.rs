//! Apps and pods that depend on a run-once app, such as a migration, start when it has succeeded.
//!
//! The run-once app may be part of the same deployment, of another one, or of none any more.

use super::change::{Change, Purpose};
use crate::{
    app::PathId,
    group::{Changed, Milestone, Root},
    json::Refusal,
    release::{Cause, Migrations, Releases},
    run_spec::RunSpec,
    scheduler::{Marathon, Refused, View, stored::Changes},
    secrets::{Kind, Use},
};
use std::collections::{BTreeMap, BTreeSet};

/// Remembers which run-once apps each app depends on. Otherwise each app of a chain would search all those before it.
#[derive(Debug, Default)]
pub(crate) struct RunOnceDependencies {
    /// The root for which the lists hold.
    root: Option<Root>,
    lists: BTreeMap<PathId, BTreeSet<PathId>>,
    /// The apps and pods that each run-once app wakes with its next change.
    waiting: BTreeMap<PathId, BTreeSet<PathId>>,
}

impl Marathon {
    /// How far the run-once apps are that an app or pod depends on. One that has failed comes first.
    pub(crate) fn migrations_of(&mut self, id: &PathId) -> Migrations {
        let mut result = Migrations::Succeeded;
        for migration in self.run_once_dependencies.of(&self.view.root, id) {
            let releases = self.view.releases.get(migration);
            if let Some(failure) = releases.and_then(Releases::failure) {
                let is_plain = failure.cause == Cause::Run && failure.reason.is_empty();
                let how = if is_plain { String::new() } else { format!(" ({})", failure.reason) };
                return Migrations::Failed(migration.clone(), how);
            }
            if result == Migrations::Succeeded && !releases.is_some_and(Releases::is_done) {
                result = Migrations::Pending(migration.clone());
            }
        }
        result
    }

    pub(crate) fn wait_for_migration(&mut self, id: &PathId, migration: PathId) {
        self.run_once_dependencies.waiting.entry(migration.clone()).or_default().insert(id.clone());
        self.view.awaited.insert(id.clone(), migration);
    }

    pub(crate) fn wake_waiting_releases(&mut self, migration: &PathId) {
        self.dirty.extend(self.run_once_dependencies.waiting.remove(migration).unwrap_or_default());
    }

    /// A waiting release may no longer depend on its migration if any dependency has changed or is removed.
    pub(super) fn follow_dependencies(&mut self, changes: &Changes) {
        let has_changed = changes.apps.iter().any(|app| is_lost(app, |app| &app.dependencies))
            || changes.groups.iter().any(|group| is_lost(group, |group| &group.dependencies));
        if has_changed {
            self.dirty.extend(self.view.awaited.keys().cloned());
        }
    }

    /// Refuses a release that would wait for ever, because one of its migrations has no instance.
    pub(crate) fn check_migrations(&self, change: &Change) -> Result<(), Refused> {
        let target = &change.target;
        if !target.has_run_once_apps() || change.purpose == Purpose::Rollback {
            return Ok(());
        }
        let never_runs = |id: &&PathId| {
            let spec = RunSpec::find(target, id).filter(|spec| spec.instances() == 0);
            spec.is_some_and(|spec| !self.view.releases_of(&spec).is_some_and(Releases::is_done))
        };
        let mut dependencies = RunOnceDependencies::default();
        for spec in change.released(&self.view.root).iter().filter(|spec| spec.instances() > 0) {
            if let Some(migration) = dependencies.of(target, spec.id()).iter().find(never_runs) {
                let why = format!(
                    "{} depends on the run-once app {migration}, which has 0 instances and has not succeeded. To run it, \
                     give it `instances: 1`. To skip it on purpose, remove it from the dependencies",
                    spec.id()
                );
                return Err(Refused::Request(Refusal::invalid("/dependencies", why)));
            }
        }
        Ok(())
    }
}

impl View {
    /// Whether this is a run-once app that others depend on, and whose runs have not all ended.
    pub(crate) fn is_migrating(&self, spec: &RunSpec) -> bool {
        spec.run_once().is_some() && self.runs_over(spec) < spec.instances() && self.has_dependants(spec.id())
    }

    /// Whether this is a migration with an earlier value of a configuration file than at its last success.
    pub(crate) fn has_earlier_file(&self, spec: &RunSpec) -> bool {
        let working = self.releases.get(spec.id()).and_then(Releases::working);
        let Some(last) = working.and_then(|working| self.release(spec.id(), working)) else { return false };
        let before = Use::all_of(&last);
        let is_earlier =
            |used: &Use| before.iter().any(|other| other.name == used.name && other.version > used.version);
        let uses = Use::all_of(spec);
        uses.iter().filter(|used| used.name.kind == Kind::Config).any(is_earlier) && self.has_dependants(spec.id())
    }

    pub(crate) fn has_dependants(&self, id: &PathId) -> bool {
        let names: BTreeSet<PathId> = id.ancestors().chain([id.clone()]).collect();
        let of_apps = self.root.apps().flat_map(|app| &app.dependencies);
        let of_groups = self.root.groups().flat_map(|group| &group.dependencies);
        of_apps.chain(of_groups).any(|dependency| names.contains(dependency))
    }
}

fn is_lost<T, D: PartialEq>(change: &Changed<T>, dependencies: impl Fn(&T) -> &D) -> bool {
    let after = change.after.as_deref().map(&dependencies);
    change.before.as_deref().is_some_and(|before| after != Some(dependencies(before)))
}

impl RunOnceDependencies {
    /// The run-once apps that an app or pod depends on: directly, through its groups, or through other apps.
    fn of(&mut self, root: &Root, id: &PathId) -> &BTreeSet<PathId> {
        static NONE: BTreeSet<PathId> = BTreeSet::new();
        if !root.has_run_once_apps() {
            return &NONE;
        }
        if self.root.as_ref().is_none_or(|known| !known.is_clone_of(root)) {
            self.root = Some(root.clone());
            self.lists.clear();
        }
        if !self.lists.contains_key(id) {
            self.lists.insert(id.clone(), self.search(root, id));
        }
        &self.lists[id]
    }

    fn search(&self, root: &Root, id: &PathId) -> BTreeSet<PathId> {
        let mut open = vec![Milestone::Done(id.clone())];
        let mut seen = BTreeSet::new();
        let mut found = BTreeSet::new();
        while let Some(moment) = open.pop() {
            for earlier in moment.waits_for(root).into_iter().filter(|earlier| seen.insert(earlier.clone())) {
                if let Milestone::Done(other) = &earlier {
                    found.extend(root.app(other).and_then(|app| app.run_once).map(|_| other.clone()));
                    if let Some(list) = self.lists.get(other) {
                        found.extend(list.iter().cloned());
                        continue;
                    }
                }
                open.push(earlier);
            }
        }
        found.remove(id);
        found
    }
}
