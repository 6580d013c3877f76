//! Carries out a client's command and answers it.

use super::{apply, authorise::Intent, edit::Editor};
use crate::{
    app::PathId,
    capabilities::Capabilities,
    deployment::{DeploymentId, plan},
    events,
    group::STABLE_ADDRESSES_LABEL,
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{Answer, Body, Command, Edit, Force, Marathon, Refused, RequestId, instances::images::Cause},
};
use access::Identity;
use proto_types::TaskId;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

impl Marathon {
    /// `caller` is none if the client needs no credential.
    pub(crate) fn command(&mut self, caller: Option<&Identity>, request: RequestId, command: Command) {
        if let Err(refused) = self.authorise(caller, Intent::Send(&command)) {
            return self.outbox.push(Body::Reply(request, Err(refused)));
        }
        let answer = match command {
            Command::Volume(command) => return self.queue_volume_command(caller, request, command),
            Command::Edit { mut edit, force, dry_run } => {
                // In place, because the body may be large.
                if let Edit::Apply(body) = &mut edit {
                    apply::complete(body, &PathId::root(), &self.view.root);
                }
                self.edit(caller, &edit, force, dry_run)
            }
            Command::KillInstances { instances, scale, wipe, force } => {
                self.kill_instances(caller, &instances, scale, wipe, force)
            }
            Command::TakenOut { task, balancer, balancers } => self.taken_out(&task, &balancer, balancers),
            Command::EndDeployment { id, revert } => self.end_deployment(caller, &id, revert),
            Command::Promote(id) => self.promote(&id),
            Command::HoldSecrets { framework, holds } => Ok(self.hold_secrets(framework, holds)),
            Command::Secret { name, change, force } => self.change_secret(caller, &name, change, force),
            Command::ReportTraffic { balancer, apps } => Ok(self.on_traffic(&balancer, apps)),
            Command::ReportObjections { balancer, apps } => Ok(self.on_objections(&balancer, apps)),
            Command::ReportUnserved { balancer, apps } => Ok(self.on_unserved(&balancer, apps)),
            Command::Rebalance { path, max_per_hour } => self.rebalance(&path, max_per_hour),
            Command::ResetDelay(app) => self.reset_delay(&app),
        };
        self.outbox.push(Body::Reply(request, answer));
    }

    fn edit(&mut self, caller: Option<&Identity>, edit: &Edit, force: Force, dry_run: bool) -> Result<Answer, Refused> {
        let version = self.next_version();
        let user = caller.map(|caller| crate::group::default_user(caller).to_owned());
        let capabilities = Capabilities {
            user,
            catalog: self.view.secrets.clone(),
            fallbacks: self.fallbacks.apps().cloned().collect(),
            ..self.config.capabilities.within(&self.view.root)
        };
        let editor = Editor { view: &self.view, capabilities: &capabilities, version };
        let edited = editor.edit(edit)?;
        let undone = if let Edit::RollBack { id, .. } = edit { Some(id) } else { None };
        let repeated = self.asked_for_again(edit, &edited.root);
        let pending = self.pending_deployment(edit, &repeated);
        let retried = self.retried_releases(caller, repeated, &edited.root)?;
        let releases_others = undone.is_some_and(|id| self.view.holds_up_others(id));
        let force = if force == Force::IfFailing && releases_others { Force::Never } else { force };
        let force =
            self.is_forced(force, &edited.root, &retried) || undone.is_some_and(|id| self.view.only_releases(id));
        self.authorise(caller, Intent::Deploy { target: &edited.root, force })?;
        // Only now, so that a refusal does not tell which secrets others have.
        crate::secrets::check(&self.view.root, &edited.root, &self.view.secrets).map_err(Refused::Request)?;
        self.check_volume_agents(&edited.root).map_err(Refused::Request)?;
        if dry_run {
            let none = DeploymentId(String::new());
            let plan = plan(&self.view.root, &edited.root, &retried, none, version);
            return Ok(Answer::Planned(Box::new(plan)));
        }
        self.check_deployment_limit(&edited.root, &retried, force)?;
        let (group, created) = (edited.group.unwrap_or_else(|| group_of(edit)), edited.created);
        let before = self.view.clone();
        // The rollback of a group may run a migration, and then has to wait for it.
        let is_rollback = undone.is_some_and(|id| RunSpec::find(&before.root, id).is_some());
        // The user may have repaired an image under its tag. A rollback must return to the image that worked.
        let applied = retried.iter().filter(|_| undone.is_none()).filter_map(|id| RunSpec::find(&edited.root, id));
        let follow_tags: Vec<RunSpec> = applied.filter(|spec| self.has_never_worked(spec)).collect();
        let kept = if undone.is_some() { BTreeMap::new() } else { self.kept_images(&edited.root, Cause::Definition) };
        match self.deploy_with_retries(caller, edited.root, &retried, force, is_rollback) {
            Ok(deployment) => {
                kept.into_iter().for_each(|(id, images)| self.pin_images(&id, images));
                follow_tags.iter().for_each(|spec| self.unpin_images(spec));
                if let Edit::RollBack { id, version } = edit {
                    if !is_rollback {
                        self.keep_finished_runs(&before);
                    }
                    self.forget_undone_releases(&before.root);
                    self.restore_images(&before, id, *version);
                }
                self.publish(events::group_change_success(self.wall(), &group, version));
                let pending = pending.filter(|one| {
                    self.view.deployments.contains_key(one) && !self.view.deployments.contains_key(&deployment)
                });
                Ok(Answer::Deployed { deployment: pending.unwrap_or(deployment), version, created })
            }
            Err(refused) => {
                let reason = "it is locked by other deployments";
                self.publish(events::group_change_failed(self.wall(), &group, version, reason));
                Err(refused)
            }
        }
    }

    /// The open deployment that a repeated request has begun. Marathon's clients would take an empty one for its success.
    fn pending_deployment(&self, edit: &Edit, repeated: &[PathId]) -> Option<DeploymentId> {
        let is_of_command = matches!(edit, Edit::Apply(_) | Edit::RollBack { .. });
        repeated.iter().filter(|_| !is_of_command).find_map(|id| Some(self.view.deployment_of(id)?.id.clone()))
    }

    /// The apps and pods whose present release an edit wants to run. Scaling asks for no release.
    fn asked_for_again(&self, edit: &Edit, target: &crate::group::Root) -> Vec<PathId> {
        let defines =
            |body: &Value| body.as_object().is_some_and(|all| all.keys().any(|key| key != "id" && key != "instances"));
        let repeats = match edit {
            Edit::Apply(_) | Edit::RollBack { .. } => return edit.named().specs,
            // A PATCH cannot create an app, and only names some fields.
            Edit::UpdateApp { body, create: true, .. } => defines(body),
            Edit::UpdateApps { body, create: true, .. } => body.as_array().is_some_and(|all| all.iter().all(defines)),
            Edit::UpdateGroup { .. } | Edit::UpdatePod { .. } => true,
            _ => false,
        };
        let version = |root, id: &PathId| RunSpec::find(root, id).map(|spec| spec.version());
        let named = if repeats { edit.named().specs } else { Vec::new() };
        named.into_iter().filter(|id| version(target, id) == version(&self.view.root, id)).collect()
    }

    /// Those of these apps and pods whose failed release is asked for again.
    pub(super) fn retried_releases(
        &self,
        caller: Option<&Identity>,
        ids: Vec<PathId>,
        target: &crate::group::Root,
    ) -> Result<BTreeSet<PathId>, Refused> {
        let has_failed =
            |id: &PathId| RunSpec::find(target, id).is_some_and(|spec| self.view.failed_release(&spec).is_some());
        let retried: BTreeSet<PathId> = ids.into_iter().filter(has_failed).collect();
        self.authorise(caller, Intent::Retry(&retried))?;
        Ok(retried)
    }

    /// Kills instances, and with `scale` has their apps want so many fewer.
    fn kill_instances(
        &mut self,
        caller: Option<&Identity>,
        ids: &[TaskId],
        scale: bool,
        wipe: bool,
        force: bool,
    ) -> Result<Answer, Refused> {
        // Those that ended since the client saw them are no mistake of its.
        let found: Vec<Arc<Instance>> = ids.iter().filter_map(|id| self.instances.of_task(id).cloned()).collect();
        let answer = if scale {
            let mut counts: BTreeMap<PathId, u32> = BTreeMap::new();
            // Those that are about to go are not counted by anybody any more.
            for instance in found.iter().filter(|instance| instance.is_wanted()) {
                *counts.entry(instance.app.clone()).or_default() += 1;
            }
            let left = |(app, killed): (PathId, u32)| {
                let count = self.wanted(&app).saturating_sub(killed);
                (app, count)
            };
            let counts: Vec<(PathId, u32)> = counts.into_iter().map(left).collect();
            let version = self.next_version();
            let editor = Editor { view: &self.view, capabilities: &self.config.capabilities, version };
            let root = editor.scaled(counts)?;
            self.authorise(caller, Intent::Deploy { target: &root, force })?;
            Answer::Deployed { deployment: self.deploy(caller, root, force, false)?, version, created: None }
        } else {
            Answer::Killed(found.clone())
        };
        for instance in &found {
            // Another app may have got the volume of an instance that is still ending.
            let is_own = |id: &&_| self.reservations.get(id).is_some_and(|one| *one.app() == instance.app);
            if let Some(reservation) = instance.reservation.as_ref().filter(|id| wipe && is_own(id)) {
                self.give_up_reservation(reservation);
            }
            match (wipe, force) {
                (true, _) => self.wipe(&instance.id),
                (false, true) => self.stop_undrained(&instance.id),
                (false, false) => self.stop(&instance.id),
            }
        }
        Ok(answer)
    }

    fn taken_out(&mut self, task: &TaskId, balancer: &str, balancers: u32) -> Result<Answer, Refused> {
        let missing = || Refused::NotFound(format!("Task '{task}' does not exist"));
        let instance = self.instances.of_task(task).cloned().ok_or_else(missing)?;
        if !instance.is_going() {
            return Err(Refused::Conflict(format!("Task '{task}' is not being killed")));
        }
        // Load balancers know nothing of the connections through a stable address.
        if self.spec_of(&instance).is_some_and(|spec| spec.labels().contains_key(STABLE_ADDRESSES_LABEL)) {
            return Ok(Answer::Done);
        }
        let kills = self.instances.taken_out(&instance.id, balancer, balancers, self.wall());
        self.kill(kills);
        Ok(Answer::Done)
    }

    pub(super) fn end_deployment(
        &mut self,
        caller: Option<&Identity>,
        id: &DeploymentId,
        back: bool,
    ) -> Result<Answer, Refused> {
        let missing = || Refused::NotFound(format!("DeploymentPlan {id} does not exist"));
        let deployment = self.view.deployments.get(id).cloned().ok_or_else(missing)?;
        if !back {
            self.cancel(id, "it was cancelled", None);
            self.record_end(id);
            return Ok(Answer::Done);
        }
        let version = self.next_version();
        let target = self.view.without(&deployment, version);
        self.authorise(caller, Intent::Deploy { target: &target, force: true })?;
        Ok(Answer::Deployed { deployment: self.take_back(caller, &deployment)?, version, created: None })
    }

    fn reset_delay(&mut self, app: &PathId) -> Result<Answer, Refused> {
        if !self.view.queue.contains_key(app) {
            return Err(Refused::NotFound(format!("Application {app} not found in tasks queue.")));
        }
        self.queue.reset_delay(app, self.wall());
        Ok(Answer::Done)
    }

    /// How many instances of an app or pod are wanted.
    fn wanted(&self, id: &PathId) -> u32 {
        RunSpec::find(&self.view.root, id).map_or(0, |spec| spec.instances())
    }
}

/// The group that an edit of an app or pod changes.
fn group_of(edit: &Edit) -> PathId {
    match edit {
        Edit::CreateGroup { id, .. } | Edit::UpdateGroup { id, .. } | Edit::DeleteGroup(id) => id.clone(),
        Edit::UpdateApp { id, .. }
        | Edit::DeleteApp(id)
        | Edit::RestartApp(id)
        | Edit::RollBack { id, .. }
        | Edit::UpdatePod { id, .. }
        | Edit::DeletePod(id) => id.parent().unwrap_or_else(PathId::root),
        Edit::CreateApp(_) | Edit::UpdateApps { .. } | Edit::CreatePod(_) | Edit::Apply(_) => PathId::root(),
    }
}
