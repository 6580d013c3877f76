//! The host names and addresses for a role's certificate. Only other people's clients look at them.

use crate::Setup;
use access::Kind;
use proffer_client::{
    hosts::{DOMAINS, host_of},
    own_address::interface_addresses,
};
use proffer_server::origin_check::own_names;
use std::net::IpAddr;

/// The most addresses of interfaces in a certificate. A machine with containers may have hundreds.
const ADDRESSES_MAX: usize = 16;

/// Any master may lead, and its number changes when another one comes or goes.
const MASTER_NAMES: [&str; 7] = ["leader", "master", "master0", "master1", "master2", "master3", "master4"];

/// The names under which a role is reached, in order and without duplicates.
pub(crate) fn of(setup: &Setup<'_>) -> Vec<String> {
    let named = setup.host_options.allowed_hosts.iter().filter_map(|pattern| pattern.name());
    let named = named.chain(setup.advertise.map(host_of)).map(str::to_owned);
    let listening = setup.listen.ip();
    let addresses = if listening.is_unspecified() { interfaces() } else { vec![listening] };
    let mut hosts: Vec<String> = named.chain(own_names()).chain(addresses.iter().map(ToString::to_string)).collect();
    hosts.extend(dns_names(setup).iter().flat_map(|name| DOMAINS.map(|domain| format!("{name}.{domain}"))));
    hosts.sort();
    hosts.dedup();
    hosts
}

/// What `proffer dns` calls this role, without the domain.
fn dns_names(setup: &Setup<'_>) -> Vec<String> {
    match setup.kind {
        Kind::Master => MASTER_NAMES.map(str::to_owned).into(),
        Kind::Agent => ["agent", "slave"].map(str::to_owned).into(),
        _ => setup.framework.iter().map(|name| name.to_ascii_lowercase().replace(['_', ' '], "-")).collect(),
    }
}

fn interfaces() -> Vec<IpAddr> {
    let is_link_local = |address: &IpAddr| matches!(address, IpAddr::V6(six) if six.is_unicast_link_local());
    interface_addresses().filter(|address| !is_link_local(address)).take(ADDRESSES_MAX).collect()
}
