//! A network namespace with a port at Docker's default bridge. The firewall treats its packets like a container's.

use agent_executor::host::private_tmp::on_own_thread;
use ipnet::Ipv4Net;
use nix::{
    ifaddrs::getifaddrs,
    net::if_::if_nametoindex,
    sched::{CloneFlags, setns, unshare},
};
use std::{
    fs::File,
    io,
    net::{Ipv4Addr, UdpSocket},
    process::{self, Command},
};

pub(crate) const BRIDGE: &str = "docker0";

/// The machine's end of the link. Network managers leave such names alone.
const LINK: &str = "veth-proffer";

/// A bridge takes the lowest hardware address of its ports, so this is the highest.
const LINK_ADDRESS: &str = "fe:ff:ff:ff:ff:ff";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bridge {
    /// Changes when the engine creates the bridge again.
    index: u32,
    gateway: Ipv4Net,
}

impl Bridge {
    pub(crate) fn find() -> Option<Self> {
        let index = if_nametoindex(BRIDGE).ok()?;
        let gateway = getifaddrs().ok()?.filter(|one| one.interface_name == BRIDGE).find_map(|one| {
            Ipv4Net::with_netmask(one.address?.as_sockaddr_in()?.ip(), one.netmask?.as_sockaddr_in()?.ip()).ok()
        })?;
        Some(Self { index, gateway })
    }
}

/// The kernel removes the link when this is dropped, also after a crash.
#[derive(Debug)]
pub(crate) struct BridgePort {
    bridge: Bridge,
    namespace: File,
}

impl BridgePort {
    /// The port takes the address of the network itself, such as 172.17.0.0, which no container gets.
    pub(crate) fn attach(bridge: Bridge) -> io::Result<Self> {
        let own = bridge.gateway.trunc();
        // This sends nothing. It fails before Linux 5.14, which reserves that address for broadcasts.
        UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?.connect((own.addr(), 1))?;
        if own == bridge.gateway || if_nametoindex(LINK).is_ok() {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        let namespace = on_own_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)?;
            ip(&format!("link add eth0 up type veth peer name {LINK} address {LINK_ADDRESS} netns {}", process::id()))?;
            ip(&format!("address add {own} dev eth0"))?;
            ip(&format!("route add default via {}", bridge.gateway.addr()))?;
            File::open("/proc/thread-self/ns/net")
        })?;
        ip(&format!("link set {LINK} master {BRIDGE} up"))?;
        Ok(Self { bridge, namespace })
    }

    pub(crate) fn is_attached(&self) -> bool {
        Bridge::find() == Some(self.bridge) && if_nametoindex(LINK).is_ok()
    }

    /// Opens a socket in the namespace. Any thread can then use it.
    pub(crate) fn open<T: Send>(&self, socket: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        on_own_thread(|| {
            setns(&self.namespace, CloneFlags::CLONE_NEWNET)?;
            socket()
        })
    }
}

fn ip(line: &str) -> io::Result<()> {
    let failed = |why: &str| io::Error::other(format!("ip {line}: {}", why.trim()));
    let output = Command::new("ip").args(line.split(' ')).output().map_err(|error| failed(&error.to_string()))?;
    if output.status.success() { Ok(()) } else { Err(failed(&String::from_utf8_lossy(&output.stderr))) }
}
