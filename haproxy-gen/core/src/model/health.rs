//! The health check by which HAProxy itself looks at the servers of a port.

use super::{Check, Report};
use crate::{
    labels::{Effect, Host, Mode, PortLabels, Upstream, UrlPath, shown},
    source::{App, CheckProtocol, HealthCheck},
};
use std::collections::BTreeMap;

/// The label with the header `Host` of an app's checks.
const HOST_LABEL: &str = "PROFFER_HEALTH_CHECK_HOST";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CheckPort {
    /// The port that gets the traffic.
    Same,
    Index(u32),
    Fixed(u16),
}

/// How much HAProxy understands of a port, in this order: HTTP if it has a virtual host, else what its label says,
/// else HTTP if an HTTP health check asks it.
pub(super) fn mode_of(app: &App, index: u32, labels: &PortLabels) -> Mode {
    let is_asked = || {
        let own = find(app, index).is_some_and(|(_, check)| check.protocol == CheckProtocol::Http);
        // A port with its own HTTPS check is passed on unread. If only another port is checked, this one counts as
        // HTTP.
        let other = || find(app, labels.check_port_index?).filter(|_| find(app, index).is_none());
        own || other().is_some_and(|(_, check)| matches!(check.protocol, CheckProtocol::Http | CheckProtocol::Https))
    };
    match labels.mode {
        _ if !labels.vhosts.is_empty() => Mode::Http,
        Some(mode) => mode,
        None if is_asked() || labels.upstream.protocol.is_some() => Mode::Http,
        None => Mode::Tcp,
    }
}

/// How HAProxy talks to the servers. An HTTP port that answers an HTTPS health check needs TLS for requests too.
pub(super) fn upstream_of(app: &App, index: u32, labels: &PortLabels) -> Upstream {
    let is_https = |check: &HealthCheck| {
        check.protocol == CheckProtocol::Https && check.port_index == Some(index) && check.port.is_none()
    };
    let implied = || mode_of(app, index, labels) == Mode::Http && app.checks.iter().any(is_https);
    Upstream { tls: Some(labels.upstream.tls.unwrap_or_else(implied)), ..labels.upstream }
}

/// The check of a port, or one with a fixed port, and its place in the app's list.
fn find(app: &App, port: u32) -> Option<(usize, &HealthCheck)> {
    let fits = |check: &HealthCheck| {
        check.protocol != CheckProtocol::Other
            && (check.port_index == Some(port) || (check.port_index.is_none() && check.port.is_some()))
    };
    app.checks.iter().enumerate().find(|(_, check)| fits(check))
}

/// The name that the app gives its checks. marathon-lite refuses a wrong one, but Marathon does not.
fn labelled_host(app: &App, index: u32, reports: &mut Vec<Report>) -> Option<Host> {
    let text = app.labels.get(HOST_LABEL).filter(|text| !text.is_empty())?;
    let host = Host::exact(text);
    if host.is_none() {
        reports.push(Report {
            app: app.id.clone(),
            port: Some(index),
            label: HOST_LABEL.to_owned(),
            why: format!("\"{}\" is not a host name", shown(text)),
            remedy: "write a name such as www.example.com".into(),
            effect: Effect::Ignored,
        });
    }
    host
}

/// The name by which a check asks by default: one of the port's virtual hosts, else one of the app's other ports.
fn host_of(index: u32, ports: &BTreeMap<u32, Box<PortLabels>>) -> Option<Host> {
    let own = ports.get(&index).into_iter().chain(ports.values()).flat_map(|labels| &labels.vhosts);
    let hosts: Vec<&Host> = own.collect();
    hosts.iter().find(|host| !host.is_wildcard()).or(hosts.first()).map(|host| host.example())
}

/// The check for a port: the app's check of the same port, or of the one that the label names, or one with a fixed port.
pub(super) fn check_of(
    app: &App,
    index: u32,
    ports: &BTreeMap<u32, Box<PortLabels>>,
    reports: &mut Vec<Report>,
) -> Option<(Check, CheckPort)> {
    let asked_port = ports.get(&index).and_then(|labels| labels.check_port_index);
    let (number, check) = find(app, index).or_else(|| find(app, asked_port?))?;
    let path = match check.protocol {
        CheckProtocol::Http | CheckProtocol::Https => {
            match UrlPath::parse_with_query(check.path.as_deref().unwrap_or("/")) {
                Ok(path) => Some(path),
                Err(why) => {
                    reports.push(Report {
                        app: app.id.clone(),
                        port: Some(index),
                        label: format!("healthChecks[{number}].path"),
                        why: why.to_string(),
                        remedy: "use a plain path; until then HAProxy runs no health check of its own".into(),
                        effect: Effect::Ignored,
                    });
                    return None;
                }
            }
        }
        CheckProtocol::Tcp | CheckProtocol::Other => None,
    };
    let is_there = |at: &u32| usize::try_from(*at).is_ok_and(|at| at < app.ports.len());
    let asked = match (asked_port.filter(is_there), check.port) {
        (Some(at), _) if at != index => CheckPort::Index(at),
        (None, Some(port)) => CheckPort::Fixed(port),
        _ => CheckPort::Same,
    };
    let tls = check.protocol == CheckProtocol::Https;
    let interval_ms = check.interval_ms;
    let timeout_ms = check.timeout_ms;
    // Marathon kills a task at the failure after the last that it tolerates.
    let fall = check.failures.saturating_add(1).min(1_000);
    let host = labelled_host(app, index, reports).or_else(|| host_of(index, ports));
    Some((Check { path, host, tls, interval_ms, timeout_ms, fall }, asked))
}
