//! Clients of the load balancer, of a stable address and of DNS.

use super::program::Program;
use crate::{
    known_apps::KnownApps,
    world::{World, path},
};
use haproxy_gen_core::{
    labels::BackendProtocol,
    model::{Options, ServerState, Service, StableOptions, build, objections},
};
use haproxy_gen_dns_core::{Answer, DnsOptions, Kind, Name, Record, Zone};
use marathon_lite_core::{
    group::STABLE_ADDRESSES,
    scheduler::{Command, Objection, View},
};
use std::collections::BTreeSet;

/// Another program listens here on the load balancer's machine.
const TAKEN_PORT: u16 = 5432;

pub(super) struct Clients {
    known: KnownApps,
    zone: Zone,
}

impl Clients {
    pub(super) fn new(view: &View) -> Self {
        Self { known: KnownApps::new(view), zone: Zone::new(DnsOptions::new("proffer", "marathon").unwrap()) }
    }

    /// Reads the new events. Returns whether anything has happened.
    pub(super) fn follow(&mut self, world: &mut World) -> bool {
        let has_events = !world.events.is_empty();
        let has_changed = self.known.follow(world);
        for app in self.known.apps().values() {
            self.zone.update_app(app);
        }
        has_events || has_changed
    }

    pub(super) fn send_objections(&self, world: &mut World) {
        let apps = self.known.apps();
        let mut options = balancer_options();
        let served = build(apps, &options).model;
        options.owners.clone_from(&served.owners);
        let all = objections(apps, &served, &options, &|(port, _)| port == TAKEN_PORT).into_iter();
        let apps = all.map(|(id, one)| {
            (path(id.as_str()), Objection { version: one.version.parse().unwrap(), reason: one.reason })
        });
        world.command(Command::ReportObjections { balancer: "lb".to_owned(), apps: apps.collect() }).unwrap();
    }

    /// The agents to which the load balancer sends requests.
    pub(super) fn hosts(&self) -> BTreeSet<String> {
        let services = build(self.known.apps(), &balancer_options()).model.services;
        services
            .values()
            .flat_map(|service| service.servers.values())
            .map(|server| server.address.to_string())
            .collect()
    }

    /// Why a request could fail now.
    pub(super) fn failures(&self, world: &World) -> Vec<String> {
        let programs = Program::all(world);
        let balancer = build(self.known.apps(), &balancer_options()).model;
        let site = balancer.routes.domains.get("shop.test").map(|name| &balancer.services[name]);
        let stable = Some(StableOptions::new(STABLE_ADDRESSES));
        let proxy = build(self.known.apps(), &Options { stable, ..Options::default() }).model;
        let results = [
            ("the load balancer", through(site, &programs, true)),
            ("the stable address", through(proxy.services.get("web.vip_8000"), &programs, false)),
            ("DNS", self.by_name(&programs)),
        ];
        results.into_iter().filter_map(|(way, result)| Some(format!("{way}: {}", result.err()?))).collect()
    }

    fn by_name(&self, programs: &[Program]) -> Result<(), &'static str> {
        let lookup = |name: &Name, kind| match self.zone.lookup(name, kind) {
            Answer::Records(records) => Ok(records),
            _ => Err("no records"),
        };
        for record in lookup(&Name::new("_http._web._tcp.marathon.proffer").unwrap(), Kind::Srv)?.iter() {
            let Record::Srv { port, target } = record else { panic!("{record:?}") };
            let Record::A(address) = lookup(target, Kind::A)?[0] else { panic!("{target}") };
            listening(programs, &address.to_string(), *port)?;
        }
        Ok(())
    }
}

/// The load balancer lacks one certificate. By default, it uses port 9090 itself.
fn balancer_options() -> Options {
    let unusable_certificates = [("/etc/ssl/missing.pem".to_owned(), "it does not exist".to_owned())].into();
    Options { unusable_certificates, ..Options::default() }
}

fn listening<'a>(programs: &'a [Program], host: &str, port: u16) -> Result<&'a Program, &'static str> {
    programs
        .iter()
        .find(|one| one.instance.host == host && one.answers(port, None))
        .ok_or("nothing answers at a server")
}

/// Each server that gets requests must answer them, and must pass HAProxy's own check.
fn through(service: Option<&Service>, programs: &[Program], reads_requests: bool) -> Result<(), &'static str> {
    let service = service.ok_or("no route")?;
    let mut servers = service.servers.values().filter(|server| server.state == ServerState::Ready).peekable();
    servers.peek().ok_or("no server")?;
    for server in servers {
        let program = listening(programs, &server.address.to_string(), server.port)?;
        let protocol = if service.upstream.protocol == Some(BackendProtocol::Grpc) { "grpc" } else { "http" };
        if reads_requests && program.setting("SPEAKS", "http") != protocol {
            return Err("a server speaks another protocol");
        }
        let path = service.check.as_ref().map(|check| check.path.as_ref().map(ToString::to_string));
        if path.is_some_and(|path| !program.answers(server.check_port.unwrap_or(server.port), path.as_deref())) {
            return Err("a working server fails HAProxy's check");
        }
    }
    Ok(())
}
