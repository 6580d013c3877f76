//! The snapshot from which the API answers. It is cheap to copy, because its maps share their unchanged parts.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    deployment::{ActionKind, Deployment, DeploymentId, Ended, Lock, Step},
    group::Root,
    instances::{Instance, Restarts, RunProgress, TaskFailure},
    launch::{QueueItem, Settings},
    pods::PodDefinition,
    problems::Restore,
    release::Releases,
    reservations::Reservations,
    role_aliases::RoleFields,
    run_spec::RunSpec,
    scope::Scope,
    secrets::Catalog,
};
use imbl::OrdMap;
use proto_types::{FrameworkId, TaskId};
use std::sync::Arc;

/// Everything that the API shows.
#[derive(Debug, Clone)]
pub struct View {
    /// The current definitions of all groups, apps and pods.
    pub root: Root,
    pub framework: Option<FrameworkId>,
    pub settings: Arc<Settings>,
    /// The instances of each app and pod that has any.
    pub instances: OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>,
    /// The reservations with their volumes, including those of removed apps and pods.
    pub reservations: Reservations,
    /// The deployments that are under way, by their id.
    pub deployments: OrdMap<DeploymentId, Arc<Deployment>>,
    /// The apps and pods that these deployments change.
    pub locks: OrdMap<PathId, Lock>,
    /// The results of the latest deployments that have ended.
    pub ended: OrdMap<DeploymentId, Arc<Ended>>,
    /// The launch queue: the apps and pods that wait for offers.
    pub queue: OrdMap<PathId, Arc<QueueItem>>,
    /// The last failure of each app.
    pub failures: OrdMap<PathId, TaskFailure>,
    /// The restarts of each app's instances. An app without restarts has no entry.
    pub restarts: OrdMap<PathId, Restarts>,
    /// The progress of each run-once app.
    pub runs: OrdMap<PathId, RunProgress>,
    /// For each app or pod whose release waits for a run-once app to succeed, the id of that run-once app.
    pub awaited: OrdMap<PathId, PathId>,
    /// How the server chooses the number of an app's instances, in sentences.
    pub scaling: OrdMap<PathId, Vec<String>>,
    /// Since when the launches of an app or pod have been dropped, without a start in between.
    pub dropped_since: OrdMap<PathId, Timestamp>,
    /// The apps whose load needs more instances than their maximum. Each has the time at which that began, and the
    /// highest number that it has needed.
    pub at_maximum: OrdMap<PathId, (Timestamp, u32)>,
    /// The requests of each app that a load balancer has reported.
    pub traffic: OrdMap<PathId, Arc<crate::traffic::AppTraffic>>,
    /// The requests to rebalance that have moves left, by their paths.
    pub rebalancing: OrdMap<PathId, super::Rebalancing>,
    /// Why the latest move of an app or pod failed. Its next deployment clears this.
    pub failed_moves: OrdMap<PathId, String>,
    /// The releases of each app and pod.
    pub releases: OrdMap<PathId, Releases>,
    /// A load balancer's objection to the newest release of an app, and the time until which it holds.
    pub objections: OrdMap<PathId, (super::Objection, Timestamp)>,
    /// Why a load balancer does not serve an app, and the time until which that holds.
    pub unserved: OrdMap<PathId, (String, Timestamp)>,
    /// The images that the versions of each app and pod run.
    pub images: OrdMap<PathId, Arc<super::instances::images::PinnedImages>>,
    /// The stored versions of each app. The newest comes last.
    pub app_versions: OrdMap<PathId, OrdMap<Timestamp, Arc<AppDefinition>>>,
    /// The stored versions of each pod.
    pub pod_versions: OrdMap<PathId, OrdMap<Timestamp, Arc<PodDefinition>>>,
    /// The stored versions of the root group.
    pub root_versions: crate::group::RootHistory,
    /// The changes that a restore from a backup has made. [`Self::within`] leaves this empty.
    pub restore: Restore,
    /// The stored secrets and configuration files. [`Self::within`] leaves this empty.
    pub secrets: Catalog,
}

impl View {
    /// The part of the view that is in a scope. Earlier versions of the root group stay complete, because few requests
    /// read one. Those requests must call [`Root::within`].
    #[must_use]
    pub fn within(&self, scope: &Scope) -> Self {
        let deployments = self
            .deployments
            .iter()
            .filter_map(|(id, deployment)| Some((id.clone(), deployment_within(deployment, scope)?)));
        let ended = self.ended.iter().filter(|(_, ended)| scope.touches(&ended.group));
        Self {
            root: self.root.within(scope),
            framework: self.framework.clone(),
            settings: Arc::clone(&self.settings),
            instances: scope.select(&self.instances),
            reservations: self.reservations.within(scope),
            deployments: deployments.collect(),
            locks: scope.select(&self.locks),
            ended: ended.map(|(id, ended)| (id.clone(), ended_within(ended, scope))).collect(),
            queue: scope.select(&self.queue),
            failures: scope.select(&self.failures),
            restarts: scope.select(&self.restarts),
            runs: scope.select(&self.runs),
            awaited: scope.select(&self.awaited),
            scaling: scope.select(&self.scaling),
            dropped_since: scope.select(&self.dropped_since),
            at_maximum: scope.select(&self.at_maximum),
            traffic: scope.select(&self.traffic),
            rebalancing: scope.select(&self.rebalancing),
            failed_moves: scope.select(&self.failed_moves),
            releases: scope.select(&self.releases),
            objections: scope.select(&self.objections),
            unserved: scope.select(&self.unserved),
            images: scope.select(&self.images),
            app_versions: scope.select(&self.app_versions),
            pod_versions: scope.select(&self.pod_versions),
            root_versions: self.root_versions.clone(),
            restore: Restore::default(),
            secrets: Catalog::default(),
        }
    }

    /// The role in which an app's tasks run.
    #[must_use]
    pub fn role_of(&self, id: &PathId) -> &str {
        let Some(app) = self.root.app(id) else { return &self.settings.role };
        let accepted = &app.accepted_resource_roles;
        let is_resident = app.is_resident();
        RoleFields { id: &app.id, role: app.role.as_deref(), accepted, is_resident }
            .resolve(&self.settings.role, self.settings.has_role_aliases)
    }

    /// The deployment that is changing an app or pod, if any.
    #[must_use]
    pub fn deployment_of(&self, id: &PathId) -> Option<&Arc<Deployment>> {
        self.deployments.get(&self.locks.get(id)?.deployment)
    }

    /// The last action that a deployment has for an app or pod, unless that is finished.
    pub(crate) fn unfinished_action(&self, id: &PathId) -> Option<ActionKind> {
        let lock = self.locks.get(id)?;
        let deployment = self.deployments.get(&lock.deployment)?;
        let is_unfinished = lock.last_step > deployment.current_step || deployment.progress.open(id).is_some();
        is_unfinished.then_some(lock.kind)
    }

    /// The definition from which an instance was launched, if it is still known.
    #[must_use]
    pub fn spec_of(&self, instance: &Instance) -> Option<RunSpec> {
        let id = &instance.app;
        let config = instance.config_version;
        let current = RunSpec::find(&self.root, id).filter(|spec| spec.config_version() == config);
        // A removed app has no stored versions, so only its deployment still has the definition.
        let before_deployment = || RunSpec::find(&self.deployment_of(id)?.original, id);
        current.or_else(|| self.kept_spec(instance)).or_else(|| self.release(id, config)).or_else(before_deployment)
    }

    /// The stored version from which an instance was launched. If that is gone, this returns the version that
    /// introduced the same configuration.
    #[must_use]
    pub fn kept_spec(&self, instance: &Instance) -> Option<RunSpec> {
        [instance.version, instance.config_version].into_iter().find_map(|version| {
            let app = || self.app_versions.get(&instance.app)?.get(&version).cloned().map(RunSpec::App);
            app().or_else(|| self.pod_versions.get(&instance.app)?.get(&version).cloned().map(RunSpec::Pod))
        })
    }
}

/// A deployment with only its actions in a scope, if it has any there. Its steps keep their numbers.
fn deployment_within(deployment: &Deployment, scope: &Scope) -> Option<Arc<Deployment>> {
    let step_within = |step: &Step| Step {
        actions: step.actions.iter().filter(|action| scope.contains(&action.id)).cloned().collect(),
    };
    let part = || Deployment {
        steps: deployment.steps.iter().map(step_within).collect(),
        notes: deployment.notes.iter().filter(|note| scope.contains(&note.id)).cloned().collect(),
        ..deployment.clone()
    };
    deployment.actions().any(|action| scope.contains(&action.id)).then(|| Arc::new(part()))
}

/// An ended deployment whose outline has only the actions in a scope. If it has none there, its principal is hidden.
fn ended_within(ended: &Arc<Ended>, scope: &Scope) -> Arc<Ended> {
    if scope.contains(&ended.group) {
        return Arc::clone(ended);
    }
    let mut part = Ended::clone(ended);
    if let Some(outline) = &mut part.outline {
        outline.actions.retain(|action| scope.contains(&action.id));
        outline.notes.retain(|note| scope.contains(&note.id));
        if outline.actions.is_empty() {
            outline.principal = None;
        }
    }
    Arc::new(part)
}
