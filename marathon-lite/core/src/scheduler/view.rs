//! What readers see: a snapshot that costs nothing to take, for its maps share what did not change.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::{Deployment, DeploymentId, Ended, Lock},
    group::Root,
    instances::{Instance, Restarts, RunProgress, TaskFailure},
    launch::QueueItem,
    pods::PodDefinition,
    run_spec::RunSpec,
};
use imbl::OrdMap;
use proto_types::{FrameworkId, TaskId};
use std::sync::Arc;

/// Everything that the API shows.
#[derive(Debug, Clone)]
pub struct View {
    /// What is wanted.
    pub root: Root,
    /// The framework's id, once it is subscribed.
    pub framework: Option<FrameworkId>,
    /// The instances of each app and pod that has any.
    pub instances: OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>,
    /// The deployments that are under way, by their id.
    pub deployments: OrdMap<DeploymentId, Arc<Deployment>>,
    /// The apps and pods that these deployments change.
    pub locks: OrdMap<PathId, Lock>,
    /// What became of the last ones that are over.
    pub ended: OrdMap<DeploymentId, Arc<Ended>>,
    /// What waits to be launched.
    pub queue: OrdMap<PathId, Arc<QueueItem>>,
    /// The last failure of each app.
    pub failures: OrdMap<PathId, TaskFailure>,
    /// How often instances of each app had to be started again; none: never.
    pub restarts: OrdMap<PathId, Restarts>,
    /// How far apps are that run to their end.
    pub runs: OrdMap<PathId, RunProgress>,
    /// The versions of each app that are kept, the newest last.
    pub app_versions: OrdMap<PathId, OrdMap<Timestamp, Arc<AppDefinition>>>,
    /// Of each pod.
    pub pod_versions: OrdMap<PathId, OrdMap<Timestamp, Arc<PodDefinition>>>,
    /// Of the root group.
    pub root_versions: OrdMap<Timestamp, Root>,
}

impl View {
    /// The deployment that is changing an app or pod, if any.
    #[must_use]
    pub fn deployment_of(&self, id: &PathId) -> Option<&Arc<Deployment>> {
        self.deployments.get(&self.locks.get(id)?.deployment)
    }

    /// The app or pod as it was when an instance was launched from it, if that version is kept. One that was only scaled since may
    /// stand for it.
    pub(super) fn kept_spec(&self, instance: &Instance) -> Option<RunSpec> {
        [instance.version, instance.config_version].into_iter().find_map(|version| {
            let app = || self.app_versions.get(&instance.app)?.get(&version).cloned().map(RunSpec::App);
            app().or_else(|| self.pod_versions.get(&instance.app)?.get(&version).cloned().map(RunSpec::Pod))
        })
    }
}
