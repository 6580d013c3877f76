//! The services of a proxy that only serves stable addresses.

use super::{
    Options, Report,
    deployment::{Candidate, LabelledApp},
    is_in_use,
};
use crate::{
    labels::{BindAddress, Effect, Labels, Mode, PortLabels, Prefix},
    source::{App, Apps, StableAddress},
};
use ipnet::Ipv4Net;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
};

const LOOPBACK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(127, 0, 0, 0), 8);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StableOptions {
    /// The addresses that are routed to this machine.
    pub range: Ipv4Net,
    /// The networks of this machine's containers.
    pub bridges: BTreeSet<Ipv4Net>,
    /// The addresses with a port that is excluded, or that another process has. Each has that port beside it.
    pub shadowed: BTreeMap<Ipv4Addr, u16>,
}

impl StableOptions {
    #[must_use]
    pub fn new(range: Ipv4Net) -> Self {
        Self { range, bridges: BTreeSet::new(), shadowed: BTreeMap::new() }
    }

    /// These go into a map, because containers' networks come and go too often for a reload.
    pub(super) fn clients(&self) -> impl Iterator<Item = String> {
        self.bridges.iter().chain([&self.range]).map(ToString::to_string)
    }

    /// Why an address is not served, and the remedy.
    fn fault(&self, address: Ipv4Addr, options: &Options) -> Option<(String, &'static str)> {
        if !self.range.contains(&address) {
            let remedy = "give marathon-lite and the proxies the same --stable-addresses, then change the app";
            return Some((format!("its address {address} is not in {}", self.range), remedy));
        }
        let port = self.shadowed.get(&address)?;
        let listener = (*port, BindAddress::One(address.into()));
        if is_in_use(&options.excluded_ports, listener) {
            let why = format!("this machine leaves port {port} to another server, with excluded-stable-ports");
            return Some((why, "choose another port in the VIP label"));
        }
        if is_in_use(&options.other_haproxy_ports, listener) {
            let why = format!("the load balancer of this machine had port {port} first, as --other-haproxy-dir shows");
            return Some((why, "choose another port in the VIP label, or let the load balancer listen on one address"));
        }
        let why = format!("another process on this machine listens on port {port} of {address}, or of all addresses");
        Some((why, "let that process listen on single addresses, or choose another port in the VIP label"))
    }
}

/// One candidate for each stable address. The `HAPROXY_*` labels are for load balancers, and mean nothing here.
pub(super) fn candidates(
    apps: &Apps,
    proxy: &StableOptions,
    options: &Options,
    reports: &mut Vec<Report>,
) -> Vec<Candidate> {
    // A process that connects to an address of a local route has that address as its source.
    let clients = [proxy.range, LOOPBACK].map(Prefix::from);
    let mut candidates = Vec::new();
    for app in apps.values() {
        for stable in app.stable_addresses() {
            let Some((why, remedy)) = proxy.fault(stable.address, options) else {
                candidates.push(candidate(app, stable, clients.to_vec()));
                continue;
            };
            reports.push(Report {
                app: app.id.clone(),
                port: Some(stable.index),
                label: format!("{}.vip", stable.name),
                why,
                remedy: remedy.into(),
                effect: Effect::PortLeftOut,
            });
        }
    }
    candidates
}

fn candidate(app: &Arc<App>, stable: StableAddress<'_>, allowed: Vec<Prefix>) -> Candidate {
    let port = PortLabels {
        enabled: Some(true),
        bind_address: Some(BindAddress::One(stable.address.into())),
        port: Some(stable.port),
        mode: Some(Mode::Tcp),
        allowed,
        ..PortLabels::default()
    };
    let mut labels = Labels { ports: [(stable.index, Box::new(port))].into(), ..Labels::default() };
    // It names the service, because two names of one app may have the same port.
    labels.app.deployment.group = Some(format!("{}.vip", stable.name));
    let left_out = (0..).take(app.ports.len()).filter(|index: &u32| *index != stable.index).collect();
    let current = LabelledApp { app: Arc::clone(app), labels, left_out };
    Candidate { current, former: Vec::new(), retired: BTreeSet::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        model::build,
        source::{AppCache, read_apps},
    };
    use serde_json::json;

    #[test]
    fn only_stable_addresses_in_the_range_are_served() {
        let task = |id: &str, ports: [u16; 2], alive: bool| {
            json!({"id": id, "host": "10.0.0.5", "state": "TASK_RUNNING", "ports": ports,
                   "healthCheckResults": [{"alive": alive}]})
        };
        let addresses = "db:80 198.18.0.1 0, admin:80 198.18.0.2 1, far:80 10.0.0.9 0, old:80 198.18.0.3 0";
        let apps = json!({"apps": [
            {"id": "/db", "ports": [10_000, 10_001], "healthChecks": [{"protocol": "HTTP"}],
             "labels": {"PROFFER_STABLE_ADDRESSES": addresses, "HAPROXY_0_VHOST": "db.org"},
             "tasks": [task("a", [1, 2], true), task("b", [3, 4], false)]},
            {"id": "/web", "ports": [10_002], "tasks": []},
        ]});
        let mut cache = AppCache::default();
        cache.merge(read_apps(apps.to_string().as_bytes()).unwrap());
        let range = "198.18.0.0/16".parse().unwrap();
        let bridge = "172.17.0.0/16".parse().unwrap();
        let shadowed = [(Ipv4Addr::new(198, 18, 0, 3), 80)].into();
        let stable = Some(StableOptions { range, bridges: [bridge].into(), shadowed });
        let built = build(cache.apps(), &Options { stable, reserved_ports: BTreeSet::new(), ..Options::default() });
        let mut shown = Vec::new();
        for service in built.model.services.values() {
            assert!(
                service.listens && service.mode == Mode::Tcp && service.vhosts.is_empty() && service.check.is_none()
            );
            let allowed: Vec<String> = service.allowed.iter().map(ToString::to_string).collect();
            assert_eq!(allowed, ["198.18.0.0/16", "127.0.0.0/8"]);
            let servers: Vec<&String> = service.servers.keys().collect();
            shown.push(format!("{} {} {servers:?}", service.name, service.address));
        }
        assert_eq!(shown, [r#"admin.vip_80 198.18.0.2 ["10_0_0_5_2"]"#, r#"db.vip_80 198.18.0.1 ["10_0_0_5_1"]"#]);
        let reasons: Vec<&str> = built.reports.iter().map(|report| report.why.as_str()).collect();
        assert_eq!(reasons[0], "its address 10.0.0.9 is not in 198.18.0.0/16");
        assert!(reasons[1].contains("listens on port 80 of 198.18.0.3"), "{reasons:?}");
        assert!(built.model.routes.clients.iter().eq(["172.17.0.0/16", "198.18.0.0/16"]));
    }
}
