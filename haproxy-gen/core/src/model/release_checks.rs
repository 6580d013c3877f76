//! Finds unfinished releases that fail HAProxy's own health check. That check asks from another machine and by the app's
//! host name, so it can fail for instances that count as healthy.

use super::{Check, Model, Objection, Objections, Options, Server, ServerState, Service, health::check_of};
use crate::{
    labels::parse,
    source::{App, Apps},
};
use std::{collections::BTreeSet, net::SocketAddr};

/// A request that HAProxy will send to a server once its release is stable. Until then, haproxy-gen sends it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PendingCheck {
    pub address: SocketAddr,
    pub path: String,
    /// None: it asks by the address.
    pub host: Option<String>,
    pub tls: bool,
}

impl PendingCheck {
    /// None: the check is no HTTP request.
    fn new(check: &Check, server: &Server) -> Option<Self> {
        Some(Self {
            address: SocketAddr::new(server.address, server.check_port.unwrap_or(server.port)),
            path: check.path.as_ref()?.to_string(),
            host: check.host.as_ref().map(ToString::to_string),
            tls: check.tls,
        })
    }
}

/// HAProxy has one check for all servers of a port, so it cannot try a release's new path or host name.
#[must_use]
pub fn pending_checks(apps: &Apps, served: &Model, options: &Options) -> BTreeSet<PendingCheck> {
    let mut checks = BTreeSet::new();
    for service in served.services.values() {
        let Some(app) = apps.get(&service.app) else { continue };
        let Some(check) = next_check(app, service, options) else { continue };
        let is_due = |server: &&Server| {
            app.tasks.get(&server.task).is_some_and(|task| app.is_of_current_release(task) && app.is_healthy(task))
        };
        checks.extend(service.servers.values().filter(is_due).filter_map(|server| PendingCheck::new(&check, server)));
    }
    checks
}

/// Objects to each version whose servers all fail their check, while an earlier one works. `refused` are the pending
/// checks that failed, and `is_down` has the results of HAProxy's.
#[must_use]
pub fn failed_checks(
    apps: &Apps,
    served: &Model,
    options: &Options,
    refused: &BTreeSet<PendingCheck>,
    is_down: &dyn Fn(&Service, &Server) -> bool,
) -> Objections {
    let objection = |service: &Service| {
        let app = apps.get(&service.app)?;
        let version = app.version()?;
        let next = next_check(app, service, options);
        let is_refused = |server: &Server| {
            next.as_ref()
                .and_then(|check| PendingCheck::new(check, server))
                .is_some_and(|pending| refused.contains(&pending))
        };
        let is_new = |server: &&Server| app.tasks.get(&server.task).is_some_and(|task| app.is_of_current_release(task));
        let (new, old): (Vec<_>, Vec<_>) = service.servers.values().partition(is_new);
        let fails = !new.is_empty()
            && new.iter().all(|server| is_down(service, server) || is_refused(server))
            && old.iter().any(|server| server.state == ServerState::Ready && !is_down(service, server));
        fails.then(|| {
            let host = next.as_ref().or(service.check.as_ref()).and_then(|check| check.host.as_ref());
            let name = host.map(|host| format!(" for the host name {host}")).unwrap_or_default();
            let reason = format!("its instances fail HAProxy's health check of port {}{name}", service.index);
            (service.app.clone(), Objection { version: version.to_owned(), reason })
        })
    };
    served.services.values().filter_map(objection).collect()
}

/// The check of an unfinished release, unless HAProxy runs it already. It needs no PROXY protocol, because a healthy
/// instance has passed the app's own check without it.
fn next_check(app: &App, service: &Service, options: &Options) -> Option<Check> {
    let (_, release) = app.pending_release()?;
    let definition = &release.definition;
    let index = release.index_of(service.index as usize)?.try_into().ok()?;
    let ports = parse(&definition.labels, definition.ports.len(), &options.policy).labels.ports;
    let (check, _) = check_of(definition, index, &ports, &mut Vec::new())?;
    (service.check.as_ref() != Some(&check)).then_some(check)
}
