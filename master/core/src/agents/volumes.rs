//! Handles persistent volumes that the tasks of a task group share.
//!
//! One task has the volume among its resources, and the group's other tasks borrow the volume. The first task may end
//! before the borrowers, so the master counts the borrowers of each volume. Each borrower's description names the
//! volume, so a new leader can rebuild the counts when the agent registers.

use crate::offers::{accept::reject, plan::FieldPath};
use proto_types::{Rejection, RejectionKind, Resource, Resources, TaskInfo, VolumeId, task::DirectorySource};
use std::collections::{BTreeMap, BTreeSet};

/// The number of running tasks that borrow each volume of an agent.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Borrowed(BTreeMap<VolumeId, u32>);

impl Borrowed {
    pub(crate) fn add(&mut self, volumes: &[VolumeId]) {
        for volume in volumes {
            *self.0.entry(volume.clone()).or_default() += 1;
        }
    }

    pub(crate) fn remove(&mut self, volumes: &[VolumeId]) {
        for volume in volumes {
            match self.0.get_mut(volume) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.0.remove(volume)),
            }
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &VolumeId> {
        self.0.keys()
    }

    /// Returns the borrowed volumes among `resources`.
    pub(crate) fn among(&self, resources: &Resources) -> Resources {
        if self.0.is_empty() {
            return Resources::default();
        }
        let borrowed = |resource: &&Resource| resource.kind.volume.as_ref().is_some_and(|id| self.0.contains_key(id));
        resources.iter().filter(borrowed).cloned().collect()
    }
}

/// Lists the volumes that a task borrows. The list is empty if the task's description is unknown.
pub(crate) fn borrowed_by(task: Option<&TaskInfo>) -> Vec<VolumeId> {
    task.into_iter().flat_map(TaskInfo::borrowed_volumes).cloned().collect()
}

/// Checks that a task mounts only volumes that belong to the task itself or to another task of its group.
pub(crate) fn check_mounts(
    at: FieldPath<'_>,
    task: &TaskInfo,
    of_group: Option<&BTreeSet<VolumeId>>,
    has_custom_executor: bool,
) -> Result<(), Rejection> {
    for (index, directory) in task.command.directories.iter().enumerate() {
        if has_custom_executor
            && directory.path.starts_with('/')
            && !matches!(directory.source, DirectorySource::Host(_))
        {
            let message =
                "must be relative, because a custom executor finds the directory in the task's sandbox".to_owned();
            return Err(reject(RejectionKind::Invalid, format!("{at}.command.directories[{index}].path"), message));
        }
        let DirectorySource::Volume(id) = &directory.source else { continue };
        let message = match of_group {
            Some(volumes) if !volumes.contains(id) => {
                format!("no task of the group has volume {id} among its resources; add it to one of them")
            }
            None if task.own_volumes().all(|own| own != id) => format!("volume {id} is not among the task's resources"),
            _ => continue,
        };
        return Err(reject(RejectionKind::Invalid, format!("{at}.command.directories[{index}].volume_id"), message));
    }
    Ok(())
}
