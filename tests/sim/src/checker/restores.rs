//! What a restore makes the checker forget, and what it must leave running.

use super::{Checker, apps::running_by_app, invariants::Invariant};
use crate::{durable::users::stack::DATABASE, faults::FaultKind, world::World};
use marathon_lite_core::{
    app::PathId,
    instances::{Instance, app_of},
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{TaskId, TaskKey, registry::RegistryChange};
use std::collections::BTreeSet;

impl Checker {
    /// The registry's log holds exactly these changes from now on.
    pub(crate) fn registry_restored(&mut self, changes: &[RegistryChange]) {
        self.registry.restore(changes);
        self.limits.clear();
        self.states_restored();
    }

    /// A leader of marathon-lite has read a restored store.
    pub(crate) fn apps_restored(&mut self, view: &View, protected: BTreeSet<TaskId>) {
        self.apps.restored(view, protected);
        self.traffic.restored();
    }

    /// The operator accepts that the backup's releases start, whatever has run since.
    pub(crate) fn apps_released(&mut self, request: u64) {
        self.apps.protected.clear();
        self.releases.restore_released(request);
    }

    /// A new secret restarts the database if that runs a release of the backup. A later release must keep running.
    pub(crate) fn secret_may_restart(&mut self, view: &View) {
        let Ok(database) = PathId::parse(DATABASE) else { return };
        let known: Vec<String> = view.versions_of(&database).filter_map(|spec| spec.app()?.cmd.clone()).collect();
        for task in self.apps.protected.clone() {
            let runs_known = self.apps.command_of(&task).is_some_and(|command| known.iter().any(|own| own == command));
            if runs_known && app_of(&task).as_ref() == Some(&database) {
                self.apps.protected.remove(&task);
            }
        }
    }

    pub(crate) fn marathon_kills(&mut self, task: &TaskId) {
        if self.apps.protected.remove(task) {
            self.violate(Invariant::ARestoreStopsNoInstanceWithVolumes, format!("{task} is killed"));
        }
    }
}

/// The tasks with volumes that work, and that the restored view has no reason to stop.
pub(crate) fn protected_instances(world: &World, view: &View) -> BTreeSet<TaskId> {
    let mut protected = BTreeSet::new();
    if !world.settings.faults.iter().all(|kind| matches!(kind, FaultKind::Restore | FaultKind::RegistryRestore)) {
        return protected;
    }
    for (app, tasks) in running_by_app(world) {
        let Some(spec) = RunSpec::find(&view.root, &app).filter(RunSpec::is_resident) else { continue };
        let is_settled = view.deployment_of(&app).is_none() && view.instances_of(&app).all(Instance::serves);
        let works = |task: &TaskId| world.checker.apps.can_serve(task) && world.checker.apps.has_passed(task);
        if is_settled && tasks.len() <= spec.instances() as usize {
            let is_stopping = |key: &TaskKey| world.checker.evidence.tasks.get(key).is_some_and(|record| record.killed);
            let staying = tasks.iter().filter(|(_, key)| !is_stopping(key));
            protected.extend(staying.map(|(_, key)| key.task.clone()).filter(works));
        }
    }
    protected
}
