//! The ports on which a program listens, each at its address.

use crate::labels::BindAddress;
use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

pub type Listener = (u16, BindAddress);

/// Reads `PORT` or `*:PORT` for all addresses, or `ADDRESS:PORT`.
///
/// # Errors
/// If it is none of these.
pub fn parse_listener(text: &str) -> Result<Listener, &'static str> {
    let (address, port) = text.trim().rsplit_once(':').unwrap_or(("*", text.trim()));
    let one = || address.parse::<IpAddr>().ok().or_else(|| Some(text.trim().parse::<SocketAddr>().ok()?.ip()));
    let address = if address == "*" { Some(BindAddress::Any) } else { one().map(BindAddress::from) };
    port.parse().ok().zip(address).ok_or("write a port, or an IP address and a port such as 10.0.0.5:8080")
}

/// Whether nobody else can listen here because of one of these listeners.
#[must_use]
pub fn is_in_use(listeners: &BTreeSet<Listener>, (port, address): Listener) -> bool {
    let mut on_port = listeners.range((port, BindAddress::Any)..).take_while(|(other, _)| *other == port);
    on_port.any(|(_, other)| other.overlaps(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_takes_its_port_only_at_its_address() {
        let listeners =
            ["1", " *:2", "10.0.0.5:3", "[::1]:4", "::1:5"].map(|text| parse_listener(text).unwrap()).into();
        let in_use = |address: &str| -> Vec<u16> {
            (0..7).filter(|port| is_in_use(&listeners, parse_listener(&format!("{address}:{port}")).unwrap())).collect()
        };
        assert_eq!(
            [in_use("*"), in_use("10.0.0.5"), in_use("::1")],
            [vec![1, 2, 3, 4, 5], vec![1, 2, 3], vec![1, 2, 4, 5]]
        );
        assert_eq!(in_use("::ffff:10.0.0.5"), in_use("10.0.0.5"));
        for wrong in ["", "1-2", "65536", "host:1", ":1", "10.0.0.5"] {
            assert!(parse_listener(wrong).is_err(), "{wrong}");
        }
    }
}
