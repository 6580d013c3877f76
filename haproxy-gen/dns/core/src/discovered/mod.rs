//! Keeps the names of other frameworks' tasks up to date. Each task is named like an app with one instance.

use super::{
    DnsOptions, Name, Record, Zone,
    table::Owner,
    tasks::{Hosts, Layout},
};
use dns_names::sanitize;
use haproxy_gen_core::source::{App, AppId, AppPort, HealthState, Network, Protocol, Task, TaskId, TaskState};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

/// A running task with a `Discovery`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiscoveredTask {
    /// The label of its framework.
    pub framework: String,
    /// The name that it shares with others of its kind.
    pub name: String,
    pub id: String,
    pub agent: String,
    /// The host name or address of its agent.
    pub host: String,
    /// Empty: it has the agent's.
    pub addresses: Vec<IpAddr>,
    pub ports: Vec<DiscoveredPort>,
    pub is_unhealthy: bool,
    pub is_unreachable: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiscoveredPort {
    pub number: u16,
    /// Empty: it has none.
    pub name: String,
    pub is_udp: bool,
}

/// The records of a task, and what they follow from besides the task.
#[derive(Debug)]
pub(crate) struct NamedTask {
    owner: Owner,
    agent_address: Option<IpAddr>,
    /// Whether it only has its own names, because it is unreachable and another task of its name is not.
    is_doubtful: bool,
    records: Vec<(Name, Record)>,
}

pub(crate) type NamedTasks = BTreeMap<Arc<DiscoveredTask>, Arc<NamedTask>>;

impl Zone {
    /// Takes the tasks as they are now. Call it again after [`Zone::set_hosts`]. Only changed tasks get new records.
    pub fn set_discovered(&mut self, list: &[Arc<DiscoveredTask>]) {
        let mut serving = BTreeSet::new();
        let mut certain = BTreeSet::new();
        for task in list.iter().filter(|task| !task.is_unhealthy || !self.options().healthy_only) {
            serving.insert(task);
            if !task.is_unreachable {
                certain.insert((&task.framework, &task.name));
            }
        }
        let mut tasks = NamedTasks::new();
        for task in serving {
            let is_doubtful = task.is_unreachable && certain.contains(&(&task.framework, &task.name));
            tasks.insert(Arc::clone(task), self.named_task(task, is_doubtful));
        }
        self.replace_discovered(&Arc::new(tasks));
    }

    /// The tasks of [`Zone::set_discovered`] that serve, sorted by framework, each with its records.
    pub fn discovered(&self) -> impl Iterator<Item = (&DiscoveredTask, &[(Name, Record)])> {
        self.discovered.iter().map(|(task, named)| (task.as_ref(), named.records.as_slice()))
    }

    fn named_task(&self, task: &DiscoveredTask, is_doubtful: bool) -> Arc<NamedTask> {
        let old = self.discovered.get(task);
        // An agent that is away no longer tells its address, and this machine may not know its name.
        let agent_address = self.hosts.get(&task.host).copied().or_else(|| old?.agent_address);
        if let Some(old) = old.filter(|old| old.agent_address == agent_address && old.is_doubtful == is_doubtful) {
            return Arc::clone(old);
        }
        let host = agent_address.map_or_else(|| task.host.clone(), |address| address.to_string());
        let records = records(task, host, is_doubtful, self.options()).unwrap_or_default();
        let owner = Owner::Discovered(format!("{}.{}", task.name, task.framework).into());
        Arc::new(NamedTask { owner, agent_address, is_doubtful, records })
    }

    fn replace_discovered(&mut self, tasks: &Arc<NamedTasks>) {
        let before = std::mem::replace(&mut self.discovered, Arc::clone(tasks));
        let mut has_changed = false;
        // Removals come last, so that a record that stays does not count as a change.
        for (changed, others, change) in [(tasks, &before, 1), (&before, tasks, -1)] {
            for (task, named) in changed.iter() {
                if others.get(task).is_some_and(|other| Arc::ptr_eq(other, named)) {
                    continue;
                }
                for (name, record) in &named.records {
                    has_changed |= self.table.count(&named.owner, name, record, change);
                }
            }
        }
        if has_changed {
            self.note_services(&before, tasks);
            self.count_change();
        }
    }

    /// Lists the names with each owner's ports, for [`Zone::ports_of`].
    fn note_services(&mut self, before: &NamedTasks, tasks: &NamedTasks) {
        for named in before.values() {
            self.table.names.remove(&named.owner);
        }
        for named in tasks.values() {
            let services = named.records.iter().filter(|(_, record)| record.ip().is_none());
            let names = self.table.names.entry(named.owner.clone()).or_default();
            Arc::make_mut(names).extend(services.map(|(name, _)| name.clone()));
        }
    }
}

/// None: the task can have no name.
fn records(
    task: &DiscoveredTask,
    host: String,
    is_doubtful: bool,
    options: &DnsOptions,
) -> Option<Vec<(Name, Record)>> {
    let options = options.of_framework(&task.framework)?;
    let app = as_app(task)?;
    let layout = Layout::of(&app, &options);
    let records = layout.records(&app, &as_instance(task, host), &Hosts::default(), &options)?;
    Some(layout.list(&if is_doubtful { records.without_shared() } else { records }))
}

fn as_app(task: &DiscoveredTask) -> Option<App> {
    let port = |port: &DiscoveredPort| AppPort {
        service: None,
        host: None,
        container: None,
        name: Some(sanitize(&port.name)).filter(|name| !name.is_empty()),
        protocol: if port.is_udp { Protocol::Udp } else { Protocol::Tcp },
    };
    Some(App {
        id: AppId::new(&sanitize(&task.name)).ok()?,
        instances: 1,
        labels: BTreeMap::new(),
        network: if task.addresses.is_empty() { Network::Host } else { Network::Container },
        ports: task.ports.iter().map(port).collect(),
        checks: Vec::new(),
        tasks: Default::default(),
        unready: None,
        unreachable: Default::default(),
        releases: Default::default(),
    })
}

fn as_instance(task: &DiscoveredTask, host: String) -> Task {
    Task {
        id: TaskId(task.id.clone()),
        host,
        agent: Some(task.agent.clone()),
        ports: task.ports.iter().map(|port| port.number).collect(),
        addresses: task.addresses.clone(),
        state: TaskState::Running,
        started: None,
        version: None,
        verdict: HealthState::Unknown,
    }
}

#[cfg(test)]
mod tests;
