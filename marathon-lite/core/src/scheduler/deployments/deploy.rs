//! Starts, advances, cancels and ends deployments.

use super::{change::Change, take_back::Rollback};
use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment, DeploymentId, Note, Overdue, Successor},
    events::{self, Record},
    run_spec::RunSpec,
    scheduler::{
        Body, Marathon, Refused,
        requests::authorise::Intent,
        stored::{Changes, Key},
    },
};
use access::Identity;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// How often it is looked whether careful steps may go on and deadlines have passed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Marathon {
    /// Makes the change's target what is wanted, and begins to bring it about. Without `force` nothing is done if other
    /// deployments are in the way; with it they are cancelled.
    pub(crate) fn deploy(
        &mut self,
        caller: Option<&Identity>,
        change: &Change,
        force: bool,
    ) -> Result<DeploymentId, Refused> {
        let id = DeploymentId(self.ids.uuid());
        let mut deployment = self.plan_alone(change, id.clone());
        let in_the_way = self.in_the_way_of(&deployment);
        if !force && !in_the_way.is_empty() {
            return Err(Refused::Locked(in_the_way.iter().map(|other| other.id.clone()).collect()));
        }
        for other in &in_the_way {
            self.authorise(caller, Intent::Cancel(&other.id))?;
        }
        if !in_the_way.is_empty() {
            deployment = self.plan_takeover(change, &in_the_way, id.clone());
        }
        deployment.is_rollback = change.is_final_rollback;
        deployment.principal = caller.map(|caller| caller.principal.to_string());
        for other in &in_the_way {
            let reason =
                if deployment.is_rollback { "it was rolled back" } else { "another deployment took its place" };
            self.cancel(&other.id, reason, Some(&deployment));
            self.record_end(&other.id);
        }
        let root = deployment.first_root();
        self.begin_releases(&Change { target: root.clone(), ..change.clone() });
        let changes = Changes::between(&self.view.root, &root);
        self.publish_check_events(&changes);
        let changed = changes.apps.iter().map(|app| &app.id).chain(changes.pods.iter().map(|pod| &pod.id));
        self.follow_renames(changed, &self.view.root.clone(), &root);
        self.put_root(root, &changes);
        if deployment.is_over() {
            self.remember_end(&deployment, None, None);
            self.publish(events::deployment_success(self.wall(), &deployment));
            return Ok(id);
        }
        self.outbox.put(&Key::Deployment(id.clone()), deployment.stored_plan());
        self.view.locks.extend(deployment.locks());
        self.record(Record::started(&id, deployment.version, &deployment.outline()));
        self.put_step(deployment);
        self.begin_step(&id);
        Ok(id)
    }

    /// Ends a deployment where it is. What is wanted stays what it wanted, except for the removals that have not begun.
    pub(crate) fn cancel(&mut self, id: &DeploymentId, reason: &str, successor: Option<&Deployment>) {
        let Some(deployment) = self.forget(id) else { return };
        let now = self.wall();
        self.publish(events::deployment_step_failure(now, &deployment, deployment.current_step));
        self.publish(events::deployment_failed(now, &deployment, Some(reason)));
        let restarts = successor.into_iter().flat_map(Deployment::actions);
        let restarts = restarts.filter(|action| action.kind == ActionKind::RestartApplication);
        let continued: BTreeSet<PathId> = restarts.map(|action| action.id.clone()).collect();
        self.cancel_releases(&deployment, reason, &continued);
        let kept = deployment.pending_removals().filter(|id| successor.is_none() && self.view.root.has(id));
        let notes = deployment.notes.iter().cloned().chain(kept.map(Note::of_cancelled_removal));
        let deployment = Deployment { notes: notes.take(Note::LISTED_MAX).collect(), ..Deployment::clone(&deployment) };
        let successor = successor.map(|next| Successor { id: next.id.clone(), is_rollback: next.is_rollback });
        self.remember_end(&deployment, Some(reason), successor);
    }

    /// Goes on to the next step, if the current one is done.
    pub(crate) fn advance(&mut self, id: &DeploymentId) {
        let Some(before) = self.view.deployments.get(id).cloned() else { return };
        let mut deployment = Deployment::clone(&before);
        if !deployment.advance(self.wall()) || self.removal_awaits_migration(&deployment) {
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
        if self.now.monotonic < self.deployments_checked_at + CHECK_INTERVAL {
            return;
        }
        self.deployments_checked_at = self.now.monotonic;
        let all: Vec<Arc<Deployment>> = self.view.deployments.values().cloned().collect();
        for deployment in all {
            let careful = |id: &PathId| {
                let app = deployment.target.app(id);
                // A waiting instance may find no room while old instances are there.
                self.queue.items().contains_key(id)
                    || app.is_some_and(|app| !app.upgrade_strategy.canary_steps.is_empty())
            };
            let careful = deployment.progress.all_open().map(|(id, _)| id).filter(|id| careful(id));
            self.dirty.extend(careful.cloned());
            if deployment.is_done() {
                self.dirty_deployments.insert(deployment.id.clone());
            }
            let Some(overdue) = self.given_up_with_limit(&deployment).or_else(|| self.overdue(&deployment)) else {
                continue;
            };
            self.cancel(&deployment.id, &overdue.reason, None);
            if overdue.rollback {
                let change = self.rollback_of(&deployment, Rollback::Automatic);
                // What was made since may be in its way; then it stays as it is.
                if let Ok(rollback) = self.take_back(None, &deployment, &change) {
                    self.remember_rollback(&deployment.id, rollback);
                }
            }
            self.record_end(&deployment.id);
        }
    }

    fn overdue(&self, deployment: &Deployment) -> Option<Overdue> {
        let waits = |id: &PathId| {
            let is_held = RunSpec::find(&self.view.root, id).is_some_and(|spec| self.view.awaits_release(&spec));
            is_held || self.view.awaited.contains_key(id) || self.view.is_trial_going_well(id)
        };
        deployment.overdue(self.wall(), waits)
    }

    /// A deployment with a failed release stays listed, because Marathon's clients take its end for success. It only
    /// ends if the app has asked for that with a progress deadline or `rollbackOnFailure`.
    fn given_up_with_limit(&self, deployment: &Deployment) -> Option<Overdue> {
        deployment.unfinished().find_map(|action| {
            let id = &action.id;
            let failure = self.view.given_up(id)?;
            let spec = RunSpec::find(&deployment.target, id)?;
            let strategy = spec.upgrade_strategy();
            let rollback = strategy.rollback_on_failure && !deployment.is_rollback;
            let reason = format!("the release of {id} has failed: {}", failure.reason);
            (rollback || strategy.progress_deadline.is_some()).then(|| Overdue { id: id.clone(), rollback, reason })
        })
    }

    /// Stores where a deployment is.
    pub(crate) fn put_step(&mut self, deployment: Deployment) {
        self.outbox.put(&Key::DeploymentStep(deployment.id.clone()), deployment.stored_progress());
        self.view.deployments.insert(deployment.id.clone(), Arc::new(deployment));
    }

    /// Begins what the current step does.
    fn begin_step(&mut self, id: &DeploymentId) {
        let Some(deployment) = self.view.deployments.get(id).cloned() else { return };
        self.begin_removals(&deployment);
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
            self.dirty.insert(action.id.clone());
            if RunSpec::find(&self.view.root, &action.id).is_none() {
                self.drop_versions(&action.id);
            }
        }
        Some(deployment)
    }

    /// Tells which health checks begin and end.
    pub(super) fn publish_check_events(&mut self, changes: &Changes) {
        let now = self.wall();
        let mut reported = Vec::new();
        for change in &changes.apps {
            let checks = |app: &Option<Arc<crate::app::AppDefinition>>| {
                app.as_ref().map(|app| app.health_checks.clone()).unwrap_or_default()
            };
            let before = checks(&change.before);
            let after = checks(&change.after);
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
