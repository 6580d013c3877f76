//! The address at which the tasks of this cluster reach its name server.

use super::layout::stable_addresses;
use agent::network::RESOLVER_PORT;
use nix::unistd::Uid;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};

/// An address in the range of stable addresses. It is local until this is dropped.
#[derive(Debug)]
pub(super) struct Resolver(pub(super) Ipv4Addr);

impl Resolver {
    /// The master's port sets the clusters of one machine apart. None: this process may not use port 53, or it is taken.
    pub(super) fn claim(master_port: u16) -> Option<Self> {
        let range =
            proffer_server::listen::stable_range(&stable_addresses()).ok().filter(|_| Uid::effective().is_root())?;
        let address =
            Ipv4Addr::from_bits(range.network().to_bits() | u32::from(master_port) & range.hostmask().to_bits());
        haproxy_gen::add_address(address).ok()?;
        let claimed = Self(address);
        UdpSocket::bind(claimed.socket()).and(TcpListener::bind(claimed.socket())).ok().map(|_| claimed)
    }

    pub(super) fn socket(&self) -> SocketAddr {
        (self.0, RESOLVER_PORT).into()
    }
}

impl Drop for Resolver {
    fn drop(&mut self) {
        haproxy_gen::remove_address(self.0);
    }
}
