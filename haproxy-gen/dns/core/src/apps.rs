//! Keeps the names of apps up to date, task by task.

use super::{
    Unnamed, Zone,
    table::{Entry, Owner},
    tasks::{Layout, TaskRecords, doubtful, withheld},
};
use haproxy_gen_core::source::{App, AppId, Task, TaskId};
use imbl::{OrdMap, OrdSet, ordmap::DiffItem};
use std::{net::IpAddr, sync::Arc};

#[derive(Debug, Clone)]
pub(crate) struct NamedApp {
    app: Arc<App>,
    layout: Arc<Layout>,
    pub(crate) records: OrdMap<Arc<str>, Arc<TaskRecords>>,
    /// The tasks that have no records because they are not ready.
    withheld: OrdSet<TaskId>,
    /// The tasks that only have their own names, because they are unreachable.
    doubtful: OrdSet<TaskId>,
}

impl Zone {
    /// Takes an app as it is now, and says what of it has no name. Unchanged tasks cost nothing.
    pub fn update_app(&mut self, app: &Arc<App>) -> Option<Unnamed> {
        let is_alike = |old: &App| {
            (&old.ports, old.network, old.checks.is_empty()) == (&app.ports, app.network, app.checks.is_empty())
                && old.releases.is_like(&app.releases)
        };
        if self.apps.get(&app.id).is_some_and(|old| !is_alike(&old.app)) {
            self.remove_app(&app.id);
        }
        let old = self.apps.remove(&app.id);
        let before = old.as_ref().map(|old| old.app.tasks.clone()).unwrap_or_default();
        let mut named = old.unwrap_or_else(|| self.add_app(app));
        named.app = Arc::clone(app);
        let was_withheld = std::mem::replace(&mut named.withheld, withheld(app, self.options()));
        let was_doubtful = std::mem::replace(&mut named.doubtful, doubtful(app, &named.withheld, self.options()));
        let changed = was_withheld.symmetric_difference(named.withheld.clone());
        for id in changed.union(was_doubtful.symmetric_difference(named.doubtful.clone())) {
            self.set_records(&mut named, &id, app.tasks.get(&id).map(Arc::as_ref));
        }
        self.set_stable(&app.id, app.stable_addresses());
        for change in before.diff(&app.tasks) {
            match change {
                DiffItem::Add(id, new) => self.change_task(&mut named, id, None, Some(new)),
                DiffItem::Update { old: (id, old), new: (_, new) } => {
                    self.change_task(&mut named, id, Some(old), Some(new))
                }
                DiffItem::Remove(id, old) => self.change_task(&mut named, id, Some(old), None),
            }
        }
        let unnamed = named.layout.unnamed.clone();
        self.apps.insert(app.id.clone(), named);
        unnamed
    }

    pub fn remove_app(&mut self, id: &AppId) {
        let Some(mut named) = self.apps.remove(id) else { return };
        for (id, task) in &Arc::clone(&named.app).tasks {
            self.change_task(&mut named, id, Some(task), None);
        }
        self.set_shared(id, &Layout::default());
        self.set_stable(id, std::iter::empty());
    }

    /// Takes the addresses of hosts as they are now, and updates the tasks on those that changed.
    pub fn set_hosts(&mut self, hosts: impl IntoIterator<Item = (String, IpAddr)>) {
        let before = std::mem::replace(&mut self.hosts, Arc::new(hosts.into_iter().collect()));
        let moved =
            self.tasks_by_host.iter().filter(|(host, _)| before.get::<str>(host) != self.hosts.get::<str>(host));
        let tasks: Vec<_> = moved.flat_map(|(_, tasks)| tasks).cloned().collect();
        for (app, id) in tasks.iter().map(Arc::as_ref) {
            let Some(mut named) = self.apps.remove(app) else { continue };
            let task = named.app.tasks.get(id).cloned();
            self.set_records(&mut named, id, task.as_deref());
            self.apps.insert(app.clone(), named);
        }
    }

    /// The host names of tasks. Their addresses go into [`Zone::set_hosts`].
    pub fn hosts_named(&self) -> impl Iterator<Item = &str> {
        self.tasks_by_host.keys().map(Arc::as_ref)
    }

    /// Whether a host without an address was added to [`Zone::hosts_named`] since the last call.
    pub fn take_has_new_hosts(&mut self) -> bool {
        std::mem::take(&mut self.has_new_hosts)
    }

    /// Adds an app's shared names, without its tasks.
    fn add_app(&mut self, app: &Arc<App>) -> NamedApp {
        let layout = Arc::new(Layout::of(app, self.options()));
        self.set_shared(&app.id, &layout);
        NamedApp {
            app: Arc::clone(app),
            layout,
            records: OrdMap::new(),
            withheld: OrdSet::new(),
            doubtful: OrdSet::new(),
        }
    }

    fn set_shared(&mut self, id: &AppId, layout: &Layout) {
        for owner in [Owner::App, Owner::Plain, Owner::Shortened].map(|kind| kind(id.clone())) {
            let own = layout.shared.iter().filter(|((other, _), _)| *other == owner);
            let entries = own.map(|((_, name), number)| (name.clone(), Entry::Shared(id.clone(), *number))).collect();
            if self.table.replace(owner, entries) {
                self.count_change();
            }
        }
    }

    fn change_task(&mut self, named: &mut NamedApp, id: &TaskId, old: Option<&Task>, new: Option<&Task>) {
        let from = old.and_then(Task::host_name);
        let to = new.and_then(Task::host_name);
        if from != to {
            self.move_task((named.app.id.clone(), id.clone()), from, to);
        }
        self.set_records(named, id, new);
    }

    fn move_task(&mut self, task: (AppId, TaskId), from: Option<&str>, to: Option<&str>) {
        if let Some(host) = from
            && let Some(tasks) = self.tasks_by_host.get_mut(host)
        {
            tasks.remove(&task);
            if tasks.is_empty() {
                self.tasks_by_host.remove(host);
            }
        }
        if let Some(host) = to {
            let tasks = self.tasks_by_host.entry(host.into()).or_default();
            self.has_new_hosts |= tasks.is_empty() && !self.hosts.contains_key(host);
            tasks.insert(Arc::new(task));
        }
    }

    fn set_records(&mut self, named: &mut NamedApp, id: &TaskId, task: Option<&Task>) {
        let task = task.filter(|_| !named.withheld.contains(id));
        let new = task.and_then(|task| named.layout.records(&named.app, task, &self.hosts, self.options()));
        let new =
            new.map(|records| Arc::new(if named.doubtful.contains(id) { records.without_shared() } else { records }));
        let old = match &new {
            Some(new) => named.records.insert(id.0.as_str().into(), Arc::clone(new)),
            None => named.records.remove(id.0.as_str()),
        };
        if old == new {
            return;
        }
        for ((owner, name), _) in old.iter().flat_map(|old| &old.own) {
            self.table.remove(owner, name);
        }
        for ((owner, name), records) in new.iter().flat_map(|new| &new.own) {
            self.table.insert(owner, name, Entry::Records(records.clone()));
        }
        self.count_change();
    }
}
