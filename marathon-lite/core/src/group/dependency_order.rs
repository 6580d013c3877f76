//! The dependency graph of apps and groups, for ordering deployments and finding cycles.

use super::Root;
use crate::{app::PathId, run_spec::RunSpec};
use std::collections::BTreeSet;

/// A point in a deployment that others wait for. Groups have two, so that a group of a thousand apps that depends on
/// another such costs two thousand steps and not a million.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Milestone {
    /// An app is deployed, or everything in a group is.
    Done(PathId),
    /// What is in a group may start, since what the group depends on is done.
    MayStart(PathId),
}

impl Milestone {
    /// The moments that have to come before. What is not there is not waited for.
    pub(crate) fn waits_for(&self, root: &Root) -> Vec<Self> {
        match self {
            Self::MayStart(id) => {
                let group = root.group(id).into_iter().flat_map(|group| &group.dependencies);
                before(id, group, root)
            }
            Self::Done(id) if root.group(id).is_some() => {
                let apps = root.apps_below(id).map(|app| &app.id);
                let pods = root.pods_below(id).map(|pod| &pod.id);
                apps.chain(pods).cloned().map(Self::Done).collect()
            }
            Self::Done(id) => before(id, root.app(id).into_iter().flat_map(|app| &app.dependencies), root),
        }
    }
}

/// What is in a group waits for the group, and everything for what it depends on.
fn before<'a>(id: &PathId, dependencies: impl Iterator<Item = &'a PathId>, root: &Root) -> Vec<Milestone> {
    let above = id.parent().map(Milestone::MayStart);
    above.into_iter().chain(dependencies.filter(|id| root.has(id)).cloned().map(Milestone::Done)).collect()
}

/// The apps and pods that this one depends on: directly, through its groups, or through other apps.
pub(crate) fn dependencies_of(root: &Root, id: &PathId) -> Vec<RunSpec> {
    let start = Milestone::Done(id.clone());
    let mut seen = BTreeSet::from([start.clone()]);
    let mut open = vec![start];
    let mut found = Vec::new();
    while let Some(moment) = open.pop() {
        for earlier in moment.waits_for(root).into_iter().filter(|earlier| seen.insert(earlier.clone())) {
            if let Milestone::Done(other) = &earlier {
                found.extend(RunSpec::find(root, other));
            }
            open.push(earlier);
        }
    }
    found
}
