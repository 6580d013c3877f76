//! Generates HAProxy's configuration from the apps and from this machine's state: addresses of agents, certificates,
//! ports of other programs, templates, and services that HAProxy rejected.

mod acme;
mod certificates;
mod shared_ports;
mod templates;

pub(crate) use acme::AcmeDirectory;
pub(crate) use certificates::Copies;
pub(crate) use templates::{Error, Texts};

use crate::{
    Options,
    driver::Binds,
    haproxy::{
        control::RUNTIME_SOCKET,
        files::{self, Files},
        program::Program,
    },
    hosts::Hosts,
    saved_state::SavedState,
    source::{Source, fetch_certificates},
};
use certificates::Certificates;
use haproxy_gen_core::{
    apply::{Running, ServerKey},
    availability::Unreachable,
    certificates::Certificate,
    labels::{BindAddress, FileKind},
    model::{self, Built, Model, PendingCheck, Service, build, certificates_named, hosts_named, is_in_use},
    render::{Params, Rendered},
    source::{App, AppId, Digest},
};
use ipnet::Ipv4Net;
use proffer_client::own_address::interface_addresses;
use proffer_server::shutdown::CancellationToken;
use shared_ports::SharedPorts;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};
use templates::Templates;
use tokio::sync::watch;

pub(crate) use haproxy_gen_core::source::Apps;

const ALL_IPV6: BindAddress = BindAddress::One(IpAddr::V6(Ipv6Addr::UNSPECIFIED));

#[derive(Debug, Clone)]
pub(crate) struct Generated {
    pub(crate) built: Built,
    pub(crate) rendered: Rendered,
}

#[derive(Debug)]
struct Refusal {
    complaint: String,
    app: AppId,
    /// What the app was like: it is tried again when that changes.
    fingerprint: Digest,
}

#[derive(Debug)]
pub(crate) struct Generator {
    options: model::Options,
    params: Params,
    templates: Templates,
    hosts: Hosts,
    shared_ports: SharedPorts,
    certificates: Certificates,
    acme: AcmeDirectory,
    /// None until HAProxy has a configuration for the current apps.
    loaded_acme: watch::Sender<Option<model::Acme>>,
    refusals: BTreeMap<String, Refusal>,
    /// Digests of the services' apps at the time when HAProxy last accepted them.
    accepted: BTreeMap<String, Digest>,
}

impl Generator {
    /// As the operator wants it, for HAProxy's files in this place. `own` is where haproxy-gen listens; what is remembered are
    /// ports that were given to services, and addresses that agents had.
    pub(crate) fn of(options: &Options, own: SocketAddr, files: &Files, program: &Program, saved: &SavedState) -> Self {
        Self {
            options: model::Options { assigned: saved.ports(), owners: saved.owners(), ..options.model(own) },
            params: options.params(own, &files.directory().display().to_string(), RUNTIME_SOCKET),
            templates: Templates::new(options.templates(), files.clone(), program.clone(), saved.templates.clone()),
            hosts: Hosts::new(saved.hosts.clone()),
            shared_ports: SharedPorts::new(files, options.other_haproxy_dir.as_deref()),
            certificates: Certificates::new(files.clone(), program.clone(), saved.certificates.clone()),
            acme: AcmeDirectory::below(&options.dir),
            loaded_acme: watch::Sender::new(None),
            refusals: BTreeMap::new(),
            accepted: BTreeMap::new(),
        }
    }

    /// Also fetches the certificates that marathon-lite orders, until it is asked to stop.
    pub(crate) fn fetching_from(self, source: &Source, stop: CancellationToken) -> Self {
        fetch_certificates(source, self.acme.clone(), self.loaded_acme.subscribe(), stop);
        self
    }

    /// Notes that HAProxy runs with this model. Without an HTTP port, it answers no challenges.
    pub(crate) fn on_loaded(&self, model: &Model) {
        let thumbprint = model.acme.thumbprint.clone().filter(|_| self.params.http_port.is_some());
        let acme = Some(model::Acme { thumbprint, hosts: model.acme.hosts.clone() });
        if *self.loaded_acme.borrow() != acme {
            self.loaded_acme.send_replace(acme);
        }
    }

    /// Keeps a load balancer's services out of this range.
    pub(crate) fn set_stable_range(&mut self, range: Option<Ipv4Net>) {
        self.options.stable_range = range;
    }

    /// The configuration for these apps.
    ///
    /// # Errors
    /// If the templates are of no use and never were.
    pub(crate) async fn generate(&mut self, apps: &Apps) -> Result<Generated, Error> {
        self.options.acme = self.acme.read();
        let mut named = certificates_named(apps, &self.options);
        named.extend(self.params.certificates.iter().map(|name| (name.clone(), FileKind::Certificate)));
        self.certificates.update(&named, &mut self.options).await;
        // What is refused for a certificate is tried again when that is another.
        let files = self.files();
        let is_as_before = |refusal: &Refusal| {
            apps.get(&refusal.app).is_some_and(|app| fingerprint(app, files) == refusal.fingerprint)
        };
        self.refusals.retain(|_, refusal| is_as_before(refusal));
        let refused = |(name, refusal): (&String, &Refusal)| (name.clone(), refusal.complaint.clone());
        self.options.refused = self.refusals.iter().map(refused).collect();
        let own_address = self.own_address();
        self.options.taken_ports.retain(|(port, address)| is_taken_for(own_address, *address, *port));
        self.options.other_haproxy_ports = self.shared_ports.of_other();
        if let Some(stable) = &mut self.options.stable {
            stable.bridges = crate::stable::bridges();
            let addresses = apps.values().flat_map(|app| app.stable_addresses()).map(|one| (one.address, one.port));
            let own = addresses.filter(|(address, _)| stable.range.contains(address));
            let of_others = [&self.options.excluded_ports, &self.options.other_haproxy_ports];
            let is_shadowed = |&(address, port): &(Ipv4Addr, u16)| {
                of_others.iter().any(|listeners| is_in_use(listeners, (port, BindAddress::One(address.into()))))
                    || crate::stable::is_shadowed(address, port)
            };
            stable.shadowed = own.filter(is_shadowed).collect();
        } else {
            self.options.interface_addresses = interface_addresses().collect();
        }
        self.options.taken_ipv6_ports.retain(|port| is_taken(ALL_IPV6, *port));
        self.options.hosts = self.hosts.addresses(&hosts_named(apps)).await;
        let built = build(apps, &self.options);
        self.options.assigned.clone_from(&built.model.assigned);
        self.options.owners.clone_from(&built.model.owners);
        let rendered = self.templates.render(&built.model, &self.params_with_copies()).await?;
        Ok(Generated { built, rendered })
    }

    pub(crate) fn pending_checks(&self, apps: &Apps, served: &Model) -> BTreeSet<PendingCheck> {
        model::pending_checks(apps, served, &self.options)
    }

    /// The unfinished releases that this machine could not serve. `served` comes from [`Self::generate`].
    pub(crate) fn objections(
        &self,
        apps: &Apps,
        served: &Model,
        running: &Running,
        refused: &BTreeSet<PendingCheck>,
    ) -> model::Objections {
        // Otherwise HAProxy also has the instances that are still starting.
        let is_down = |service: &model::Service, server: &model::Server| {
            self.options.healthy_only
                && running.down.contains(&ServerKey { backend: service.name.clone(), server: server.name.clone() })
        };
        let mut all = if running.down.is_empty() && refused.is_empty() {
            model::Objections::new()
        } else {
            model::failed_checks(apps, served, &self.options, refused, &is_down)
        };
        all.extend(model::objections(apps, served, &self.options, &|(port, at)| {
            is_taken_for(self.own_address(), at, port)
        }));
        all
    }

    fn params_with_copies(&self) -> Params {
        let certificates = self.certificates.default_paths(&self.params.certificates, &self.options);
        Params { certificates, ..self.params.clone() }
    }

    /// Changes whenever HAProxy gets another version of a file.
    fn files(&self) -> Digest {
        Digest::of(&self.options.certificate_copies)
    }

    /// The stable addresses at which clients would reach another program.
    pub(crate) fn shadowed_addresses(&self) -> BTreeSet<Ipv4Addr> {
        self.options.stable.iter().flat_map(|stable| stable.shadowed.keys()).copied().collect()
    }

    /// What is wrong with the templates, while former ones are used.
    pub(crate) fn fault(&self) -> Option<&Error> {
        self.templates.fault()
    }

    /// Leaves out services that HAProxy complains about, until their apps change.
    pub(crate) fn refuse(&mut self, blamed: BTreeMap<String, String>, model: &Model, apps: &Apps) {
        self.templates.retry();
        let files = self.files();
        for (name, complaint) in blamed {
            if let Some(app) = model.services.get(&name).and_then(|service| apps.get(&service.app)) {
                let refusal = Refusal { complaint, app: app.id.clone(), fingerprint: fingerprint(app, files) };
                self.refusals.insert(name, refusal);
            }
        }
    }

    /// Notes that HAProxy takes all services of this model.
    pub(crate) fn accept(&mut self, model: &Model, apps: &Apps) {
        self.templates.accept();
        let files = self.files();
        let fingerprint =
            |(name, service): (&String, &Service)| Some((name.clone(), fingerprint(apps.get(&service.app)?, files)));
        self.accepted = model.services.iter().filter_map(fingerprint).collect();
    }

    /// Of the services that HAProxy complains about, those that it has not taken before as they are. The others were spoilt by
    /// a template.
    pub(crate) fn rejected_services(
        &self,
        mut blamed: BTreeMap<String, String>,
        model: &Model,
        apps: &Apps,
    ) -> BTreeMap<String, String> {
        let files = self.files();
        blamed.retain(|name, _| {
            let app = model.services.get(name).and_then(|service| apps.get(&service.app));
            app.is_some_and(|app| self.accepted.get(name) != Some(&fingerprint(app, files)))
        });
        blamed
    }

    /// Serves these services again: it was not their fault.
    pub(crate) fn readmit<'a>(&mut self, names: impl IntoIterator<Item = &'a String>) {
        for name in names {
            self.refusals.remove(name);
        }
    }

    /// Leaves out services whose ports others hold, until these are free. With one of them HAProxy would not start, and
    /// while it tries to, nothing would be served at all. True if there are any that were not known.
    pub(crate) fn avoid_taken_ports(&mut self, model: &Model, held: &Binds) -> bool {
        let is_held = |service: &&Service| is_in_use(held, (service.port, service.address));
        let services = model.services.values().filter(|service| service.listens && !is_held(service));
        let taken = services
            .filter(|service| is_taken_for(self.own_address(), service.address, service.port))
            .map(|service| (service.port, service.address));
        let taken: BTreeSet<(u16, BindAddress)> = taken.collect();
        self.options.taken_ports.extend(&taken);
        // HAProxy may hold such a port for IPv4 alone, so held ports are checked too.
        let on_both = model
            .services
            .values()
            .filter(|service| self.params.ipv6 && service.listens && service.address == BindAddress::Any);
        let ipv6_ports = on_both.map(|service| service.port).filter(|port| is_taken_only_for_ipv6(*port));
        let ipv6_ports: Vec<u16> = ipv6_ports.collect();
        self.options.taken_ipv6_ports.extend(&ipv6_ports);
        !taken.is_empty() || !ipv6_ports.is_empty()
    }

    /// The `--bind` of a load balancer.
    fn own_address(&self) -> Option<BindAddress> {
        self.options.stable.is_none().then_some(self.options.address)
    }

    /// Lists the ports that the machine's other HAProxy has to leave free.
    pub(crate) fn list_ports(&mut self, binds: &Binds) -> Result<(), files::Error> {
        self.shared_ports.list_own(binds)
    }

    /// What the files without a copy are now: if that changes, HAProxy has to read them anew.
    pub(crate) fn stamps(&self) -> Digest {
        let originals =
            self.params.certificates.iter().filter(|name| !self.options.certificate_copies.contains_key(*name));
        self.certificates.stamps(&originals.cloned().collect::<Vec<_>>())
    }

    pub(crate) fn certificates(&self) -> &[Certificate] {
        self.certificates.states()
    }

    /// Removes the copies of certificates that are not needed once this configuration is on disk.
    pub(crate) fn prune(&self, written: &Rendered) {
        self.certificates.prune(written, &self.options);
    }

    /// Looks up the names of unreachable agents sooner, because their addresses may have changed.
    pub(crate) fn expire_addresses(&self, unreachable: &Unreachable) {
        self.hosts.expire(&unreachable.keys().map(SocketAddr::ip).collect());
    }

    /// Notes what the next run needs to serve the same.
    pub(crate) fn remember(&self, saved: &mut SavedState) {
        let assigned = self.options.assigned.iter();
        saved.assigned = assigned.map(|((app, index), port)| (app.to_string(), *index, *port)).collect();
        saved.hosts.clone_from(&self.options.hosts);
        saved.owners = Some(self.options.owners.clone());
        saved.certificates.clone_from(self.certificates.served());
        saved.templates = self.templates.good().cloned();
    }
}

/// What HAProxy's complaints may follow from.
fn fingerprint(app: &App, files: Digest) -> Digest {
    Digest::of(&(&app.labels, &app.ports, &app.checks, files))
}

pub(crate) fn is_taken_only_for_ipv6(port: u16) -> bool {
    is_taken(ALL_IPV6, port) && !is_taken(BindAddress::Any, port)
}

/// Two HAProxies of one user can share an address without an error. At any other address than `own`, the second one
/// could then get the connections of a stable address outside the known range, such as one of another cluster.
fn is_taken_for(own: Option<BindAddress>, address: BindAddress, port: u16) -> bool {
    is_taken(address, port)
        || matches!(address, BindAddress::One(IpAddr::V4(one)) if own != Some(address) && crate::stable::has_listener(one, port))
}

pub(crate) fn is_taken(address: BindAddress, port: u16) -> bool {
    let is_taken = |address| proffer_server::listen::is_taken(SocketAddr::new(address, port));
    match address {
        // A conflict on IPv6 alone only costs the service its IPv6 listener.
        BindAddress::Any => is_taken(Ipv4Addr::UNSPECIFIED.into()),
        BindAddress::One(address) => is_taken(address),
    }
}
