//! Takes the place of an earlier network process. The new sockets exist before the old ones close, so queries only wait.

use agent::network::{
    RESOLVER_PORT,
    state::{Lock, State},
};
use nix::sys::{
    signal::{Signal, kill},
    socket::{AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket, sockopt},
};
use std::{
    io,
    net::{Ipv4Addr, SocketAddrV4},
    os::fd::AsRawFd,
    path::Path,
    time::Duration,
};
use tokio::{
    net::{TcpListener, TcpSocket, UdpSocket},
    time::{Instant, sleep},
};

/// Tells a process to end, and to leave HAProxy and the routes to its successor.
pub(crate) const HAND_OVER: Signal = Signal::SIGUSR1;

/// After this time, the earlier process is killed.
const TIMEOUT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(10);

const BACKLOG: u32 = 128;

pub(crate) fn listen(directory: &Path, address: Ipv4Addr) -> io::Result<(UdpSocket, TcpListener)> {
    haproxy_gen::add_address(address)?;
    let own = SocketAddrV4::new(address, RESOLVER_PORT);
    // The port is only shared with the earlier process, and not with the resolver of another agent on this machine.
    if Lock::holder(directory).is_none() || State::read(directory).resolver != Some(address) {
        std::net::UdpSocket::bind(own)?;
    }
    let datagrams =
        socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK, None)?;
    setsockopt(&datagrams, sockopt::ReusePort, &true)?;
    bind(datagrams.as_raw_fd(), &SockaddrIn::from(own))?;
    let connections = TcpSocket::new_v4()?;
    connections.set_reuseaddr(true)?;
    connections.set_reuseport(true)?;
    connections.bind(own.into())?;
    Ok((UdpSocket::from_std(datagrams.into())?, connections.listen(BACKLOG)?))
}

pub(crate) async fn lock(directory: &Path) -> io::Result<Lock> {
    let begun = Instant::now();
    let mut asked = None;
    loop {
        if let Some(lock) = Lock::take(directory)? {
            return Ok(lock);
        }
        let holder = Lock::holder(directory);
        let signal =
            if begun.elapsed() > TIMEOUT { Some(Signal::SIGKILL) } else { (asked != holder).then_some(HAND_OVER) };
        if let Some((pid, signal)) = holder.zip(signal) {
            // It may have ended meanwhile.
            let _ = kill(pid, signal);
        }
        asked = holder;
        sleep(POLL).await;
    }
}
