//! Removed apps and pods that serve until a later step of their deployment.
//!
//! They stay in the root until then. So load balancers and DNS keep them, and nothing is lost if the deployment fails.

use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment, Step},
    events,
    group::Root,
    instances::Instance,
    launch::OldInstances,
    release::Migrations,
    run_spec::RunSpec,
    scheduler::Marathon,
};
use imbl::OrdMap;
use proto_types::TaskId;
use std::{collections::BTreeSet, sync::Arc};

impl Deployment {
    /// The target, with the apps and pods that stop later.
    pub(crate) fn first_root(&self) -> Root {
        let mut root = self.target.clone();
        for spec in self.pending_removals().filter_map(|id| RunSpec::find(&self.original, id)) {
            root.put_spec(spec, self.version);
        }
        root
    }
}

impl Marathon {
    /// Whether the current step would remove apps for successors that cannot start yet. A migration's own step ends
    /// before its run does.
    pub(super) fn removal_awaits_migration(&mut self, deployment: &Deployment) -> bool {
        if !deployment.step().is_some_and(Step::is_removal) {
            return false;
        }
        let successors = deployment.steps.get(deployment.current_step + 1);
        let mut actions = successors.into_iter().flat_map(|step| &step.actions);
        actions.any(|action| self.migrations_of(&action.id) != Migrations::Succeeded)
    }

    /// Takes the apps and pods that the current step stops out of the root, if they are still there.
    pub(super) fn begin_removals(&mut self, deployment: &Deployment) {
        let stops = deployment.step().into_iter().flat_map(|step| &step.actions);
        let stops = stops.filter(|action| action.kind == ActionKind::StopApplication);
        let ids: BTreeSet<&PathId> = stops.map(|action| &action.id).filter(|id| !deployment.target.has(id)).collect();
        if ids.iter().any(|id| RunSpec::find(&self.view.root, id).is_some()) {
            self.follow_renames(ids.iter().copied(), &deployment.original, &deployment.target);
            self.amend_root(deployment.version, |root| remove(root, &ids, &deployment.target));
        }
    }

    /// Removes apps at once if a queued instance of this one finds no room beside them.
    pub(crate) fn take_room_of_removed_apps(&mut self, id: &PathId, deployment: &Deployment) {
        if !self.queue.is_stuck(id, self.wall()) {
            return;
        }
        let mut instances: OrdMap<TaskId, Arc<Instance>> = OrdMap::new();
        for instance in deployment.pending_removals().flat_map(|removed| self.instances.of_app(removed)) {
            if instance.is_going() {
                // Its room may be enough.
                return;
            }
            instances.insert(instance.id.clone(), Arc::clone(instance));
        }
        let order: Vec<TaskId> = instances.keys().cloned().collect();
        instances.extend(self.instances.of_app(id).map(|instance| (instance.id.clone(), Arc::clone(instance))));
        let specs = self.specs_of(&order, &instances);
        let in_the_way = self.in_the_way(id, OldInstances { order: &order, instances: &instances, specs: &specs });
        let apps: BTreeSet<&PathId> = in_the_way.iter().filter_map(|task| Some(&instances.get(task)?.app)).collect();
        if apps.is_empty() {
            return;
        }
        // The cluster is full, so the master must know before the kills who gets the room.
        self.send_demands();
        self.amend_root(deployment.version, |root| remove(root, &apps, &deployment.target));
        for app in apps {
            self.publish(events::app_terminated(self.wall(), app));
            self.dirty.insert(app.clone());
        }
    }
}

/// Also removes the groups that only these apps and pods have kept.
fn remove(root: &mut Root, ids: &BTreeSet<&PathId>, target: &Root) {
    let version = root.version();
    for id in ids {
        root.remove_spec(id, version);
        for group in id.ancestors().filter(|group| !target.has(group)) {
            if root.is_empty_group(&group) {
                root.remove_group(&group, version);
            }
        }
    }
}
