//! The IP addresses of this machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[must_use]
pub fn is_here(address: IpAddr) -> bool {
    std::net::UdpSocket::bind((address, 0)).is_ok()
}

/// The addresses of this machine's interfaces. Unlike [`is_here`], they do not depend on `ip_nonlocal_bind`, which
/// keepalived's users often set.
#[cfg(feature = "full")]
pub fn interface_addresses() -> impl Iterator<Item = IpAddr> {
    nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(|interface| {
        let address = interface.address?;
        let four = address.as_sockaddr_in().map(|four| four.ip().into());
        four.or_else(|| address.as_sockaddr_in6().map(|six| six.ip().into()))
    })
}

/// Where others reach who listens on all addresses of this machine: at that from which it would reach them. None if it has
/// no way to them.
#[must_use]
pub fn outward_address(listening: IpAddr) -> Option<IpAddr> {
    // Of the ranges for documentation. Nothing is sent there.
    let (own, other): (IpAddr, IpAddr) = match listening {
        IpAddr::V4(_) => (Ipv4Addr::UNSPECIFIED.into(), Ipv4Addr::new(192, 0, 2, 1).into()),
        IpAddr::V6(_) => (Ipv6Addr::UNSPECIFIED.into(), Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into()),
    };
    let socket = std::net::UdpSocket::bind((own, 0)).ok()?;
    socket.connect((other, 9)).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_this_machine_are_known() {
        assert!(is_here([127, 0, 0, 1].into()));
        assert!(!is_here([192, 0, 2, 1].into()));
        let outward = outward_address([0, 0, 0, 0].into());
        assert!(outward.is_none_or(is_here), "{outward:?}");
    }
}
