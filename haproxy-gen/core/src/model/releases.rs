//! Whether the tasks of another release or of a former app can be servers of a service, which has one protocol and one health check.

use super::{
    Options,
    health::{CheckPort, check_of, upstream_of},
};
use crate::{
    labels::{BackendProtocol, Host, PortLabels, ProxyProtocol, UrlPath, parse},
    source::App,
};

/// How the tasks of a release differ from a service.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fit {
    /// Their own index of the service's port.
    pub(super) index: usize,
    /// Their port that answers health checks.
    pub(super) asked: CheckPort,
    /// Whether the service's health check is not theirs.
    pub(super) has_other_check: bool,
}

/// How HAProxy has to talk to a port.
struct Access {
    /// Whether it speaks HTTP/2 and TLS, and its version of the PROXY protocol.
    protocol: (bool, Option<bool>, Option<ProxyProtocol>),
    /// The path, host name and TLS of its health check.
    check: Option<(Option<UrlPath>, Option<Host>, bool)>,
    asked: CheckPort,
}

/// Compares a port of their definition with the app's. None: they speak another protocol there.
pub(super) fn fit(app: &App, index: u32, (definition, own_index): (&App, usize), options: &Options) -> Option<Fit> {
    // A proxy for stable addresses only passes bytes on.
    if options.stable.is_some() {
        return Some(Fit { index: own_index, asked: CheckPort::Same, has_other_check: false });
    }
    let service = access(app, index, options);
    let own = access(definition, own_index.try_into().ok()?, options);
    let has_other_check = service.check.is_some() && service.check != own.check;
    (service.protocol == own.protocol).then_some(Fit { index: own_index, asked: own.asked, has_other_check })
}

fn access(app: &App, index: u32, options: &Options) -> Access {
    let ports = parse(&app.labels, app.ports.len(), &options.policy).labels.ports;
    let unlabelled = PortLabels::default();
    let upstream = upstream_of(app, index, ports.get(&index).map_or(&unlabelled, Box::as_ref));
    let is_http2 = matches!(upstream.protocol, Some(BackendProtocol::Http2 | BackendProtocol::Grpc));
    let (check, asked) = check_of(app, index, &ports, &mut Vec::new()).unzip();
    Access {
        protocol: (is_http2, upstream.tls, upstream.proxy_protocol),
        check: check.map(|check| (check.path, check.host, check.tls)),
        asked: asked.unwrap_or(CheckPort::Same),
    }
}
