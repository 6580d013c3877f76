//! Computes the new root group from a client's edit.

use crate::{
    app::{self, AppDefinition, Change, PathId, Timestamp},
    capabilities::Capabilities,
    deployment::Note,
    group::{self, GroupChange, Root},
    json::Refusal,
    pods,
    scheduler::{Edit, Refused, View, deployments::change::Purpose},
};
use serde_json::Value;
use std::sync::Arc;

/// What an edit comes to.
pub(crate) struct Edited {
    /// The tree that is wanted, with ports and versions, checked.
    pub(crate) root: Root,
    /// The app as it was sent, where one was made.
    pub(crate) created: Option<Arc<AppDefinition>>,
    /// The group that was meant, for the event.
    pub(crate) group: Option<PathId>,
    pub(crate) purpose: Purpose,
    pub(crate) notes: Vec<Note>,
}

impl Edited {
    const fn new(root: Root) -> Self {
        Self { root, created: None, group: None, purpose: Purpose::Definition, notes: Vec::new() }
    }
}

/// What edits are made from.
pub(crate) struct Editor<'a> {
    pub(crate) view: &'a View,
    pub(crate) capabilities: &'a Capabilities,
    /// The version that the tree gets.
    pub(crate) version: Timestamp,
}

impl Editor<'_> {
    /// The tree that the edit wants.
    pub(crate) fn edit(&self, edit: &Edit) -> Result<Edited, Refused> {
        match edit {
            Edit::CreateApp(body) => self.create_app(body),
            Edit::UpdateApp { id, body, partial, create } => self.update_app(id, body, *partial, *create),
            Edit::UpdateApps { body, partial, create } => self.update_apps(body, *partial, *create),
            Edit::DeleteApp(id) => {
                self.app(id)?;
                let mut root = self.view.root.clone();
                root.remove_app(id, self.version);
                self.finalized(root)
            }
            Edit::RestartApp(id) => {
                let app = group::restarted(self.app(id)?, self.version);
                self.with_app(app)
            }
            Edit::CreateGroup { id, body } => self.create_group(id, body),
            Edit::UpdateGroup { id, body } => self.update_group(id, body),
            Edit::DeleteGroup(id) => {
                self.view.root.group(id).ok_or_else(|| no_group(id))?;
                let mut root = self.view.root.clone();
                root.remove_group(id, self.version);
                Ok(Edited { group: Some(id.clone()), ..self.finalized(root)? })
            }
            Edit::CreatePod(body) => {
                let pod = pods::define(body, None, self.capabilities).map_err(Refused::Request)?;
                if self.view.root.pod(&pod.id).is_some() {
                    return Err(Refused::Conflict(format!("A pod with id [{}] already exists.", pod.id)));
                }
                self.with_pod(pod)
            }
            Edit::UpdatePod { id, body } => {
                let before = self.view.root.pod(id).ok_or_else(|| no_pod(id))?;
                self.with_pod(pods::define(body, Some(before), self.capabilities).map_err(Refused::Request)?)
            }
            Edit::DeletePod(id) => {
                self.view.root.pod(id).ok_or_else(|| no_pod(id))?;
                let mut root = self.view.root.clone();
                root.remove_pod(id, self.version);
                self.finalized(root)
            }
            Edit::RollBack { id, version } => self.roll_back(id, *version),
            Edit::Apply(body) => self.apply(body),
        }
    }

    /// The tree with apps having so many instances.
    pub(crate) fn scaled(&self, counts: impl IntoIterator<Item = (PathId, u32)>) -> Result<Root, Refused> {
        let mut root = self.view.root.clone();
        for (id, instances) in counts {
            if let Some(app) = self.view.root.app(&id) {
                if let Some(why) = app.why_not_scaled_to(instances) {
                    return Err(Refused::Request(Refusal::invalid("/instances", why)));
                }
                let app = AppDefinition { instances, ..AppDefinition::clone(app) };
                root.put_app(Arc::new(app), self.version);
            } else if let Some(pod) = self.view.root.pod(&id) {
                let pod = pods::PodDefinition { instances, ..pods::PodDefinition::clone(pod) };
                root.put_pod(Arc::new(pod), self.version);
            }
        }
        self.finalized(root).map(|edited| edited.root)
    }

    /// The tree, with ports and versions, if it is well formed.
    pub(crate) fn finalized(&self, root: Root) -> Result<Edited, Refused> {
        let root = group::finalize(&self.view.root, root, self.version, self.capabilities).map_err(Refused::Request)?;
        Ok(Edited::new(root))
    }

    fn app(&self, id: &PathId) -> Result<&Arc<AppDefinition>, Refused> {
        self.view.root.app(id).ok_or_else(|| no_app(id))
    }

    fn with_app(&self, app: AppDefinition) -> Result<Edited, Refused> {
        let mut root = self.view.root.clone();
        root.put_app(Arc::new(app), self.version);
        self.finalized(root)
    }

    fn with_pod(&self, pod: pods::PodDefinition) -> Result<Edited, Refused> {
        let mut root = self.view.root.clone();
        root.put_pod(Arc::new(pod), self.version);
        self.finalized(root)
    }

    fn create_app(&self, body: &Value) -> Result<Edited, Refused> {
        let app = app::define(body, self.capabilities).map_err(Refused::Request)?;
        if self.view.root.app(&app.id).is_some() {
            return Err(Refused::Conflict(format!("An app with id [{}] already exists.", app.id)));
        }
        let edited = self.with_app(app.clone())?;
        Ok(Edited { created: Some(self.as_sent(app, &edited.root)), ..edited })
    }

    /// The app as its sender knows it, with the versions and the user that it got: Marathon answers before ports are given out.
    fn as_sent(&self, app: AppDefinition, root: &Root) -> Arc<AppDefinition> {
        let finalized = root.app(&app.id);
        let version = finalized.map_or(self.version, |finalized| finalized.version);
        let version_info = finalized.map_or(app.version_info, |finalized| finalized.version_info);
        let user = finalized.and_then(|finalized| finalized.user.clone());
        Arc::new(AppDefinition { user, version, version_info, ..app })
    }

    fn update_app(&self, id: &PathId, body: &Value, partial: bool, create: bool) -> Result<Edited, Refused> {
        let existing = self.view.root.app(id);
        if existing.is_none() && !create {
            return Err(no_app(id));
        }
        let change = app::change(body, id, existing.map(Arc::as_ref), partial, self.capabilities);
        let change = change.map_err(Refused::Request)?;
        let purpose = purpose_of([&change]);
        let app = self.resolved(id, change)?;
        let edited = self.with_app(app.clone())?;
        let created = existing.is_none().then(|| self.as_sent(app, &edited.root));
        Ok(Edited { created, purpose, ..edited })
    }

    fn update_apps(&self, body: &Value, partial: bool, create: bool) -> Result<Edited, Refused> {
        let existing = |id: &PathId| self.view.root.app(id).map(Arc::as_ref);
        let changes = app::changes(body, existing, partial, self.capabilities).map_err(Refused::Request)?;
        let purpose = purpose_of(changes.iter().map(|(_, change)| change));
        let mut root = self.view.root.clone();
        for (id, change) in changes {
            if !create {
                self.app(&id)?;
            }
            root.put_app(Arc::new(self.resolved(&id, change)?), self.version);
        }
        Ok(Edited { purpose, ..self.finalized(root)? })
    }

    /// The app that a change wants, from the kept versions if it wants one of them.
    fn resolved(&self, id: &PathId, change: Change) -> Result<AppDefinition, Refused> {
        match change {
            Change::To(app) => Ok(*app),
            Change::Back(version) => {
                let app = self.view.app_versions.get(id).and_then(|versions| versions.get(&version));
                let missing = || Refused::NotFound(format!("App '{id}' does not exist in version {version}"));
                app.map(|app| AppDefinition::clone(app)).ok_or_else(missing)
            }
        }
    }

    fn create_group(&self, base: &PathId, body: &Value) -> Result<Edited, Refused> {
        let named = body.get("id").and_then(Value::as_str);
        let id = named.map_or_else(|| Some(base.clone()), |id| PathId::resolve(id, base).ok());
        if let Some(id) = id.filter(|id| self.view.root.app(id).is_some()) {
            return Err(Refused::Conflict(format!("An app with the path {id} already exists.")));
        }
        let change = group::change(body, base, &self.view.root, self.version, self.capabilities);
        match change.map_err(Refused::Request)? {
            GroupChange::To { id, root } => {
                // A request that names the root is meant to change it, though Marathon refuses that too.
                if self.view.root.group(&id).is_some() && !(id.is_root() && named.is_some()) {
                    let why = format!("Group {id} is already created. Use PUT to change this group.");
                    return Err(Refused::Conflict(why));
                }
                Ok(Edited { group: Some(id), ..Edited::new(root) })
            }
            GroupChange::Back { id, version } => self.group_back(&id, version),
        }
    }

    /// The body may name a group below the one in the address, or another one.
    fn update_group(&self, base: &PathId, body: &Value) -> Result<Edited, Refused> {
        let change = group::change(body, base, &self.view.root, self.version, self.capabilities);
        match change.map_err(Refused::Request)? {
            GroupChange::To { id, root } => Ok(Edited { group: Some(id), ..Edited::new(root) }),
            GroupChange::Back { id, version } => self.group_back(&id, version),
        }
    }

    fn group_back(&self, id: &PathId, version: Timestamp) -> Result<Edited, Refused> {
        let edited = self.finalized(self.with_group_of(id, version)?)?;
        Ok(Edited { group: Some(id.clone()), purpose: Purpose::Rollback, ..edited })
    }

    /// The tree with one group, and all that is in it, as it was.
    pub(crate) fn with_group_of(&self, id: &PathId, version: Timestamp) -> Result<Root, Refused> {
        let missing = || Refused::Argument(format!("Group {id} not available in version {version}"));
        let was = self.view.root_versions.with_group(id, version).ok_or_else(missing)?;
        let group = was.group(id).ok_or_else(missing)?;
        let mut root = self.view.root.clone();
        root.remove_group(id, self.version);
        for app in was.apps_below(id) {
            root.put_app(Arc::clone(app), self.version);
        }
        for pod in was.pods_below(id) {
            root.put_pod(Arc::clone(pod), self.version);
        }
        for one in was.groups_below(id).chain([group]) {
            root.put_group(group::Group { version: self.version, ..group::Group::clone(one) });
        }
        Ok(root)
    }
}

/// A request that only names earlier versions is a rollback.
fn purpose_of<'a>(changes: impl IntoIterator<Item = &'a Change>) -> Purpose {
    let goes_back = changes.into_iter().all(|change| matches!(change, Change::Back(_)));
    if goes_back { Purpose::Rollback } else { Purpose::Definition }
}

fn no_app(id: &PathId) -> Refused {
    Refused::NotFound(format!("App '{id}' does not exist"))
}

fn no_group(id: &PathId) -> Refused {
    Refused::NotFound(format!("Group '{id}' does not exist"))
}

fn no_pod(id: &PathId) -> Refused {
    Refused::NotFound(format!("Pod '{id}' does not exist"))
}
