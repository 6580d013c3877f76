//! From what runs to what HAProxy is to do.

use super::{
    Options, Owners, PortKey, Report, Routes, Service,
    acme::{Acme, acme_of},
    assign::assign,
    certificates::{certificates_of, copies_of, first_fault, with_copies},
    deployment::{Candidate, LabelledApp, join},
    health::{CheckPort, check_of, mode_of, upstream_of},
    host_names, is_in_use,
    owners::Claimant,
    routes::route,
    selection::is_selected,
    servers::{ServerSettings, servers_of},
};
use crate::{
    labels::{Balance, BindAddress, Effect, Mode, PortLabels, Remedy, parse, shown},
    source::{App, Apps},
};
use ipnet::IpNet;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
};

/// What HAProxy is to do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Model {
    pub services: BTreeMap<String, Service>,
    pub routes: Routes,
    pub acme: Acme,
    /// Service ports that were given to services without one; to be given back with the next [`Options`].
    pub assigned: BTreeMap<PortKey, u16>,
    /// Who has the ports and routes; to be given back likewise.
    pub owners: Owners,
}

/// A model, and what of the apps did not find its way into it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Built {
    pub model: Model,
    /// What was left out or done otherwise, by app.
    pub reports: Vec<Report>,
}

/// Builds the model of these apps. Same apps and options, same model: two load balancers agree.
#[must_use]
pub fn build(apps: &Apps, options: &Options) -> Built {
    let mut built = Built::default();
    let candidates = if let Some(stable) = &options.stable {
        super::stable::candidates(apps, stable, options, &mut built.reports)
    } else {
        let labelled = apps.values().filter_map(|app| read_labels(app, options, &mut built.reports)).collect();
        join(labelled, &mut built.reports)
    };
    let unlabelled = PortLabels::default();
    let mut chosen = choose(&candidates, &unlabelled, options);
    if options.stable.is_none() {
        remove_in_stable_range(&mut chosen, options, &mut built.reports);
    }
    let named: BTreeSet<u16> = chosen.iter().filter_map(|choice| choice.port).collect();
    let wanting: Vec<PortKey> = chosen.iter().filter(|choice| choice.port.is_none()).map(SelectedPort::key).collect();
    let assigned = assign(&wanting, &named, options);
    let mut placed = Vec::new();
    for choice in &chosen {
        let Some(port) = choice.port.or_else(|| assigned.get(&choice.key()).copied().flatten()) else {
            let remedy = "widen --service-ports, or set a service port";
            built.reports.push(choice.report("servicePort", none_left(options), remedy));
            continue;
        };
        if choice.port.is_none() {
            built.model.assigned.insert(choice.key(), port);
        }
        placed.push((choice, port));
    }
    placed.sort_by_cached_key(|(choice, port)| options.owners.rank(&choice.claim(*port), &choice.claimant));
    let mut by_port: BTreeMap<u16, Vec<String>> = BTreeMap::new();
    let mut claimants = BTreeMap::new();
    let mut with_acme = BTreeSet::new();
    for (choice, port) in placed {
        let on_port = by_port.entry(port).or_default();
        if let Some(name) = admit(choice, port, on_port, options, &mut built) {
            on_port.push(name.clone());
            with_acme.extend(choice.labels.acme.then(|| name.clone()));
            claimants.insert(name, &choice.claimant);
        }
    }
    let Built { model, reports } = &mut built;
    host_names::remove_foreign(&mut model.services, &claimants, &options.owners, &mut model.owners, reports);
    model.routes = route(&model.services, &claimants, &options.owners, &mut model.owners, reports);
    model.routes.clients = options.stable.iter().flat_map(super::StableOptions::clients).collect();
    model.acme = acme_of(&with_acme, &model.routes, options);
    model.owners.inherit(&options.owners, reports);
    built
        .reports
        .sort_by(|left, right| (&left.app, left.port, &left.label).cmp(&(&right.app, right.port, &right.label)));
    built
}

/// Adds the service to the model and returns its name, unless it must be left out. `on_port` are the services that have
/// the same port number already.
fn admit(
    choice: &SelectedPort<'_>,
    port: u16,
    on_port: &[String],
    options: &Options,
    built: &mut Built,
) -> Option<String> {
    let Built { model, reports } = built;
    let rivals: Vec<&Service> = on_port.iter().filter_map(|name| model.services.get(name)).collect();
    let conflict = conflict(choice, port, options, &rivals);
    // A service with host names does not need its port, but it needs a backend of its own.
    // Its clients also reach it on ports 80 and 443, but not on the load balancer's other ports.
    let is_internal = options.reserved_ports.contains(&port) && !matches!(port, 80 | 443);
    let needs_port = choice.labels.vhosts.is_empty() || on_port.contains(&choice.name(port)) || is_internal;
    let fatal = conflict.clone().filter(|_| needs_port).map(|(why, remedy)| (choice.port_label(), why, remedy.into()));
    if let Some((label, why, remedy)) = refusal(choice, port, options).or(fatal) {
        reports.push(choice.report(&label, why, remedy));
        return None;
    }
    let service = Service { listens: conflict.is_none(), ..serve(choice, port, options, &mut model.owners, reports) };
    match conflict {
        None => model.owners.grant(choice.claim(port), &choice.claimant),
        Some((why, remedy)) => {
            reports
                .push(Report { effect: Effect::ListenerLeftOut, ..choice.report(&choice.port_label(), why, remedy) });
        }
    }
    if service.listens && choice.loses_ipv6(port, options) {
        let why = format!("another process on the load balancer's machine listens on port {port} for IPv6");
        let report = choice.report(&choice.port_label(), why, "stop that process, or choose another service port");
        reports.push(Report { effect: Effect::Ipv6LeftOut, ..report });
    }
    let name = service.name.clone();
    model.services.insert(name.clone(), service);
    Some(name)
}

/// A port that is to be served.
struct SelectedPort<'a> {
    candidate: &'a Candidate,
    index: u32,
    labels: &'a PortLabels,
    port: Option<u16>,
    claimant: Claimant<'a>,
}

impl SelectedPort<'_> {
    fn app(&self) -> &App {
        &self.candidate.current.app
    }

    fn key(&self) -> PortKey {
        (self.app().id.clone(), self.index)
    }

    fn name(&self, port: u16) -> String {
        let group = self.candidate.current.labels.app.deployment.group.as_ref();
        format!("{}_{port}", group.cloned().unwrap_or_else(|| self.app().id.stem()))
    }

    fn mode(&self) -> Mode {
        mode_of(self.app(), self.index, self.labels)
    }

    fn address(&self, port: u16, options: &Options) -> BindAddress {
        match self.loses_ipv6(port, options) {
            true => BindAddress::One(Ipv4Addr::UNSPECIFIED.into()),
            false => self.labels.bind_address.unwrap_or(options.address),
        }
    }

    /// In a blue/green deployment, the former apps count too.
    fn needs_host_port(&self, port: u16) -> bool {
        self.candidate.former.iter().chain([&self.candidate.current]).any(|member| member.app.needs_host_port(port))
    }

    fn loses_ipv6(&self, port: u16, options: &Options) -> bool {
        let wanted = self.labels.bind_address.unwrap_or(options.address);
        wanted == BindAddress::Any && options.taken_ipv6_ports.contains(&port)
    }

    /// The name of its port among the [`Owners`].
    fn claim(&self, port: u16) -> String {
        format!("port {}:{port}", self.labels.bind_address.unwrap_or_default())
    }

    /// What says its service port.
    fn port_label(&self) -> String {
        if self.labels.port.is_some() { format!("HAPROXY_{}_PORT", self.index) } else { "servicePort".to_owned() }
    }

    fn report(&self, label: &str, why: String, remedy: impl Into<Remedy>) -> Report {
        Report {
            app: self.app().id.clone(),
            port: Some(self.index),
            label: label.to_owned(),
            why,
            remedy: remedy.into(),
            effect: Effect::PortLeftOut,
        }
    }
}

fn read_labels(app: &Arc<App>, options: &Options, reports: &mut Vec<Report>) -> Option<LabelledApp> {
    let parsed = parse(&app.labels, app.ports.len(), &options.policy);
    let all = 0..u32::try_from(app.ports.len()).unwrap_or(u32::MAX);
    let left_out = all.filter(|index| parsed.leaves_out(*index)).collect();
    let is_left_out = parsed.is_left_out();
    reports.extend(parsed.faults.into_iter().map(|fault| Report::of(&app.id, fault)));
    (!is_left_out).then(|| LabelledApp { app: app.clone(), labels: parsed.labels, left_out })
}

/// The ports to serve, those of the app whose id comes first first.
fn choose<'a>(candidates: &'a [Candidate], unlabelled: &'a PortLabels, options: &Options) -> Vec<SelectedPort<'a>> {
    let mut chosen = Vec::new();
    for candidate in candidates {
        let current = &candidate.current;
        for (index, app_port) in (0_u32..).zip(&current.app.ports) {
            let labels = current.labels.ports.get(&index).map_or(unlabelled, Box::as_ref);
            let served = app_port.protocol.has_tcp() && !current.left_out.contains(&index);
            if served && is_selected(&current.labels.app, labels, options) {
                let port = port_of(candidate, index, labels);
                let has_weight = labels.precedence.is_some_and(|weight| weight != 0);
                let claimant = options.owners.claimant(candidate, has_weight);
                chosen.push(SelectedPort { candidate, index, labels, port, claimant });
            }
        }
    }
    chosen
}

/// A load balancer that listened at a stable address would get the connections of that address's app or pod.
fn remove_in_stable_range(chosen: &mut Vec<SelectedPort<'_>>, options: &Options, reports: &mut Vec<Report>) {
    let Some(range) = options.stable_range else { return };
    // A cluster without stable addresses may have its machines in the default range.
    let is_stable = |address| IpNet::V4(range).contains(&address) && !options.interface_addresses.contains(&address);
    chosen.retain(|choice| match choice.labels.bind_address {
        Some(BindAddress::One(address)) if is_stable(address) => {
            let label = format!("HAPROXY_{}_BIND_ADDR", choice.index);
            let why = format!("{address} is in {range}, the range of marathon-lite's --stable-addresses");
            reports.push(choice.report(&label, why, "write an IP address of the load balancer, or *"));
            false
        }
        _ => true,
    });
}

/// The port that clients use: the label's, else the former app's, so that it stays while a deployment goes on.
fn port_of(candidate: &Candidate, index: u32, labels: &PortLabels) -> Option<u16> {
    let former = candidate.former.iter().find_map(|former| {
        let label = former.labels.ports.get(&index).and_then(|labels| labels.port);
        label.or_else(|| service_port(&former.app, index))
    });
    labels.port.or(former).or_else(|| service_port(&candidate.current.app, index))
}

fn service_port(app: &App, index: u32) -> Option<u16> {
    app.ports.get(usize::try_from(index).ok()?)?.service
}

fn none_left(options: &Options) -> String {
    let first = options.service_ports.start();
    let last = options.service_ports.end();
    format!("the app has no service port, and all ports from {first} to {last} are taken")
}

/// Why somebody else has the port, and the remedy. `rivals` have the same port number.
fn conflict(
    choice: &SelectedPort<'_>,
    port: u16,
    options: &Options,
    rivals: &[&Service],
) -> Option<(String, &'static str)> {
    let address = choice.address(port, options);
    let name = choice.name(port);
    if options.reserved_ports.contains(&port) {
        let why = format!("port {port} is used by the load balancer itself");
        return Some((why, "choose another service port"));
    }
    if options.taken_ports.contains(&(port, address)) && options.stable.is_some() {
        let why = format!("another process on this machine listens on port {port} of {address}, or of all addresses");
        return Some((why, "let that process listen on single addresses, or choose another port in the VIP label"));
    }
    // The port is free while no instance runs, but the next one could not start without it.
    if options.beside_agent && options.stable.is_none() && choice.needs_host_port(port) {
        let why =
            format!("the app's instances need port {port} themselves, and may run on the load balancer's machine");
        return Some((why, "set the port's PORT label to another port, or its ENABLED label to false"));
    }
    if is_in_use(&options.excluded_ports, (port, address)) {
        let why = format!("the load balancer leaves port {port} to another server of its machine, with excluded-ports");
        return Some((why, "choose another service port"));
    }
    if is_in_use(&options.other_haproxy_ports, (port, address)) {
        let why = format!(
            "a stable address had port {port} first on the load balancer's machine, as --other-haproxy-dir shows"
        );
        return Some((why, "choose another service port, or let the load balancer listen on one address"));
    }
    if options.taken_ports.contains(&(port, address)) {
        let why = format!("another process on the load balancer's machine listens on port {port}");
        return Some((why, "stop that process, or choose another service port"));
    }
    let holder = rivals.iter().find(|other| other.listens && other.address.overlaps(address) || other.name == name)?;
    let why = format!("port {port} already belongs to {}", holder.app);
    Some((why, "choose another service port; the app that had a port first keeps it"))
}

/// Why a port cannot be served as it is asked for: label, reason and remedy.
fn refusal(choice: &SelectedPort<'_>, port: u16, options: &Options) -> Option<(String, String, Remedy)> {
    let label = |name: &str| format!("HAPROXY_{}_{name}", choice.index);
    if choice.labels.auth.is_some() && choice.mode() == Mode::Tcp {
        let why = "passwords do not work in mode tcp".to_owned();
        return Some((label("AUTH"), why, "set the port's MODE to http, or give it a VHOST".into()));
    }
    if choice.labels.upstream.protocol.is_some() && choice.mode() == Mode::Tcp {
        let why = "a protocol cannot be chosen in mode tcp".to_owned();
        return Some((
            label("BACKEND_PROTOCOL"),
            why,
            Remedy::RemoveLabel("remove this label, or the port's MODE".to_owned()),
        ));
    }
    if let Some(complaint) = options.refused.get(&choice.name(port)) {
        let why = format!("HAProxy rejects the configuration from these labels: {}", shown(complaint));
        return Some((label("*"), why, "check the labels of this port; haproxy-gen retries when they change".into()));
    }
    let (files, fault) = certificates_of(&choice.app().id, choice.index, choice.labels, options);
    let certificate = fault.filter(|_| files.is_empty());
    let other = first_fault(&choice.labels.bind_files, &options.unusable_certificates);
    let (name, why) = certificate.map(|why| ("SSL_CERT", why)).or(other.map(|why| ("BIND_OPTIONS", why)))?;
    Some((label(name), why, "put a valid file there".into()))
}

fn serve(
    choice: &SelectedPort<'_>,
    port: u16,
    options: &Options,
    owners: &mut Owners,
    reports: &mut Vec<Report>,
) -> Service {
    let labels = choice.labels.clone();
    let app = choice.app();
    let (files, fault) = certificates_of(&app.id, choice.index, &labels, options);
    let certificates = copies_of(&files, options);
    owners.note_certificates(&app.id, choice.index, files);
    reports.extend(fault.map(|why| {
        let remedy = "repair the file or the label; until then the previous certificate is used";
        Report { effect: Effect::Ignored, ..choice.report(&format!("HAPROXY_{}_SSL_CERT", choice.index), why, remedy) }
    }));
    let mode = choice.mode();
    // Each agent has a proxy for stable addresses. Together, their checks would burden the instances.
    let check =
        options.stable.is_none().then(|| check_of(app, choice.index, &choice.candidate.current.labels.ports, reports));
    let (check, asked) = match check.flatten() {
        Some((check, asked)) => (Some(check), asked),
        None => (None, CheckPort::Same),
    };
    let weight = labels.server_weight.unwrap_or(options.server_weight);
    // A cookie needs HTTP.
    let sticky = labels.sticky && mode == Mode::Http;
    let common = ServerSettings { index: choice.index, asked, weight, sticky, options };
    let servers = servers_of(choice.candidate, &common, reports);
    Service {
        name: choice.name(port),
        asked_as: asked_as(choice),
        app: app.id.clone(),
        index: choice.index,
        port,
        listens: true,
        address: choice.address(port, options),
        bind_options: with_copies(&labels.bind_options, options),
        certificates,
        mode,
        balance: balance(choice, mode, reports),
        sticky,
        precedence: labels.precedence.filter(|weight| *weight != 0).unwrap_or(i32::from(labels.paths.is_some())),
        vhosts: labels.vhosts,
        paths: labels.paths.unwrap_or_default(),
        auth: labels.auth,
        allowed: labels.allowed,
        redirect_to_https: labels.redirect_to_https,
        hsts: labels.hsts,
        proxypass: labels.proxypass,
        revproxy: labels.revproxy,
        redirect: labels.redirect,
        upstream: upstream_of(app, choice.index, choice.labels),
        check: check.filter(|_| servers.share_check),
        servers: servers.by_name,
    }
}

/// Clients write the id with its leading slash; the label may lack it.
fn asked_as(choice: &SelectedPort<'_>) -> String {
    let id = choice.candidate.current.labels.app.id.as_deref().unwrap_or_else(|| choice.app().id.as_str());
    format!("/{}", id.trim_start_matches('/'))
}

/// How connections are spread, in a way that lets servers come and go.
fn balance(choice: &SelectedPort<'_>, mode: Mode, reports: &mut Vec<Report>) -> Balance {
    let wanted = choice.labels.balance.clone().unwrap_or(Balance::ROUND_ROBIN);
    let why = if !wanted.is_dynamic() {
        "does not allow adding servers while HAProxy runs"
    } else if wanted.needs_http() && mode == Mode::Tcp {
        "needs HTTP, but the port is in mode tcp"
    } else {
        return wanted;
    };
    let mut report = choice.report(
        &format!("HAPROXY_{}_BALANCE", choice.index),
        format!("{wanted} {why}"),
        "choose another method; until then roundrobin is used",
    );
    report.effect = Effect::Ignored;
    reports.push(report);
    Balance::ROUND_ROBIN
}
