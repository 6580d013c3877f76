//! The progress and result of a deployment, for clients that wait for it. Marathon only lists running deployments.

use marathon_lite_core::{
    app::{PathId, Timestamp},
    deployment::{Deployment, Ended, Note},
    run_spec::RunSpec,
    scheduler::View,
};
use serde_json::{Map, Value, json};

/// How far each app and pod is that a deployment changes.
pub(crate) fn progress(deployment: &Deployment, view: &View, now: Timestamp) -> Vec<Value> {
    deployment.affected().into_iter().map(|id| of_one(deployment, id, view, now)).collect()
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

fn of_one(deployment: &Deployment, id: &PathId, view: &View, now: Timestamp) -> Value {
    let InstanceProgress { wanted, launched, running, serving, old, succeeded } =
        InstanceProgress::of(deployment, id, view);
    let is_open = deployment.progress.open(id).is_some();
    let explanation = is_open.then(|| view.explain(id, now)).flatten();
    json!({
        "id": id.as_str(),
        "instances": wanted,
        "launched": launched,
        "running": running,
        "serving": serving,
        "old": old,
        "succeeded": succeeded,
        "failure": view.given_up(id).map(|failure| &failure.reason),
        "crashLoop": view.blocking_crash_loop(id, now),
        "reasons": explanation.map(|explanation| explanation.reasons).unwrap_or_default(),
    })
}

/// What became of a deployment.
pub(crate) fn ended(ended: &Ended) -> Value {
    let mut out = Map::new();
    out.insert("id".into(), ended.id.0.clone().into());
    out.insert("version".into(), ended.version.to_string().into());
    out.insert("state".into(), if ended.failure.is_some() { "failed" } else { "succeeded" }.into());
    out.insert("endedAt".into(), ended.at.to_string().into());
    if let Some(why) = &ended.failure {
        out.insert("reason".into(), why.clone().into());
    }
    if let Some(successor) = &ended.successor {
        let name = if successor.is_rollback { "rolledBackBy" } else { "replacedBy" };
        out.insert(name.into(), successor.id.0.clone().into());
    }
    if let Some(outline) = ended.outline.as_ref().filter(|outline| !outline.notes.is_empty()) {
        out.insert("notes".into(), notes(&outline.notes));
    }
    Value::Object(out)
}

/// What the user of a deployment must know about it.
pub(crate) fn notes(notes: &[Note]) -> Value {
    notes.iter().map(|note| note.text.as_str()).collect()
}
