//! Listeners: TCP on an address, or a Unix socket in a directory.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket, UnixListener, UnixStream};

/// Connections that may wait to be accepted: after a failover all agents of a cluster come, and one that finds no room
/// tries again only after a second. The kernel may bound it (net.core.somaxconn).
const BACKLOG: u32 = 4096;

/// How often a port is looked for that is free for datagrams and for connections.
const TRIES_MAX: usize = 20;

/// Why nothing can be listened on.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The address is open to others, and nothing keeps them out.
    #[error(
        "--listen: {0} can be reached from other machines, but this server would not authenticate callers; join a \
         secured cluster with --join TOKEN, listen on 127.0.0.1, or add --insecure if the network is trusted"
    )]
    Open(SocketAddr),
    #[error("--listen: {0} is taken by another process; choose another port or stop that process")]
    Taken(SocketAddr),
    /// The port is for those who have a right to it.
    #[error(
        "--listen: this process may not listen on {0}; ports below 1024 need root or CAP_NET_BIND_SERVICE (systemd: \
         AmbientCapabilities=); grant that, or choose a higher port"
    )]
    Forbidden(SocketAddr),
    #[error("--listen: cannot listen on {address}")]
    Bind {
        address: SocketAddr,
        #[source]
        source: std::io::Error,
    },
    #[error("cannot listen on {}", path.display())]
    Socket {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
}

#[derive(Debug)]
pub enum Listener {
    /// For other processes anywhere.
    Tcp(TcpListener),
    /// For other processes of this machine and user.
    Unix(UnixListener),
}

#[derive(Debug)]
pub enum Connection {
    Tcp(TcpStream),
    Unix(UnixStream),
}

/// Listens on an address; port 0 takes a free one.
///
/// # Errors
/// If the address is taken or not of this machine, or if other machines can reach it and it may not be public. It may be
/// if the server asks for credentials, or is `--insecure`.
pub async fn tcp(address: SocketAddr, may_be_public: bool) -> Result<(Listener, SocketAddr), Error> {
    let (listener, actual) = connections(address, may_be_public)?;
    Ok((Listener::Tcp(listener), actual))
}

/// Listens on an address for datagrams and for connections; port 0 takes one that is free for both.
pub async fn udp_and_tcp(address: SocketAddr, insecure: bool) -> Result<(UdpSocket, TcpListener, SocketAddr), Error> {
    let mut tries = 0;
    loop {
        let (listener, actual) = connections(address, insecure)?;
        match UdpSocket::bind(actual).await {
            Ok(socket) => return Ok((socket, listener, actual)),
            Err(error) if address.port() == 0 && tries < TRIES_MAX => {
                tracing::debug!(%error, %actual, "trying another port");
                tries += 1;
            }
            Err(error) => return Err(refused(address, error)),
        }
    }
}

fn connections(address: SocketAddr, insecure: bool) -> Result<(TcpListener, SocketAddr), Error> {
    if !address.ip().is_loopback() && !insecure {
        return Err(Error::Open(address));
    }
    let listener = bind(address).map_err(|source| refused(address, source))?;
    let actual = listener.local_addr().map_err(|source| Error::Bind { address, source })?;
    Ok((listener, actual))
}

fn refused(address: SocketAddr, source: std::io::Error) -> Error {
    match source.kind() {
        std::io::ErrorKind::AddrInUse => Error::Taken(address),
        std::io::ErrorKind::PermissionDenied => Error::Forbidden(address),
        _ => Error::Bind { address, source },
    }
}

/// Listens on a Unix socket for all users of this machine, beside the TCP listener at this address.
///
/// # Errors
/// Another process has the socket's name.
pub fn beside(tcp: SocketAddr) -> std::io::Result<Listener> {
    UnixListener::bind(proffer_client::local_socket::name(tcp)).map(Listener::Unix)
}

fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // So that a process that is started again gets its port at once.
    socket.set_reuseaddr(true)?;
    // Connections inherit this. A stream may be silent for days, and must still end if its client vanishes.
    socket.set_keepalive(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Whether another user's process listens at an address, or one that does not share it. Nobody can connect meanwhile.
#[must_use]
pub fn is_taken(address: SocketAddr) -> bool {
    let bound = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.set_reuseport(true)?;
        socket.bind(address)
    };
    bound().is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse)
}

/// Listens on a socket file that only this user may open; one that is there already is replaced.
pub fn unix(path: &Path) -> Result<Listener, Error> {
    use std::os::unix::fs::PermissionsExt;
    let failed = |source| Error::Socket { path: path.to_owned(), source };
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    let listener = UnixListener::bind(path).map_err(failed)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).map_err(failed)?;
    Ok(Listener::Unix(listener))
}

impl Listener {
    /// The next connection.
    pub async fn accept(&self) -> std::io::Result<Connection> {
        match self {
            Self::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                // Small messages must not wait for the acknowledgement of the ones before. It fails on a connection that
                // is gone already, which its reader finds out.
                let _ = stream.set_nodelay(true);
                Ok(Connection::Tcp(stream))
            }
            Self::Unix(listener) => Ok(Connection::Unix(listener.accept().await?.0)),
        }
    }
}

/// Reads `--stable-addresses`: the range from which marathon-lite assigns addresses, and in which proxies listen.
pub fn stable_range(text: &str) -> Result<ipnet::Ipv4Net, &'static str> {
    let range = text.parse::<ipnet::Ipv4Net>().ok().filter(|range| (8..=30).contains(&range.prefix_len()));
    range.map(|range| range.trunc()).ok_or("write an IPv4 range from /8 to /30, such as 198.18.0.0/16")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_taken_port_is_named() {
        let (_listener, address) = tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
        assert_ne!(address.port(), 0, "the actual one is told");
        let error = tcp(address, false).await.unwrap_err();
        assert!(matches!(error, Error::Taken(taken) if taken == address));
        assert!(error.to_string().contains(&address.to_string()) && error.to_string().contains("--listen"), "{error}");
    }

    #[tokio::test]
    async fn it_can_be_asked_whether_an_address_is_taken() {
        let (listener, address) = tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
        assert!(is_taken(address));
        drop(listener);
        assert!(!is_taken(address));
    }

    #[tokio::test]
    async fn datagrams_and_connections_come_to_one_port() {
        let (socket, listener, address) = udp_and_tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
        assert_eq!((socket.local_addr().unwrap(), listener.local_addr().unwrap()), (address, address));
        drop(listener);
        let error = udp_and_tcp(address, false).await.unwrap_err();
        assert!(matches!(error, Error::Taken(taken) if taken == address), "datagrams still come to the first");
    }

    #[tokio::test]
    async fn an_open_address_must_be_meant() {
        let everywhere = ([0, 0, 0, 0], 0).into();
        let error = tcp(everywhere, false).await.unwrap_err();
        assert!(matches!(error, Error::Open(_)));
        assert!(error.to_string().contains("--insecure"), "{error}");
        assert!(tcp(everywhere, true).await.is_ok());
    }

    #[tokio::test]
    async fn an_address_of_another_machine_is_named() {
        // Of the range for documentation, which no machine has.
        let error = tcp(([192, 0, 2, 1], 0).into(), true).await.unwrap_err();
        assert_eq!(error.to_string(), "--listen: cannot listen on 192.0.2.1:0");
    }

    #[tokio::test]
    async fn a_socket_file_is_for_its_owner_and_replaces_one_that_was_left() {
        use std::os::unix::fs::PermissionsExt;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("socket");
        for _ in 0..2 {
            drop(unix(&path).unwrap());
            assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        }
        let error = unix(&directory.path().join("none/socket")).unwrap_err();
        assert!(error.to_string().contains("none/socket"), "{error}");
    }
}
