//! The ports of a cluster on this machine, none of which is given to two processes.

use anyhow::{Context, Result};
use cli_commands::usage;
use std::{
    collections::BTreeSet,
    io,
    net::{Ipv4Addr, TcpListener},
};
use tokio::net::TcpSocket;

/// The ports that were given away.
#[derive(Debug, Default)]
pub(super) struct Ports {
    given: BTreeSet<u16>,
    reservations: Vec<TcpSocket>,
}

impl Ports {
    /// The port that an option asks for; 0 asks for a free one.
    pub(super) fn take(&mut self, option: &str, port: u16) -> Result<u16> {
        if port == 0 {
            return self.free();
        }
        if !self.given.insert(port) {
            return Err(usage(format!("{option}: port {port} is used twice; choose another one")));
        }
        TcpListener::bind(("127.0.0.1", port)).map_err(|error| {
            usage(format!(
                "{option}: 127.0.0.1:{port} cannot be used ({error}); another `proffer up` may be running. Choose \
                 another port"
            ))
        })?;
        Ok(port)
    }

    /// The usual port, or a free one if somebody has that.
    pub(super) fn usual(&mut self, port: u16) -> Result<u16> {
        match !self.given.contains(&port) && TcpListener::bind(("127.0.0.1", port)).is_ok() {
            true => self.take("", port),
            false => self.free(),
        }
    }

    /// A free port. It stays reserved until this is dropped.
    pub(super) fn free(&mut self) -> Result<u16> {
        loop {
            let (port, reservation) = reserve().context("cannot find a free port")?;
            self.reservations.push(reservation);
            if self.given.insert(port) {
                return Ok(port);
            }
        }
    }
}

/// Binds a free port without listening. The kernel then gives it to no other connection, but a server can still listen
/// there, also after a restart.
fn reserve() -> io::Result<(u16, TcpSocket)> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    Ok((socket.local_addr()?.port(), socket))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_free_port_is_reserved_for_its_server() {
        let mut ports = Ports::default();
        let port = ports.free().unwrap();
        TcpSocket::new_v4().unwrap().bind((Ipv4Addr::LOCALHOST, port).into()).unwrap_err();
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
    }

    #[test]
    fn no_port_is_given_away_twice() {
        let mut ports = Ports::default();
        let free = ports.free().unwrap();
        let error = ports.take("--dns-port", free).unwrap_err().to_string();
        assert_eq!(error, format!("--dns-port: port {free} is used twice; choose another one"));
        assert_ne!(ports.usual(free).unwrap(), free);
        let held = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = held.local_addr().unwrap().port();
        let error = ports.take("--port", port).unwrap_err().to_string();
        assert!(error.starts_with(&format!("--port: 127.0.0.1:{port} cannot be used")), "{error}");
    }
}
