//! The servers of a service.

use super::{
    Options, Report, Server, ServerState,
    deployment::Candidate,
    health::CheckPort,
    releases::{Fit, fit},
};
use crate::{
    labels::{Effect, shown},
    source::{App, Digest, Task, TaskState},
};
use std::{collections::BTreeMap, collections::BTreeSet, net::IpAddr};

pub(super) struct ServerSettings<'a> {
    pub(super) index: u32,
    pub(super) asked: CheckPort,
    pub(super) weight: u16,
    pub(super) sticky: bool,
    pub(super) options: &'a Options,
}

pub(super) struct Servers {
    pub(super) by_name: BTreeMap<String, Server>,
    /// Whether the service's health check is that of all of them. Otherwise only the source's verdicts count.
    pub(super) share_check: bool,
}

pub(super) fn servers_of(candidate: &Candidate, common: &ServerSettings<'_>, reports: &mut Vec<Report>) -> Servers {
    let mut servers = BTreeMap::<String, Server>::new();
    let mut share_check = true;
    let apps = candidate.former.iter().chain([&candidate.current]).map(|member| &*member.app);
    let apps: Vec<_> = apps.map(|app| (app, fitting(&candidate.current.app, app, common))).collect();
    // Without `healthy_only`, HAProxy's own check sorts the unhealthy ones out, if it can.
    let is_checked = !common.options.healthy_only
        && apps
            .iter()
            .all(|(app, tasks)| tasks.iter().all(|(task, fit)| !fit.has_other_check || !app.is_healthy(task)));
    for (app, tasks) in apps {
        for (task, fit) in served(app, tasks, is_checked) {
            share_check &= !fit.has_other_check;
            let place = match place_of(app, task, fit, common.options) {
                Ok(Some(place)) => place,
                Ok(None) => continue,
                Err(why) => {
                    reports.push(unreachable(app, task, common.index, why.to_string()));
                    continue;
                }
            };
            let mut server = server_at(task, place, common);
            if candidate.retired.contains(&task.id) {
                server.state = ServerState::Maintenance;
            }
            // Two tasks at one place: the one that is being killed is the former holder.
            let held = servers.get(&server.name).is_some_and(|other| other.state < server.state);
            if !held {
                servers.insert(server.name.clone(), server);
            }
        }
    }
    number(&mut servers);
    Servers { by_name: servers, share_check }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot resolve its host \"{}\"", shown(.0))]
struct UnresolvedHost(String);

struct Endpoint {
    address: IpAddr,
    port: u16,
    check_port: Option<u16>,
}

/// The tasks that get traffic. Those that are not ready only do if no other one runs.
fn served<'a>(app: &App, mut tasks: Vec<(&'a Task, Fit)>, is_checked: bool) -> Vec<(&'a Task, Fit)> {
    tasks.retain(|(task, fit)| app.is_healthy(task) || (is_checked && !fit.has_other_check));
    let is_ready = |task: &Task| app.unready.as_ref().is_none_or(|unready| !unready.contains(&task.id));
    if tasks.iter().any(|(task, _)| task.state == TaskState::Running && is_ready(task)) {
        tasks.retain(|(task, _)| is_ready(task));
    }
    tasks
}

/// The tasks of an app whose releases have the port and protocol of the service, which follows the app `current`.
fn fitting<'a>(current: &App, app: &'a App, common: &ServerSettings<'_>) -> Vec<(&'a Task, Fit)> {
    let own = Fit { index: common.index as usize, asked: common.asked, has_other_check: false };
    let mut by_version = BTreeMap::new();
    let mut fit_of = |task: &'a Task| {
        if app.id == current.id && app.release_of(task).is_none() {
            return Some(own);
        }
        *by_version.entry(&task.version).or_insert_with(|| {
            let port = (app.definition_of(task), app.index_in(task, own.index)?);
            fit(current, common.index, port, common.options)
        })
    };
    app.tasks.values().filter_map(|task| Some((&**task, fit_of(task)?))).collect()
}

fn server_at(task: &Task, place: Endpoint, common: &ServerSettings<'_>) -> Server {
    let state = match task.state {
        TaskState::Running => ServerState::Ready,
        // While it drains a server still gets the clients whose cookie names it, for as long as they come.
        TaskState::Killing if common.sticky => ServerState::Maintenance,
        TaskState::Killing => ServerState::Drain,
    };
    Server {
        name: name_of(task, place.address, place.port),
        task: task.id.clone(),
        id: 0,
        address: place.address,
        port: place.port,
        check_port: place.check_port,
        weight: common.weight,
        state,
    }
}

/// `<host>_<address>_<port>`, as marathon-lb names servers; the host only where it is a name.
fn name_of(task: &Task, address: IpAddr, port: u16) -> String {
    let named = task.host.parse::<IpAddr>().is_err() && !task.host.is_empty();
    let text = if named { format!("{}_{address}_{port}", task.host) } else { format!("{address}_{port}") };
    text.chars().map(|letter| if letter.is_ascii_alphanumeric() || letter == '-' { letter } else { '_' }).collect()
}

/// Where a port of a task is; nothing if the task has no such port.
fn place_of(app: &App, task: &Task, fit: Fit, options: &Options) -> Result<Option<Endpoint>, UnresolvedHost> {
    let own = app.own_addresses(task).first().copied();
    let address = match own {
        Some(address) => address,
        None => match task.host.parse() {
            Ok(address) => address,
            Err(_) => *options.hosts.get(&task.host).ok_or_else(|| UnresolvedHost(task.host.clone()))?,
        },
    };
    let port_at = |index| app.port_of(task, index, own.is_some());
    let Some(port) = port_at(fit.index) else {
        return Ok(None);
    };
    let check_port = match fit.asked {
        CheckPort::Same => None,
        CheckPort::Index(index) => port_at(index as usize),
        CheckPort::Fixed(port) => Some(port),
    };
    Ok(Some(Endpoint { address, port, check_port: check_port.filter(|check| *check != port) }))
}

fn unreachable(app: &App, task: &Task, index: u32, why: String) -> Report {
    Report {
        app: app.id.clone(),
        port: Some(index),
        label: format!("task {}", shown(&task.id.0)),
        why,
        remedy: "make the host's name resolve on the load balancer's machine".into(),
        effect: Effect::TaskLeftOut,
    }
}

/// Numbers that follow from the names, so that neither a reload nor a server's return moves clients to others.
fn number(servers: &mut BTreeMap<String, Server>) {
    let mut taken = BTreeSet::new();
    for (name, server) in servers {
        // HAProxy keeps the number in an int and takes none below 1.
        let mut id = u32::try_from(Digest::of(name).number() % 0x7fff_ffff).unwrap_or(0) + 1;
        while !taken.insert(id) {
            id = id % 0x7fff_ffff + 1;
        }
        server.id = id;
    }
}
