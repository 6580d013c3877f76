//! From what runs to a configuration, with what has to be found out on this machine: addresses of agents, certificates,
//! ports that others hold, templates, and what HAProxy refused.

mod certificates;
mod templates;

pub(crate) use templates::Error;

use crate::{
    Options,
    apply::{files::Files, haproxy::RUNTIME_SOCKET},
    driver::Binds,
    hosts::Hosts,
    memory::Memory,
};
use certificates::Certificates;
use haproxy_gen_core::{
    labels::BindAddress,
    model::{self, Built, Model, Service, build, certificates_named, hosts_named},
    render::{Params, Rendered, Renderer},
    source::{App, AppId, Digest},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};

pub(crate) use haproxy_gen_core::source::Apps;

/// A configuration, and the model that it says.
#[derive(Debug, Clone)]
pub(crate) struct Composed {
    /// The model, and what was left out of it.
    pub(crate) built: Built,
    /// Its text.
    pub(crate) rendered: Rendered,
}

/// What HAProxy did not take.
#[derive(Debug)]
struct Refusal {
    complaint: String,
    app: AppId,
    /// What the app was like: it is tried again when that changes.
    likeness: Digest,
}

/// Makes configurations.
#[derive(Debug)]
pub(crate) struct Composer {
    options: model::Options,
    params: Params,
    templates: Option<PathBuf>,
    /// The templates that were of use last.
    renderer: Option<Renderer>,
    hosts: Hosts,
    certificates: Certificates,
    refusals: BTreeMap<String, Refusal>,
    /// Digests of the services' apps at the time when HAProxy last accepted them.
    accepted: BTreeMap<String, Digest>,
    fault: Option<Error>,
}

impl Composer {
    /// As the operator wants it, for HAProxy's files in this place. `own` is where haproxy-gen listens; what is remembered are
    /// ports that were given to services, and addresses that agents had.
    pub(crate) fn of(options: &Options, own: SocketAddr, files: &Files, memory: &Memory) -> Self {
        Self {
            options: model::Options { assigned: memory.ports(), ..options.model(own) },
            params: options.params(own, &files.directory().display().to_string(), RUNTIME_SOCKET),
            templates: options.templates(),
            renderer: None,
            hosts: Hosts::new(memory.hosts.clone()),
            certificates: Certificates::default(),
            refusals: BTreeMap::new(),
            accepted: BTreeMap::new(),
            fault: None,
        }
    }

    /// The configuration for these apps.
    ///
    /// # Errors
    /// If the templates are of no use and never were.
    pub(crate) async fn compose(&mut self, apps: &Apps) -> Result<Composed, Error> {
        // What is refused for a certificate is tried again when that is another.
        let named = certificates_named(apps, &self.options).into_iter().map(|path| path.as_str().to_owned());
        let own = self.params.certificates.iter().cloned();
        self.options.unusable_certificates = self.certificates.look_at(named.chain(own));
        let files = self.certificates.digest();
        let is_as_before =
            |refusal: &Refusal| apps.get(&refusal.app).is_some_and(|app| likeness(app, files) == refusal.likeness);
        self.refusals.retain(|_, refusal| is_as_before(refusal));
        let refused = |(name, refusal): (&String, &Refusal)| (name.clone(), refusal.complaint.clone());
        self.options.refused = self.refusals.iter().map(refused).collect();
        self.options.taken_ports.retain(|(port, address)| is_taken(*address, *port));
        self.options.hosts = self.hosts.addresses(&hosts_named(apps)).await;
        let built = build(apps, &self.options);
        self.options.assigned.clone_from(&built.model.assigned);
        let rendered = self.render(&built.model)?;
        Ok(Composed { built, rendered })
    }

    /// With the templates as they are now, or else as they were when they were of use.
    fn render(&mut self, model: &Model) -> Result<Rendered, Error> {
        let render = |renderer: Renderer| Ok((renderer.render(model, &self.params)?, renderer));
        match templates::read(self.templates.as_deref()).and_then(render) {
            Ok((rendered, renderer)) => {
                (self.renderer, self.fault) = (Some(renderer), None);
                Ok(rendered)
            }
            Err(fault) => {
                let Some(last) = &self.renderer else { return Err(fault) };
                self.fault = Some(fault);
                Ok(last.render(model, &self.params)?)
            }
        }
    }

    /// What is wrong with the templates, while former ones are used.
    pub(crate) fn fault(&self) -> Option<&Error> {
        self.fault.as_ref()
    }

    /// Leaves out services that HAProxy complains about, until their apps change.
    pub(crate) fn refuse(&mut self, blamed: BTreeMap<String, String>, model: &Model, apps: &Apps) {
        for (name, complaint) in blamed {
            if let Some(app) = model.services.get(&name).and_then(|service| apps.get(&service.app)) {
                let refusal =
                    Refusal { complaint, app: app.id.clone(), likeness: likeness(app, self.certificates.digest()) };
                self.refusals.insert(name, refusal);
            }
        }
    }

    /// Notes that HAProxy takes all services of this model.
    pub(crate) fn accept(&mut self, model: &Model, apps: &Apps) {
        let files = self.certificates.digest();
        let likeness =
            |(name, service): (&String, &Service)| Some((name.clone(), likeness(apps.get(&service.app)?, files)));
        self.accepted = model.services.iter().filter_map(likeness).collect();
    }

    /// Of the services that HAProxy complains about, those that it has not taken before as they are. The others were spoilt by
    /// a template.
    pub(crate) fn suspects(
        &self,
        mut blamed: BTreeMap<String, String>,
        model: &Model,
        apps: &Apps,
    ) -> BTreeMap<String, String> {
        let files = self.certificates.digest();
        blamed.retain(|name, _| {
            let app = model.services.get(name).and_then(|service| apps.get(&service.app));
            app.is_some_and(|app| self.accepted.get(name) != Some(&likeness(app, files)))
        });
        blamed
    }

    /// Serves these services again: it was not their fault.
    pub(crate) fn pardon<'a>(&mut self, names: impl IntoIterator<Item = &'a String>) {
        for name in names {
            self.refusals.remove(name);
        }
    }

    /// Leaves out services whose ports others hold, until these are free. With one of them HAProxy would not start, and
    /// while it tries to, nothing would be served at all. True if there are any that were not known.
    pub(crate) fn avoid_taken_ports(&mut self, model: &Model, held: &Binds) -> bool {
        let is_held = |service: &&Service| {
            let addresses =
                held.range((service.port, BindAddress::Any)..).take_while(|(port, _)| *port == service.port);
            addresses.into_iter().any(|(_, address)| address.meets(service.address))
        };
        let services = model.services.values().filter(|service| service.listens && !is_held(service));
        let taken = services
            .filter(|service| is_taken(service.address, service.port))
            .map(|service| (service.port, service.address));
        let taken: BTreeSet<(u16, BindAddress)> = taken.collect();
        self.options.taken_ports.extend(&taken);
        !taken.is_empty()
    }

    /// What certificates and other files are now: if that changes, HAProxy has to read them anew.
    pub(crate) fn stamps(&self) -> Digest {
        self.certificates.stamps()
    }

    /// The ports that were given to services without one.
    pub(crate) fn assigned(&self) -> &BTreeMap<(AppId, u32), u16> {
        &self.options.assigned
    }

    /// The addresses of agents that are known by a name.
    pub(crate) fn addresses(&self) -> &BTreeMap<String, IpAddr> {
        &self.options.hosts
    }
}

/// What HAProxy's complaints may follow from.
fn likeness(app: &App, files: Digest) -> Digest {
    Digest::of(&(&app.labels, &app.ports, &app.checks, files))
}

fn is_taken(address: BindAddress, port: u16) -> bool {
    let address = match address {
        BindAddress::Any => Ipv4Addr::UNSPECIFIED.into(),
        BindAddress::One(address) => address,
    };
    kit::listen::is_taken(SocketAddr::new(address, port))
}
