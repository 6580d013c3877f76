//! The route that makes the range of stable addresses local: `ip route add local RANGE dev lo`.

use super::netlink::{self, AddressChanges, Kind};
use crate::haproxy::files::Files;
use ipnet::Ipv4Net;
use nix::errno::Errno;
use std::{
    collections::BTreeSet,
    fs, io,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

/// Holds the range while this proxy has a route, so that the route can be removed after a crash.
const FILE: &str = "route";

/// The same for the addresses that are blocked, one on each line.
const BLOCKED_FILE: &str = "blocked";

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
    /// None: the kernel refused. New networks are then noticed in the next round.
    changes: Option<AddressChanges>,
}

impl Route {
    /// Removes the route of an earlier run with another range. Adds the route if HAProxy needs it to start with its last
    /// configuration.
    pub(crate) fn open(range: Ipv4Net, files: &Files) -> Self {
        if noted(files.directory()) != Some(range) {
            remove_route(files.directory());
        }
        let route = Self { range, directory: files.directory().to_owned(), changes: AddressChanges::watch().ok() };
        let config = files.read_config().ok().flatten().unwrap_or_default();
        // The next update tries again, and reports the error.
        let _ = route.update(config.contains(".vip_"));
        route
    }

    /// Adds or removes the route. It also returns if somebody has removed it.
    pub(crate) fn update(&self, is_needed: bool) -> Result<(), Error> {
        if !is_needed || self.range.addr().is_loopback() {
            remove_range(&self.directory);
            return Ok(());
        }
        if noted(&self.directory).is_none() {
            fs::write(self.directory.join(FILE), format!("{}\n", self.range))?;
        }
        match netlink::add_route(Kind::Local, self.range) {
            Ok(()) => Ok(()),
            Err(_) if proffer_client::own_address::is_here(self.range.addr().into()) => Ok(()),
            Err(error) => Err(Error::Add(self.range, error)),
        }
    }

    /// Makes connections to exactly these addresses fail, so that they reach no other program.
    pub(crate) fn block(&self, addresses: &BTreeSet<Ipv4Addr>) -> Result<(), Error> {
        Ok(set_blocked(&self.directory, addresses)?)
    }
}

/// Waits until this machine's networks change. Without a route, it waits for ever.
pub(crate) async fn networks_changed(route: Option<&Route>) {
    match route.and_then(|route| route.changes.as_ref()) {
        Some(changes) => changes.next().await,
        None => std::future::pending().await,
    }
}

fn set_blocked(directory: &Path, addresses: &BTreeSet<Ipv4Addr>) -> io::Result<()> {
    let file = directory.join(BLOCKED_FILE);
    let before = fs::read_to_string(&file).unwrap_or_default();
    let before: BTreeSet<Ipv4Addr> = before.lines().filter_map(|line| line.parse().ok()).collect();
    before.difference(addresses).for_each(|address| netlink::remove_route(Kind::Prohibit, (*address).into()));
    if before != *addresses {
        fs::write(file, addresses.iter().map(|address| format!("{address}\n")).collect::<String>())?;
    }
    for address in addresses {
        // Without the capability, the reported problem is all that can be done.
        let _ = netlink::add_route(Kind::Prohibit, (*address).into());
    }
    Ok(())
}

/// Removes the routes that the proxy with this directory has added, if there are any.
pub fn remove_route(directory: &Path) {
    let _ = set_blocked(directory, &BTreeSet::new());
    remove_range(directory);
}

fn remove_range(directory: &Path) {
    let Some(range) = noted(directory) else { return };
    netlink::remove_route(Kind::Local, range);
    let _ = fs::remove_file(directory.join(FILE));
}

/// Makes one address local, whether an app has a stable address or not.
pub fn add_address(address: Ipv4Addr) -> io::Result<()> {
    Ok(if address.is_loopback() { Ok(()) } else { netlink::add_route(Kind::Local, address.into()) }?)
}

/// Undoes [`add_address`].
pub fn remove_address(address: Ipv4Addr) {
    netlink::remove_route(Kind::Local, address.into());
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
