//! The progress and result of a deployment, for clients that wait for it. Marathon only lists running deployments.

use marathon_lite_api::deployments::{AppProgress, DeploymentStatus, EndedDeployment};
use marathon_lite_core::{
    app::{PathId, Timestamp},
    deployment::{Deployment, Ended, Note},
    run_spec::RunSpec,
    scheduler::View,
};

/// How far each app and pod is that a deployment changes.
pub(crate) fn progress(deployment: &Deployment, view: &View, now: Timestamp) -> Vec<AppProgress> {
    deployment.affected().into_iter().map(|id| app_progress(deployment, id, view, now)).collect()
}

/// The instances of one app or pod in a deployment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct InstanceProgress {
    /// Those that the deployment wants.
    pub(crate) wanted: u32,
    /// Launched instances of the new version.
    pub(crate) launched: u32,
    /// Those of them that run.
    pub(crate) running: u32,
    /// Those of them that are healthy and ready.
    pub(crate) serving: u32,
    /// Instances that still have to end.
    pub(crate) old: u32,
    /// Of a run-once app: the runs of the new version that have succeeded.
    pub(crate) succeeded: u32,
}

impl InstanceProgress {
    pub(crate) fn of(deployment: &Deployment, id: &PathId, view: &View) -> Self {
        let spec = RunSpec::find(&deployment.target, id);
        let (succeeded, _) = spec.as_ref().and_then(|spec| view.ended_runs(spec)).unwrap_or_default();
        let mut advance = Self { wanted: spec.as_ref().map_or(0, RunSpec::instances), succeeded, ..Self::default() };
        for instance in view.instances_of(id).filter(|instance| instance.condition.is_active()) {
            let is_new = spec.as_ref().is_some_and(|spec| spec.config_version() == instance.config_version);
            if is_new && !instance.goal_stopped {
                advance.launched += 1;
                advance.running += u32::from(instance.runs());
                advance.serving += u32::from(instance.serves());
            } else {
                advance.old += 1;
            }
        }
        advance
    }
}

fn app_progress(deployment: &Deployment, id: &PathId, view: &View, now: Timestamp) -> AppProgress {
    let InstanceProgress { wanted, launched, running, serving, old, succeeded } =
        InstanceProgress::of(deployment, id, view);
    let is_open = deployment.progress.open(id).is_some();
    let explanation = is_open.then(|| view.explain(id, now)).flatten();
    AppProgress {
        id: id.to_string(),
        instances: wanted,
        launched,
        running,
        serving,
        old,
        succeeded,
        failure: view.given_up(id).map(|failure| failure.reason.clone()),
        crash_loop: view.blocking_crash_loop(id, now),
        reasons: explanation.map(|explanation| explanation.reasons).unwrap_or_default(),
    }
}

/// The result of a deployment.
pub(crate) fn ended(ended: &Ended) -> DeploymentStatus {
    let mut result = EndedDeployment {
        id: ended.id.0.clone(),
        version: ended.version.to_string(),
        ended_at: ended.at.to_string(),
        reason: ended.failure.clone(),
        rolled_back_by: None,
        replaced_by: None,
        notes: ended.outline.as_ref().map(|outline| notes(&outline.notes)).unwrap_or_default(),
    };
    match &ended.successor {
        Some(successor) if successor.is_rollback => result.rolled_back_by = Some(successor.id.0.clone()),
        Some(successor) => result.replaced_by = Some(successor.id.0.clone()),
        None => {}
    }
    if ended.failure.is_some() { DeploymentStatus::Failed(result) } else { DeploymentStatus::Succeeded(result) }
}

/// What the user of a deployment must know about it.
pub(crate) fn notes(notes: &[Note]) -> Vec<String> {
    notes.iter().map(|note| note.text.clone()).collect()
}
