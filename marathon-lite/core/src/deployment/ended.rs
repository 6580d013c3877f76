//! What became of deployments.

use super::{DeploymentId, Outline};
use crate::app::{PathId, Timestamp};

/// A deployment that is over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    pub id: DeploymentId,
    /// The version of the root that it led to.
    pub version: Timestamp,
    /// The longest path that has all its apps and pods. It decides who sees this.
    pub group: PathId,
    pub at: Timestamp,
    /// Why it did not come to its end; none: all is as it wanted it.
    pub failure: Option<String>,
    /// What took its place.
    pub successor: Option<Successor>,
    /// What it did. None: an earlier release stored it.
    pub outline: Option<Outline>,
}

/// The deployment that took the place of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Successor {
    pub id: DeploymentId,
    /// Whether it sets back what the other changed.
    pub is_rollback: bool,
}

impl Ended {
    /// Whether it had nothing to do. Lists leave it out, and only a client that knows its id sees it.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.outline.as_ref().is_some_and(|outline| outline.steps == 0)
    }
}
