//! Changes routes and watches addresses. The format of the messages is in rtnetlink(7).

use ipnet::Ipv4Net;
use nix::{
    errno::Errno,
    libc,
    sys::socket::{AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recv, send, socket},
};
use std::{
    io,
    os::fd::{AsRawFd, OwnedFd},
};
use tokio::io::{Interest, unix::AsyncFd};

/// Marks our routes, so that an operator's own route is never removed. No routing daemon has registered this number.
const PROTOCOL: u8 = 80;

/// The index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;

#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    /// The addresses belong to this machine.
    Local,
    /// Connections to the addresses fail at once.
    Prohibit,
}

/// A route that exists already is no error.
pub(super) fn add_route(kind: Kind, range: Ipv4Net) -> Result<(), Errno> {
    match request(libc::RTM_NEWROUTE, libc::NLM_F_CREATE | libc::NLM_F_EXCL, kind, range) {
        Err(Errno::EEXIST) => Ok(()),
        result => result,
    }
}

pub(super) fn remove_route(kind: Kind, range: Ipv4Net) {
    match request(libc::RTM_DELROUTE, 0, kind, range) {
        Ok(()) | Err(Errno::ESRCH | Errno::EPERM) => {}
        Err(error) => tracing::warn!(%range, %error, "cannot remove a route for the stable addresses"),
    }
}

/// Sends one message to the kernel, which answers at once.
fn request(message: u16, flags: i32, kind: Kind, range: Ipv4Net) -> Result<(), Errno> {
    let flags = (flags | libc::NLM_F_REQUEST | libc::NLM_F_ACK) as u16;
    let attribute = |kind: u16, value: [u8; 4]| [&8_u16.to_ne_bytes()[..], &kind.to_ne_bytes(), &value].concat();
    let (scope, kind, interface) = match kind {
        Kind::Local => (libc::RT_SCOPE_HOST, libc::RTN_LOCAL, attribute(libc::RTA_OIF, LOOPBACK.to_ne_bytes())),
        Kind::Prohibit => (libc::RT_SCOPE_UNIVERSE, libc::RTN_PROHIBIT, Vec::new()),
    };
    let head = [libc::AF_INET as u8, range.prefix_len(), 0, 0, libc::RT_TABLE_LOCAL, PROTOCOL, scope, kind, 0, 0, 0, 0];
    let body = [&head[..], &attribute(libc::RTA_DST, range.network().octets()), &interface].concat();
    let size = 16 + body.len() as u32;
    let message = [&size.to_ne_bytes()[..], &message.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], &body].concat();
    let kernel = connect()?;
    send(kernel.as_raw_fd(), &message, MsgFlags::empty())?;
    let mut answer = [0; 256];
    recv(kernel.as_raw_fd(), &mut answer, MsgFlags::empty())?;
    match i32::from_ne_bytes([answer[16], answer[17], answer[18], answer[19]]) {
        0 => Ok(()),
        code => Err(Errno::from_raw(-code)),
    }
}

fn connect() -> Result<OwnedFd, Errno> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkRoute)
}

/// Tells when an interface gets or loses an IPv4 address.
#[derive(Debug)]
pub(super) struct AddressChanges(AsyncFd<OwnedFd>);

impl AddressChanges {
    pub(super) fn watch() -> io::Result<Self> {
        let kernel = connect()?;
        bind(kernel.as_raw_fd(), &NetlinkAddr::new(0, libc::RTMGRP_IPV4_IFADDR as u32))?;
        // SAFETY: an `OwnedFd` stays open, and the same, for as long as its owner lives.
        #[expect(unsafe_code, reason = "tokio has no safe way to watch a netlink socket")]
        let watched = unsafe { AsyncFd::register_with_interest(kernel, Interest::READABLE) };
        Ok(Self(watched?))
    }

    pub(super) async fn next(&self) {
        let read = |kernel: &OwnedFd| Ok(recv(kernel.as_raw_fd(), &mut [0; 64], MsgFlags::empty())?);
        // An error says that messages were lost, which is a change too.
        let _ = self.0.async_io(Interest::READABLE, read).await;
        while read(self.0.get_ref()).is_ok() {}
    }
}
