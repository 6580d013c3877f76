//! Rolls a deployment back by another one.

use super::change::{Change, Purpose};
use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment, DeploymentId, Note, revert},
    group::check_rollback,
    run_spec::RunSpec,
    scheduler::{Marathon, Refused, View, releases::rollback::put_as_release},
};
use access::Identity;
use std::collections::BTreeSet;

/// Who wants the rollback. That decides which apps stay as they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rollback {
    /// `rollbackOnFailure`. It passes the check that guards every automatic way back.
    Automatic,
    /// A user. It skips the apps whose volume a newer release has taken over.
    OfDeployment,
    /// A user, who wants the earlier value of a secret in all apps.
    OfSecret,
}

impl Marathon {
    pub(crate) fn take_back(
        &mut self,
        caller: Option<&Identity>,
        deployment: &Deployment,
        change: &Change,
    ) -> Result<DeploymentId, Refused> {
        // Apps come back with their versions, so that those of their instances that are left are not replaced.
        check_rollback(&self.view.root, &change.target).map_err(Refused::Request)?;
        let skips_everything = change.target == self.view.root && !change.notes.is_empty();
        let rollback = self.deploy(caller, change, true)?;
        // A deployment that only retries a release may have no change to revert.
        if self.view.deployments.contains_key(&deployment.id) {
            self.cancel(&deployment.id, "it was cancelled", None);
            self.record_end(&deployment.id);
        }
        if !skips_everything {
            self.take_back_secrets(deployment);
        }
        Ok(rollback)
    }

    /// The change that undoes a deployment.
    pub(crate) fn rollback_of(&self, deployment: &Deployment, rollback: Rollback) -> Change {
        let version = self.next_version();
        let view = &self.view;
        let mut root = revert(&view.root, deployment, version);
        let restarts = deployment.unfinished().filter(|action| action.kind == ActionKind::RestartApplication);
        let unfinished: BTreeSet<&PathId> = restarts.map(|action| &action.id).collect();
        for before in deployment.affected().into_iter().filter_map(|id| RunSpec::find(&root, id)).collect::<Vec<_>>() {
            if let Some(working) = view.instead_of_unfinished(&before, unfinished.contains(before.id())) {
                put_as_release(&mut root, &working, version, working.config_version());
            }
        }
        let is_of_secret = view.secrets.is_rollout(&deployment.id);
        let mut notes = Vec::new();
        for restored in root.changed_specs(&view.root) {
            let Some(current) = RunSpec::find(&view.root, restored.id()) else { continue };
            let note = match rollback {
                Rollback::Automatic => view.automatic_rollback_note(&current, &restored, is_of_secret),
                Rollback::OfDeployment => view.taken_over_volume_note(&current, &restored),
                Rollback::OfSecret if view.reservations.fits_data(&restored) => None,
                Rollback::OfSecret => {
                    let text =
                        format!("{} is not restarted, because a later release has used its volumes", current.id());
                    Some(Note::new(current.id(), text))
                }
            };
            if let Some(note) = note {
                root.put_spec(current, version);
                notes.push(note);
            }
        }
        // The new value of a secret is reverted for all services or for none, because they may have to agree on it.
        if rollback == Rollback::Automatic && is_of_secret && !notes.is_empty() {
            root = view.root.clone();
        }
        Change { is_final_rollback: true, notes, ..Change::new(root, Purpose::Rollback) }
    }
}

impl View {
    /// If the deployment has replaced a release that never worked, the app returns to the one that did.
    fn instead_of_unfinished(&self, before: &RunSpec, is_unfinished: bool) -> Option<RunSpec> {
        let releases = self.releases.get(before.id())?;
        let instances = before.instances().max(releases.instances_before());
        let has_finished = !is_unfinished && releases.has_succeeded();
        if releases.working() == Some(before.config_version()) {
            // The user may have scaled the app during its release.
            return (is_unfinished && instances > before.instances()).then(|| before.with_instances(instances));
        }
        if has_finished && self.has_worked(before) {
            return None;
        }
        if !is_unfinished && releases.newest() == before.config_version() {
            return None;
        }
        let release = if has_finished { releases.predecessor() } else { releases.working() };
        let working = self.release(before.id(), release?).filter(|working| self.can_replace(working, before))?;
        Some(working.scaled_like(before, instances))
    }

    fn automatic_rollback_note(&self, current: &RunSpec, restored: &RunSpec, is_of_secret: bool) -> Option<Note> {
        let id = current.id();
        if current.run_once().is_some() || restored.config_version() == current.config_version() {
            return None;
        }
        let mut surroundings = self.surroundings(current);
        // Such an instance may start before its kill arrives.
        let starting = self.instances_of(id).filter(|instance| instance.reservation.is_some());
        surroundings.on_volumes = starting.map(|instance| instance.config_version).chain(surroundings.on_volumes).max();
        // The rollback makes the old value the current one again.
        surroundings.outdated_secret.take_if(|_| is_of_secret);
        let obstacle = self.releases.get(id)?.obstacle_to(restored.config_version(), &surroundings)?;
        let command = current.rollback_command();
        Some(Note::new(id, format!("{id} is not rolled back, because {obstacle}; `{command}` goes back on purpose")))
    }
}
