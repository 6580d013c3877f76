//! Decides which apps and pods a caller sees, and whether with their secrets.

use super::redact;
use access::{Identity, Permission};
use marathon_lite_core::{
    app::{AppDefinition, PathId},
    instances::app_of,
    pods::PodDefinition,
    scheduler::View,
    scope::Scope,
};
use proffer_server::gate::Caller;
use serde_json::{Map, Value};
use std::{ops::Deref, sync::Arc};

/// What a caller sees.
#[derive(Debug, Clone)]
pub(crate) struct Visibility {
    /// Which apps and pods; none: all.
    pub(crate) shown: Option<Scope>,
    /// Of which of them also the secrets; none: of all.
    open: Option<Scope>,
    /// Whether it sees what is for operators: the addresses of callbacks, and the messages of executors.
    pub(crate) operates: bool,
}

/// The view, as far as a caller sees it.
#[derive(Debug)]
pub(crate) struct VisibleView {
    view: Arc<View>,
    pub(crate) visibility: Visibility,
}

impl Visibility {
    /// That of a caller.
    pub(crate) fn of(caller: &Identity, view: &View) -> Self {
        let operates = caller.may(&Permission::Operate);
        if operates || caller.may(&Permission::Deploy("/".to_owned())) {
            return Self { shown: None, open: None, operates };
        }
        let deployed = || {
            caller.permissions.iter().filter_map(|permission| match permission {
                Permission::Deploy(path) => PathId::parse(path).ok(),
                _ => None,
            })
        };
        let task = caller.task.as_ref().filter(|task| view.framework.as_ref() == Some(&task.framework));
        // A group may have taken the path of an app whose last task is still ending.
        let own = task.and_then(|task| app_of(&task.task)).filter(|id| view.root.group(id).is_none());
        let shown = (!caller.may(&Permission::View)).then(|| deployed().chain(own).collect());
        Self { shown, open: Some(deployed().collect()), operates }
    }

    /// Whether it sees an app or a pod.
    pub(crate) fn shows(&self, id: &PathId) -> bool {
        self.shown.as_ref().is_none_or(|shown| shown.contains(id))
    }

    /// Whether it sees at least a part of a group.
    pub(crate) fn shows_part_of(&self, group: &PathId) -> bool {
        group.is_root() || self.shown.as_ref().is_none_or(|shown| shown.touches(group))
    }

    /// Whether it sees the secrets of an app or a pod.
    pub(crate) fn opens(&self, id: &PathId) -> bool {
        self.open.as_ref().is_none_or(|open| open.contains(id))
    }

    /// An app as JSON.
    pub(crate) fn app(&self, app: &AppDefinition) -> Map<String, Value> {
        self.redacted(&app.id, app.render())
    }

    /// A pod as JSON.
    pub(crate) fn pod(&self, pod: &PodDefinition) -> Map<String, Value> {
        self.redacted(&pod.id, pod.render())
    }

    fn redacted(&self, id: &PathId, mut definition: Map<String, Value>) -> Map<String, Value> {
        if !self.opens(id) {
            redact::definition(&mut definition);
        }
        definition
    }
}

impl VisibleView {
    /// What a caller sees of a view. That costs nothing for those who see all apps.
    pub(crate) fn of(caller: &Caller, view: Arc<View>) -> Self {
        let visibility = Visibility::of(caller, &view);
        let part = visibility.shown.as_ref().map(|shown| Arc::new(view.within(shown)));
        Self { view: part.unwrap_or(view), visibility }
    }
}

impl Deref for VisibleView {
    type Target = View;

    fn deref(&self) -> &View {
        &self.view
    }
}
