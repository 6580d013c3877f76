//! What differs between two roots, so that neither has to be stored as a whole.

use super::definition::{app_of, app_value, group_of, group_value, pod_of, pod_value};
use crate::{
    app::{AppDefinition, PathId},
    capabilities::Capabilities,
    group::{Changed, Group, Root},
    pods::PodDefinition,
    stored::{Read, Stored, bytes, parse, path},
};
use serde_json::{Value, json};
use std::sync::Arc;

/// What differs between two roots.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Changes {
    pub(crate) apps: Vec<Changed<AppDefinition>>,
    pub(crate) pods: Vec<Changed<PodDefinition>>,
    pub(crate) groups: Vec<Changed<Group>>,
}

impl Changes {
    /// What `after` has otherwise than `before`.
    pub(crate) fn between(before: &Root, after: &Root) -> Self {
        Self {
            apps: after.changed_apps(before),
            pods: after.changed_pods(before),
            groups: after.changed_groups(before),
        }
    }

    /// The groups in which something has changed.
    pub(crate) fn changed_groups(&self) -> Vec<PathId> {
        let specs = self.apps.iter().map(|app| &app.id).chain(self.pods.iter().map(|pod| &pod.id));
        changed_groups(specs, self.groups.iter().map(|group| &group.id))
    }
}

/// How everything was that a root changed: what it takes to go back from it to the one before.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Undo {
    apps: Vec<Before<AppDefinition>>,
    pods: Vec<Before<PodDefinition>>,
    groups: Vec<Before<Group>>,
}

/// How something was; none: it was not there.
type Before<T> = (PathId, Option<Arc<T>>);

impl Undo {
    /// The groups in which something has changed.
    pub(crate) fn changed_groups(&self) -> Vec<PathId> {
        let specs = self.apps.iter().map(|(id, _)| id).chain(self.pods.iter().map(|(id, _)| id));
        changed_groups(specs, self.groups.iter().map(|(id, _)| id))
    }

    /// The root before this one.
    pub(crate) fn undone(&self, root: &Root) -> Root {
        let mut root = root.clone();
        let version = root.version();
        for (id, before) in &self.apps {
            match before {
                Some(app) => root.put_app(Arc::clone(app), version),
                None => root.remove_app(id, version),
            };
        }
        for (id, before) in &self.pods {
            match before {
                Some(pod) => root.put_pod(Arc::clone(pod), version),
                None => root.remove_pod(id, version),
            };
        }
        // Groups last, and those inside before those around them: each put gives the groups above its own version.
        for (id, before) in self.groups.iter().rev() {
            match before {
                Some(group) => root.put_group(Group::clone(group)),
                None => root.remove_group(id, version),
            }
        }
        root
    }
}

/// The root gets a new version with every change, so it only counts for its own apps and pods.
fn changed_groups<'a>(
    specs: impl Iterator<Item = &'a PathId>,
    groups: impl Iterator<Item = &'a PathId>,
) -> Vec<PathId> {
    specs.filter_map(PathId::parent).chain(groups.filter(|id| !id.is_root()).cloned()).collect()
}

/// How everything was before these changes.
pub(crate) fn undo(changes: &Changes) -> Vec<u8> {
    bytes(&json!({
        "apps": changes.apps.iter().map(|change| before(change, app_value)).collect::<Vec<_>>(),
        "pods": changes.pods.iter().map(|change| before(change, pod_value)).collect::<Vec<_>>(),
        "groups": changes.groups.iter().map(|change| before(change, group_value)).collect::<Vec<_>>(),
    }))
}

pub(crate) fn read_undo(bytes: &[u8], capabilities: &Capabilities) -> Read<Undo> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    Ok(Undo {
        apps: stored.each("apps", |value| before_of(value, |value| app_of(value, capabilities)))?,
        pods: stored.each("pods", |value| before_of(value, |value| pod_of(value, capabilities)))?,
        groups: stored.each("groups", |value| before_of(value, group_of))?,
    })
}

fn before<T>(change: &Changed<T>, value: impl Fn(&T) -> Value) -> Value {
    json!({"id": change.id.as_str(), "before": change.before.as_ref().map(|one| value(one))})
}

fn before_of<T>(value: &Value, read: impl Fn(&Value) -> Read<T>) -> Read<Before<T>> {
    let stored = Stored::of(value)?;
    let before = stored.get("before").map(read).transpose()?;
    Ok((stored.need("id", path)?, before.map(Arc::new)))
}
