//! Stores a new root group object by object, and drops old versions.

use crate::{
    app::{PathId, Timestamp, VersionInfo},
    group::{Changed, Root},
    scheduler::{
        Body, Marathon,
        stored::{self, Changes, Key},
    },
};
use durable_core::Outbox;
use imbl::OrdMap;
use proto_types::Role;
use std::{collections::BTreeSet, sync::Arc};

/// The versions of each app, or of each pod.
type Versions<T> = OrdMap<PathId, OrdMap<Timestamp, Arc<T>>>;

/// How something of one kind is stored.
struct Kind<T> {
    key: fn(PathId) -> Key,
    key_of_version: fn(PathId, Timestamp) -> Key,
    version: fn(&T) -> Timestamp,
    info: fn(&T) -> VersionInfo,
    bytes: fn(&T) -> Vec<u8>,
}

impl Marathon {
    /// The version that the next change makes.
    pub(crate) fn next_version(&self) -> Timestamp {
        self.view.root.version().next(self.wall())
    }

    /// Makes `target` what is wanted, which differs in `changes`. Only those are stored.
    pub(crate) fn put_root(&mut self, target: Root, changes: &Changes) {
        if changes.groups.is_empty() && changes.apps.is_empty() && changes.pods.is_empty() {
            return;
        }
        let version = target.version();
        self.outbox.put(&Key::RootVersion(version), stored::undo(changes));
        for gone in self.view.root_versions.add(version, target.clone(), &changes.changed_groups()) {
            self.outbox.remove(&Key::RootVersion(gone));
        }
        self.store_root(target, changes);
    }

    /// Changes the root as if it had been so from this version on. A rollback then never returns to the time between.
    pub(super) fn amend_root(&mut self, since: Timestamp, change: impl Fn(&mut Root)) {
        if let Some((version, before, after)) = self.view.root_versions.amend(since, &change) {
            self.outbox.put(&Key::RootVersion(version), stored::undo(&Changes::between(before, after)));
        }
        let mut root = self.view.root.clone();
        change(&mut root);
        let changes = Changes::between(&self.view.root, &root);
        self.publish_check_events(&changes);
        self.store_root(root, &changes);
    }

    fn store_root(&mut self, target: Root, changes: &Changes) {
        self.follow_dependencies(changes);
        let outbox = &mut self.outbox;
        let kept = self.config.versions_kept;
        let apps = Kind {
            key: Key::App,
            key_of_version: Key::AppVersion,
            version: |app: &crate::app::AppDefinition| app.version,
            info: |app| app.version_info,
            bytes: stored::app,
        };
        for change in &changes.apps {
            apps.put(change, self.view.needed_versions(&change.id), &mut self.view.app_versions, kept, outbox);
        }
        let pods = Kind {
            key: Key::Pod,
            key_of_version: Key::PodVersion,
            version: |pod: &crate::pods::PodDefinition| pod.version,
            info: |pod| pod.version_info,
            bytes: stored::pod,
        };
        for change in &changes.pods {
            pods.put(change, self.view.needed_versions(&change.id), &mut self.view.pod_versions, kept, outbox);
        }
        for change in &changes.groups {
            let key = Key::Group(change.id.clone());
            match &change.after {
                Some(group) => outbox.put(&key, stored::group(group)),
                None => outbox.remove(&key),
            }
        }
        let has_other_roles = !target.roles().eq(self.view.root.roles());
        self.view.root = target;
        if has_other_roles {
            self.outbox.push(Body::SetRoles(self.roles()));
        }
    }

    /// The roles whose resources are used: the server's own first, then those that apps and pods name.
    #[must_use]
    pub fn roles(&self) -> Vec<Role> {
        let own = self.config.launch.role.as_str();
        // No task runs in the alias `*`.
        let is_unused = |role: &str| self.config.launch.has_role_aliases && role == "*";
        let named: BTreeSet<&str> = self.view.root.roles().chain(self.fallbacks.roles()).collect();
        let named = named.into_iter().filter(|role| *role != own && !is_unused(role));
        // Accepted names are valid roles. Invalid names from an old store are skipped.
        std::iter::once(own).chain(named).filter_map(|role| Role::new(role).ok()).collect()
    }

    /// Drops the versions of what is not wanted any more.
    pub(crate) fn drop_versions(&mut self, id: &PathId) {
        drop_all(&mut self.view.app_versions, id, None, &mut self.outbox, Key::AppVersion);
        drop_all(&mut self.view.pod_versions, id, None, &mut self.outbox, Key::PodVersion);
    }
}

impl<T: PartialEq> Kind<T> {
    fn put(
        &self,
        change: &Changed<T>,
        mut needed: Vec<Timestamp>,
        all: &mut Versions<T>,
        kept: usize,
        outbox: &mut Outbox<Body>,
    ) {
        let id = &change.id;
        let key = (self.key)(change.id.clone());
        let Some(after) = &change.after else {
            outbox.remove(&key);
            // The deployment that ends it still has to know what it was.
            let before = change.before.as_ref().map(|before| (self.version)(before));
            drop_all(all, id, before, outbox, self.key_of_version);
            return;
        };
        let bytes = (self.bytes)(after);
        let versions = all.entry(id.clone()).or_default();
        for one in change.before.iter().chain([after]) {
            let version = (self.version)(one);
            needed.push(version);
            if versions.insert(version, Arc::clone(one)).is_none_or(|stored| stored != *one) {
                let bytes = if Arc::ptr_eq(one, after) { bytes.clone() } else { (self.bytes)(one) };
                outbox.put(&(self.key_of_version)(id.clone(), version), bytes);
            }
        }
        outbox.put(&key, bytes);
        let only_scaled = |one: &Arc<T>| (self.info)(one).last_config_change_at != (self.version)(one);
        for gone in surplus(versions, kept, &needed, only_scaled) {
            outbox.remove(&(self.key_of_version)(id.clone(), gone));
        }
    }
}

/// Takes the oldest versions away until so many are left, minor ones first: whoever is scaled often keeps what can be gone back
/// to. Those stay that a deployment needs, which is about to begin.
fn surplus<T: Clone>(
    versions: &mut OrdMap<Timestamp, T>,
    kept: usize,
    needed: &[Timestamp],
    is_minor: impl Fn(&T) -> bool,
) -> Vec<Timestamp> {
    let surplus = versions.len().saturating_sub(kept);
    if surplus == 0 {
        return Vec::new();
    }
    let spare = versions.iter().filter(|(version, _)| !needed.contains(version));
    let (minor, major): (Vec<_>, Vec<_>) = spare.partition(|(_, one)| is_minor(one));
    let gone: Vec<Timestamp> = minor.into_iter().chain(major).map(|(version, _)| *version).take(surplus).collect();
    for version in &gone {
        versions.remove(version);
    }
    gone
}

/// Takes all versions away but one.
fn drop_all<T>(
    all: &mut Versions<T>,
    id: &PathId,
    kept: Option<Timestamp>,
    outbox: &mut Outbox<Body>,
    key: fn(PathId, Timestamp) -> Key,
) {
    let Some(versions) = all.remove(id) else { return };
    let (left, gone): (OrdMap<_, _>, OrdMap<_, _>) =
        versions.into_iter().partition(|(version, _)| Some(*version) == kept);
    for version in gone.keys() {
        outbox.remove(&key(id.clone(), *version));
    }
    if !left.is_empty() {
        all.insert(id.clone(), left);
    }
}
