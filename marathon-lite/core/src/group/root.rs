//! Everything that is wanted: all groups, apps and pods.

use super::{Changed, Group, changed::changes, host_names::HostNames, port_uses::PortUses, role_uses::RoleUses};
use crate::{
    app::{AppDefinition, PathId, Timestamp},
    pods::PodDefinition,
    role_aliases::reserved_alias,
    scope::Scope,
};
use imbl::{OrdMap, OrdSet};
use std::{ops::Bound, sync::Arc};

/// The root group with everything below it.
///
/// The tree is kept flat, by path, in persistent maps: a clone shares everything with its original, and a change costs
/// the logarithm of what there is. So a deployment keeps the tree from before and the one after it as they are.
#[derive(Debug, Clone, PartialEq)]
pub struct Root {
    apps: OrdMap<PathId, Arc<AppDefinition>>,
    pods: OrdMap<PathId, Arc<PodDefinition>>,
    /// Always has the root, and every group that something is in.
    groups: OrdMap<PathId, Arc<Group>>,
    service_ports: PortUses,
    pub(super) host_names: HostNames,
    roles: RoleUses,
    run_once_apps: usize,
    /// The names of the top-level groups that enforce their role.
    enforcing: OrdSet<String>,
}

impl Root {
    #[must_use]
    pub fn new(version: Timestamp) -> Self {
        let root = Group::new(PathId::root(), version);
        Self {
            apps: OrdMap::new(),
            pods: OrdMap::new(),
            groups: OrdMap::unit(PathId::root(), Arc::new(root)),
            service_ports: PortUses::default(),
            host_names: HostNames::default(),
            roles: RoleUses::default(),
            run_once_apps: 0,
            enforcing: OrdSet::new(),
        }
    }

    /// Whether both certainly have the same apps, pods and groups. It takes constant time.
    pub(crate) fn is_clone_of(&self, other: &Self) -> bool {
        self.apps.ptr_eq(&other.apps) && self.pods.ptr_eq(&other.pods) && self.groups.ptr_eq(&other.groups)
    }

    /// The part that is in a scope, with the groups above it. It is for reading: ports, roles and run-once
    /// apps are not counted.
    #[must_use]
    pub fn within(&self, scope: &Scope) -> Self {
        let mut groups = scope.select(&self.groups);
        for id in scope.ancestors().chain([PathId::root()]).filter(|id| !scope.contains(id)) {
            let Some(group) = self.groups.get(&id) else { continue };
            let above = Group { enforces_role: group.enforces_role, ..Group::new(id.clone(), group.version) };
            groups.insert(id, Arc::new(above));
        }
        Self { apps: scope.select(&self.apps), pods: scope.select(&self.pods), groups, ..Self::new(self.version()) }
    }

    /// When anything last changed.
    #[must_use]
    pub fn version(&self) -> Timestamp {
        self.groups.get(&PathId::root()).map_or_else(Timestamp::default, |root| root.version)
    }

    #[must_use]
    pub fn app(&self, id: &PathId) -> Option<&Arc<AppDefinition>> {
        self.apps.get(id)
    }

    #[must_use]
    pub fn pod(&self, id: &PathId) -> Option<&Arc<PodDefinition>> {
        self.pods.get(id)
    }

    #[must_use]
    pub fn group(&self, id: &PathId) -> Option<&Arc<Group>> {
        self.groups.get(id)
    }

    /// Whether an app, a pod or a group has this id.
    #[must_use]
    pub fn has(&self, id: &PathId) -> bool {
        self.apps.contains_key(id) || self.pods.contains_key(id) || self.groups.contains_key(id)
    }

    /// All apps, by path.
    pub fn apps(&self) -> impl DoubleEndedIterator<Item = &Arc<AppDefinition>> {
        self.apps.values()
    }

    /// All pods, by path.
    pub fn pods(&self) -> impl DoubleEndedIterator<Item = &Arc<PodDefinition>> {
        self.pods.values()
    }

    /// All groups, the root first.
    pub fn groups(&self) -> impl DoubleEndedIterator<Item = &Arc<Group>> {
        self.groups.values()
    }

    #[must_use]
    pub fn apps_len(&self) -> usize {
        self.apps.len()
    }

    #[must_use]
    pub const fn has_run_once_apps(&self) -> bool {
        self.run_once_apps > 0
    }

    /// The apps below a group, at any depth.
    pub fn apps_below(&self, group: &PathId) -> impl Iterator<Item = &Arc<AppDefinition>> {
        below(&self.apps, group)
    }

    /// The pods below a group, at any depth.
    pub fn pods_below(&self, group: &PathId) -> impl Iterator<Item = &Arc<PodDefinition>> {
        below(&self.pods, group)
    }

    /// The groups below a group, at any depth.
    pub fn groups_below(&self, group: &PathId) -> impl Iterator<Item = &Arc<Group>> {
        below(&self.groups, group).filter(|group| !group.id.is_root())
    }

    /// The service ports that apps have, lowest first.
    pub fn service_ports(&self) -> impl Iterator<Item = u16> {
        self.service_ports.ports()
    }

    /// The service ports from `min` to `max` that no app has, lowest first.
    pub fn free_service_ports(&self, min: u16, max: u16) -> impl Iterator<Item = u16> {
        self.service_ports.free(min, max)
    }

    /// How many apps have this service port.
    #[must_use]
    pub fn service_port_uses(&self, port: u16) -> u32 {
        self.service_ports.of(port)
    }

    /// The roles that apps and pods name, by name.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        self.roles.roles()
    }

    /// The names of the top-level groups that enforce their role.
    #[must_use]
    pub const fn enforcing(&self) -> &OrdSet<String> {
        &self.enforcing
    }

    /// The apps that are not as they were in `before`, by path. What both have in common is not looked at.
    #[must_use]
    pub fn changed_apps(&self, before: &Self) -> Vec<Changed<AppDefinition>> {
        changes(&before.apps, &self.apps)
    }

    /// The pods that are not as they were in `before`, by path.
    #[must_use]
    pub fn changed_pods(&self, before: &Self) -> Vec<Changed<PodDefinition>> {
        changes(&before.pods, &self.pods)
    }

    /// The groups that are not as they were in `before`, by path.
    #[must_use]
    pub fn changed_groups(&self, before: &Self) -> Vec<Changed<Group>> {
        changes(&before.groups, &self.groups)
    }

    /// Puts an app in its place, instead of the one that was there. Its group is made if there is none.
    pub fn put_app(&mut self, app: Arc<AppDefinition>, version: Timestamp) -> Option<Arc<AppDefinition>> {
        let id = app.id.clone();
        self.touch(&id, version);
        self.count(&app, true);
        let old = self.apps.insert(id, app);
        if let Some(old) = &old {
            self.count(old, false);
        }
        old
    }

    /// Replaces an app with one that only differs in its number of instances. No version changes.
    pub(crate) fn put_scaled_app(&mut self, app: Arc<AppDefinition>) {
        self.apps.insert(app.id.clone(), app);
    }

    /// Takes an app away; its group stays.
    pub fn remove_app(&mut self, id: &PathId, version: Timestamp) -> Option<Arc<AppDefinition>> {
        let app = self.apps.remove(id)?;
        self.count(&app, false);
        self.touch(id, version);
        Some(app)
    }

    /// Puts a pod in its place, instead of the one that was there. Its group is made if there is none.
    pub fn put_pod(&mut self, pod: Arc<PodDefinition>, version: Timestamp) -> Option<Arc<PodDefinition>> {
        self.touch(&pod.id, version);
        self.roles.add(pod.role.iter().chain(reserved_alias(&pod.accepted_resource_roles)));
        let old = self.pods.insert(pod.id.clone(), pod);
        if let Some(old) = &old {
            self.roles.remove(old.role.iter().chain(reserved_alias(&old.accepted_resource_roles)));
        }
        old
    }

    /// Takes a pod away; its group stays.
    pub fn remove_pod(&mut self, id: &PathId, version: Timestamp) -> Option<Arc<PodDefinition>> {
        let pod = self.pods.remove(id)?;
        self.roles.remove(pod.role.iter().chain(reserved_alias(&pod.accepted_resource_roles)));
        self.touch(id, version);
        Some(pod)
    }

    /// Puts a group in its place; what is in it stays. The groups above it are made if there are none.
    pub fn put_group(&mut self, group: Group) {
        self.touch(&group.id, group.version);
        if let Some(name) = group.id.top_level_name() {
            if group.enforces_role {
                self.enforcing.insert(name.to_owned())
            } else {
                self.enforcing.remove(name)
            };
        }
        self.groups.insert(group.id.clone(), Arc::new(group));
    }

    /// Takes a group away with everything in it; of the root only what is in it.
    pub fn remove_group(&mut self, id: &PathId, version: Timestamp) {
        let apps: Vec<PathId> = self.apps_below(id).map(|app| app.id.clone()).collect();
        let pods: Vec<PathId> = self.pods_below(id).map(|pod| pod.id.clone()).collect();
        let groups: Vec<PathId> = self.groups_below(id).map(|group| group.id.clone()).collect();
        for app in &apps {
            if let Some(app) = self.apps.remove(app) {
                self.count(&app, false);
            }
        }
        for pod in &pods {
            if let Some(pod) = self.pods.remove(pod) {
                self.roles.remove(pod.role.iter().chain(reserved_alias(&pod.accepted_resource_roles)));
            }
        }
        for group in groups.iter().chain([id]) {
            self.groups.remove(group);
            if let Some(name) = group.top_level_name() {
                self.enforcing.remove(name);
            }
        }
        if id.is_root() {
            self.groups.insert(PathId::root(), Arc::new(Group::new(PathId::root(), version)));
        }
        self.touch(id, version);
    }

    /// Makes the groups above `id` and gives them this version.
    fn touch(&mut self, id: &PathId, version: Timestamp) {
        for above in id.ancestors() {
            match self.groups.get_mut(&above) {
                Some(group) => Arc::make_mut(group).version = version,
                None => {
                    self.groups.insert(above.clone(), Arc::new(Group::new(above, version)));
                }
            }
        }
    }

    /// Counts the service ports, the host names, the role and the kind of an app that was added or taken away.
    fn count(&mut self, app: &AppDefinition, added: bool) {
        self.host_names.count(app, added);
        if app.run_once.is_some() {
            self.run_once_apps = if added { self.run_once_apps + 1 } else { self.run_once_apps - 1 };
        }
        if added {
            self.roles.add(app.role.iter().chain(reserved_alias(&app.accepted_resource_roles)))
        } else {
            self.roles.remove(app.role.iter().chain(reserved_alias(&app.accepted_resource_roles)))
        }
        for port in super::balancer_ports::all_of(app) {
            if added { self.service_ports.add(port) } else { self.service_ports.remove(port) }
        }
    }
}

/// What lies below a path in a map by path.
fn below<'a, V>(map: &'a OrdMap<PathId, V>, group: &PathId) -> impl Iterator<Item = &'a V> + use<'a, V> {
    let (from, to) = group.bounds_below();
    let bounds: (Bound<&str>, Bound<&str>) = (Bound::Included(&from), Bound::Excluded(&to));
    map.range::<_, str>(bounds).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::PortDefinition;

    fn path(text: &str) -> PathId {
        PathId::parse(text).unwrap()
    }

    fn app(id: &str, port: u16) -> Arc<AppDefinition> {
        let mut app = AppDefinition::new(path(id));
        app.port_definitions = vec![PortDefinition { port, ..PortDefinition::default() }];
        Arc::new(app)
    }

    fn at(millis: u64) -> Timestamp {
        Timestamp::from_millis(millis)
    }

    #[test]
    fn groups_are_made_and_carry_the_last_version() {
        let mut root = Root::new(at(1));
        root.put_app(app("/shop/eu/web", 0), at(2));
        root.put_app(app("/shop/us/web", 0), at(3));
        let versions: Vec<(String, u64)> =
            root.groups().map(|group| (group.id.to_string(), group.version.millis())).collect();
        assert_eq!(versions, [("/".into(), 3), ("/shop".into(), 3), ("/shop/eu".into(), 2), ("/shop/us".into(), 3)]);
        assert_eq!(root.apps_below(&path("/shop")).count(), 2);
        assert_eq!(root.groups_below(&PathId::root()).count(), 3);
    }

    #[test]
    fn a_removed_group_takes_everything_with_it() {
        let mut root = Root::new(at(1));
        for (id, port) in [("/shop/web", 10), ("/shop/eu/web", 11), ("/shop-b/web", 12)] {
            root.put_app(app(id, port), at(2));
        }
        let before = root.clone();
        root.remove_group(&path("/shop"), at(3));
        assert_eq!(root.apps().map(|app| app.id.to_string()).collect::<Vec<_>>(), ["/shop-b/web"]);
        assert_eq!(root.service_ports().collect::<Vec<_>>(), [12]);
        assert!(root.group(&path("/shop")).is_none() && root.version() == at(3));
        assert_eq!(before.apps_len(), 3);
        root.remove_group(&PathId::root(), at(4));
        assert!(root.apps_len() == 0 && root.groups().count() == 1 && root.service_ports().count() == 0);
    }

    #[test]
    fn service_ports_are_counted_by_use() {
        let mut root = Root::new(at(1));
        root.put_app(app("/a", 10), at(2));
        root.put_app(app("/b", 10), at(2));
        root.put_app(app("/a", 11), at(3));
        assert_eq!((root.service_port_uses(10), root.service_port_uses(11)), (1, 1));
        root.remove_app(&path("/b"), at(4));
        assert_eq!(root.service_ports().collect::<Vec<_>>(), [11]);
    }
}
