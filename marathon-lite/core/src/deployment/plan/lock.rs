//! The locks that deployments hold on apps and pods.

use crate::{
    app::PathId,
    deployment::{ActionKind, Deployment, DeploymentId},
};

/// The hold of a deployment on an app or pod. Each has at most one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lock {
    pub deployment: DeploymentId,
    /// The last step with an action for the app or pod, from 0.
    pub last_step: usize,
    /// The kind of that action.
    pub kind: ActionKind,
}

impl Deployment {
    /// The locks of this deployment in the order of its steps, so that a map keeps the last one of each id.
    pub fn locks(&self) -> impl Iterator<Item = (PathId, Lock)> {
        self.steps.iter().enumerate().flat_map(move |(last_step, step)| {
            let lock = move |kind| Lock { deployment: self.id.clone(), last_step, kind };
            step.actions.iter().map(move |action| (action.id.clone(), lock(action.kind)))
        })
    }
}
