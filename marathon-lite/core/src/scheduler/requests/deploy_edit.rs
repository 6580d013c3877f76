//! Checks a client's edit, and deploys it.

use super::{
    authorise::Intent,
    edit::{Edited, Editor},
};
use crate::{
    app::{PathId, Timestamp},
    capabilities::Capabilities,
    deployment::DeploymentId,
    events,
    group::{Group, Root},
    release::Releases,
    run_spec::RunSpec,
    scheduler::{
        Answer, Edit, Force, Marathon, Refused,
        deployments::change::{Change, Purpose},
        instances::images::Cause,
    },
};
use access::Identity;
use serde_json::Value;
use std::collections::BTreeSet;

impl Marathon {
    pub(super) fn edit(
        &mut self,
        caller: Option<&Identity>,
        edit: &Edit,
        force: Force,
        dry_run: bool,
    ) -> Result<Answer, Refused> {
        let version = self.next_version();
        let edited = self.edited(caller, edit, version)?;
        let repeated = self.asked_for_again(edit, &edited.root);
        let change = self.change_of(edit, &edited, &repeated);
        self.authorise(caller, Intent::Retry(&change.retried))?;
        let force = self.is_edit_forced(edit, force, &change);
        self.authorise(caller, Intent::Deploy(&change.target))?;
        // Only now, so that a refusal does not tell which secrets others have.
        crate::secrets::check(&self.view.root, &change.target, &self.view.secrets).map_err(Refused::Request)?;
        self.check_volume_agents(&change.target).map_err(Refused::Request)?;
        self.check_later_releases(&change).map_err(Refused::Request)?;
        self.check_migrations(&change)?;
        if dry_run {
            return Ok(Answer::Planned(Box::new(self.plan_alone(&change, DeploymentId::none()))));
        }
        let created = edited.created;
        if let Some(deployment) = self.deployment_of_removals(&change) {
            return Ok(Answer::Deployed { deployment, version, created });
        }
        self.check_deployment_limit(&change.target, &change.retried, force)?;
        let pending = self.pending_deployment(edit, &repeated);
        let group = edited.group.unwrap_or_else(|| group_of(edit));
        let deployment = self.deploy_with_images(caller, edit, &change, force).inspect_err(|_| {
            let reason = "it is locked by other deployments";
            self.publish(events::group_change_failed(self.wall(), &group, version, reason));
        })?;
        self.publish(events::group_change_success(self.wall(), &group, version));
        let is_open = |id: &DeploymentId| self.view.deployments.contains_key(id);
        let pending = pending.filter(|pending| is_open(pending) && !is_open(&deployment));
        Ok(Answer::Deployed { deployment: pending.unwrap_or(deployment), version, created })
    }

    fn edited(&self, caller: Option<&Identity>, edit: &Edit, version: Timestamp) -> Result<Edited, Refused> {
        let capabilities = Capabilities {
            user: caller.map(|caller| crate::group::default_user(caller).to_owned()),
            catalog: self.view.secrets.clone(),
            fallbacks: self.fallbacks.apps().cloned().collect(),
            ..self.config.capabilities.within(&self.view.root)
        };
        Editor { view: &self.view, capabilities: &capabilities, version }.edit(edit)
    }

    fn change_of(&self, edit: &Edit, edited: &Edited, repeated: &[PathId]) -> Change {
        let has_failed = |id: &&PathId| {
            // A rollback runs no migration.
            let spec = RunSpec::find(&edited.root, id);
            let spec = spec.filter(|spec| spec.run_once().is_none() || edited.purpose != Purpose::Rollback);
            spec.is_some_and(|spec| self.view.releases_of(&spec).and_then(Releases::failure).is_some())
        };
        let named: BTreeSet<PathId> = edit.named().specs.into_iter().collect();
        Change {
            retried: repeated.iter().filter(has_failed).cloned().collect(),
            scaled: if only_scales(edit) { named.clone() } else { BTreeSet::new() },
            named,
            // The rollback of a group is an ordinary deployment, with canaries and deadlines.
            is_final_rollback: matches!(edit, Edit::RollBack { id, .. } if RunSpec::find(&self.view.root, id).is_some()),
            notes: edited.notes.clone(),
            ..Change::new(edited.root.clone(), edited.purpose)
        }
    }

    fn is_edit_forced(&self, edit: &Edit, force: Force, change: &Change) -> bool {
        let Edit::RollBack { id, .. } = edit else { return self.is_forced(force, change) };
        let force = if force == Force::IfFailing && self.view.holds_up_others(id) { Force::Never } else { force };
        self.is_forced(force, change) || self.view.only_releases(id)
    }

    fn deploy_with_images(
        &mut self,
        caller: Option<&Identity>,
        edit: &Edit,
        change: &Change,
        force: bool,
    ) -> Result<DeploymentId, Refused> {
        // A rollback must return to the images that worked.
        if let Edit::RollBack { id, version } = edit {
            let before = self.view.clone();
            let deployment = self.deploy(caller, change, force)?;
            self.restore_images(&before, id, *version);
            return Ok(deployment);
        }
        // The user may have repaired an image under its tag.
        let retried = change.retried.iter().filter_map(|id| RunSpec::find(&change.target, id));
        let follow_tags: Vec<RunSpec> = retried.filter(|spec| self.view.has_never_worked(spec, self.wall())).collect();
        let kept = self.kept_images(&change.target, Cause::Definition);
        let deployment = self.deploy(caller, change, force)?;
        for (id, images) in kept {
            self.pin_images(&id, images);
        }
        for spec in &follow_tags {
            self.unpin_images(spec);
        }
        Ok(deployment)
    }

    /// The open deployment that a repeated request has begun. Marathon's clients would take an empty one for its success.
    fn pending_deployment(&self, edit: &Edit, repeated: &[PathId]) -> Option<DeploymentId> {
        let is_of_command = matches!(edit, Edit::Apply(_) | Edit::RollBack { .. });
        repeated.iter().filter(|_| !is_of_command).find_map(|id| Some(self.view.deployment_of(id)?.id.clone()))
    }

    /// The same for a repeated request that only differs from the root in the apps that its deployment removes last.
    fn deployment_of_removals(&self, change: &Change) -> Option<DeploymentId> {
        let root = &self.view.root;
        let removed = root.changed_specs(&change.target);
        let deployment = self.view.deployment_of(removed.first()?.id())?;
        let pending: BTreeSet<&PathId> = deployment.pending_removals().collect();
        let is_pending = |spec: &RunSpec| pending.contains(spec.id()) && !change.named.contains(spec.id());
        let is_repeated =
            removed.iter().all(is_pending) && change.released(root).is_empty() && !change.named.is_empty();
        let changes_group =
            change.target.changed_groups(root).iter().any(|group| match (&group.before, &group.after) {
                (Some(before), Some(after)) => Group { version: before.version, ..Group::clone(after) } != **before,
                (before, _) => before.is_none(),
            });
        (is_repeated && !changes_group).then(|| deployment.id.clone())
    }

    /// The apps and pods whose present release an edit wants to run. Scaling asks for no release.
    fn asked_for_again(&self, edit: &Edit, target: &Root) -> Vec<PathId> {
        let repeats = match edit {
            Edit::Apply(_) | Edit::RollBack { .. } => return edit.named().specs,
            // A PATCH cannot create an app, and only names some fields.
            Edit::UpdateApp { body, create: true, .. } => defines(body),
            Edit::UpdateApps { body, create: true, .. } => body.as_array().is_some_and(|apps| apps.iter().all(defines)),
            Edit::UpdateGroup { .. } | Edit::UpdatePod { .. } => true,
            _ => false,
        };
        let version = |root, id: &PathId| RunSpec::find(root, id).map(|spec| spec.version());
        let named = if repeats { edit.named().specs } else { Vec::new() };
        named.into_iter().filter(|id| version(target, id) == version(&self.view.root, id)).collect()
    }
}

/// Whether the body of an app has more than its id and its number of instances.
fn defines(body: &Value) -> bool {
    body.as_object().is_some_and(|fields| fields.keys().any(|key| key != "id" && key != "instances"))
}

fn only_scales(edit: &Edit) -> bool {
    matches!(edit, Edit::UpdateApp { body, .. } if !defines(body) && !body["instances"].is_null())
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
