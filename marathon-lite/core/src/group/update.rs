//! What a client wants of a group.

use super::{Group, Root};
use crate::{
    app::{self, AppUpdate, PathId, Purpose, Timestamp, scaled_by},
    capabilities::Capabilities,
    json::{Fields, Item, Report},
    validate,
};
use std::{collections::BTreeSet, sync::Arc};

/// A group as a client sent it. What is absent stays as it is; lists that are present replace what was there.
#[derive(Debug, Clone, PartialEq)]
pub struct GroupUpdate {
    pub id: PathId,
    /// The apps directly in it, with where each stands in the body.
    pub apps: Option<Vec<(AppUpdate, String)>>,
    /// The groups directly in it.
    pub groups: Option<Vec<GroupUpdate>>,
    /// Pods that the body shows, with where. They are changed by requests of their own.
    pods: Vec<(PathId, String)>,
    /// What everything in it depends on.
    pub dependencies: Option<BTreeSet<PathId>>,
    /// Whether everything in it is to have the role that is called like the group.
    pub enforce_role: Option<bool>,
    /// The factor by which all apps in it are to be scaled; nothing else is looked at then.
    pub scale_by: Option<f64>,
    /// The version that the group is to go back to; nothing else is looked at then.
    pub version: Option<Timestamp>,
    pub at: String,
}

/// Reads a group from a body or a part of it. A relative id belongs to the group `base`. `unnamed` is the group to use
/// if the body has no id. Mistakes go to the item's report.
#[must_use]
pub fn read(
    item: &Item<'_>,
    base: &PathId,
    unnamed: Option<&PathId>,
    capabilities: &Capabilities,
) -> Option<GroupUpdate> {
    let fields = item.object()?;
    let id = match fields.get("id") {
        Some(id) => id.path_id(base),
        None => unnamed.cloned(),
    };
    // Clients count the errors of the wrong shape, and to Marathon this is none.
    if id.is_none() && fields.get("id").is_none() {
        fields.report().refuse(&fields.path_of("id"), "not defined");
    }
    // What is below is looked at even if the id is missing, so that a client hears of everything at once.
    let seen_from = id.clone().unwrap_or_else(|| base.clone());
    let apps = fields.read("apps", |item| {
        item.each(|one| Some((app::read(one, &seen_from, None, Purpose::Definition, capabilities), one.path.clone())))
    });
    let groups = fields.read("groups", |item| item.each(|one| read(one, &seen_from, None, capabilities)));
    let pod = |item: &Item<'_>| Some((item.object()?.required("id")?.path_id(&seen_from)?, item.path.clone()));
    let pods = fields.read("pods", |item| item.each(pod)).unwrap_or_default();
    let dependencies = fields.read("dependencies", |item| item.each(|one| one.path_id(&seen_from)));
    let enforce_role = fields.read("enforceRole", Item::flag);
    if let Some(id) = id.as_ref().filter(|id| enforce_role == Some(true) && id.top_level_name().is_none()) {
        let why = format!("enforceRole can only be set for top-level groups, and {id} is not top-level");
        fields.report().refuse(&fields.path_of("enforceRole"), why);
    }
    Some(GroupUpdate {
        apps,
        groups,
        pods,
        dependencies: dependencies.map(|ids| ids.into_iter().collect()),
        enforce_role,
        scale_by: fields.read("scaleBy", |item| item.number(0.0..=1e6)),
        version: alone(&fields),
        at: item.path.clone(),
        id: id?,
    })
}

/// The version to go back to. It is said alone; beside other fields it is what an earlier answer had, and means nothing.
fn alone(fields: &Fields<'_>) -> Option<Timestamp> {
    let version = fields.read("version", Item::timestamp)?;
    fields.has_only(&["version", "id"]).then_some(version)
}

impl GroupUpdate {
    /// Puts the group, with all that is in it, into the tree. Rules that single apps break go to `report`; those of the
    /// tree are looked at when it is settled.
    pub fn apply(self, root: &mut Root, version: Timestamp, capabilities: &Capabilities, report: &Report) {
        if let Some(factor) = self.scale_by {
            return scale(&self.id, factor, root, version, &format!("{}/scaleBy", self.at), report);
        }
        let before = root.clone();
        if self.changes_apps() {
            self.refuse_other_enforcement(&before, report);
        }
        self.put(&before, root, version, capabilities, report);
    }

    /// Whether it says which apps there are.
    fn changes_apps(&self) -> bool {
        self.apps.is_some() || self.groups.iter().flatten().any(Self::changes_apps)
    }

    /// As in Marathon, apps and the enforcement of their roles are not changed together.
    fn refuse_other_enforcement(&self, before: &Root, report: &Report) {
        let was = before.group(&self.id).map(|group| group.enforces_role);
        if self.enforce_role.is_some() && was.is_some() && was != self.enforce_role {
            let why = "enforceRole cannot be modified in a request that adds, removes or modifies services; please make \
                       these changes in separate requests.";
            report.refuse(&format!("{}/enforceRole", self.at), why);
        }
        self.groups.iter().flatten().for_each(|group| group.refuse_other_enforcement(before, report));
    }

    fn put(self, before: &Root, root: &mut Root, version: Timestamp, capabilities: &Capabilities, report: &Report) {
        let mut group =
            root.group(&self.id).map_or_else(|| Group::new(self.id.clone(), version), |old| Group::clone(old));
        group.version = version;
        if let Some(dependencies) = self.dependencies {
            group.dependencies = dependencies;
        }
        group.enforces_role = self.enforce_role.unwrap_or(group.enforces_role);
        root.put_group(group);
        let capabilities = &capabilities.within(root);
        for (pod, at) in self.pods.iter().filter(|(pod, _)| before.pod(pod).is_none()) {
            report.refuse(at, format!("there is no pod {pod}, and a group cannot create one; create it with /v2/pods"));
        }
        if let Some(apps) = self.apps {
            for old in children(root.apps_below(&self.id).map(|app| &app.id), &self.id) {
                root.remove_app(&old, version);
            }
            for (update, at) in apps {
                let existing = update.id().and_then(|id| before.app(id));
                let role = existing.map(|app| app.role.clone().unwrap_or_else(|| capabilities.role.clone()));
                let place = AppPosition { at: &at, group: &self.id, role: role.as_deref() };
                put_app(update, &place, root, version, capabilities, report);
            }
        }
        if let Some(groups) = self.groups {
            let wanted: BTreeSet<PathId> = groups.iter().map(|group| group.id.clone()).collect();
            for old in children(before.groups_below(&self.id).map(|group| &group.id), &self.id) {
                if !wanted.contains(&old) {
                    root.remove_group(&old, version);
                }
            }
            for group in groups {
                if group.id.parent().as_ref() == Some(&self.id) {
                    group.put(before, root, version, capabilities, report);
                } else {
                    not_a_child(&group.id, &self.id, &group.at, report);
                }
            }
        }
    }
}

/// Where an app of a group stands.
struct AppPosition<'a> {
    at: &'a str,
    group: &'a PathId,
    /// The role that it has already.
    role: Option<&'a str>,
}

fn put_app(
    update: AppUpdate,
    place: &AppPosition<'_>,
    root: &mut Root,
    version: Timestamp,
    capabilities: &Capabilities,
    report: &Report,
) {
    // An app without an id was reported when it was read.
    let Some(id) = update.id().cloned() else { return };
    let AppPosition { at, group, role } = *place;
    if id.parent().as_ref() != Some(group) {
        return not_a_child(&id, group, at, report);
    }
    if root.app(&id).is_some() {
        return report.refuse(&format!("{at}/id"), format!("{id} appears twice in this group"));
    }
    let app = update.apply(&id, None, capabilities);
    validate::app(&app, role, at, capabilities, report);
    root.put_app(Arc::new(app), version);
}

fn not_a_child(id: &PathId, group: &PathId, at: &str, report: &Report) {
    let name = id.name().unwrap_or("name");
    report.refuse(
        &format!("{at}/id"),
        format!("Identifier is not child of '{group}'; write an id in it, such as '{name}'"),
    );
}

/// Those of the paths that are directly in the group.
fn children<'a>(ids: impl Iterator<Item = &'a PathId>, group: &PathId) -> Vec<PathId> {
    ids.filter(|id| id.parent().as_ref() == Some(group)).cloned().collect()
}

/// A group that is not there is made, without anything in it.
fn scale(group: &PathId, factor: f64, root: &mut Root, version: Timestamp, at: &str, report: &Report) {
    if root.group(group).is_none() {
        return root.put_group(Group::new(group.clone(), version));
    }
    let apps: Vec<_> = root.apps_below(group).cloned().collect();
    for app in apps {
        let instances = scaled_by(app.instances, factor);
        if app.run_once.is_some() {
            // More instances would be more runs of a migration, and fewer would stop it halfway or skip the next one.
            continue;
        }
        if instances > 1 && app.is_single_instance() {
            let label = app::AppDefinition::SINGLE_INSTANCE_LABEL;
            report.refuse(
                at,
                format!("{} would have {instances} instances, but its label {label} allows only one", app.id),
            );
        } else if instances != app.instances {
            root.put_app(Arc::new(app::AppDefinition { instances, ..app::AppDefinition::clone(&app) }), version);
        }
    }
}
