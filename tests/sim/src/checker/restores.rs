//! What a restore makes the checker forget, and what it must leave running.

use super::{Checker, apps::running_by_app, invariants::Invariant};
use crate::{faults::FaultKind, world::World};
use marathon_lite_core::{instances::Instance, run_spec::RunSpec, scheduler::View};
use proto_types::{TaskId, registry::RegistryChange};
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
            protected.extend(tasks.iter().map(|(_, key)| key.task.clone()).filter(works));
        }
    }
    protected
}
