//! Service ports for apps that leave the choice to the server.

use super::Root;
use crate::{
    app::{AppDefinition, Timestamp},
    json::Refusal,
    support::Support,
};
use std::{collections::BTreeSet, sync::Arc};

/// Gives every port 0 of changed apps a number: one that the app had, or else the lowest that is free.
pub(super) fn assign(before: &Root, after: &mut Root, version: Timestamp, support: &Support) -> Result<(), Refusal> {
    // All apps get their own ports back first. Otherwise a new app could take the port of one that comes later.
    let mut incomplete = Vec::new();
    for change in after.changed_apps(before) {
        let Some(mut app) = change.after.filter(|app| lacks_ports(app)) else { continue };
        let had = ports_to_keep(&app, change.before.as_deref(), after, support);
        if !had.is_empty() {
            app = Arc::new(numbered(&app, had.into_iter()));
            after.put_app(Arc::clone(&app), version);
        }
        incomplete.extend(lacks_ports(&app).then_some(app));
    }
    for app in incomplete {
        let app = numbered(&app, after.free_service_ports(support.local_port_min, support.local_port_max));
        if lacks_ports(&app) {
            return Err(exhausted(&app, support));
        }
        after.put_app(Arc::new(app), version);
    }
    Ok(())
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

/// The numbers that the app had from the server, unless they are used again already.
fn ports_to_keep(app: &AppDefinition, before: Option<&AppDefinition>, root: &Root, support: &Support) -> Vec<u16> {
    let range = support.local_port_min..=support.local_port_max;
    let named: BTreeSet<u16> = app.service_ports().into_iter().collect();
    let had = before.map(AppDefinition::service_ports).unwrap_or_default().into_iter();
    had.filter(|port| range.contains(port) && !named.contains(port) && root.service_port_uses(*port) == 0).collect()
}

fn service_ports_mut(app: &mut AppDefinition) -> Vec<&mut u16> {
    if app.uses_host_network() {
        return app.port_definitions.iter_mut().map(|definition| &mut definition.port).collect();
    }
    let mappings = app.container.iter_mut().flat_map(|container| &mut container.port_mappings);
    mappings.map(|mapping| &mut mapping.service_port).collect()
}

fn exhausted(app: &AppDefinition, support: &Support) -> Refusal {
    let (min, max) = (support.local_port_min, support.local_port_max);
    let field = if app.uses_host_network() { "/portDefinitions" } else { "/container/portMappings" };
    let why = format!(
        "no service port from {min} to {max} is free; set one, or widen the range with --local-port-min and \
         --local-port-max"
    );
    Refusal::invalid(field, why)
}
