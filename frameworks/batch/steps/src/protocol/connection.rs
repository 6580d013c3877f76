//! Connections to supervisors: through a Unix socket on the same machine, and otherwise through the job's port.
//!
//! The job's key says whether its port speaks TLS, so nobody on the network can turn that off.

use super::{
    messages::Operation,
    tls::{self, Encrypted},
    wire::{self, Kind, Request},
};
use crate::{Allocation, Error, Host};
use batch_api::slurm::{SECURED_KEY, Variables, is_credential};
use nix::{
    sys::socket::{setsockopt, sockopt},
    unistd::Uid,
};
use proto_types::retry::Backoff;
use std::{io, time::Duration};
use tokio::{
    io::AsyncReadExt,
    net::{TcpStream, UnixStream},
    time::{Instant, sleep, timeout_at},
};
use tokio_util::either::Either;

/// Time that a supervisor has to start listening. All are launched together, but they don't start at the same moment.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause between attempts doubles up to this.
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Seconds of silence after which the kernel checks that the other machine still exists.
const KEEPALIVE_SECONDS: u32 = 60;

/// Seconds between the kernel's nine further checks. With its default, `srun` would wait 12 minutes for a dead machine.
const KEEPALIVE_INTERVAL_SECONDS: u32 = 10;

pub(crate) type Link = Either<Plain, Encrypted>;

/// A connection before any handshake.
pub(crate) type Plain = Either<UnixStream, TcpStream>;

/// Whether the job of this key only speaks TLS over the network.
pub(crate) fn is_secured(key: &str) -> bool {
    key.starts_with(SECURED_KEY)
}

/// Whether the other end of a Unix socket is the user of this process.
pub(crate) fn is_own_user(stream: &UnixStream) -> bool {
    stream.peer_cred().is_ok_and(|peer| peer.uid() == Uid::effective().as_raw())
}

/// The abstract name of a supervisor's socket. All users can see it, so it contains a hash or only a quarter of the key.
pub(crate) fn socket_name(key: &str, node: usize) -> String {
    if is_secured(key) {
        return format!("\0proffer-job-{:.32}", proffer_client::secrets::hash(format!("{key}-{node}")));
    }
    format!("\0proffer-job-{key:.8}-{node}")
}

/// Prepares a TCP connection for small messages and long silences.
pub(crate) fn over_tcp(stream: TcpStream) -> io::Result<Plain> {
    stream.set_nodelay(true)?;
    setsockopt(&stream, sockopt::KeepAlive, &true)?;
    #[cfg(target_os = "macos")]
    setsockopt(&stream, sockopt::TcpKeepAlive, &KEEPALIVE_SECONDS)?;
    #[cfg(not(target_os = "macos"))]
    setsockopt(&stream, sockopt::TcpKeepIdle, &KEEPALIVE_SECONDS)?;
    setsockopt(&stream, sockopt::TcpKeepInterval, &KEEPALIVE_INTERVAL_SECONDS)?;
    Ok(Either::Right(stream))
}

/// Waits until the other side closes a connection on which it sends nothing more.
pub(crate) async fn closed(link: &mut Link) {
    while link.read_u8().await.is_ok() {}
}

/// Sends a request to the supervisor at this position of the job.
pub(crate) async fn open(host: &Host, node: usize, request: &Request) -> io::Result<Link> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    let mut backoff = Backoff::new(Duration::from_millis(1), PAUSE_MAX);
    let plain = loop {
        match timeout_at(deadline, connect(host, &socket_name(&request.key, node))).await? {
            Err(_) if Instant::now() + PAUSE_MAX < deadline => sleep(backoff.next_pause()).await,
            connected => break connected?,
        }
    };
    let foreign = |_| io::Error::other(format!("the job has ended, or another program uses its port {}", host.port));
    let mut link = match plain {
        Either::Right(stream) if is_secured(&request.key) => Either::Right(
            timeout_at(deadline + CONNECT_TIMEOUT, tls::connect(stream, &request.key)).await?.map_err(foreign)?,
        ),
        plain => Either::Left(plain),
    };
    wire::write_json(&mut link, Kind::Request, request).await?;
    if request.operation.is_some() {
        timeout_at(deadline + CONNECT_TIMEOUT, wire::read(&mut link)).await?.map_err(foreign)?;
    }
    Ok(link)
}

async fn connect(host: &Host, socket: &str) -> io::Result<Plain> {
    // Any user can take an abstract name, and must not learn the key that way.
    if let Ok(stream) = UnixStream::connect(socket).await
        && is_own_user(&stream)
    {
        return Ok(Either::Left(stream));
    }
    over_tcp(TcpStream::connect((host.name.as_str(), host.port)).await?)
}

impl Allocation {
    /// Sends a request to the supervisor at this position.
    pub(crate) async fn request(
        &self,
        node: usize,
        operation: Operation,
        mut environment: Variables,
    ) -> Result<Link, Error> {
        environment.retain(|name, _| !is_credential(name));
        let request = Request { key: self.key.clone(), line: String::new(), environment, operation: Some(operation) };
        open(&self.hosts[node], node, &request).await.map_err(self.broken(node))
    }

    /// Wraps the failure of a connection to the agent at this position.
    pub(crate) fn broken(&self, node: usize) -> impl FnOnce(io::Error) -> Error {
        move |source| Error::Connection { host: self.hosts[node].name.clone(), source }
    }
}
