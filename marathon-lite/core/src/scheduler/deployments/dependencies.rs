//! Apps and pods that depend on a run-once app, such as a migration, start when it has succeeded.
//!
//! The run-once app may be part of the same deployment, of another one, or of none any more.

use crate::{
    app::PathId,
    deployment::{Action, ActionKind, Deployment},
    group::{Milestone, Root, check_rollback},
    run_spec::RunSpec,
    scheduler::{Marathon, View},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A run-once app that has not succeeded.
struct Unmet {
    id: PathId,
    has_failed: bool,
}

/// Remembers which run-once apps each app depends on. Otherwise each app of a chain would search all those before it.
#[derive(Debug, Default)]
pub(crate) struct RunOnceDependencies {
    /// The root for which the lists hold.
    root: Option<Root>,
    lists: BTreeMap<PathId, BTreeSet<PathId>>,
}

impl Marathon {
    /// Returns the deployment if its open action for this app or pod may go on. Otherwise the app stays as it was, and
    /// the deployment fails if the run-once app has.
    pub(crate) fn await_dependencies(&mut self, id: &PathId, deployment: Arc<Deployment>) -> Option<Arc<Deployment>> {
        let open = deployment.progress.open(id)?;
        let has_begun = open.least_remaining.is_some();
        match self.view.unmet(&mut self.run_once_dependencies, &deployment, id, open.kind, has_begun) {
            None if self.view.awaited.remove(id).is_some() => {
                let mut next = Deployment::clone(&deployment);
                next.restart_deadline(id, self.wall());
                self.put_step(next);
                self.view.deployments.get(&deployment.id).cloned()
            }
            None => Some(deployment),
            Some(unmet) => {
                self.view.awaited.insert(id.clone(), unmet.id.clone());
                if !(unmet.has_failed && self.fail_dependents(&deployment, id, &unmet.id)) {
                    self.keep_as_before(id, &deployment);
                }
                None
            }
        }
    }

    fn fail_dependents(&mut self, deployment: &Deployment, id: &PathId, failed: &PathId) -> bool {
        let failure = self.view.failures.get(failed).filter(|failure| !failure.message.is_empty());
        let how = failure.map(|failure| format!(" ({})", failure.message)).unwrap_or_default();
        let reason = format!(
            "the run-once app {failed} has failed{how}, so {id} was not deployed; correct {failed} or run it again \
             with `proffer app restart {failed}`, and then deploy again"
        );
        let unfinished = deployment.unfinished().map(|action| &action.id);
        let removed = deployment.actions().filter(|action| action.kind == ActionKind::StopApplication);
        // The previous version of a run-once app would run again.
        let is_service = |id: &&PathId| deployment.original.app(id).is_none_or(|app| app.run_once.is_none());
        let has_not_run = |id: &&PathId| deployment.target.app(id).is_some() && !self.view.has_run(id);
        let ids = unfinished.chain(removed.map(|action| &action.id));
        let ids = ids.filter(|id| is_service(id) || has_not_run(id)).cloned().collect();
        self.fail(deployment, &reason, &ids)
    }

    /// Ends a deployment, and sets these apps and pods back. Returns false, and changes nothing, if later changes are in
    /// the way of that.
    pub(crate) fn fail(&mut self, deployment: &Deployment, reason: &str, set_back: &BTreeSet<PathId>) -> bool {
        let mut set_back = set_back.clone();
        // The new value of a secret is reverted for all services or for none.
        if !set_back.is_empty() && self.view.secrets.is_rollout(&deployment.id) {
            let is_service = |id: &&PathId| deployment.original.app(id).is_none_or(|app| app.run_once.is_none());
            set_back.extend(deployment.affected().into_iter().filter(is_service).cloned());
        }
        let root = deployment.set_back(&self.view.root, &set_back, self.next_version());
        if check_rollback(&self.view.root, &root).is_err() {
            return false;
        }
        self.cancel(&deployment.id, reason, None);
        if !set_back.is_empty()
            && let Ok(rollback) = self.deploy(None, root, true, true)
        {
            self.remember_rollback(&deployment.id, rollback);
            self.take_back_secrets(deployment);
        }
        self.record_end(&deployment.id);
        true
    }
}

impl View {
    /// The apps and pods of a deployment that still wait for a run-once app. If the deployment ends early, they must not
    /// simply start.
    pub(crate) fn held_back(&self, deployment: &Deployment) -> BTreeSet<PathId> {
        let mut known = RunOnceDependencies::default();
        let waits = |action: &&Action| {
            let has_begun = deployment.progress.open(&action.id).is_some_and(|open| open.least_remaining.is_some());
            self.unmet(&mut known, deployment, &action.id, action.kind, has_begun).is_some()
        };
        deployment.unfinished().filter(waits).map(|action| action.id.clone()).collect()
    }

    /// The run-once app that keeps an action from starting. One that has failed comes first.
    fn unmet(
        &self,
        known: &mut RunOnceDependencies,
        deployment: &Deployment,
        id: &PathId,
        kind: ActionKind,
        has_begun: bool,
    ) -> Option<Unmet> {
        let launches = matches!(kind, ActionKind::ScaleApplication | ActionKind::RestartApplication);
        let has_instances = |root: &Root| RunSpec::find(root, id).is_some_and(|spec| spec.instances() > 0);
        if has_begun || !launches || deployment.is_rollback || !has_instances(&deployment.target) {
            return None;
        }
        // A version that runs already can be scaled, whatever became of other deployments' run-once apps.
        let only_scales = kind == ActionKind::ScaleApplication && has_instances(&deployment.original);
        let is_own = |other: &PathId| self.locks.get(other).is_some_and(|lock| lock.deployment == deployment.id);
        let unmet = |spec: RunSpec| {
            let (succeeded, failed) = self.ended_runs(&spec).filter(|_| !only_scales || is_own(spec.id()))?;
            (succeeded < spec.instances()).then(|| Unmet { id: spec.id().clone(), has_failed: failed > 0 })
        };
        let needed = known.of(&self.root, id).iter().filter_map(|other| RunSpec::find(&self.root, other));
        needed.filter_map(unmet).min_by_key(|one| !one.has_failed)
    }

    /// Whether the current version of a run-once app was launched.
    fn has_run(&self, id: &PathId) -> bool {
        let (spec, runs) = (RunSpec::find(&self.root, id), self.runs.get(id));
        spec.zip(runs).is_some_and(|(spec, runs)| runs.config_version == spec.config_version())
    }
}

impl RunOnceDependencies {
    /// The run-once apps that an app or pod depends on: directly, through its groups, or through other apps.
    fn of(&mut self, root: &Root, id: &PathId) -> &BTreeSet<PathId> {
        static NONE: BTreeSet<PathId> = BTreeSet::new();
        if !root.has_run_once_apps() {
            return &NONE;
        }
        if self.root.as_ref().is_none_or(|known| !known.is_clone_of(root)) {
            *self = Self { root: Some(root.clone()), lists: BTreeMap::new() };
        }
        if !self.lists.contains_key(id) {
            self.lists.insert(id.clone(), self.search(root, id));
        }
        &self.lists[id]
    }

    fn search(&self, root: &Root, id: &PathId) -> BTreeSet<PathId> {
        let (mut open, mut seen, mut found) = (vec![Milestone::Done(id.clone())], BTreeSet::new(), BTreeSet::new());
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
