//! Keeps the text of each app, so that the cost of all agents' requests follows the changes.

use super::render;
use crate::api::Term;
use imbl::OrdMap;
use marathon_lite_core::{app::PathId, instances::Instance, run_spec::RunSpec, scheduler::View};
use proto_types::TaskId;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

type Instances = OrdMap<TaskId, Arc<Instance>>;

#[derive(Default)]
pub(crate) struct NetworkCache(Mutex<Apps>);

impl NetworkCache {
    /// The apps of the term's present view.
    pub(super) fn apps(&self, term: &Term) -> MutexGuard<'_, Apps> {
        let mut apps = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // The view is taken under the lock, so that an older one never follows a newer one.
        apps.update(&term.view());
        apps
    }
}

pub(super) struct Apps {
    /// Tells this term's tags from those of other terms.
    term: String,
    /// Grows with each change of the list.
    revision: u64,
    view: Weak<View>,
    entries: BTreeMap<PathId, Entry>,
}

struct Entry {
    text: String,
    /// The revision in which the text last changed.
    revision: u64,
    /// None: the text has several releases, and so depends on more than the inputs.
    inputs: Option<Inputs>,
}

/// All that the text of an app with one release depends on.
struct Inputs {
    spec: RunSpec,
    instances: Option<Instances>,
    is_deployed: bool,
}

impl Inputs {
    fn of(spec: RunSpec, view: &View) -> Self {
        let instances = view.instances.get(spec.id()).cloned();
        let is_deployed = view.locks.contains_key(spec.id());
        Self { spec, instances, is_deployed }
    }

    fn is_same(&self, other: &Self) -> bool {
        let has_same_spec = match (&self.spec, &other.spec) {
            (RunSpec::App(one), RunSpec::App(other)) => Arc::ptr_eq(one, other),
            (RunSpec::Pod(one), RunSpec::Pod(other)) => Arc::ptr_eq(one, other),
            _ => false,
        };
        let has_same_instances = match (&self.instances, &other.instances) {
            (Some(one), Some(other)) => one.ptr_eq(other) || one.len() == other.len() && look_alike(one, other),
            (one, other) => one.is_none() && other.is_none(),
        };
        has_same_spec && has_same_instances && self.is_deployed == other.is_deployed
    }
}

/// Whether instances differ only in the times and counts of their health checks, which change with every check.
fn look_alike(one: &Instances, other: &Instances) -> bool {
    let is_alike = |(one, other): (&Arc<Instance>, &Arc<Instance>)| {
        let has_same_health = || one.health.iter().map(|it| it.alive).eq(other.health.iter().map(|it| it.alive));
        let is_same_otherwise = || Instance { health: other.health.clone(), ..Instance::clone(one) } == **other;
        Arc::ptr_eq(one, other) || has_same_health() && is_same_otherwise()
    };
    one.values().zip(other.values()).all(is_alike)
}

impl Default for Apps {
    fn default() -> Self {
        Self {
            term: uuid::Uuid::new_v4().simple().to_string(),
            revision: 0,
            view: Weak::new(),
            entries: BTreeMap::new(),
        }
    }
}

impl Apps {
    fn update(&mut self, view: &Arc<View>) {
        if self.view.as_ptr() == Arc::as_ptr(view) {
            return;
        }
        let mut before = std::mem::take(&mut self.entries);
        let next = self.revision + 1;
        let count = before.len();
        let specs = view.root.apps().cloned().map(RunSpec::App).chain(view.root.pods().cloned().map(RunSpec::Pod));
        let entry = |spec: RunSpec| {
            let id = spec.id().clone();
            Entry::of(spec, view, before.remove(&id), next).map(|entry| (id, entry))
        };
        self.entries = specs.filter_map(entry).collect();
        if self.entries.len() != count || self.entries.values().any(|entry| entry.revision == next) {
            self.revision = next;
        }
        self.view = Arc::downgrade(view);
    }

    /// The `ETag` of the list.
    pub(super) fn tag(&self) -> String {
        format!("\"{}-{}\"", self.term, self.revision)
    }

    pub(super) fn app(&self, id: &PathId) -> Option<String> {
        self.entries.get(id).map(|entry| format!(r#"{{"app":{}}}"#, entry.text))
    }

    /// All apps. Those that have not changed since the list with the tag `known` are only named, under `unchanged`.
    pub(super) fn list(&self, known: Option<&str>) -> String {
        let known =
            known.and_then(|tag| tag.trim_matches('"').strip_prefix(&self.term)?.strip_prefix('-')?.parse().ok());
        let is_known = |entry: &Entry| known.is_some_and(|known: u64| entry.revision <= known);
        let changed: Vec<&str> =
            self.entries.values().filter(|one| !is_known(one)).map(|one| one.text.as_str()).collect();
        let unchanged: Value =
            self.entries.iter().filter(|(_, one)| is_known(one)).map(|(id, _)| id.as_str()).collect();
        match known {
            Some(_) => format!(r#"{{"apps":[{}],"unchanged":{unchanged}}}"#, changed.join(",")),
            None => format!(r#"{{"apps":[{}]}}"#, changed.join(",")),
        }
    }
}

impl Entry {
    fn of(spec: RunSpec, view: &View, before: Option<Self>, revision: u64) -> Option<Self> {
        let inputs = Inputs::of(spec, view);
        let is_current = |entry: &Self| {
            entry.inputs.as_ref().is_some_and(|known| known.is_same(&inputs)) && view.fallback(&inputs.spec).is_none()
        };
        if before.as_ref().is_some_and(is_current) {
            return before.map(|entry| Self { inputs: Some(inputs), ..entry });
        }
        let app = render::run_spec(&inputs.spec, view)?;
        let text = app.to_string();
        let revision = before.filter(|entry| entry.text == text).map_or(revision, |entry| entry.revision);
        Some(Self { text, revision, inputs: (app["releases"] == json!([])).then_some(inputs) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tests::view;

    fn listed(apps: &Apps, known: Option<&str>) -> Value {
        serde_json::from_str(&apps.list(known)).unwrap()
    }

    fn change_instance(view: &mut View, change: impl FnOnce(&mut Instance)) -> PathId {
        let is_app = |id: &&PathId| view.root.app(id).is_some();
        let id = view.instances.keys().find(is_app).unwrap().clone();
        let instances = view.instances.get_mut(&id).unwrap();
        let task = instances.keys().next().unwrap().clone();
        change(Arc::make_mut(instances.get_mut(&task).unwrap()));
        id
    }

    #[test]
    fn only_changed_apps_are_sent_again() {
        let mut apps = Apps::default();
        let mut view = view();
        apps.update(&Arc::new(view.clone()));
        let first = apps.tag();
        let count = apps.entries.len();
        change_instance(&mut view, |one| one.health.iter_mut().for_each(|check| check.consecutive_failures += 1));
        apps.update(&Arc::new(view.clone()));
        assert_eq!(apps.tag(), first);

        let id = change_instance(&mut view, |one| one.host_ports = vec![4711]);
        apps.update(&Arc::new(view.clone()));
        let changes = listed(&apps, Some(&first));
        assert_eq!((&changes["apps"][0]["id"], changes["apps"].get(1)), (&json!(id.as_str()), None));
        assert_eq!(changes["apps"][0]["tasks"][0]["ports"], json!([4711]));
        assert_eq!(changes["unchanged"].as_array().unwrap().len(), count - 1);

        let second = apps.tag();
        view.root.remove_app(&id, view.root.version());
        apps.update(&Arc::new(view));
        assert_ne!(apps.tag(), second);
        assert_eq!(listed(&apps, Some(&second))["unchanged"], changes["unchanged"]);
    }

    #[test]
    fn a_tag_of_another_leader_gets_all_apps() {
        let mut apps = Apps::default();
        let mut other = Apps::default();
        [&mut apps, &mut other].into_iter().for_each(|one| one.update(&Arc::new(view())));
        assert_eq!(listed(&apps, Some(&other.tag())), listed(&apps, None));
    }
}
