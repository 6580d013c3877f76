//! The host names and addresses for a role's certificate. Only other people's clients look at them.

use crate::Setup;
use kit::guard::{host_of, own_names};
use std::net::IpAddr;

/// The most addresses of interfaces in a certificate. A machine with containers may have hundreds.
const ADDRESSES_MAX: usize = 16;

/// The names under which a role is reached, in order and without duplicates.
pub(crate) fn of(setup: &Setup<'_>) -> Vec<String> {
    let named = setup.guard.allowed_hosts.iter().filter_map(|pattern| pattern.name());
    let named = named.chain(setup.advertise.map(host_of)).map(str::to_owned);
    let listening = setup.listen.ip();
    let addresses = if listening.is_unspecified() { interfaces() } else { vec![listening] };
    let mut hosts: Vec<String> = named.chain(own_names()).chain(addresses.iter().map(ToString::to_string)).collect();
    hosts.sort();
    hosts.dedup();
    hosts
}

fn interfaces() -> Vec<IpAddr> {
    let address = |interface: nix::ifaddrs::InterfaceAddress| {
        let address = interface.address?;
        let six = || address.as_sockaddr_in6().map(|six| six.ip()).filter(|ip| !ip.is_unicast_link_local());
        address.as_sockaddr_in().map(|four| four.ip().into()).or_else(|| six().map(IpAddr::from))
    };
    nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(address).take(ADDRESSES_MAX).collect()
}
