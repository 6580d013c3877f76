//! The one check that guards every automatic way back to an older release.

use super::machine::Success;
use crate::app::{PathId, Timestamp};
use std::fmt;

/// What an older release would find if it started now.
#[derive(Debug, Clone, Default)]
pub(crate) struct Surroundings {
    /// The newest release that has started on one of the app's volumes.
    pub(crate) on_volumes: Option<Timestamp>,
    /// The run-once dependency whose new definition has succeeded last, and when.
    pub(crate) last_migration: Option<(PathId, Timestamp)>,
    /// A direct or indirect dependency of which no instance serves.
    pub(crate) dependency_down: Option<PathId>,
    /// Since when all dependencies serve. Earlier failures may be their fault.
    pub(crate) dependencies_serve_since: Timestamp,
    /// A secret of which the predecessor has an older value, in words.
    pub(crate) outdated_secret: Option<String>,
}

/// Why an older release does not return by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Obstacle {
    NewerData,
    RolledBack,
    Migration(PathId),
    DependencyDown(PathId),
    OutdatedSecret(String),
}

/// The release that may start on a volume without a user's command.
pub(crate) fn release_for_volume(working: Timestamp, last_started: Option<Timestamp>) -> Timestamp {
    last_started.map_or(working, |last_started| last_started.max(working))
}

impl Surroundings {
    /// The working release has served beside the migrations and the secrets of today, so only data can keep it away.
    pub(super) fn against_release(&self, release: Timestamp) -> Option<Obstacle> {
        (release_for_volume(release, self.on_volumes) != release).then_some(Obstacle::NewerData)
    }

    pub(super) fn against_predecessor(&self, predecessor: Success) -> Option<Obstacle> {
        if let Some(obstacle) = self.against_release(predecessor.release) {
            return Some(obstacle);
        }
        if let Some((migration, at)) = &self.last_migration
            && *at > predecessor.at
        {
            return Some(Obstacle::Migration(migration.clone()));
        }
        if let Some(dependency) = &self.dependency_down {
            return Some(Obstacle::DependencyDown(dependency.clone()));
        }
        self.outdated_secret.clone().map(Obstacle::OutdatedSecret)
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewerData => {
                f.write_str("a newer release has started on its volume, and may have converted the data")
            }
            Self::RolledBack => f.write_str("it was rolled back"),
            Self::Migration(id) => write!(f, "the migration {id} has run since"),
            Self::DependencyDown(id) => write!(f, "its dependency {id} is down, which may be the cause"),
            Self::OutdatedSecret(name) => write!(f, "it has an old value of {name}"),
        }
    }
}
