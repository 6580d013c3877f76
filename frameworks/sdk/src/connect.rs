//! Connections to masters.

use crate::Error;
pub(crate) use proffer_client::discovery::describe;
use proffer_client::discovery::{DEFAULT_MASTER, Discovery, Source, Store, source};
use std::{fmt, str::FromStr};
use tonic::transport::Channel;

/// The HTTP/2 flow-control window, in bytes. A smaller window would stall a busy stream.
const STREAM_WINDOW: u32 = 4 << 20;

/// The prefix of a ZooKeeper address.
const ZOOKEEPER_SCHEME: &str = "zk://";

/// The address of a master, `host:port`. With the feature `zookeeper`, it can also be the masters' ZooKeeper address,
/// `zk://[user:password@]host:port[,host:port ...]/path`.
#[derive(Clone, Eq)]
pub struct MasterAddress {
    text: String,
    /// The setting that the address comes from. This is `None` if the program has passed the address directly.
    source: Option<Source>,
}

impl PartialEq for MasterAddress {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Default for MasterAddress {
    /// The address on which a master listens by default.
    fn default() -> Self {
        Self::given(DEFAULT_MASTER.to_owned())
    }
}

impl FromStr for MasterAddress {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let invalid = |message: &str| Error::Address { address: text.to_owned(), message: message.to_owned() };
        if text.starts_with(ZOOKEEPER_SCHEME) {
            return parse_election(text).map(Self::given).map_err(|message| Error::Election { message });
        }
        // Browsers and Marathon's clients write addresses as URLs.
        let text = text
            .strip_prefix("http://")
            .or_else(|| text.strip_prefix("https://"))
            .map_or(text, |rest| rest.trim_end_matches('/'));
        let (host, port) = text.rsplit_once(':').ok_or_else(|| invalid("it has no port"))?;
        if host.is_empty() {
            return Err(invalid("it has no host"));
        }
        match port.parse::<u16>() {
            Ok(0) | Err(_) => return Err(invalid("the port must be a number from 1 to 65535")),
            Ok(_) => {}
        }
        proffer_client::channel::endpoint(text).map_err(|error| invalid(&proffer_client::exit::chain(&error)))?;
        Ok(Self::given(text.to_owned()))
    }
}

impl MasterAddress {
    const fn given(text: String) -> Self {
        Self { text, source: None }
    }

    /// Returns the masters that a `proffer` command uses. `option` is the value of the command's `--master` flag. The
    /// list is empty if neither the flag nor any other setting names a master.
    #[doc(hidden)]
    pub fn configured(option: Option<&str>) -> Result<Vec<Self>, Error> {
        let (list, source) = source::masters(option);
        Ok(Self::list(&list)?.into_iter().map(|address| Self { source: Some(source), ..address }).collect())
    }

    /// Parses addresses separated by commas, or one ZooKeeper address.
    ///
    /// # Errors
    /// An address is invalid.
    pub fn list(text: &str) -> Result<Vec<Self>, Error> {
        if text.starts_with(ZOOKEEPER_SCHEME) {
            return Ok(vec![text.parse()?]);
        }
        text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(Self::from_str).collect()
    }

    /// Whether this is a ZooKeeper address.
    #[must_use]
    pub fn is_elected(&self) -> bool {
        self.text.starts_with(ZOOKEEPER_SCHEME)
    }

    /// The full address as text. A ZooKeeper address may contain a password.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for MasterAddress {
    /// Hides the password of a ZooKeeper address.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.is_elected(), self.text.rsplit_once('@')) {
            (true, Some((_, servers))) => f.pad(&format!("{ZOOKEEPER_SCHEME}***@{servers}")),
            _ => f.pad(&self.text),
        }
    }
}

impl fmt::Debug for MasterAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

#[cfg(feature = "zookeeper")]
fn parse_election(text: &str) -> Result<String, String> {
    let address: coordination::Address =
        text.parse().map_err(|error: coordination::InvalidAddress| error.to_string())?;
    Ok(address.reveal())
}

#[cfg(not(feature = "zookeeper"))]
fn parse_election(_: &str) -> Result<String, String> {
    Err("this program was built without the feature zookeeper; name masters as host:port".to_owned())
}

/// Returns a connection to a master. The connection opens on first use. If a token is available, the connection uses
/// TLS and sends the token.
///
/// The token comes from `PROFFER_TOKEN`, from the file that `PROFFER_TOKEN_FILE` names, or from `proffer login`. If
/// this program runs as a task in the cluster, it can also use that task's token.
#[must_use]
pub fn channel(master: &MasterAddress) -> Channel {
    let endpoint = proffer_client::channel::endpoint(master.as_str())
        .expect("a master's address was checked to make an endpoint")
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(STREAM_WINDOW);
    proffer_client::channel::lazy_to_master(&endpoint, None)
}

/// Creates the client that finds the leader, either by asking these masters or by following their election in
/// ZooKeeper. An empty list means the default address.
pub(crate) fn discovery(masters: &[MasterAddress]) -> Discovery {
    let Some(first) = masters.first() else { return Discovery::by_default(Store::of_process()) };
    let discovery = match masters.iter().find_map(|address| Some((address, crate::election::named_by(address)?))) {
        Some((address, election)) => Discovery::elected(address.to_string(), election, Store::of_process()),
        None => Discovery::new(masters.iter().map(ToString::to_string).collect(), Store::of_process()),
    };
    discovery.with_source(first.source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_checked() {
        assert_eq!(MasterAddress::from_str("http://a:1/").unwrap().as_str(), "a:1");
        assert_eq!(MasterAddress::list("a:1, b:2,").unwrap().len(), 2);
        for invalid in ["localhost", ":5050", "a:0", "a:65536", "a:x", "a b:1"] {
            assert!(MasterAddress::from_str(invalid).is_err(), "{invalid}");
        }
    }
}
