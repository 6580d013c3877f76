//! Chooses service ports for apps that name none, and refuses ports that another app has.

use super::Root;
use crate::{
    app::{AppDefinition, PathId, Protocol, Timestamp},
    capabilities::Capabilities,
    json::{Refusal, Report},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Gives every port 0 of changed apps a number: one that the app had, or else the lowest that is free.
pub(super) fn assign(
    before: &Root,
    after: &mut Root,
    fallbacks: &[&AppDefinition],
    version: Timestamp,
    capabilities: &Capabilities,
) -> Result<(), Refusal> {
    // All apps get their own ports back first. Otherwise a new app could take the port of one that comes later.
    let mut incomplete = Vec::new();
    for change in after.changed_apps(before) {
        let Some(mut app) = change.after.filter(|app| lacks_ports(app)) else { continue };
        let had = ports_to_keep(&app, change.before.as_deref(), capabilities);
        if !had.is_empty() {
            app = Arc::new(numbered(&app, had.into_iter()));
            after.put_app(Arc::clone(&app), version);
        }
        incomplete.extend(lacks_ports(&app).then_some(app));
    }
    let kept = owners_of(fallbacks);
    for app in incomplete {
        let free = after.free_service_ports(capabilities.local_port_min, capabilities.local_port_max);
        let app = numbered(&app, free.filter(|port| kept.get(port).is_none_or(|owner| **owner == app.id)));
        if lacks_ports(&app) {
            return Err(exhausted(&app, capabilities));
        }
        after.put_app(Arc::new(app), version);
    }
    Ok(())
}

/// Refuses the ports that an app newly names although another app has them. Conflicts in stored state are left alone, so
/// that those apps can still be changed.
pub(super) fn check(before: &Root, after: &Root, fallbacks: &[&AppDefinition], report: &Report) {
    let kept = owners_of(fallbacks);
    let mut wanted: BTreeMap<Socket, Vec<Arc<AppDefinition>>> = BTreeMap::new();
    for change in after.changed_apps(before) {
        let Some(app) = change.after else { continue };
        let had = change.before.as_deref().map(sockets).unwrap_or_default();
        let is_shared = |port: &u16| after.service_port_uses(*port) > 1 || kept.contains_key(port);
        for socket in sockets(&app).difference(&had).filter(|(port, _)| is_shared(port)) {
            wanted.entry(*socket).or_default().push(Arc::clone(&app));
        }
    }
    if wanted.is_empty() {
        return;
    }
    let mut owners: BTreeMap<Socket, &PathId> = BTreeMap::new();
    for app in fallbacks.iter().copied().chain(after.apps().map(|app| &**app)) {
        let is_owner = |socket: &Socket| wanted.get(socket).is_some_and(|new| new.iter().all(|new| new.id != app.id));
        owners.extend(sockets(app).into_iter().filter(is_owner).map(|socket| (socket, &app.id)));
    }
    let mut refused = BTreeSet::new();
    for (socket @ (port, _), apps) in &wanted {
        let owner = owners.get(socket).copied().unwrap_or(&apps[0].id);
        for app in apps.iter().filter(|app| app.id != *owner && refused.insert((*port, &app.id))) {
            let why = format!(
                "service port {port} of {} already belongs to {owner}; choose another port, or 0 for a free one",
                app.id
            );
            report.refuse(field(app), why);
        }
    }
}

fn owners_of<'a>(apps: &[&'a AppDefinition]) -> BTreeMap<u16, &'a PathId> {
    apps.iter().copied().flat_map(|app| app.service_ports().into_iter().map(move |port| (port, &app.id))).collect()
}

/// A service port with either TCP or UDP.
type Socket = (u16, Protocol);

fn sockets(app: &AppDefinition) -> BTreeSet<Socket> {
    let protocols: Vec<Protocol> = match app.uses_host_network() {
        true => app.port_definitions.iter().map(|definition| definition.protocol).collect(),
        false => app.port_mappings().iter().map(|mapping| mapping.protocol).collect(),
    };
    let split = |(port, protocol): Socket| match protocol {
        Protocol::UdpTcp => [(port, Protocol::Tcp), (port, Protocol::Udp)],
        protocol => [(port, protocol); 2],
    };
    app.service_ports().into_iter().zip(protocols).flat_map(split).collect()
}

fn lacks_ports(app: &AppDefinition) -> bool {
    app.service_ports().contains(&0)
}

/// The app with these numbers in place of its ports 0, as far as they last.
fn numbered(app: &AppDefinition, numbers: impl Iterator<Item = u16>) -> AppDefinition {
    let mut numbered = app.clone();
    for (port, number) in service_ports_mut(&mut numbered).into_iter().filter(|port| **port == 0).zip(numbers) {
        *port = number;
    }
    numbered
}

/// For each port 0, a number that the app had from the server, or 0. A port with the same name gets the same number, so
/// that its clients still reach it. The app keeps the numbers also if another app names them now.
fn ports_to_keep(app: &AppDefinition, before: Option<&AppDefinition>, capabilities: &Capabilities) -> Vec<u16> {
    let Some(before) = before else { return Vec::new() };
    let range = capabilities.local_port_min..=capabilities.local_port_max;
    let named: BTreeSet<u16> = app.service_ports().into_iter().collect();
    let mut had: Vec<_> = before.service_ports().into_iter().zip(before.port_names()).collect();
    had.retain(|(port, _)| range.contains(port) && !named.contains(port));
    let open = app.service_ports().into_iter().zip(app.port_names()).filter(|(port, _)| *port == 0);
    let mut take =
        |name: Option<&str>| Some(had.remove(had.iter().position(|(_, own)| name.is_some() && *own == name)?).0);
    let by_name: Vec<Option<u16>> = open.map(|(_, name)| take(name)).collect();
    let mut rest = had.into_iter().map(|(port, _)| port);
    by_name.into_iter().map(|port| port.or_else(|| rest.next()).unwrap_or(0)).collect()
}

fn service_ports_mut(app: &mut AppDefinition) -> Vec<&mut u16> {
    if app.uses_host_network() {
        return app.port_definitions.iter_mut().map(|definition| &mut definition.port).collect();
    }
    let mappings = app.container.iter_mut().flat_map(|container| &mut container.port_mappings);
    mappings.map(|mapping| &mut mapping.service_port).collect()
}

fn exhausted(app: &AppDefinition, capabilities: &Capabilities) -> Refusal {
    let min = capabilities.local_port_min;
    let max = capabilities.local_port_max;
    let why = format!(
        "no service port from {min} to {max} is free; set one, or widen the range with --local-port-min and \
         --local-port-max"
    );
    Refusal::invalid(field(app), why)
}

fn field(app: &AppDefinition) -> &'static str {
    if app.uses_host_network() { "/portDefinitions" } else { "/container/portMappings" }
}
