//! Deploys a value of a secret or configuration file as a release of each app and pod that uses it.

use super::{authorise::Intent, edit::Editor};
use crate::{
    app::Timestamp,
    deployment::{DeploymentId, Note},
    release::Releases,
    run_spec::RunSpec,
    scheduler::{
        Force, Marathon, Refused, View,
        deployments::change::{Change, Purpose},
        instances::images::Cause,
    },
    secrets::{self, Kind, Name, Use},
};
use access::Identity;
use std::collections::BTreeMap;

impl Marathon {
    /// Only a user deploys a failed release again, so such an app gets the value with its working definition.
    pub(super) fn deploy_secret(
        &mut self,
        caller: Option<&Identity>,
        name: &Name,
        to: u32,
        force: Force,
    ) -> Result<DeploymentId, Refused> {
        let version = self.next_version();
        let mut change = Change::new(self.view.root.clone(), Purpose::Secret);
        let mut instead = Vec::new();
        let mut failing = BTreeMap::new();
        for spec in self.view.specs() {
            let Some(working) = self.view.working_user(&spec, name, to) else { continue };
            if !self.has_given_up(&spec, &mut failing) {
                continue;
            }
            // A file may be the program that has failed, and a new password does not correct that.
            let has_new_file = name.kind == Kind::Secret && !self.view.needs_no_migration(&spec);
            let is_same = working.differs_only_in_secrets(&spec) && !(has_new_file && spec.run_once().is_some());
            let has_newer_data = self.view.has_newer_data(&working);
            let restored = self.view.restored(&working, &self.view.with_kept_count(&spec));
            let waits = spec.run_once().is_none() && !self.view.may_start(&spec);
            let proven = self.view.with_proven_files(&restored, &working, &self.view.root);
            if let Some(target) = proven.filter(|_| waits && name.kind == Kind::Secret && !has_newer_data) {
                change.notes.push(left_out_note(&spec, name));
                change.target.put_spec(target, version);
                instead.push(working);
            } else if is_same || has_newer_data {
                change.retried.extend(version_in(&spec, name).map(|_| spec.id().clone()));
            } else if spec.run_once().is_some() {
                // Its working definition is an older migration, and the apps that wait for it would start after that.
                change.notes.extend(version_in(&spec, name).map(|_| held_run_note(&spec, name)));
                change.held_runs.insert(spec.id().clone());
            } else {
                change.notes.push(left_out_note(&spec, name));
                change.target.put_spec(restored, version);
                instead.push(working);
            }
        }
        change.drops_release = !change.notes.is_empty();
        let editor = Editor { view: &self.view, capabilities: &self.config.capabilities, version };
        change.target = editor.finalized(secrets::move_users(&change.target, name, to, version))?.root;
        self.view.leave_out_releases_without_migration(&mut change, name, version);
        self.view.leave_out_later_releases(&mut change, name, version);
        change.retried.retain(|id| self.view.releases.get(id).and_then(Releases::failure).is_some());
        self.authorise(caller, Intent::Retry(&change.retried))?;
        let force = self.is_forced(force, &change);
        // A value can decide what a program does, so this needs the same permissions as any other change of the apps.
        self.authorise(caller, Intent::Deploy(&change.target))?;
        self.check_migrations(&change)?;
        self.check_deployment_limit(&change.target, &change.retried, force)?;
        let mut kept = self.kept_images(&change.target, Cause::Secret);
        let deployment = self.deploy(caller, &change, force)?;
        for working in instead {
            kept.remove(working.id());
            self.copy_images(working.id(), working.config_version(), version);
        }
        for (id, images) in kept {
            self.pin_images(&id, images);
        }
        Ok(deployment)
    }

    /// Whether a release has failed, or is part of a deployment that cannot finish.
    /// `failing` remembers the verdict on each deployment, which takes a look at all its apps.
    fn has_given_up(&self, spec: &RunSpec, failing: &mut BTreeMap<DeploymentId, bool>) -> bool {
        let Some(releases) = self.view.releases_of(spec).filter(|releases| !releases.has_succeeded()) else {
            return false;
        };
        let is_running = spec.run_once().is_some() && !releases.is_waiting();
        let deployment = self.view.deployment_of(spec.id()).filter(|_| !is_running);
        let mut is_failing =
            |id: &DeploymentId| *failing.entry(id.clone()).or_insert_with(|| self.view.is_failing(id, self.wall()));
        releases.failure().is_some() || deployment.is_some_and(|own| is_failing(&own.id))
    }
}

impl View {
    /// Without a working release to take the value, such an app keeps its definition.
    fn leave_out_releases_without_migration(&self, change: &mut Change, name: &Name, version: Timestamp) {
        for spec in change.released(&self.root).iter().filter(|spec| self.lacks_migration(spec)) {
            let id = spec.id();
            let Some(current) = RunSpec::find(&self.root, id) else { continue };
            let text = format!("{id} does not get {}, because its migration was undone", name.in_words());
            change.notes.push(Note::new(id, text));
            change.retried.remove(id);
            change.target.put_spec(current, version);
        }
    }

    /// After a restore, an instance of a lost release would stop, and the backup's could not start on its data.
    fn leave_out_later_releases(&self, change: &mut Change, name: &Name, version: Timestamp) {
        for spec in change.released(&self.root).iter().filter(|spec| !self.reservations.fits_data(spec)) {
            let id = spec.id();
            let Some(current) = RunSpec::find(&self.root, id) else { continue };
            let text = format!(
                "{id} does not get {} yet, because a later release than the backup's has used its volumes",
                name.in_words()
            );
            change.notes.push(Note::new(id, text));
            change.retried.remove(id);
            change.target.put_spec(current, version);
        }
    }

    /// The working release of an app or pod, if it is another one, uses this secret, and either needs the new value.
    fn working_user(&self, spec: &RunSpec, name: &Name, to: u32) -> Option<RunSpec> {
        let working = match spec.run_once() {
            Some(_) => {
                self.release(spec.id(), self.releases_of(spec)?.fallback()?).filter(|run| run.run_once().is_some())
            }
            None => self.fallback(spec),
        };
        let is_moved = version_in(spec, name).is_some_and(|version| version != to);
        working.filter(|working| version_in(working, name).is_some_and(|version| version != to || is_moved))
    }

    fn has_newer_data(&self, working: &RunSpec) -> bool {
        self.newest_on_volumes(working.id()) > Some(working.config_version())
    }
}

fn version_in(spec: &RunSpec, name: &Name) -> Option<u32> {
    Use::all_of(spec).into_iter().find(|used| used.name == *name).map(|used| used.version)
}

fn left_out_note(spec: &RunSpec, name: &Name) -> Note {
    let text = format!(
        "{} gets {} with its working definition, because its release {} did not work. Apply that definition again to \
         try it with the new value",
        spec.id(),
        name.in_words(),
        spec.config_version()
    );
    Note::new(spec.id(), text)
}

fn held_run_note(spec: &RunSpec, name: &Name) -> Note {
    let id = spec.id();
    let text = format!(
        "{id} gets {}, but has not succeeded and does not run; `proffer app restart {id}` runs it",
        name.in_words()
    );
    Note::new(id, text)
}
