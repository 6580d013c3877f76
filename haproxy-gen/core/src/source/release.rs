//! The releases of an app's tasks. During a deployment, tasks differ in their ports, networks and health checks.

use super::{App, HealthState, Network, Task};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

/// The definition of some tasks, where it differs from the one that decides the app's routes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Release {
    /// The release's definition, without tasks.
    pub definition: App,
    /// For each port of the app, the index of the port that has the same purpose here.
    indices: Vec<Option<usize>>,
}

/// Maps the versions of tasks to their releases. A release of `None` means the app's own definition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Releases {
    /// The version that the app has now.
    pub(super) version: Option<String>,
    pub(super) listed: BTreeMap<String, Option<Arc<Release>>>,
    /// The release of all other versions, while an earlier one still decides the routes.
    pub(super) current: Option<Arc<Release>>,
}

impl Releases {
    /// Whether every version has the same release in both.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        let mut versions = self.listed.keys().chain(other.listed.keys());
        self.current == other.current && versions.all(|version| self.of(Some(version)) == other.of(Some(version)))
    }

    pub(super) fn definitions(&self) -> impl Iterator<Item = &App> {
        self.listed.values().flatten().chain(&self.current).map(|release| &release.definition)
    }

    pub(super) fn of(&self, version: Option<&str>) -> Option<&Release> {
        version.and_then(|version| self.listed.get(version)).unwrap_or(&self.current).as_deref()
    }
}

/// Whether a port of the app and one of a release have the same purpose. Each is given by its definition and index.
type Rule = fn((&App, usize), (&App, usize)) -> bool;

/// What clients ask for decides first, then the port's own name and numbers, and at last its position.
const RULES: [Rule; 5] = [
    |(app, index), (other, at)| !routes(app, index).is_disjoint(&routes(other, at)),
    |(app, index), (other, at)| agree(&app.ports[index].name, &other.ports[at].name),
    |(app, index), (other, at)| agree(&app.ports[index].container, &other.ports[at].container),
    |(app, index), (other, at)| agree(&app.ports[index].service, &other.ports[at].service),
    |(_, index), (_, at)| index == at,
];

/// Matching costs the square of the ports. Beyond this number, only the position counts.
const MATCHED_PORTS_MAX: usize = 64;

impl Release {
    /// Returns `None` if the definition does not differ from the app's.
    pub(super) fn new(app: &App, definition: &App) -> Option<Arc<Self>> {
        let App { labels, network, ports, checks, .. } = definition;
        if (labels, network, ports, checks) == (&app.labels, &app.network, &app.ports, &app.checks) {
            return None;
        }
        let mut indices = vec![None; app.ports.len()];
        let mut unmatched = (0..ports.len()).collect::<Vec<_>>();
        let is_large = app.ports.len().max(ports.len()) > MATCHED_PORTS_MAX;
        for rule in &RULES[if is_large { RULES.len() - 1 } else { 0 }..] {
            for (index, matched) in indices.iter_mut().enumerate().filter(|(_, matched)| matched.is_none()) {
                let found = unmatched.iter().position(|at| rule((app, index), (definition, *at)));
                *matched = found.map(|found| unmatched.remove(found));
            }
        }
        Some(Arc::new(Self { definition: definition.without_tasks(), indices }))
    }

    /// Translates the index of an app's port into this release's index, if the release has that port.
    #[must_use]
    pub fn index_of(&self, index: usize) -> Option<usize> {
        *self.indices.get(index)?
    }
}

fn agree<T: PartialEq>(one: &Option<T>, other: &Option<T>) -> bool {
    one.is_some() && one == other
}

/// The host names with their path, and the stable addresses, that lead to a port.
fn routes(app: &App, index: usize) -> BTreeSet<String> {
    let label = |name: &str| app.labels.get(&format!("HAPROXY_{index}_{name}")).map_or("", |value| value.trim());
    let hosts = label("VHOST").split([',', ' ']).filter(|host| !host.is_empty());
    let hosts = hosts.map(|host| format!("{} {}", host.to_ascii_lowercase(), label("PATH")));
    let stable = app.stable_addresses().filter(|stable| stable.index as usize == index);
    hosts.chain(stable.map(|stable| format!("{}:{}", stable.name, stable.port))).collect()
}

impl App {
    /// Returns the release of a task, or `None` if the task has the app's own definition.
    #[must_use]
    pub fn release_of(&self, task: &Task) -> Option<&Release> {
        self.releases.of(task.version.as_deref())
    }

    /// The definition from which a task was launched.
    #[must_use]
    pub fn definition_of(&self, task: &Task) -> &Self {
        self.release_of(task).map_or(self, |release| &release.definition)
    }

    /// Whether a task passes all its own health checks, if it has any.
    #[must_use]
    pub fn is_healthy(&self, task: &Task) -> bool {
        self.definition_of(task).checks.is_empty() || task.verdict == HealthState::Alive
    }

    /// Translates the index of an app's port into the task's index, if the task has that port.
    #[must_use]
    pub fn index_in(&self, task: &Task, index: usize) -> Option<usize> {
        self.release_of(task).map_or(Some(index), |release| release.index_of(index))
    }

    /// The addresses at which a task is reached instead of its agent's.
    #[must_use]
    pub fn own_addresses<'a>(&self, task: &'a Task) -> &'a [IpAddr] {
        if self.definition_of(task).network == Network::Container { &task.addresses } else { &[] }
    }

    /// The number of a task's port by its own index: in its container, or else on its agent.
    #[must_use]
    pub fn port_of(&self, task: &Task, index: usize, is_in_container: bool) -> Option<u16> {
        let inside = self.definition_of(task).ports.get(index).and_then(|port| port.container);
        inside.filter(|_| is_in_container).or(task.ports.get(index).copied()).filter(|port| *port != 0)
    }

    /// Whether the last answer tells which release a task has.
    pub(super) fn knows_version_of(&self, task: &Task) -> bool {
        let (Some(version), Some(current)) = (&task.version, &self.releases.version) else { return true };
        version == current
            || self.releases.listed.contains_key(version)
            || self.tasks.values().any(|other| other.version == task.version)
    }

    /// The current version and its release, while an earlier release still decides the routes.
    pub(crate) fn pending_release(&self) -> Option<(&str, &Release)> {
        self.releases.version.as_deref().zip(self.releases.current.as_deref())
    }

    pub(crate) fn version(&self) -> Option<&str> {
        self.releases.version.as_deref()
    }

    pub(crate) fn is_of_current_release(&self, task: &Task) -> bool {
        task.version.as_ref().is_none_or(|own| !self.releases.listed.contains_key(own))
    }

    /// Whether the current release may get the routes at any time.
    pub(super) fn awaits_routes(&self) -> bool {
        self.releases.current.is_some()
            && self.tasks.values().any(|task| self.is_of_current_release(task) && self.is_healthy(task))
    }

    /// Marathon lists no releases. So tasks from before `changed_at` keep the definitions that they had in `before`.
    pub(super) fn remember_releases(&mut self, before: &Self, changed_at: &str) {
        let mut listed = BTreeMap::new();
        for task in self.tasks.values() {
            if let Some(version) = task.version.as_ref().filter(|version| version.as_str() < changed_at)
                && let Some(known) = before.tasks.get(&task.id)
                && !listed.contains_key(version)
            {
                listed.insert(version.clone(), Release::new(self, before.definition_of(known)));
            }
        }
        listed.retain(|_, release| release.is_some());
        self.releases.listed = listed;
    }

    fn without_tasks(&self) -> Self {
        let (tasks, unready, unreachable, releases) = Default::default();
        Self { tasks, unready, unreachable, releases, instances: 0, ..self.clone() }
    }
}
