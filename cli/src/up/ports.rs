//! The ports of a cluster on this machine, none of which is given to two processes.

use crate::usage;
use anyhow::{Context, Result};
use std::{collections::BTreeSet, net::TcpListener};

/// The ports that were given away.
#[derive(Debug, Default)]
pub(super) struct Ports(BTreeSet<u16>);

impl Ports {
    /// The port that an option asks for; 0 asks for a free one.
    pub(super) fn take(&mut self, option: &str, port: u16) -> Result<u16> {
        if port == 0 {
            return self.free();
        }
        if !self.0.insert(port) {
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
        match !self.0.contains(&port) && TcpListener::bind(("127.0.0.1", port)).is_ok() {
            true => self.take("", port),
            false => self.free(),
        }
    }

    /// A port that is free now.
    pub(super) fn free(&mut self) -> Result<u16> {
        loop {
            let listener = TcpListener::bind("127.0.0.1:0").context("cannot find a free port")?;
            let port = listener.local_addr().context("cannot find a free port")?.port();
            if self.0.insert(port) {
                return Ok(port);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
