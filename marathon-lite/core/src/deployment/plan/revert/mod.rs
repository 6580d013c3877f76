//! Computes the root group that rolls a deployment back.

use crate::{
    app::{PathId, Timestamp},
    deployment::Deployment,
    group::{Changed, Group, Root},
    run_spec::RunSpec,
};
use std::{collections::BTreeSet, sync::Arc};

/// The current root with everything that the deployment changed as it was before: what it added is gone, what it removed is
/// back, what it changed is as it was, and so is what groups depend on. All other changes since then stay. `version` is
/// given to the groups that this changes.
///
/// Apps come back with the versions that they had. Deployed as they are, their instances from before count as new ones and
/// live on; only if they are given versions of their own are all instances replaced.
#[must_use]
pub fn revert(current: &Root, deployment: &Deployment, version: Timestamp) -> Root {
    let original = &deployment.original;
    let target = &deployment.target;
    let mut root = current.clone();
    for change in target.changed_apps(original) {
        match change.before {
            Some(before) if root.app(&change.id) == Some(&before) => {}
            Some(before) => {
                root.put_app(before, version);
            }
            None => {
                root.remove_app(&change.id, version);
            }
        }
    }
    for change in target.changed_pods(original) {
        match change.before {
            Some(before) if root.pod(&change.id) == Some(&before) => {}
            Some(before) => {
                root.put_pod(before, version);
            }
            None => {
                root.remove_pod(&change.id, version);
            }
        }
    }
    // Inner groups first: one that this empties may be the last thing in another.
    for change in target.changed_groups(original).iter().rev() {
        revert_group(&mut root, change, version);
    }
    root
}

impl Deployment {
    /// The current root with only these apps and pods as they were before the deployment.
    #[must_use]
    pub fn set_back(&self, current: &Root, ids: &BTreeSet<PathId>, version: Timestamp) -> Root {
        let mut root = current.clone();
        for id in ids {
            match RunSpec::find(&self.original, id) {
                Some(before) => root.put_spec(before, version),
                None => root.remove_spec(id, version),
            }
        }
        root
    }
}

fn revert_group(root: &mut Root, change: &Changed<Group>, version: Timestamp) {
    let dependencies = |group: &Option<Arc<Group>>| group.as_ref().map(|group| group.dependencies.clone());
    let before = dependencies(&change.before);
    let after = dependencies(&change.after).unwrap_or_default();
    if before.is_none() && !change.id.is_root() && root.is_empty_group(&change.id) {
        let unchanged = root.group(&change.id).is_some_and(|group| group.dependencies == after);
        if unchanged {
            root.remove_group(&change.id, version);
            return;
        }
    }
    let existing = root.group(&change.id);
    if existing.is_none() && change.before.is_none() {
        return;
    }
    let enforces_role = change.before.as_ref().or(existing).is_some_and(|group| group.enforces_role);
    let before = before.unwrap_or_default();
    let mut restored: BTreeSet<PathId> = existing.map(|group| group.dependencies.clone()).unwrap_or_default();
    restored.retain(|id| before.contains(id) || !after.contains(id));
    restored.extend(before.into_iter().filter(|id| !after.contains(id)));
    if existing.is_none_or(|group| group.dependencies != restored || group.enforces_role != enforces_role) {
        root.put_group(Group { id: change.id.clone(), dependencies: restored, version, enforces_role });
    }
}

#[cfg(test)]
mod tests;
