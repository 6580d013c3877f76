//! What a proxy for stable addresses needs of its machine's network.

mod route;

pub(crate) use route::{Error as RouteError, Route};
pub use route::{may_add_routes, remove_route};

use ipnet::Ipv4Net;
use std::{
    collections::BTreeSet,
    fs::File,
    io::{BufRead, BufReader},
    net::Ipv4Addr,
};

/// The networks of the Docker bridges on this machine.
pub(crate) fn bridges() -> BTreeSet<Ipv4Net> {
    let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let networks = interfaces.filter(|interface| is_docker_bridge(&interface.interface_name)).filter_map(|interface| {
        let (address, mask) = (interface.address?.as_sockaddr_in()?.ip(), interface.netmask?.as_sockaddr_in()?.ip());
        Ipv4Net::with_netmask(address, mask).ok()
    });
    networks.map(|network| network.trunc()).collect()
}

/// Other bridges, such as `br0` or `br-lan`, often lead to other machines.
fn is_docker_bridge(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.starts_with("docker") || name.strip_prefix("br-").is_some_and(is_id)
}

/// Whether a process listens at exactly this address. Two HAProxies of one user could otherwise share it without an error,
/// and clients would reach the apps of two clusters in turns.
pub(crate) fn has_listener(address: Ipv4Addr, port: u16) -> bool {
    let Ok(table) = File::open("/proc/thread-self/net/tcp") else { return false };
    let wanted = format!(" {:08X}:{port:04X} ", u32::from_ne_bytes(address.octets()));
    let rows = BufReader::new(table).lines().map_while(Result::ok).skip(1);
    // The kernel lists listeners first, with the state 0A.
    rows.take_while(|row| row.split_whitespace().nth(3) == Some("0A")).any(|row| row.contains(&wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bridges_of_docker_count() {
        assert!(["docker0", "docker_gwbridge", "br-0123456789ab"].into_iter().all(is_docker_bridge));
        assert!(!["br0", "br-lan", "eth0"].into_iter().any(is_docker_bridge));
    }

    #[test]
    fn a_listener_is_found_by_its_exact_address() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(has_listener(Ipv4Addr::LOCALHOST, port));
        assert!(!has_listener(Ipv4Addr::new(127, 250, 0, 1), port));
    }
}
