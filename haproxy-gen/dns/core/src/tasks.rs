//! Computes the records of apps and their tasks.

use super::{DnsOptions, Name, NameError, Record, Unnamed, table::Owner};
use haproxy_gen_core::source::{App, Task, TaskId, TaskState};
use imbl::OrdSet;
use sha2::{Digest as _, Sha256};
use std::{collections::BTreeMap, iter::repeat, net::IpAddr, sync::Arc};

pub(crate) type Hosts = Arc<BTreeMap<String, IpAddr>>;

const LABEL_MAX: usize = 63;

/// The name of an app below that of its framework: groups come reversed, as in `web.shop`.
fn stem(app: &App) -> String {
    app.id.segments().rev().collect::<Vec<_>>().join(".")
}

/// The same in one label, as in `web-shop`, for an app in a group.
fn plain_stem(app: &App) -> Option<String> {
    let stem = stem(app);
    stem.contains('.').then(|| stem.replace('.', "-"))
}

/// The names that the tasks of an app share. They follow from its id and ports, and exist even without tasks. Only names
/// that are too long are left out.
#[derive(Debug, Default)]
pub(crate) struct Layout {
    /// The shared names, each with a number.
    pub(crate) shared: BTreeMap<(Owner, Name), usize>,
    pub(crate) unnamed: Option<Unnamed>,
    branches: Vec<SharedNames>,
}

/// The shared names of one stem and side.
#[derive(Debug)]
struct SharedNames {
    stem: String,
    side: AddressOwner,
    owner: Owner,
    /// The number of the name with all addresses.
    addresses: Option<usize>,
    /// The index of a port with the number of one of its names.
    services: Vec<(usize, usize)>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct TaskRecords {
    /// The task's own names.
    pub(crate) own: Vec<((Owner, Name), Vec<Record>)>,
    /// Its part of the shared names, sorted by their numbers.
    shared: Vec<(usize, Record)>,
}

impl TaskRecords {
    pub(crate) fn without_shared(self) -> Self {
        Self { shared: Vec::new(), ..self }
    }

    pub(crate) fn of_shared(&self, number: usize) -> impl Iterator<Item = &Record> {
        let first = self.shared.partition_point(|(other, _)| *other < number);
        self.shared[first..].iter().take_while(move |(other, _)| *other == number).map(|(_, record)| record)
    }
}

impl Layout {
    pub(crate) fn of(app: &App, options: &DnsOptions) -> Self {
        let mut layout = Self::default();
        let named = layout.add_stem(app, &stem(app), &Owner::App(app.id.clone()), options);
        layout.unnamed = named.err().map(|why| Unnamed { app: Some(app.id.clone()), why: why.to_string() });
        if let Some(stem) = plain_stem(app) {
            // Without this name, the app is still found by the other one.
            let _ = layout.add_stem(app, &stem, &Owner::Plain(app.id.clone()), options);
        }
        layout
    }

    fn add_stem(&mut self, app: &App, stem: &str, owner: &Owner, options: &DnsOptions) -> Result<(), NameError> {
        options.task(&fit(stem).0)?;
        for side in [AddressOwner::Task, AddressOwner::Agent] {
            let mut number = |text: &str| {
                let next = self.shared.len();
                Some(*self.shared.entry(side.name(app, owner, text, options)?).or_insert(next))
            };
            let addresses = number(stem);
            let services =
                services(app, stem, side).filter_map(|(index, text)| Some((index, number(&text)?))).collect();
            self.branches.push(SharedNames { stem: stem.to_owned(), side, owner: owner.clone(), addresses, services });
        }
        Ok(())
    }

    /// The records of one task with their names, sorted.
    pub(crate) fn list(&self, records: &TaskRecords) -> Vec<(Name, Record)> {
        let shared = self.shared.iter().flat_map(|((_, name), number)| repeat(name).zip(records.of_shared(*number)));
        let own = records.own.iter().flat_map(|((_, name), records)| repeat(name).zip(records));
        let mut all: Vec<_> = shared.chain(own).map(|(name, record)| (name.clone(), record.clone())).collect();
        all.sort();
        all
    }

    /// The records of one task, or none if it is not to be found now.
    pub(crate) fn records(&self, app: &App, task: &Task, hosts: &Hosts, options: &DnsOptions) -> Option<TaskRecords> {
        if !serves(app, task, options) {
            return None;
        }
        let agent: Option<IpAddr> = task.host.parse().ok().or_else(|| hosts.get(&task.host).copied());
        let end = format!("-{}{}", short(&task.id.0), agent_part(task));
        let mut records = TaskRecords::default();
        for branch in &self.branches {
            let is_inside = branch.side == AddressOwner::Task && !app.own_addresses(task).is_empty();
            let addresses = if is_inside { task.addresses.as_slice() } else { agent.as_slice() };
            let addresses: Vec<Record> = addresses.iter().copied().map(Record::address).collect();
            if let Some(number) = branch.addresses {
                records.shared.extend(addresses.iter().map(|record| (number, record.clone())));
            }
            let Some((owner, name)) = branch.side.name(app, &branch.owner, &instance(&branch.stem, &end), options)
            else {
                continue;
            };
            for &(index, number) in branch.services.iter().filter(|_| !addresses.is_empty()) {
                let port = app.index_in(task, index).and_then(|index| app.port_of(task, index, is_inside));
                records.shared.extend(port.map(|port| (number, Record::Srv { port, target: name.clone() })));
            }
            records.own.push(((owner, name), addresses));
        }
        records.shared.sort_by_key(|(number, _)| *number);
        Some(records)
    }
}

/// Clients cache names, so a task that is about to end must not be given out any more.
fn serves(app: &App, task: &Task, options: &DnsOptions) -> bool {
    (!options.healthy_only || app.is_healthy(task)) && task.state == TaskState::Running
}

/// The tasks that are left out because they are not ready. As at a load balancer, they count if no other task does.
pub(crate) fn withheld(app: &App, options: &DnsOptions) -> OrdSet<TaskId> {
    let Some(unready) = &app.unready else { return OrdSet::new() };
    let has_ready = app.tasks.values().any(|task| serves(app, task, options) && !unready.contains(&task.id));
    if has_ready && options.healthy_only { unready.clone() } else { OrdSet::new() }
}

/// The unreachable tasks, if another task serves. A client cannot tell whether they still answer, unlike a load balancer.
pub(crate) fn doubtful(app: &App, withheld: &OrdSet<TaskId>, options: &DnsOptions) -> OrdSet<TaskId> {
    let is_certain =
        |task: &Task| serves(app, task, options) && !app.unreachable.contains(&task.id) && !withheld.contains(&task.id);
    let has_others = !app.unreachable.is_empty() && app.tasks.values().any(|task| is_certain(task));
    if has_others { app.unreachable.clone() } else { OrdSet::new() }
}

/// Whose addresses a name has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AddressOwner {
    Task,
    /// Those of the agents under tasks, whatever addresses these have of their own.
    Agent,
}

impl AddressOwner {
    /// The full name for a text with its owner, which differs from `owner` if a label had to be shortened. None if the name
    /// is too long as a whole.
    fn name(self, app: &App, owner: &Owner, text: &str, options: &DnsOptions) -> Option<(Owner, Name)> {
        let (fitting, is_whole) = fit(text);
        let name = match self {
            Self::Task => options.task(&fitting),
            Self::Agent => options.task_agent(&fitting),
        };
        Some((if is_whole { owner.clone() } else { Owner::Shortened(app.id.clone()) }, name.ok()?))
    }
}

/// The names of an app's ports, each with the port's index: `_web._tcp`, and `_http._web._tcp` if the port has a name. Below
/// agents each port has the names of both protocols, as Mesos-DNS has it.
fn services(app: &App, stem: &str, side: AddressOwner) -> impl Iterator<Item = (usize, String)> {
    app.ports.iter().enumerate().flat_map(move |(index, port)| {
        [("tcp", port.protocol.has_tcp()), ("udp", port.protocol.has_udp())].into_iter().flat_map(move |(word, has)| {
            let service = format!("_{stem}._{word}");
            let named = port.name.as_ref().filter(|_| has).map(|name| (index, format!("_{name}.{service}")));
            [(has || side == AddressOwner::Agent).then_some((index, service)), named].into_iter().flatten()
        })
    })
}

/// The name of one task. Its end tells it from others, so that the rest gives way if there is not enough room.
fn instance(stem: &str, end: &str) -> String {
    let label = stem.rsplit('.').next().unwrap_or(stem);
    let too_much = (label.len() + end.len()).saturating_sub(LABEL_MAX);
    format!("{}{end}", &stem[..stem.len() - too_much])
}

/// A few letters that follow from a task's id. Eight of 32 keep any two tasks of one app apart.
fn short(id: &str) -> String {
    const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
    let digest = Sha256::digest(id.as_bytes());
    digest.iter().take(8).map(|byte| char::from(LETTERS[usize::from(*byte & 31)])).collect()
}

/// The last part of the agent's id, as in `-s12`.
fn agent_part(task: &Task) -> String {
    let last = task.agent.as_deref().and_then(|id| id.rsplit('-').next()).unwrap_or_default();
    let plain: String = last.chars().filter(char::is_ascii_alphanumeric).take(12).collect();
    if plain.is_empty() { String::new() } else { format!("-{}", plain.to_ascii_lowercase()) }
}

/// The text with each label cut to what fits, as Mesos-DNS does it, and whether nothing was cut.
fn fit(text: &str) -> (String, bool) {
    if text.len() < LABEL_MAX {
        return (text.to_owned(), true);
    }
    let cut = |label: &str| label.get(..LABEL_MAX).map_or(label, |short| short.trim_end_matches('-')).to_owned();
    let fitting = text.split('.').map(cut).collect::<Vec<_>>().join(".");
    let is_whole = fitting == text;
    (fitting, is_whole)
}
