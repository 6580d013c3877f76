//! Earlier versions of the tree of groups.
//!
//! Each top-level group keeps its own last changes, so a busy team does not end the rollbacks of another team. The
//! versions between those may be missing, which makes an old version complete only for some groups.

use super::Root;
use crate::app::{PathId, Timestamp};
use imbl::{OrdMap, OrdSet};
use std::collections::BTreeSet;

/// The most versions of all groups together. Each one is an object in the store.
pub const GROUP_VERSIONS_MAX: usize = 1000;

/// The kept versions of the root group.
#[derive(Debug, Clone, PartialEq)]
pub struct RootHistory {
    /// How many changes each top-level group keeps.
    kept: usize,
    roots: OrdMap<Timestamp, Root>,
    /// The versions that have changed each top-level group. The root's own apps and pods count as one such group.
    changes: OrdMap<PathId, OrdSet<Timestamp>>,
}

impl RootHistory {
    /// A history without versions, in which each top-level group keeps `kept` changes.
    #[must_use]
    pub fn new(kept: usize) -> Self {
        Self { kept, roots: OrdMap::new(), changes: OrdMap::new() }
    }

    /// Adds the newest version, which has changed something in these groups. Returns the versions that are dropped.
    pub fn add(&mut self, version: Timestamp, root: Root, groups: &[PathId]) -> Vec<Timestamp> {
        self.roots.insert(version, root);
        let mut changed: BTreeSet<PathId> = groups.iter().map(top_level_of).collect();
        if changed.is_empty() {
            changed.insert(PathId::root());
        }
        let mut dropped = BTreeSet::new();
        for group in changed {
            let versions = self.changes.entry(group).or_default();
            versions.insert(version);
            if versions.len() > self.kept {
                dropped.extend(versions.remove_min());
            }
        }
        dropped.retain(|version| !self.changes.values().any(|versions| versions.contains(version)));
        for version in &dropped {
            self.roots.remove(version);
        }
        if self.roots.len() > GROUP_VERSIONS_MAX {
            dropped.extend(self.drop_oldest());
        }
        dropped.into_iter().collect()
    }

    fn drop_oldest(&mut self) -> Option<Timestamp> {
        let oldest = self.roots.get_min()?.0;
        self.roots.remove(&oldest);
        let groups = self.changes.iter().filter(|(_, versions)| versions.contains(&oldest));
        for group in groups.map(|(group, _)| group.clone()).collect::<Vec<_>>() {
            let versions = self.changes.entry(group.clone()).or_default();
            versions.remove(&oldest);
            if versions.is_empty() {
                self.changes.remove(&group);
            }
        }
        Some(oldest)
    }

    /// The root in a version. Only the groups that [`Self::with_group`] accepts are complete in it.
    #[must_use]
    pub fn get(&self, version: Timestamp) -> Option<&Root> {
        self.roots.get(&version)
    }

    /// The root in a version, if this group is complete in it.
    #[must_use]
    pub fn with_group(&self, id: &PathId, version: Timestamp) -> Option<&Root> {
        let root = self.get(version).filter(|root| root.group(id).is_some())?;
        self.complete_since(id).is_none_or(|since| version >= since).then_some(root)
    }

    /// The versions that a group can return to, the newest first. Old versions that only changed other teams' groups
    /// are left out.
    #[must_use]
    pub fn versions_of(&self, id: &PathId) -> Vec<Timestamp> {
        let mut versions: BTreeSet<Timestamp> = self.roots.keys().rev().take(self.kept).copied().collect();
        if let Some(own) = self.changes.get(&top_level_of(id)).filter(|_| !id.is_root()) {
            versions.extend(own.iter().copied());
            // The version before the first change has the group as it was until then.
            let before = own.get_min().and_then(|first| self.roots.range(..*first).next_back());
            versions.extend(before.map(|(version, _)| *version));
        }
        versions.into_iter().rev().filter(|version| self.with_group(id, *version).is_some()).collect()
    }

    /// Changes all versions from `since` on. Returns the first of them, with the roots before and in it.
    pub(crate) fn amend(&mut self, since: Timestamp, change: impl Fn(&mut Root)) -> Option<(Timestamp, &Root, &Root)> {
        for version in self.roots.range(since..).map(|(version, _)| *version).collect::<Vec<_>>() {
            if let Some(root) = self.roots.get_mut(&version) {
                change(root);
            }
        }
        let (_, before) = self.roots.range(..since).next_back()?;
        let (version, after) = self.roots.range(since..).next()?;
        Some((*version, before, after))
    }

    /// The oldest version after which no change of a group may have been dropped.
    fn complete_since(&self, id: &PathId) -> Option<Timestamp> {
        let oldest = |versions: &OrdSet<Timestamp>| versions.get_min().copied().filter(|_| versions.len() >= self.kept);
        if id.is_root() {
            return self.changes.values().filter_map(oldest).max();
        }
        oldest(self.changes.get(&top_level_of(id))?)
    }
}

/// The top-level group that a group is, or is in. The root stands for itself.
fn top_level_of(group: &PathId) -> PathId {
    let mut id = group.clone();
    while let Some(parent) = id.parent().filter(|parent| !parent.is_root()) {
        id = parent;
    }
    id
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_groups_together_keep_a_limited_number_of_versions() {
        let mut history = RootHistory::new(50);
        let mut dropped = Vec::new();
        for number in 0..1003 {
            let version = Timestamp::from_millis(number);
            let group = format!("/team{number}");
            let group = PathId::resolve(&group, &PathId::root()).unwrap();
            dropped.extend(history.add(version, Root::new(version), &[group]));
        }
        assert_eq!(dropped, [0, 1, 2].map(Timestamp::from_millis));
        assert_eq!(history.changes.len(), GROUP_VERSIONS_MAX);
    }
}
