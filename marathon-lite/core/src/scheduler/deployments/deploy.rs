//! Starts, advances, cancels and ends deployments.

use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment, DeploymentId, Successor, plan},
    events::{self, Record},
    group::{Root, check_rollback},
    run_spec::RunSpec,
    scheduler::{
        Body, Force, Marathon, Refused,
        stored::{Changes, Key},
    },
};
use access::Identity;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// How often it is looked whether careful steps may go on and deadlines have passed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Marathon {
    /// Makes `target` what is wanted, and begins to bring it about. Without `force` nothing is done if other deployments
    /// are in the way; with it they are cancelled.
    pub(crate) fn deploy(
        &mut self,
        caller: Option<&Identity>,
        target: Root,
        force: bool,
        is_rollback: bool,
    ) -> Result<DeploymentId, Refused> {
        self.deploy_with_retries(caller, target, &BTreeSet::new(), force, is_rollback)
    }

    /// The same, and tries the failed releases of the apps and pods in `retried` again.
    pub(crate) fn deploy_with_retries(
        &mut self,
        caller: Option<&Identity>,
        target: Root,
        retried: &BTreeSet<PathId>,
        force: bool,
        is_rollback: bool,
    ) -> Result<DeploymentId, Refused> {
        let id = DeploymentId(self.ids.uuid());
        let version = self.next_version();
        let mut deployment = plan(&self.view.root, &target, retried, id.clone(), version);
        let in_the_way = self.in_the_way_of(&deployment);
        if !force && !in_the_way.is_empty() {
            return Err(Refused::Locked(in_the_way.into_iter().collect()));
        }
        if !in_the_way.is_empty() {
            let (original, restarts) =
                (self.without_held_back(&in_the_way, &target), self.unfinished_restarts(&in_the_way));
            deployment = plan(&original, &target, &(&restarts | retried), id.clone(), version);
        }
        deployment.is_rollback = is_rollback;
        deployment.principal = caller.map(|caller| caller.principal.to_string());
        for other in &in_the_way {
            let reason = if is_rollback { "it was rolled back" } else { "another deployment took its place" };
            let successor = Successor { id: id.clone(), is_rollback };
            self.cancel(other, reason, Some(successor));
            self.record_end(other);
        }
        self.begin_releases(&deployment);
        retried.iter().for_each(|id| self.retry_release(id));
        let changes = Changes::between(&self.view.root, &target);
        self.publish_check_events(&changes);
        self.follow_renames(&changes, &target);
        self.put_root(target, &changes);
        if deployment.is_over() {
            self.publish(events::deployment_success(self.wall(), &deployment));
            return Ok(id);
        }
        self.outbox.put(&Key::Deployment(id.clone()), deployment.stored_plan());
        self.view.locks.extend(deployment.locks());
        self.record(Record::started(&id, version, &deployment.outline()));
        self.put_step(deployment);
        self.begin_step(&id);
        Ok(id)
    }

    fn in_the_way_of(&self, deployment: &Deployment) -> BTreeSet<DeploymentId> {
        deployment.actions().filter_map(|action| Some(self.view.locks.get(&action.id)?.deployment.clone())).collect()
    }

    /// Whether a deployment to `target` cancels those in its way.
    pub(crate) fn is_forced(&self, force: Force, target: &Root, retried: &BTreeSet<PathId>) -> bool {
        let is_failing = |id: &DeploymentId| self.view.is_failing(id, self.wall());
        if force != Force::IfFailing || !self.view.deployments.keys().any(is_failing) {
            return force == Force::Always;
        }
        let planned = plan(&self.view.root, target, retried, DeploymentId(String::new()), self.next_version());
        let in_the_way = self.in_the_way_of(&planned);
        !in_the_way.is_empty() && in_the_way.iter().all(is_failing)
    }

    /// What these deployments have not replaced yet. Whoever takes their place has to, even if it only scales or is about
    /// one of their apps alone: else instances of before would stay for ever.
    fn unfinished_restarts(&self, deployments: &BTreeSet<DeploymentId>) -> BTreeSet<PathId> {
        let deployments = deployments.iter().filter_map(|id| self.view.deployments.get(id));
        let unfinished = deployments.flat_map(|deployment| deployment.unfinished());
        // A release that was given up would take its app down again.
        let unfinished = unfinished.filter(|one| self.view.given_up(&one.id).is_none());
        unfinished.filter(|one| one.kind == ActionKind::RestartApplication).map(|one| one.id.clone()).collect()
    }

    /// The root without the changes that these deployments hold back for dependencies. The deployment that takes their
    /// place starts from it, so that it holds them back too.
    fn without_held_back(&self, deployments: &BTreeSet<DeploymentId>, target: &Root) -> Root {
        let deployments = deployments.iter().filter_map(|id| self.view.deployments.get(id));
        let version = self.view.root.version();
        deployments.fold(self.view.root.clone(), |root, one| {
            let mut ids = self.view.held_back(one);
            ids.extend(
                one.ahead()
                    .filter(|action| action.kind == ActionKind::ScaleApplication)
                    .map(|action| action.id.clone()),
            );
            ids.retain(|id| target.has(id));
            one.set_back(&root, &ids, version)
        })
    }

    /// Ends a deployment where it is. What is wanted stays what it wanted.
    pub(crate) fn cancel(&mut self, id: &DeploymentId, reason: &str, successor: Option<Successor>) {
        if let Some(deployment) = self.forget(id) {
            let now = self.wall();
            self.publish(events::deployment_step_failure(now, &deployment, deployment.current_step));
            self.publish(events::deployment_failed(now, &deployment, Some(reason)));
            self.fail_releases(&deployment, reason);
            self.remember_end(&deployment, Some(reason), successor);
        }
    }

    /// Sets back what a deployment changed, by another one.
    pub(crate) fn take_back(
        &mut self,
        caller: Option<&Identity>,
        deployment: &Deployment,
    ) -> Result<DeploymentId, Refused> {
        let root = self.view.without(deployment, self.next_version());
        // Apps come back with their versions, so that those of their instances that are left are not replaced.
        check_rollback(&self.view.root, &root).map_err(Refused::Request)?;
        let before = self.view.clone();
        let rollback = self.deploy(caller, root, true, true)?;
        self.keep_finished_runs(&before);
        // A deployment that only retries a release may have no change to revert.
        if self.view.deployments.contains_key(&deployment.id) {
            self.cancel(&deployment.id, "it was cancelled", None);
            self.record_end(&deployment.id);
        }
        self.forget_undone_releases(&before.root);
        self.take_back_secrets(deployment);
        Ok(rollback)
    }

    /// Goes on to the next step, if the current one is done.
    pub(crate) fn advance(&mut self, id: &DeploymentId) {
        let Some(before) = self.view.deployments.get(id).cloned() else { return };
        let mut deployment = Deployment::clone(&before);
        if !deployment.advance(self.wall()) {
            return;
        }
        self.publish(events::deployment_step_success(self.wall(), &deployment, before.current_step));
        let finished = before.step().into_iter().flat_map(|step| &step.actions);
        self.dirty.extend(finished.map(|action| action.id.clone()));
        if deployment.is_over() {
            self.forget(id);
            self.remember_end(&deployment, None, None);
            self.record_end(id);
            self.publish(events::deployment_success(self.wall(), &deployment));
        } else {
            self.put_step(deployment);
            self.begin_step(id);
        }
    }

    /// Looks after deployments that wait for time to pass, or have waited for too long.
    pub(crate) fn watch_deployments(&mut self) {
        if self.now.monotonic < self.watched + CHECK_INTERVAL {
            return;
        }
        self.watched = self.now.monotonic;
        let all: Vec<Arc<Deployment>> = self.view.deployments.values().cloned().collect();
        for deployment in all {
            let careful = |id: &PathId| {
                let app = deployment.target.app(id);
                // A waiting instance may find no room while old instances are there.
                self.queue.items().contains_key(id)
                    || self.view.awaited.contains_key(id)
                    || app.is_some_and(|app| !app.upgrade_strategy.canary_steps.is_empty())
            };
            let careful = deployment.progress.all_open().map(|(id, _)| id).filter(|id| careful(id));
            self.dirty.extend(careful.cloned());
            let is_held =
                |id: &PathId| RunSpec::find(&self.view.root, id).is_some_and(|spec| self.view.awaits_release(&spec));
            let waits =
                |id: &PathId| self.view.awaited.contains_key(id) || is_held(id) || self.view.is_becoming_stable(id);
            let overdue = deployment.overdue(self.wall(), waits).or_else(|| self.end_outages(&deployment));
            let Some(overdue) = overdue else { continue };
            if !overdue.rollback {
                // If its dependents cannot be set back, it goes on, because its end would let them start.
                self.fail(&deployment, &overdue.reason, &self.view.held_back(&deployment));
                continue;
            }
            self.cancel(&deployment.id, &overdue.reason, None);
            // What was made since may be in its way; then it stays as it is.
            if let Ok(rollback) = self.take_back(None, &deployment) {
                self.remember_rollback(&deployment.id, rollback);
            }
            self.record_end(&deployment.id);
        }
    }

    /// Stores where a deployment is.
    pub(crate) fn put_step(&mut self, deployment: Deployment) {
        self.outbox.put(&Key::DeploymentStep(deployment.id.clone()), deployment.stored_progress());
        self.view.deployments.insert(deployment.id.clone(), Arc::new(deployment));
    }

    /// Begins what the current step does.
    fn begin_step(&mut self, id: &DeploymentId) {
        let Some(deployment) = self.view.deployments.get(id).cloned() else { return };
        self.publish(events::deployment_info(self.wall(), &deployment));
        for action in deployment.step().into_iter().flat_map(|step| &step.actions) {
            if action.kind == ActionKind::RestartApplication {
                self.queue.reset_delay(&action.id, self.wall());
            }
            self.dirty.insert(action.id.clone());
        }
        self.dirty_deployments.insert(id.clone());
    }

    fn forget(&mut self, id: &DeploymentId) -> Option<Arc<Deployment>> {
        let deployment = self.view.deployments.remove(id)?;
        self.outbox.remove(&Key::Deployment(id.clone()));
        self.outbox.remove(&Key::DeploymentStep(id.clone()));
        for action in deployment.actions() {
            self.view.locks.remove(&action.id);
            self.view.awaited.remove(&action.id);
            self.dirty.insert(action.id.clone());
            if RunSpec::find(&self.view.root, &action.id).is_none() {
                self.drop_versions(&action.id);
            }
        }
        Some(deployment)
    }

    /// Tells which health checks begin and end.
    fn publish_check_events(&mut self, changes: &Changes) {
        let now = self.wall();
        let mut reported = Vec::new();
        for change in &changes.apps {
            let checks = |app: &Option<Arc<crate::app::AppDefinition>>| {
                app.as_ref().map(|app| app.health_checks.clone()).unwrap_or_default()
            };
            let (before, after) = (checks(&change.before), checks(&change.after));
            if before == after {
                continue;
            }
            if !before.is_empty() {
                reported.push(events::remove_health_check(now, &change.id));
            }
            if let Some(app) = &change.after {
                reported.extend(after.iter().map(|check| events::add_health_check(now, &app.id, app.version, check)));
            }
        }
        self.outbox.extend(reported.into_iter().map(Body::Publish));
    }
}
