//! Chooses the address at which other machines reach this one.

use crate::{Error, Options};
use coordination::Masters;
use proffer_client::own_address::{interface_addresses, is_here, outward_address};
use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket},
};

impl Options {
    /// The address of a machine that is no control machine yet.
    pub fn own_address(&self) -> Result<IpAddr, Error> {
        let named = || own_in_ensemble(&self.ensemble, self.address, is_of_interface).map(Some);
        own_address(if self.ensemble.is_empty() { self.address } else { named()? }, self.master.as_ref())
    }
}

fn own_in_ensemble(named: &[IpAddr], given: Option<IpAddr>, is_own: impl Fn(IpAddr) -> bool) -> Result<IpAddr, Error> {
    let invalid = |why: &str| Err(Error::Usage(format!("--ensemble: {why}")));
    if let Some(address) = named.iter().find(|address| address.is_loopback() || address.is_unspecified()) {
        return invalid(&format!("other machines cannot reach {address}"));
    }
    if ![3, 5].contains(&named.len()) || BTreeSet::from_iter(named).len() < named.len() {
        return invalid("name three or five different addresses, including this machine's");
    }
    let own: Vec<IpAddr> = named.iter().copied().filter(|address| is_own(*address)).collect();
    match (&own[..], given) {
        ([], _) => invalid("this machine has none of these addresses; add its own"),
        ([own], Some(given)) if given != *own => {
            invalid(&format!("it names this machine {own}, but --address is {given}"))
        }
        // Otherwise the same command on each machine would start a cluster on each.
        ([own], _) if *own != named[0] => invalid(&format!(
            "only the first machine of the list starts the cluster; run this on {}, and here the command that it prints",
            named[0]
        )),
        ([own], _) => Ok(*own),
        ([one, other, ..], _) => invalid(&format!("{one} and {other} are both this machine; name each machine once")),
    }
}

/// The address at which other machines reach this one: the given one, or that on its way to the masters.
pub fn own_address(given: Option<IpAddr>, masters: Option<&Masters>) -> Result<IpAddr, Error> {
    if let Some(given) = given {
        let is_own = is_here(given) && !given.is_unspecified();
        return is_own
            .then_some(given)
            .ok_or_else(|| Error::Usage(format!("--address: this machine does not have {given}")));
    }
    let servers = match masters {
        Some(Masters::Listed(masters)) => masters.as_slice(),
        Some(Masters::Elected(address)) => address.servers(),
        None => &[],
    };
    let towards = |server: SocketAddr| {
        let socket = UdpSocket::bind((any_address(server.ip()), 0)).ok()?;
        socket.connect(server).and_then(|()| socket.local_addr()).ok().map(|own| own.ip())
    };
    let mut found = servers.iter().filter_map(|server| server.to_socket_addrs().ok()).flatten().filter_map(towards);
    let outward =
        || outward_address(Ipv4Addr::UNSPECIFIED.into()).or_else(|| outward_address(Ipv6Addr::UNSPECIFIED.into()));
    let why = "this machine has no default route; name the address at which others reach it with --address";
    found.find(|address| !address.is_loopback()).or_else(outward).ok_or_else(|| Error::Usage(why.to_owned()))
}

pub(crate) fn is_of_interface(address: IpAddr) -> bool {
    interface_addresses().any(|own| own == address)
}

/// All addresses of the family that this one has.
pub(crate) fn any_address(like: IpAddr) -> IpAddr {
    if like.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ensemble_names_three_or_five_machines_and_this_one_once() {
        let own = |named: &str, given: Option<&str>| {
            let named: Vec<IpAddr> = named.split(',').map(|last| format!("::{last}").parse().unwrap()).collect();
            let is_own = |address: IpAddr| ["::5", "::9"].contains(&address.to_string().as_str());
            let found = own_in_ensemble(&named, given.map(|given| given.parse().unwrap()), is_own);
            found.map_or_else(|error| error.to_string(), |address| address.to_string())
        };
        assert_eq!([own("5,4,6", None), own("5,2,3,4,6", Some("::5"))], ["::5", "::5"]);
        for (named, given, why) in [
            ("5,6", None, "three or five"),
            ("5,6,6", None, "different addresses"),
            ("1,5,6", None, "cannot reach ::1"),
            ("4,5,6", None, "run this on ::4"),
            ("6,7,8", None, "has none"),
            ("5,6,9", None, "both this machine"),
            ("5,6,7", Some("::9"), "but --address is ::9"),
        ] {
            assert!(own(named, given).contains(why), "{named}: {}", own(named, given));
        }
    }
}
