//! The Unix users who listen on this machine's TCP ports, as the kernel lists them.
//!
//! Any user can take a free port, so a loopback address alone does not say whose cluster answers there.

use crate::credentials::is_loopback;
use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    net::IpAddr,
};

/// The state of a listener in the kernel's tables of TCP sockets.
const LISTENING: &str = "0A";

/// The lowest Unix id of a person, unless `/etc/login.defs` sets another one.
const UID_MIN: u32 = 1000;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Listener {
    ip: IpAddr,
    port: u16,
    pub(crate) uid: u32,
}

/// Why a loopback address is not known to be the user's own or the machine's.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OtherPerson {
    #[error("it belongs to another Unix user (id {uid}); to use that cluster, name its master in PROFFER_MASTER")]
    Known { uid: u32 },
    #[error("this system does not show which user listens there; name the cluster's master in PROFFER_MASTER")]
    Possible,
}

impl Listener {
    /// None: the row is no listener's.
    fn parse(row: &str) -> Option<Self> {
        let [_, address, _, LISTENING, _, _, _, uid, ..] = row.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        let (ip, port) = address.split_once(':')?;
        Some(Self { ip: parse_ip(ip)?, port: u16::from_str_radix(port, 16).ok()?, uid: uid.parse().ok()? })
    }

    /// Whether it may get the connections to a loopback host, which is an IP address or `localhost`.
    fn serves(&self, host: &str) -> bool {
        let is_host = match host.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(ip) => self.ip == ip.to_canonical(),
            Err(_) => self.ip.is_loopback(),
        };
        is_host || self.ip.is_unspecified()
    }
}

pub(crate) fn on_port(port: u16) -> Vec<Listener> {
    let mut listeners = Vec::new();
    for path in ["/proc/net/tcp", "/proc/net/tcp6"] {
        let Ok(table) = File::open(path) else { continue };
        // The kernel lists listeners first, and the connections of a busy machine take long to read.
        let rows = BufReader::new(table).lines().skip(1).map_while(|row| Listener::parse(&row.ok()?));
        listeners.extend(rows.filter(|listener| listener.port == port));
    }
    listeners
}

/// Another person who listens at this loopback `host:port`. Root and system users are no persons: their
/// servers, such as those of the Debian package, are meant for the whole machine.
pub(crate) fn other_person(address: &str) -> Option<OtherPerson> {
    let (host, port) = address.rsplit_once(':').filter(|(host, _)| is_loopback(host))?;
    if !cfg!(target_os = "linux") {
        return Some(OtherPerson::Possible);
    }
    let own = own_uid()?;
    let uid_min = uid_min(&fs::read_to_string("/etc/login.defs").unwrap_or_default());
    let serving = on_port(port.parse().ok()?).into_iter().filter(|listener| listener.serves(host));
    let uid = serving.map(|listener| listener.uid).find(|uid| *uid != own && *uid >= uid_min)?;
    Some(OtherPerson::Known { uid })
}

/// The kernel prints an address as 32-bit words in the machine's byte order.
fn parse_ip(digits: &str) -> Option<IpAddr> {
    let mut bytes = Vec::new();
    for start in (0..digits.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(digits.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(bytes) => Some(bytes.into()),
        Err(_) => Some(IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical()),
    }
}

/// The effective id. The SDK has no library for this system call.
fn own_uid() -> Option<u32> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().nth(1)?.parse().ok()
}

fn uid_min(login_defs: &str) -> u32 {
    let setting = |line: &str| line.trim().strip_prefix("UID_MIN")?.trim().parse().ok();
    login_defs.lines().find_map(setting).unwrap_or(UID_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn a_listener_has_its_address_and_its_owner() {
        let socket = TcpListener::bind("127.0.0.2:0").unwrap();
        let address = socket.local_addr().unwrap();
        let listener = Listener { ip: address.ip(), port: address.port(), uid: own_uid().unwrap() };
        assert!(on_port(address.port()).contains(&listener));
        assert!(listener.serves("127.0.0.2") && !listener.serves("127.0.0.1"));
        assert_eq!(other_person(&address.to_string()), None);
    }

    #[test]
    fn the_machine_says_where_the_ids_of_persons_begin() {
        assert_eq!(uid_min("#UID_MIN 1\nSYS_UID_MIN 100\nUID_MIN\t\t 5000\n"), 5000);
        assert_eq!(uid_min(""), 1000);
    }
}
