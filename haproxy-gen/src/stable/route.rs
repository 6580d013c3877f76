//! The route that makes the range of stable addresses local: `ip route add local RANGE dev lo`.

use crate::haproxy::files::Files;
use ipnet::Ipv4Net;
use nix::{
    errno::Errno,
    libc,
    sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket},
};
use std::{
    fs, io,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};

/// Holds the range while this proxy has a route, so that the route can be removed after a crash.
const FILE: &str = "route";

/// Marks our routes, so that an operator's own route is never removed. No routing daemon has registered this number.
const PROTOCOL: u8 = 80;

/// The index of `lo` in every network namespace.
const LOOPBACK: u32 = 1;

const CAP_NET_ADMIN: u32 = 12;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "cannot add a route for the stable addresses ({1}). Give haproxy-gen CAP_NET_ADMIN, or run `ip route add local \
         {0} dev lo` as root. A range within 127.0.0.0/8 needs no route, but containers in bridge networks cannot reach it"
    )]
    Add(Ipv4Net, Errno),
    #[error("cannot write down the route for the stable addresses")]
    File(#[from] io::Error),
}

#[derive(Debug)]
pub(crate) struct Route {
    range: Ipv4Net,
    directory: PathBuf,
}

impl Route {
    /// Removes the route of an earlier run with another range. Adds the route if HAProxy needs it to start with its last
    /// configuration.
    pub(crate) fn open(range: Ipv4Net, files: &Files) -> Self {
        if noted(files.directory()) != Some(range) {
            remove_route(files.directory());
        }
        let route = Self { range, directory: files.directory().to_owned() };
        let config = files.read_config().ok().flatten().unwrap_or_default();
        // The next update tries again, and reports the error.
        let _ = route.update(config.contains(".vip_"));
        route
    }

    /// Adds or removes the route. It also returns if somebody has removed it.
    pub(crate) fn update(&self, is_needed: bool) -> Result<(), Error> {
        if !is_needed || self.range.addr().is_loopback() {
            remove_route(&self.directory);
            return Ok(());
        }
        if noted(&self.directory).is_none() {
            fs::write(self.directory.join(FILE), format!("{}\n", self.range))?;
        }
        match request(libc::RTM_NEWROUTE, libc::NLM_F_CREATE | libc::NLM_F_EXCL, self.range) {
            Ok(()) | Err(Errno::EEXIST) => Ok(()),
            Err(_) if proffer_client::own_address::is_here(self.range.addr().into()) => Ok(()),
            Err(error) => Err(Error::Add(self.range, error)),
        }
    }
}

/// Removes the route that the proxy with this directory has added, if there is one.
pub fn remove_route(directory: &Path) {
    let Some(range) = noted(directory) else { return };
    match request(libc::RTM_DELROUTE, 0, range) {
        Ok(()) | Err(Errno::ESRCH | Errno::EPERM) => {}
        Err(error) => tracing::warn!(%range, %error, "cannot remove the route for the stable addresses"),
    }
    let _ = fs::remove_file(directory.join(FILE));
}

/// Whether this process has `CAP_NET_ADMIN`.
#[must_use]
pub fn may_add_routes() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("CapEff:")?.trim(), 16).ok());
    effective.is_some_and(|capabilities| capabilities & (1 << CAP_NET_ADMIN) != 0)
}

fn noted(directory: &Path) -> Option<Ipv4Net> {
    fs::read_to_string(directory.join(FILE)).ok()?.trim().parse().ok()
}

/// Sends one message to the kernel, which answers at once. The format is in rtnetlink(7).
fn request(kind: u16, flags: i32, range: Ipv4Net) -> Result<(), Errno> {
    let flags = (flags | libc::NLM_F_REQUEST | libc::NLM_F_ACK) as u16;
    let attribute = |kind: u16, value: [u8; 4]| [&8_u16.to_ne_bytes()[..], &kind.to_ne_bytes(), &value].concat();
    let (family, length) = (libc::AF_INET as u8, range.prefix_len());
    let body = [
        &[family, length, 0, 0, libc::RT_TABLE_LOCAL, PROTOCOL, libc::RT_SCOPE_HOST, libc::RTN_LOCAL, 0, 0, 0, 0][..],
        &attribute(libc::RTA_DST, range.network().octets()),
        &attribute(libc::RTA_OIF, LOOPBACK.to_ne_bytes()),
    ]
    .concat();
    let size = 16 + body.len() as u32;
    let message = [&size.to_ne_bytes()[..], &kind.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8], &body].concat();
    let kernel = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?;
    send(kernel.as_raw_fd(), &message, MsgFlags::empty())?;
    let mut answer = [0; 256];
    recv(kernel.as_raw_fd(), &mut answer, MsgFlags::MSG_DONTWAIT)?;
    match i32::from_ne_bytes([answer[16], answer[17], answer[18], answer[19]]) {
        0 => Ok(()),
        code => Err(Errno::from_raw(-code)),
    }
}
