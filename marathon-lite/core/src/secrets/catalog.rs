//! All stored secrets and configuration files.

use super::{Kind, Name};
use crate::{app::Timestamp, deployment::DeploymentId};
use imbl::{OrdMap, OrdSet, ordmap::DiffItem};
use std::{collections::BTreeMap, fmt, sync::Arc};

/// A value as it is stored. The server encrypts a secret before the core gets it.
#[derive(Clone, PartialEq, Eq)]
pub struct Content(pub Arc<[u8]>);

/// The sources that the jobs of a framework need, such as `secret:/shop/password@3`, each with one of those jobs.
pub type Holds = BTreeMap<String, u64>;

/// Cheap to clone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    pub(crate) entries: OrdMap<Name, Arc<Entry>>,
    pub(crate) contents: OrdMap<(Name, u32), Content>,
    /// The names that are in this framework's store. The masters have the others, and a new leader reads them there.
    pub(crate) stored: OrdSet<Name>,
    /// By the name of the framework.
    pub(crate) holds: OrdMap<String, Holds>,
}

/// One secret or configuration file. A removed one stays without versions, so that no number is used twice.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Entry {
    pub current: u32,
    pub versions: BTreeMap<u32, Version>,
    /// The highest version that ever existed.
    pub last: u32,
    pub(crate) rollout: Option<Rollout>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version {
    pub created: Timestamp,
    /// None: the caller needed no credential.
    pub principal: Option<String>,
    /// The version that was current before. A rollback returns to it.
    pub replaced: Option<u32>,
}

/// The deployment with which the current version became current.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rollout {
    pub(crate) deployment: DeploymentId,
    pub(crate) from: u32,
}

impl Entry {
    /// One that is not being rolled out.
    #[must_use]
    pub const fn new(current: u32, last: u32, versions: BTreeMap<u32, Version>) -> Self {
        Self { current, versions, last, rollout: None }
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Content")
    }
}

impl Catalog {
    /// The versions that jobs need, each with a framework and one of its jobs.
    pub fn holds_on(&self, name: &Name) -> impl Iterator<Item = (u32, &str, u64)> {
        let versions = self.entries.get(name).into_iter().flat_map(|entry| entry.versions.keys());
        versions.flat_map(move |&version| {
            let source = name.at(version);
            self.holds
                .iter()
                .filter_map(move |(framework, holds)| Some((version, framework.as_str(), *holds.get(&source)?)))
        })
    }

    /// Whether a deployment has made a value the current one.
    pub(crate) fn is_rollout(&self, deployment: &DeploymentId) -> bool {
        self.entries.values().filter_map(|entry| entry.rollout.as_ref()).any(|one| one.deployment == *deployment)
    }

    /// Whether this framework's store has the name.
    #[must_use]
    pub fn is_stored(&self, name: &Name) -> bool {
        self.stored.contains(name)
    }

    /// Whether a version has been removed. A name that a new leader has not read yet counts as complete.
    pub(crate) fn has_removed(&self, name: &Name, version: u32) -> bool {
        self.entries.get(name).is_some_and(|entry| !entry.versions.contains_key(&version))
    }

    /// All names, also the removed ones.
    #[must_use]
    pub const fn entries(&self) -> &OrdMap<Name, Arc<Entry>> {
        &self.entries
    }

    /// The names whose entries differ from those in an earlier catalog.
    #[must_use]
    pub fn changed_since(&self, earlier: &Self) -> Vec<Name> {
        let name = |item| match item {
            DiffItem::Add(name, _) | DiffItem::Remove(name, _) | DiffItem::Update { new: (name, _), .. } => {
                Name::clone(name)
            }
        };
        earlier.entries.diff(&self.entries).map(name).collect()
    }

    /// Those of one kind, by path.
    pub fn list(&self, kind: Kind) -> impl Iterator<Item = (&Name, &Entry)> {
        let all = self.entries.iter().map(|(name, entry)| (name, &**entry));
        all.filter(move |(name, entry)| name.kind == kind && !entry.versions.is_empty())
    }

    /// # Errors
    /// A sentence that says that it does not exist.
    pub fn entry(&self, name: &Name) -> Result<&Entry, String> {
        let entry = self.entries.get(name).map(Arc::as_ref).filter(|entry| !entry.versions.is_empty());
        entry.ok_or_else(|| {
            format!("{} does not exist; create it with `proffer {} set`", name.in_words(), name.kind.word())
        })
    }

    /// The number and the content of a version; none: of the current one.
    ///
    /// # Errors
    /// A sentence that says what does not exist.
    pub fn content(&self, name: &Name, version: Option<u32>) -> Result<(u32, &Content), String> {
        let version = version.unwrap_or(self.entry(name)?.current);
        let content = self.contents.get(&(name.clone(), version)).ok_or_else(|| {
            let word = name.kind.word();
            let path = &name.path;
            format!(
                "{} has no version {version}; `proffer {word} versions {path}` lists those that are kept",
                name.in_words()
            )
        })?;
        Ok((version, content))
    }
}
