//! All records, kept up to date app by app.

use super::{
    DnsOptions, Kind, Master, Name, Record, Scheduler,
    agents::NamedAgent,
    apps::NamedApp,
    discovered::NamedTasks,
    machines::{self, Records},
    table::{self, Entry, Owner, Owners, Table},
    tasks::{Hosts, Layout, withheld},
};
use haproxy_gen_core::source::{App, AppId, Task, TaskId};
use imbl::{OrdMap, OrdSet};
use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Records(Vec<Record>),
    /// The name is there, but has nothing of that kind: now, or never, or there are only names below it.
    NoData,
    NoSuchName,
    /// The name is not in our domain: it is to be asked of others.
    NotOurs,
}

type TaskSet = OrdSet<Arc<(AppId, TaskId)>>;

/// All records. A change costs what changed, a question the depth of a tree, and a copy nothing.
#[derive(Debug, Clone)]
pub struct Zone {
    options: Arc<DnsOptions>,
    pub(crate) hosts: Hosts,
    pub(crate) table: Table,
    /// Sorted.
    pub(crate) agents: Arc<[Arc<NamedAgent>]>,
    pub(crate) apps: OrdMap<AppId, NamedApp>,
    /// The tasks on each host that is known by a name.
    pub(crate) tasks_by_host: OrdMap<Arc<str>, TaskSet>,
    pub(crate) has_new_hosts: bool,
    pub(crate) discovered: Arc<NamedTasks>,
    serial: u32,
}

impl Zone {
    #[must_use]
    pub fn new(options: DnsOptions) -> Self {
        let options = Arc::new(options);
        Self {
            options,
            hosts: Hosts::default(),
            table: Table::default(),
            agents: Arc::default(),
            apps: OrdMap::new(),
            tasks_by_host: OrdMap::new(),
            has_new_hosts: false,
            discovered: Arc::default(),
            serial: 1,
        }
    }

    /// The zone's serial number: another one whenever something is different.
    #[must_use]
    pub fn serial(&self) -> u32 {
        self.serial
    }

    #[must_use]
    pub fn options(&self) -> &DnsOptions {
        &self.options
    }

    pub fn set_masters(&mut self, list: &[Master]) {
        // Only a domain that is itself too long could fail; it was checked.
        if let Ok(records) = machines::masters(list, &self.options) {
            self.replace(Owner::Masters, records);
        }
    }

    pub fn set_schedulers(&mut self, list: &[Scheduler]) {
        for (owner, is_of_user) in [(Owner::Schedulers, false), (Owner::UserSchedulers, true)] {
            let schedulers = list.iter().filter(|scheduler| scheduler.is_of_user == is_of_user);
            self.replace(owner, machines::schedulers(schedulers, &self.options));
        }
    }

    pub fn set_server(&mut self, addresses: &[IpAddr]) {
        self.replace(Owner::Server, machines::server(addresses, &self.options));
    }

    #[must_use]
    pub fn lookup(&self, name: &Name, kind: Kind) -> Answer {
        let domain = self.options.domain();
        if !name.is_within(domain) {
            return Answer::NotOurs;
        }
        let Some(owners) = self.table.entries.get(name) else {
            let below = name.below();
            let first = self.table.entries.range::<_, Name>(&below..).next();
            let is_between = name == domain || first.is_some_and(|(other, _)| below.begins(other));
            return if is_between { Answer::NoData } else { Answer::NoSuchName };
        };
        let found: BTreeSet<&Record> = self.records(owners).filter(|record| record.is(kind)).collect();
        if found.is_empty() {
            return Answer::NoData;
        }
        Answer::Records(found.into_iter().cloned().collect())
    }

    /// The addresses of the hosts that these records name, to be sent along.
    #[must_use]
    pub fn additional(&self, records: &[Record]) -> Vec<(Name, Record)> {
        let targets: BTreeSet<&Name> = records
            .iter()
            .filter_map(|record| match record {
                Record::Srv { target, .. } => Some(target),
                Record::A(_) | Record::Aaaa(_) => None,
            })
            .collect();
        let with_name = |name: &Name| match self.lookup(name, Kind::Any) {
            Answer::Records(records) => records.into_iter().map(|record| (name.clone(), record)).collect(),
            _ => Vec::new(),
        };
        targets.into_iter().flat_map(with_name).collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Name, BTreeSet<&Record>)> {
        self.table.entries.iter().map(|(name, owners)| (name, self.records(owners).collect()))
    }

    /// The records that are there because of one task.
    #[must_use]
    pub fn of_task(&self, app: &App, task: &Task) -> Vec<(Name, Record)> {
        let layout = Layout::of(app, &self.options);
        let is_given_out = !withheld(app, &self.options).contains(&task.id);
        let records =
            layout.records(app, task, &self.hosts, &self.options).filter(|_| is_given_out).unwrap_or_default();
        layout.list(&records)
    }

    /// The ports at which a name is reached: those of records that name it, or else of its owner's records that name the same
    /// addresses.
    #[must_use]
    pub fn ports_of(&self, name: &Name) -> BTreeSet<(IpAddr, u16)> {
        let addresses = |name: &Name| match self.lookup(name, Kind::Any) {
            Answer::Records(records) => records.iter().filter_map(Record::ip).collect(),
            _ => BTreeSet::new(),
        };
        let own = addresses(name);
        let owners = self.table.entries.get(name).into_iter().flat_map(|owners| owners.iter().map(|(owner, _)| owner));
        let names = owners.filter_map(|owner| self.table.names.get(owner)).flat_map(|names| names.iter());
        let services: BTreeSet<(Name, u16)> = names
            .flat_map(|name| self.table.entries.get(name).into_iter().flat_map(|owners| self.records(owners)))
            .filter_map(|record| match record {
                Record::Srv { port, target } => Some((target.clone(), *port)),
                Record::A(_) | Record::Aaaa(_) => None,
            })
            .collect();
        let is_named = services.iter().any(|(target, _)| target == name);
        let places = services.iter().filter(|(target, _)| !is_named || target == name);
        let places = places.flat_map(|(target, port)| addresses(target).into_iter().map(|address| (address, *port)));
        places.filter(|(address, _)| own.contains(address)).collect()
    }

    fn replace(&mut self, owner: Owner, records: Records) {
        let entries = records.into_iter().map(|(name, records)| (name, Entry::Records(records))).collect();
        if self.table.replace(owner, entries) {
            self.count_change();
        }
    }

    pub(crate) const fn count_change(&mut self) {
        self.serial = self.serial.wrapping_add(1);
    }

    /// The records of a name that count.
    fn records<'a>(&'a self, owners: &'a Owners) -> impl Iterator<Item = &'a Record> {
        let mut found = Vec::new();
        for entry in table::counting(owners) {
            match entry {
                Entry::Records(records) => found.extend(records),
                Entry::Counted(records) => found.extend(records.keys()),
                Entry::Shared(app, number) => {
                    let tasks = self.apps.get(app).into_iter().flat_map(|app| app.records.values());
                    found.extend(tasks.flat_map(|task| task.of_shared(*number)));
                }
            }
        }
        found.into_iter()
    }
}
