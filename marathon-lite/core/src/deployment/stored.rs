//! A deployment as it is stored: two small objects. The plan has no apps, only which version of which app was there before
//! and is there after; how far the deployment is stands by itself, so that a step costs a few bytes.

use super::{Action, ActionKind, Canary, Deployment, DeploymentId, Note, Progress, Step, progress::OpenAction};
use crate::{
    app::{AppDefinition, PathId, Timestamp},
    group::{Changed, Group, Root},
    pods::PodDefinition,
    stored::{Malformed, Read, Stored, bytes, moment, number, or_malformed, parse, path, text},
};
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, sync::Arc};

/// What was there before and after; none: nothing.
type Sides<T> = [Option<T>; 2];

/// The versions of apps and pods that are kept.
pub(crate) trait Versions {
    /// That version of an app.
    fn app(&self, id: &PathId, version: Timestamp) -> Option<Arc<AppDefinition>>;
    /// That version of a pod.
    fn pod(&self, id: &PathId, version: Timestamp) -> Option<Arc<PodDefinition>>;
}

/// Why a stored deployment cannot be gone on with.
#[derive(Debug)]
pub(crate) enum Unrecoverable {
    /// What is stored is not what this program writes.
    Malformed(Malformed),
    /// It needs a version that is not kept.
    NoSuchVersion,
}

impl Deployment {
    /// The plan, for [`recover`]. It never changes.
    pub(crate) fn stored_plan(&self) -> Vec<u8> {
        let original = &self.original;
        let target = &self.target;
        let action = |action: &Action| json!([action.kind.name(), action.id.as_str(), action.pod]);
        let step = |step: &Step| step.actions.iter().map(action).collect::<Value>();
        let apps = target.changed_apps(original);
        let pods = target.changed_pods(original);
        let mut plan = json!({
            "version": self.version.millis(),
            "rollback": self.is_rollback,
            "principal": self.principal,
            "apps": apps.iter().map(|change| versions_of(change, |app| app.version)).collect::<Value>(),
            "pods": pods.iter().map(|change| versions_of(change, |pod| pod.version)).collect::<Value>(),
            "groups": target.changed_groups(original).iter().map(groups_of).collect::<Value>(),
            "steps": self.steps.iter().map(step).collect::<Value>(),
        });
        if !self.notes.is_empty() {
            plan["notes"] = self.notes.iter().map(Note::stored).collect();
        }
        bytes(&plan)
    }

    /// How far it is, for [`recover`]: to be stored whenever [`Deployment::record`] or [`Deployment::advance`] says so.
    pub(crate) fn stored_progress(&self) -> Vec<u8> {
        let open = |(id, open): (&PathId, &OpenAction)| {
            json!({
                "id": id.as_str(),
                "leastRemaining": open.least_remaining,
                "progressedAt": open.progressed_at.millis(),
                "canaryStep": open.canary.step,
                "canaryGoodSince": open.canary.good_since.map(Timestamp::millis),
                "roomMade": open.room_made,
                "oldMax": open.old_max,
            })
        };
        let open = self.progress.all_open().map(open).collect::<Value>();
        bytes(&json!({"currentStep": self.current_step, "open": open}))
    }
}

/// A deployment from what is stored of it. What it did not change is as `current` has it.
pub(crate) fn recover(
    id: DeploymentId,
    plan: &[u8],
    progress: &[u8],
    current: &Root,
    versions: &impl Versions,
) -> Result<Deployment, Unrecoverable> {
    let plan = parse(plan)?;
    let progress = parse(progress)?;
    let plan = Stored::of(&plan)?;
    let progress = Stored::of(&progress)?;
    let mut recovered = Deployment {
        id,
        version: plan.need("version", moment)?,
        original: current.clone(),
        target: current.clone(),
        steps: plan.each("steps", |value| or_malformed(value, step_of))?.into(),
        current_step: 0,
        progress: Progress::default(),
        is_rollback: plan.may("rollback", Value::as_bool)?.unwrap_or(false),
        principal: plan.may("principal", text)?,
        notes: plan.each_if_any("notes", Note::read)?.into(),
    };
    let app = |id: &PathId, version| {
        let current = current.app(id).filter(|app| app.version == version).cloned();
        current.or_else(|| versions.app(id, version))
    };
    recovered.put_back(
        plan.each("apps", |value| or_malformed(value, versions_in))?,
        app,
        |root, id, app, version| {
            match app {
                Some(app) => root.put_app(app, version),
                None => root.remove_app(id, version),
            };
        },
    )?;
    let pod = |id: &PathId, version| {
        let current = current.pod(id).filter(|pod| pod.version == version).cloned();
        current.or_else(|| versions.pod(id, version))
    };
    recovered.put_back(
        plan.each("pods", |value| or_malformed(value, versions_in))?,
        pod,
        |root, id, pod, version| {
            match pod {
                Some(pod) => root.put_pod(pod, version),
                None => root.remove_pod(id, version),
            };
        },
    )?;
    recovered.put_groups_back(plan.each("groups", groups_in)?);
    recovered.read_progress(progress)?;
    Ok(recovered)
}

impl Deployment {
    /// Has both roots differ in apps, or in pods, as they did.
    fn put_back<T>(
        &mut self,
        changes: Vec<(PathId, Sides<Timestamp>)>,
        find: impl Fn(&PathId, Timestamp) -> Option<Arc<T>>,
        put: impl Fn(&mut Root, &PathId, Option<Arc<T>>, Timestamp),
    ) -> Result<(), Unrecoverable> {
        for (id, sides) in changes {
            for (root, side) in [&mut self.original, &mut self.target].into_iter().zip(sides) {
                let found = side.map(|version| find(&id, version).ok_or(Unrecoverable::NoSuchVersion)).transpose()?;
                let version = root.version();
                put(root, &id, found, version);
            }
        }
        Ok(())
    }

    /// Groups come last, and the inner ones before those around them: each that is put gives those its version.
    fn put_groups_back(&mut self, changes: Vec<(PathId, Sides<Group>)>) {
        for (id, sides) in changes.into_iter().rev() {
            for (root, side) in [&mut self.original, &mut self.target].into_iter().zip(sides) {
                let version = root.version();
                match side {
                    Some(group) => root.put_group(group),
                    None if root.is_empty_group(&id) => root.remove_group(&id, version),
                    // What others put there since stays, or it would look as if this deployment had changed it.
                    None => root.put_group(Group::new(id.clone(), version)),
                }
            }
        }
    }

    fn read_progress(&mut self, progress: Stored<'_>) -> Read<()> {
        let steps = self.steps.len();
        self.current_step = progress.need("currentStep", |value| number(value).filter(|step| *step <= steps))?;
        let actions = self.step().into_iter().flat_map(|step| &step.actions);
        let actions: BTreeMap<&PathId, &Action> = actions.map(|action| (&action.id, action)).collect();
        let open = progress.each("open", |value| {
            let stored = Stored::of(value)?;
            let action = |value| actions.get(&path(value)?).map(|action| (action.id.clone(), action.kind));
            let (id, kind) = stored.need("id", action)?;
            let canary = Canary {
                step: stored.may("canaryStep", number)?.unwrap_or(0),
                good_since: stored.may("canaryGoodSince", moment)?,
            };
            let least_remaining = stored.may("leastRemaining", number)?;
            let progressed_at = stored.need("progressedAt", moment)?;
            let room_made = stored.may("roomMade", number)?;
            let old_max = stored.may("oldMax", number)?.or(room_made.map(|_| 0));
            Ok((id, OpenAction { kind, least_remaining, progressed_at, canary, room_made, old_max }))
        })?;
        self.progress = Progress::of(open);
        Ok(())
    }
}

/// `[id, version before, version after]`; null where it is not there.
fn versions_of<T>(change: &Changed<T>, version: impl Fn(&T) -> Timestamp) -> Value {
    let side = |side: &Option<Arc<T>>| side.as_ref().map(|one| version(one).millis());
    json!([change.id.as_str(), side(&change.before), side(&change.after)])
}

fn groups_of(change: &Changed<Group>) -> Value {
    let side = |side: &Option<Arc<Group>>| {
        side.as_ref().map(|group| {
            let dependencies: Vec<&str> = group.dependencies.iter().map(PathId::as_str).collect();
            let mut out = Map::new();
            out.insert("dependencies".to_owned(), dependencies.into());
            out.insert("version".to_owned(), group.version.millis().into());
            if group.enforces_role {
                out.insert("enforcesRole".to_owned(), true.into());
            }
            out
        })
    };
    json!({"id": change.id.as_str(), "before": side(&change.before), "after": side(&change.after)})
}

fn step_of(value: &Value) -> Option<Step> {
    let action = |value: &Value| {
        let [kind, id, pod] = value.as_array()?.as_slice() else { return None };
        let kind = KINDS.into_iter().find(|one| Some(one.name()) == kind.as_str())?;
        Some(Action { kind, id: PathId::parse(id.as_str()?).ok()?, pod: pod.as_bool()? })
    };
    Some(Step { actions: value.as_array()?.iter().map(action).collect::<Option<Vec<Action>>>()? })
}

const KINDS: [ActionKind; 4] = [
    ActionKind::StartApplication,
    ActionKind::ScaleApplication,
    ActionKind::RestartApplication,
    ActionKind::StopApplication,
];

fn versions_in(value: &Value) -> Option<(PathId, Sides<Timestamp>)> {
    let [id, before, after] = value.as_array()?.as_slice() else { return None };
    let side = |value: &Value| if value.is_null() { Some(None) } else { moment(value).map(Some) };
    Some((path(id)?, [side(before)?, side(after)?]))
}

fn groups_in(value: &Value) -> Read<(PathId, Sides<Group>)> {
    let stored = Stored::of(value)?;
    let id = stored.need("id", path)?;
    let group = |value| {
        let stored = Stored::of(value)?;
        let dependencies = stored.each("dependencies", |value| or_malformed(value, path))?.into_iter().collect();
        let enforces_role = stored.may("enforcesRole", Value::as_bool)?.unwrap_or(false);
        Ok(Group { id: id.clone(), dependencies, version: stored.need("version", moment)?, enforces_role })
    };
    let side = |key| stored.get(key).map(group).transpose();
    let sides = [side("before")?, side("after")?];
    Ok((id, sides))
}

impl From<Malformed> for Unrecoverable {
    fn from(wrong: Malformed) -> Self {
        Self::Malformed(wrong)
    }
}

#[cfg(test)]
mod tests;
