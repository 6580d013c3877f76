//! Computes the steps from the original root group to the target.

use super::{
    layers::layers,
    removals::{StopTime, Successors},
};
use crate::{
    app::{PathId, Timestamp},
    deployment::{Action, ActionKind, Deployment, DeploymentId, Progress, Step},
    group::Root,
    run_spec::RunSpec,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The way from `original` to `target`. First ends what is gone, then begins what is new, then each layer of the
/// dependency graph follows those that it depends on; what is in a layer goes on side by side. A removed app that is
/// still needed stops later. `forced_restarts` are replaced although nothing of them changed. What does not change is not looked at.
#[must_use]
pub fn plan(
    original: &Root,
    target: &Root,
    forced_restarts: &BTreeSet<PathId>,
    id: DeploymentId,
    version: Timestamp,
) -> Deployment {
    let changes = Changes::between(original, target, forced_restarts);
    let mut layered: BTreeMap<usize, Vec<Action>> = BTreeMap::new();
    let depths = layers(target, changes.moved.keys());
    for (id, (kind, pod)) in changes.moved {
        let depth = depths.get(&id).copied().unwrap_or(0);
        layered.entry(depth).or_default().push(Action { kind, id, pod });
    }
    let mut removals = by_stop_time(changes.stopped, &layered, original, target);
    let mut steps = vec![removals.remove(&StopTime::First).unwrap_or_default(), changes.started];
    for (layer, actions) in layered {
        steps.extend(removals.remove(&StopTime::BeforeLayer(layer)));
        steps.push(actions);
    }
    steps.extend(removals.remove(&StopTime::Last));
    let steps: Vec<Step> =
        steps.into_iter().filter(|actions| !actions.is_empty()).map(|actions| Step { actions }).collect();
    let progress = steps.first().map_or_else(Progress::default, |step| Progress::begin(step, version));
    Deployment {
        id,
        version,
        original: original.clone(),
        target: target.clone(),
        steps: steps.into(),
        current_step: 0,
        progress,
        is_rollback: false,
        principal: None,
        notes: Arc::default(),
    }
}

fn by_stop_time(
    removals: Vec<Action>,
    layers: &BTreeMap<usize, Vec<Action>>,
    original: &Root,
    target: &Root,
) -> BTreeMap<StopTime, Vec<Action>> {
    let mut groups: BTreeMap<StopTime, Vec<Action>> = BTreeMap::new();
    if removals.is_empty() {
        return groups;
    }
    let successors = Successors::of(layers, original, target);
    for action in removals {
        let removed = RunSpec::find(original, &action.id);
        let time = removed.map_or(StopTime::First, |removed| successors.stop_time(&removed, target));
        groups.entry(time).or_default().push(action);
    }
    groups
}

/// What is to be done, before it is put in order.
#[derive(Default)]
struct Changes {
    stopped: Vec<Action>,
    started: Vec<Action>,
    /// What is scaled or restarted, and whether it is a pod.
    moved: BTreeMap<PathId, (ActionKind, bool)>,
}

impl Changes {
    fn between(original: &Root, target: &Root, forced_restarts: &BTreeSet<PathId>) -> Self {
        let mut all = Self::default();
        for change in target.changed_apps(original) {
            let before = change.before.map(RunSpec::App);
            let after = change.after.map(RunSpec::App);
            all.add(&change.id, before, after, forced_restarts);
        }
        for change in target.changed_pods(original) {
            let before = change.before.map(RunSpec::Pod);
            let after = change.after.map(RunSpec::Pod);
            all.add(&change.id, before, after, forced_restarts);
        }
        for id in forced_restarts {
            if let (Some(before), Some(after)) = (RunSpec::find(original, id), RunSpec::find(target, id))
                && before.is_pod() == after.is_pod()
            {
                all.add(id, Some(before), Some(after), forced_restarts);
            }
        }
        all
    }

    fn add(&mut self, id: &PathId, before: Option<RunSpec>, after: Option<RunSpec>, forced: &BTreeSet<PathId>) {
        let action = |kind, pod| Action { kind, id: id.clone(), pod };
        match (before, after) {
            (None, None) => {}
            (Some(before), None) => self.stopped.push(action(ActionKind::StopApplication, before.is_pod())),
            (None, Some(after)) => {
                self.started.push(action(ActionKind::StartApplication, after.is_pod()));
                self.moved.insert(id.clone(), (ActionKind::ScaleApplication, after.is_pod()));
            }
            (Some(before), Some(after)) => {
                if let Some(kind) = way(&before, &after, forced.contains(id)) {
                    self.moved.insert(id.clone(), (kind, after.is_pod()));
                }
            }
        }
    }
}

/// What leads from one version to another; nothing if they differ in versions only.
fn way(before: &RunSpec, after: &RunSpec, forced: bool) -> Option<ActionKind> {
    let restarts = forced || after.is_reconfigured(before);
    let has_other_bounds = before.app().zip(after.app()).is_some_and(|(old, new)| old.autoscale != new.autoscale);
    if restarts && after.instances() > 0 {
        Some(ActionKind::RestartApplication)
    } else if restarts || has_other_bounds || before.instances() != after.instances() {
        Some(ActionKind::ScaleApplication)
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
