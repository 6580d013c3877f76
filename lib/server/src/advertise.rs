//! The address under which other machines find a process. Clients look for an elected leader there, so an unreachable
//! address takes down the whole cluster.

use proffer_client::own_address::{is_here, outward_address};
use std::{
    net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};
use tokio::{net::lookup_host, time::timeout};

/// How long a name may take to be resolved.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a process must not advertise itself.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("--advertise: {address:?} is not an address: {why}; write HOST:PORT, for example 10.0.0.5:{port}")]
    Invalid {
        address: String,
        why: &'static str,
        /// The port on which the process listens.
        port: u16,
    },
    #[error(
        "--listen: {0} means all addresses of this machine, but other machines can reach none of them and would not \
         find this server when it leads; add --advertise HOST:PORT"
    )]
    None(SocketAddr),
    /// The process listens for this machine only, and is elected among processes of others.
    #[error(
        "--listen: {listen} can be reached from this machine only, but ZooKeeper is on another machine ({elector}), \
         so other machines would not find this server when it leads; listen on a network address, or add --advertise \
         HOST:PORT"
    )]
    Local {
        listen: SocketAddr,
        /// A server of the election.
        elector: String,
    },
    /// The address leads every machine to itself, and the process is elected among processes of others.
    #[error(
        "--advertise: {address} is a loopback address that other machines cannot reach, but ZooKeeper is on another \
         machine ({elector}); advertise a network address"
    )]
    Loopback {
        address: String,
        /// A server of the election.
        elector: String,
    },
}

/// The address, `host:port`, under which others find a process that listens at `bound`: the one that the user names, or one
/// that this machine finds out. `electors` are the servers through which the process is elected, `host:port`; none if
/// nobody else can lead.
pub async fn address(bound: SocketAddr, named: Option<&str>, electors: &[String]) -> Result<String, Error> {
    if let Some(named) = named {
        let address = read(named, bound.port())?;
        if !bound.ip().is_loopback() && is_local(&address).await {
            if is_loopback(&address)
                && let Some(elector) = elsewhere(electors).await
            {
                return Err(Error::Loopback { address, elector });
            }
            tracing::warn!(
                "--advertise: {address} resolves to a loopback address here; make sure that other machines resolve \
                 it to an address that they can reach"
            );
        }
        return Ok(address);
    }
    if bound.ip().is_unspecified() {
        let outward = match towards(bound.ip(), electors).await {
            Some(own) => Some(own),
            None => outward_address(bound.ip()).filter(is_public),
        };
        return match outward {
            Some(own) => Ok(SocketAddr::new(own, bound.port()).to_string()),
            None if electors.is_empty() => Ok(bound.to_string()),
            None => Err(Error::None(bound)),
        };
    }
    if bound.ip().is_loopback()
        && let Some(elector) = elsewhere(electors).await
    {
        return Err(Error::Local { listen: bound, elector });
    }
    Ok(bound.to_string())
}

/// Checks the form of a value of `--advertise`.
pub fn check(named: Option<&str>, listen: SocketAddr) -> Result<(), Error> {
    // Port 0 stands for one that the server has yet to get.
    named.map_or(Ok(()), |named| read(named, listen.port().max(1)).map(drop))
}

/// Reads an address as people write it: also with `http://` before it, without a port, or an IPv6 address without brackets.
fn read(text: &str, port: u16) -> Result<String, Error> {
    let wrong = |why| Error::Invalid { address: text.to_owned(), why, port };
    let address = text.trim();
    let address = address.strip_prefix("http://").unwrap_or(address).trim_end_matches('/');
    if let Ok(ip) = address.trim_matches(['[', ']']).parse::<IpAddr>() {
        return if ip.is_unspecified() { Err(wrong(UNSPECIFIED)) } else { Ok(SocketAddr::new(ip, port).to_string()) };
    }
    if let Ok(socket) = address.parse::<SocketAddr>() {
        return match (socket.ip().is_unspecified(), socket.port()) {
            (true, _) => Err(wrong(UNSPECIFIED)),
            (_, 0) => Err(wrong("the port must be a number from 1 to 65535")),
            _ => Ok(socket.to_string()),
        };
    }
    let (host, port) = match address.rsplit_once(':') {
        None => (address, port),
        Some((host, digits)) => match digits.parse::<u16>() {
            Ok(0) | Err(_) => return Err(wrong("the port must be a number from 1 to 65535")),
            Ok(port) => (host, port),
        },
    };
    let is_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '.' | '_');
    if host.is_empty() || !host.chars().all(is_name) {
        return Err(wrong("it has no host"));
    }
    Ok(format!("{host}:{port}"))
}

/// Why such an address cannot be advertised.
const UNSPECIFIED: &str = "it stands for all addresses, so other machines cannot connect to it";

/// Whether an address leads back to every machine that uses it.
fn is_loopback(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_loopback(),
        Err(_) => address.rsplit_once(':').is_some_and(|(host, _)| host == "localhost" || host.ends_with(".localhost")),
    }
}

/// Whether an address leads back to this machine.
async fn is_local(address: &str) -> bool {
    let found = resolve(address).await;
    !found.is_empty() && found.iter().all(IpAddr::is_loopback)
}

/// This machine's address on the way to one of these servers, if others can use it.
async fn towards(listening: IpAddr, servers: &[String]) -> Option<IpAddr> {
    for server in servers {
        for other in resolve(server).await {
            // A listener on all IPv6 addresses serves IPv4 too, but not the other way round.
            if other.is_ipv6() && listening.is_ipv4() {
                continue;
            }
            let own = if other.is_ipv4() { IpAddr::from([0, 0, 0, 0]) } else { Ipv6Addr::UNSPECIFIED.into() };
            // Nothing is sent: the kernel only chooses the way.
            let socket = UdpSocket::bind((own, 0)).and_then(|socket| socket.connect((other, 9)).map(|()| socket));
            let found = socket.and_then(|socket| socket.local_addr()).map(|address| address.ip());
            if let Some(found) = found.ok().filter(is_public) {
                return Some(found);
            }
        }
    }
    None
}

/// A server that is surely on another machine.
async fn elsewhere(servers: &[String]) -> Option<String> {
    for server in servers {
        let found = resolve(server).await;
        if !found.is_empty() && !found.into_iter().any(is_here) {
            return Some(server.clone());
        }
    }
    None
}

fn is_public(address: &IpAddr) -> bool {
    !address.is_loopback() && !address.is_unspecified()
}

/// The addresses of a server; none if its name cannot be resolved now.
async fn resolve(server: &str) -> Vec<IpAddr> {
    match timeout(LOOKUP_TIMEOUT, lookup_host(server)).await {
        Ok(Ok(found)) => found.map(|address| address.ip()).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn socket(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    /// A server that no machine has: the address is of a range for documentation.
    fn remote() -> Vec<String> {
        vec!["192.0.2.7:2181".to_owned()]
    }

    #[test]
    fn addresses_are_read_as_people_write_them() {
        for (text, expected) in [
            ("m1:5051", "m1:5051"),
            (" http://m1:5051/ ", "m1:5051"),
            ("m1.example.org", "m1.example.org:5050"),
            ("10.0.0.5", "10.0.0.5:5050"),
            ("10.0.0.5:80", "10.0.0.5:80"),
            ("2001:db8::1", "[2001:db8::1]:5050"),
            ("[2001:db8::1]", "[2001:db8::1]:5050"),
            ("[2001:db8::1]:80", "[2001:db8::1]:80"),
        ] {
            assert_eq!(read(text, 5050).as_deref(), Ok(expected), "{text:?}");
        }
        for (text, why) in [
            ("0.0.0.0:5050", "all addresses"),
            ("0.0.0.0", "all addresses"),
            ("[::]:5050", "all addresses"),
            ("::", "all addresses"),
            ("m1:0", "port"),
            ("10.0.0.5:0", "port"),
            ("m1:http", "port"),
            ("", "no host"),
            (":5050", "no host"),
            ("m1,m2:5050", "no host"),
        ] {
            let error = read(text, 5050).unwrap_err().to_string();
            assert!(error.contains(why) && error.contains("HOST:PORT"), "{text:?}: {error}");
        }
    }

    #[tokio::test]
    async fn an_address_for_this_machine_is_not_advertised_to_others() {
        let error = address(socket("127.0.0.1:5050"), None, &remote()).await.unwrap_err();
        assert!(matches!(error, Error::Local { .. }), "{error}");
        assert!(error.to_string().contains("192.0.2.7:2181") && error.to_string().contains("--advertise"), "{error}");
        let local = ["127.0.0.1:2181".to_owned()];
        let bound = socket("127.0.0.1:5050");
        assert_eq!(address(bound, None, &local).await.as_deref(), Ok("127.0.0.1:5050"), "all are on this machine");
        assert_eq!(address(bound, None, &[]).await.as_deref(), Ok("127.0.0.1:5050"), "nobody else can lead");
        assert_eq!(address(bound, Some("m1:80"), &remote()).await.as_deref(), Ok("m1:80"));
    }

    #[tokio::test]
    async fn all_addresses_are_none() {
        for bound in ["0.0.0.0:5050", "[::]:5050"] {
            // This machine may have no address for others; then it must not campaign.
            match address(socket(bound), None, &remote()).await {
                Ok(found) => {
                    let found = socket(&found);
                    assert!(is_public(&found.ip()) && is_here(found.ip()) && found.port() == 5050, "{found}");
                }
                Err(error) => assert!(error.to_string().contains("--advertise"), "{error}"),
            }
            assert_eq!(address(socket(bound), Some("10.0.0.5"), &remote()).await.as_deref(), Ok("10.0.0.5:5050"));
            for wrong in [bound, "127.0.0.1:5050", "localhost", "[::1]:5050"] {
                let error = address(socket(bound), Some(wrong), &remote()).await.unwrap_err().to_string();
                assert!(error.starts_with("--advertise"), "{error}");
            }
            let local = ["127.0.0.1:2181".to_owned()];
            let advertised = address(socket(bound), Some("localhost"), &local).await;
            assert_eq!(advertised.as_deref(), Ok("localhost:5050"), "all are on this machine");
        }
    }
}
