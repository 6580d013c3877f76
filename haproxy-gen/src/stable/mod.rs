//! What a proxy for stable addresses needs of its machine's network.

mod netlink;
mod route;

pub(crate) use route::{Error as RouteError, Route, networks_changed};
pub use route::{add_address, may_add_routes, remove_address, remove_route};

use ipnet::Ipv4Net;
use nix::{
    errno::Errno,
    sys::socket::{AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket, sockopt},
};
use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddrV4},
    os::fd::AsRawFd,
};

/// The networks of the bridges of Docker and Podman on this machine.
pub(crate) fn bridges() -> BTreeSet<Ipv4Net> {
    let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let networks =
        interfaces.filter(|interface| is_container_bridge(&interface.interface_name)).filter_map(|interface| {
            let address = interface.address?.as_sockaddr_in()?.ip();
            let mask = interface.netmask?.as_sockaddr_in()?.ip();
            Ipv4Net::with_netmask(address, mask).ok()
        });
    networks.map(|network| network.trunc()).collect()
}

/// Other bridges, such as `br0` or `br-lan`, often lead to other machines.
fn is_container_bridge(name: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    ["docker", "podman", "cni-podman"].iter().any(|start| name.starts_with(start))
        || name.strip_prefix("br-").is_some_and(is_id)
}

/// Whether another program would get the connections to this address, such as one on `0.0.0.0` or a port that Docker
/// publishes. The address needs no route for this test.
pub(crate) fn is_shadowed(address: Ipv4Addr, port: u16) -> bool {
    let bound = || {
        let socket = socket(AddressFamily::Inet, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
        setsockopt(&socket, sockopt::ReuseAddr, &true)?;
        setsockopt(&socket, sockopt::ReusePort, &true)?;
        setsockopt(&socket, sockopt::IpFreebind, &true)?;
        bind(socket.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(address, port)))
    };
    bound() == Err(Errno::EADDRINUSE)
}

/// Whether a process listens at exactly this address. Two HAProxies of one user could otherwise share it without an error,
/// and clients would reach the apps of two clusters in turns.
pub(crate) fn has_listener(address: Ipv4Addr, port: u16) -> bool {
    let wanted = SocketAddrV4::new(address, port).into();
    proffer_os::listeners::all().iter().any(|listener| listener.address == wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bridges_of_docker_and_podman_count() {
        assert!(["docker0", "docker_gwbridge", "podman0", "br-0123456789ab"].into_iter().all(is_container_bridge));
        assert!(!["br0", "br-lan", "eth0"].into_iter().any(is_container_bridge));
    }

    #[test]
    fn a_listener_is_found_by_its_exact_address() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(has_listener(Ipv4Addr::LOCALHOST, port));
        assert!(!has_listener(Ipv4Addr::new(127, 250, 0, 1), port));
    }
}
