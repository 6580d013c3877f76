//! The TCP sockets that listen in this thread's network namespace.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, BufRead, BufReader},
    net::{IpAddr, SocketAddr},
};

/// The kernel's number for the state of a listening socket.
const LISTENING: &str = "0A";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Listener {
    pub address: SocketAddr,
    /// It identifies the socket, also if several share the address.
    pub inode: u64,
}

/// The listeners of all users. A table that cannot be read counts as empty, as on a kernel without IPv6.
#[must_use]
pub fn all() -> Vec<Listener> {
    let mut listeners = Vec::new();
    for table in ["/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"] {
        let Ok(file) = File::open(table) else { continue };
        let rows = BufReader::new(file).lines().map_while(Result::ok).skip(1);
        // The kernel lists listeners first, so the number of connections does not matter.
        listeners.extend(rows.map_while(|row| parse(&row)));
    }
    listeners
}

/// The inodes of the sockets that a process has open.
///
/// # Errors
/// The process has ended, or belongs to another user.
pub fn sockets_of(pid: u32) -> io::Result<BTreeSet<u64>> {
    let mut inodes = BTreeSet::new();
    for entry in fs::read_dir(format!("/proc/{pid}/fd"))? {
        // The process may have closed the file meanwhile.
        let Ok(target) = fs::read_link(entry?.path()) else { continue };
        let number = target.to_str().and_then(|target| target.strip_prefix("socket:[")?.strip_suffix(']'));
        inodes.extend(number.and_then(|number| number.parse::<u64>().ok()));
    }
    Ok(inodes)
}

/// None: the row describes no listener.
fn parse(row: &str) -> Option<Listener> {
    let fields: Vec<&str> = row.split_whitespace().collect();
    if *fields.get(3)? != LISTENING {
        return None;
    }
    let (ip, port) = fields[1].split_once(':')?;
    let address = SocketAddr::new(parse_ip(ip)?, u16::from_str_radix(port, 16).ok()?);
    Some(Listener { address, inode: fields.get(9)?.parse().ok()? })
}

/// The kernel prints an address as words of 32 bits, each in the machine's byte order.
fn parse_ip(digits: &str) -> Option<IpAddr> {
    let mut bytes = Vec::new();
    for start in (0..digits.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(digits.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    match <[u8; 4]>::try_from(bytes) {
        Ok(short) => Some(short.into()),
        Err(bytes) => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn a_listener_is_listed_once_with_its_address_and_belongs_to_its_process() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        let _connection = TcpStream::connect(address).unwrap();
        let found: Vec<Listener> = all().into_iter().filter(|listener| listener.address == address).collect();
        assert_eq!(found.len(), 1);
        assert!(sockets_of(std::process::id()).unwrap().contains(&found[0].inode));
    }

    #[test]
    fn an_address_of_ipv6_is_read_and_a_damaged_one_is_not() {
        let digits = format!("{:024X}{:08X}", 0, u32::from_ne_bytes([0, 0, 0, 1]));
        assert_eq!(parse_ip(&digits), "::1".parse().ok());
        for length in (0..digits.len()).filter(|length| *length != 8) {
            assert_eq!(parse_ip(&digits[..length]), None);
        }
    }
}
