//! Applies a set of app, pod and group documents: all of them or none.

use super::{
    duplicates::refuse_duplicates,
    edit::{Edited, Editor},
};
use crate::{
    app::{self, PathId, Purpose},
    group::{self, GroupUpdate, Root},
    json::{Item, Report},
    pods,
    scheduler::Refused,
    validate,
};
use serde_json::{Value, json};
use std::sync::Arc;

/// What the server shows of apps and nobody wants of them: what it answered may be applied.
const SHOWN: [&str; 9] = [
    "deployments",
    "lastTaskFailure",
    "readinessCheckResults",
    "taskStats",
    "tasks",
    "tasksHealthy",
    "tasksRunning",
    "tasksStaged",
    "tasksUnhealthy",
];

impl Editor<'_> {
    /// The tree with the `apps`, `groups` and `pods` of a body as they are described there, and the rest as it is. Where the
    /// number of instances is left out it stays as it is: whoever scales by hand or by machine is not overruled. Unlike in
    /// Marathon's own requests, fields that mean nothing are refused. The body has passed [`complete`].
    pub(crate) fn apply(&self, body: &Value) -> Result<Edited, Refused> {
        let report = Report::strict();
        let mut root = self.view.root.clone();
        if let Some(documents) = Item::body(body, &report).object() {
            let list = |key| documents.read(key, Item::list).unwrap_or_default();
            let group = |item: &Item<'_>| group::read(item, &PathId::root(), None, self.capabilities);
            let groups: Vec<GroupUpdate> = list("groups").iter().filter_map(group).collect();
            let apps = list("apps");
            let pods = list("pods");
            refuse_duplicates(&groups, &apps, &pods, &report);
            for group in groups {
                group.apply(&mut root, self.version, self.capabilities, &report);
            }
            apps.iter().for_each(|item| self.apply_app(item, &mut root));
            for item in pods {
                match pods::define_strictly(item.value, self.capabilities) {
                    Ok(pod) => drop(root.put_pod(Arc::new(pod), self.version)),
                    Err(refusal) => report.include(&item.path, &refusal),
                }
            }
        }
        report.finish().map_err(Refused::Request)?;
        self.finalized(root)
    }

    fn apply_app(&self, item: &Item<'_>, root: &mut Root) {
        let update = app::read(item, &PathId::root(), None, Purpose::Definition, self.capabilities);
        // An app without an id was reported when it was read.
        let Some(id) = update.id().cloned() else { return };
        let capabilities = self.capabilities.within(root);
        let app = update.apply(&id, None, &capabilities);
        let role = self.view.root.app(&id).map(|before| before.role.as_deref().unwrap_or(&capabilities.role));
        validate::app(&app, role, &item.path, &capabilities, item.report);
        root.put_app(Arc::new(app), self.version);
    }
}

/// Writes into a group, or a body like one, how many instances there are of the apps and pods that do not say it, and takes
/// out what the server only shows. A group that names no dependencies gets none, whereas Marathon's `PUT` keeps them.
pub(super) fn complete(group: &mut Value, base: &PathId, root: &Root) {
    let named = |value: &Value| PathId::resolve(value.get("id")?.as_str()?, base).ok();
    let says = |value: &Value, key: &str| value.get(key).is_some_and(|said| !said.is_null());
    for app in elements(group, "apps") {
        let existing = named(app).and_then(|id| root.app(&id));
        if let Some(existing) = existing.filter(|_| !says(app, "instances")) {
            app["instances"] = existing.instances.into();
        }
        if let Some(fields) = app.as_object_mut() {
            fields.retain(|key, _| !SHOWN.contains(&key.as_str()));
        }
    }
    for pod in elements(group, "pods") {
        // As groups show it, with how it does.
        if says(pod, "spec") {
            *pod = json!({"id": pod["id"]});
            continue;
        }
        let existing = named(pod).and_then(|id| root.pod(&id));
        if let Some(existing) = existing.filter(|_| !says(pod, "scaling")) {
            pod["scaling"] = json!({"kind": "fixed", "instances": existing.instances});
        }
    }
    for inner in elements(group, "groups") {
        if !says(inner, "dependencies") {
            inner["dependencies"] = json!([]);
        }
        if let Some(id) = named(inner) {
            complete(inner, &id, root);
        }
    }
}

/// The objects of a list. What is none is refused when it is read.
fn elements<'a>(group: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> {
    let list = group.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter(|element| element.is_object())
}
