//! The Unix socket beside a TCP listener. It tells the server which user of this machine is calling.
//!
//! The socket has an abstract name that is made from the TCP address. So clients need no further setting, nothing is left
//! after a crash, and each network namespace has its own. Any user can take such a name, so clients check its owner.

use crate::{api_address::ApiAddress, listeners, own_address::is_here};
use nix::unistd::Uid;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use tokio::net::{UnixStream, lookup_host};

/// The name of the socket beside the TCP listener at this address.
#[must_use]
pub fn name(address: SocketAddr) -> String {
    format!("\0proffer-{address}")
}

/// The name of a server's socket. None if the server is on another machine, behind a proxy, or has no socket.
pub(crate) async fn find(server: &ApiAddress) -> Option<String> {
    let url = Some(server.url()).filter(|url| url.scheme() == "http" && url.path() == "/")?;
    let port = url.port_or_known_default()?;
    let addresses = lookup_host(format!("{}:{port}", url.host_str()?)).await.ok()?;
    for here in addresses.map(|address| address.ip()).filter(|ip| is_here(*ip)) {
        for ip in [here, Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()] {
            let name = name(SocketAddr::new(ip, port));
            let owner = UnixStream::connect(&name).await.and_then(|stream| stream.peer_cred());
            if owner.is_ok_and(|owner| is_trusted(owner.uid(), port)) {
                return Some(name);
            }
        }
    }
    None
}

/// Whether this user may get the requests for a port: root, the caller, or the user who listens on that port.
fn is_trusted(uid: u32, port: u16) -> bool {
    uid == 0 || uid == Uid::effective().as_raw() || listens(uid, port)
}

/// Whether all TCP listeners on a port belong to this user, and there is one.
fn listens(uid: u32, port: u16) -> bool {
    let listeners = listeners::on_port(port);
    !listeners.is_empty() && listeners.iter().all(|listener| listener.uid == uid)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, UnixListener};

    #[tokio::test]
    async fn the_socket_is_found_by_the_tcp_address() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        let found = async |path: &str| find(&format!("localhost:{}{path}", address.port()).parse().unwrap()).await;
        assert_eq!(found("").await, None);
        let _socket = UnixListener::bind(name(address)).unwrap();
        assert_eq!((found("").await, found("/behind/a/proxy").await), (Some(name(address)), None));
    }

    #[tokio::test]
    async fn only_the_owner_of_the_port_is_trusted() {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        let own = Uid::effective().as_raw();
        assert!(listens(own, address.port()) && !is_trusted(own + 1, address.port()));
    }
}
