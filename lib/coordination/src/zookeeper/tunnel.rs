//! Carries a session's connections to the servers over TLS.
//!
//! The client library's own TLS would link a second crypto library, and the library accepts no ready-made connection.
//! So it connects to loopback ports of this process, which pass the bytes on.

use external_tls::Settings;
use nix::sys::socket::{SockaddrIn, getpeername, getsockname};
use rustls::pki_types::ServerName;
use std::{
    fs, io,
    net::{Ipv4Addr, SocketAddr},
    os::fd::RawFd,
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

/// Without free file descriptors, trying again at once would only spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The directory that lists the descriptors of this process.
const DESCRIPTORS: &str = if cfg!(target_os = "linux") { "/proc/self/fd" } else { "/dev/fd" };

/// One loopback port for each server. They close when this is dropped.
pub(super) struct Tunnels {
    /// In the order of the servers.
    pub(super) addresses: Vec<String>,
    listeners: JoinSet<()>,
}

impl Tunnels {
    /// `time_limit` is how long the library waits for a server.
    pub(super) async fn open(servers: &[String], tls: &Settings, time_limit: Duration) -> io::Result<Self> {
        let mut tunnels = Self { addresses: Vec::new(), listeners: JoinSet::new() };
        for server in servers {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            tunnels.addresses.push(listener.local_addr()?.to_string());
            tunnels.listeners.spawn(serve(listener, server.clone(), tls.clone(), time_limit));
        }
        Ok(tunnels)
    }
}

async fn serve(listener: TcpListener, server: String, tls: Settings, time_limit: Duration) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((local, _)) => drop(connections.spawn(carry(local, server.clone(), tls.clone(), time_limit))),
            Err(_) => sleep(ACCEPT_PAUSE).await,
        }
        while connections.try_join_next().is_some() {}
    }
}

/// Errors only close the connection. The diagnosis finds their cause.
async fn carry(mut local: TcpStream, server: String, tls: Settings, time_limit: Duration) -> io::Result<u64> {
    // Other users of the machine must not reach ZooKeeper with this process's certificate.
    if !is_own(local.peer_addr()?, local.local_addr()?)? {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    local.set_nodelay(true)?;
    let remote = timeout(time_limit, Box::pin(connect(&server, &tls))).await??;
    let (mut from_client, mut to_client) = local.split();
    let (mut from_server, mut to_server) = tokio::io::split(remote);
    // A server that hangs never closes its half.
    tokio::select! {
        ended = tokio::io::copy(&mut from_client, &mut to_server) => ended,
        ended = tokio::io::copy(&mut from_server, &mut to_client) => ended,
    }
}

/// Whether this process holds the socket that is connected from one address to the other.
fn is_own(from: SocketAddr, to: SocketAddr) -> io::Result<bool> {
    let is = |end: nix::Result<SockaddrIn>, wanted: SocketAddr| {
        end.is_ok_and(|end| SocketAddr::from((end.ip(), end.port())) == wanted)
    };
    let files = fs::read_dir(DESCRIPTORS)?.flatten();
    let mut descriptors = files.filter_map(|file| file.file_name().to_str()?.parse::<RawFd>().ok());
    Ok(descriptors.any(|descriptor| is(getsockname(descriptor), from) && is(getpeername(descriptor), to)))
}

/// Connects to `host:port`.
pub(super) async fn connect(server: &str, tls: &Settings) -> io::Result<TlsStream<TcpStream>> {
    let host = server.rsplit_once(':').map_or(server, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let connector = TlsConnector::from(Arc::new(tls.configuration().map_err(io::Error::other)?));
    let stream = TcpStream::connect(server).await?;
    stream.set_nodelay(true)?;
    connector.connect(name, stream).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::{Command, Stdio};

    #[test]
    fn only_connections_of_this_process_are_its_own() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let _own = std::net::TcpStream::connect(address).unwrap();
        let (_accepted, from) = listener.accept().unwrap();
        assert!(is_own(from, address).unwrap());

        let script = format!("exec 3<>/dev/tcp/127.0.0.1/{}; read", address.port());
        let mut other = Command::new("bash").args(["-c", &script]).stdin(Stdio::piped()).spawn().unwrap();
        let (_accepted, from) = listener.accept().unwrap();
        let is_taken_for_own = is_own(from, address).unwrap();
        other.wait().unwrap();
        assert!(!is_taken_for_own);
    }
}
