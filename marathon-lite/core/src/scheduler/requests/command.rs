//! Carries out a client's command and answers it.

use super::{apply, authorise::Intent, edit::Editor};
use crate::{
    app::PathId,
    deployment::DeploymentId,
    group::STABLE_ADDRESSES_LABEL,
    instances::Instance,
    run_spec::RunSpec,
    scheduler::{
        Answer, Body, Command, Edit, Marathon, Refused, RequestId,
        deployments::{
            change::{Change, Purpose},
            take_back::Rollback,
        },
    },
};
use access::Identity;
use proto_types::TaskId;
use std::{collections::BTreeMap, sync::Arc};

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
            Command::EndDeployment { id, revert } => {
                self.end_deployment(caller, &id, revert.then_some(Rollback::OfDeployment))
            }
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
            let change = Change::new(editor.scaled(counts)?, Purpose::Definition);
            let force = self.is_forced(force.into(), &change);
            self.authorise(caller, Intent::Deploy(&change.target))?;
            Answer::Deployed { deployment: self.deploy(caller, &change, force)?, version, created: None }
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
        rollback: Option<Rollback>,
    ) -> Result<Answer, Refused> {
        // Marathon's clients know the first words.
        let hint = if self.view.ended.contains_key(id) {
            " any more, because it has ended; `proffer app rollback` and `proffer group rollback` undo its changes"
        } else {
            ""
        };
        let missing = || Refused::NotFound(format!("DeploymentPlan {id} does not exist{hint}"));
        let deployment = self.view.deployments.get(id).cloned().ok_or_else(missing)?;
        let Some(rollback) = rollback else {
            self.cancel(id, "it was cancelled", None);
            self.record_end(id);
            return Ok(Answer::Done);
        };
        let version = self.next_version();
        let change = self.rollback_of(&deployment, rollback);
        self.authorise(caller, Intent::Deploy(&change.target))?;
        Ok(Answer::Deployed { deployment: self.take_back(caller, &deployment, &change)?, version, created: None })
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
        RunSpec::find(&self.view.root, id).map_or(0, |spec| self.view.with_kept_count(&spec).instances())
    }
}
