//! Gives probes the last addresses of agents, so that an outage of the name server fails no health check.

use proffer_server::host_cache::{HostCache, Resolution};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::{io, net::SocketAddr, time::Duration};

/// A slower lookup goes on in the background, and the probe uses the last answer.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(crate) struct Addresses(HostCache);

impl Addresses {
    /// Looks a name up again. Returns false if the name server has never answered for it.
    pub(crate) async fn refresh(&self, host: &str) -> bool {
        self.0.refresh(host, Duration::ZERO);
        let _ = tokio::time::timeout(LOOKUP_WAIT, self.0.wait_for(host)).await;
        self.0.get(host) != Resolution::Unanswered
    }

    /// The last addresses of a name.
    pub(crate) fn of(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        match self.0.get(host) {
            Resolution::Found(found) => Ok(found.into_iter().map(|address| SocketAddr::new(address, port)).collect()),
            Resolution::Refused(reason) => Err(io::Error::other(reason)),
            Resolution::Unanswered => Err(io::Error::other("the name server has not answered")),
        }
    }
}

impl Resolve for Addresses {
    fn resolve(&self, name: Name) -> Resolving {
        let found = self.of(name.as_str(), 0).map(|found| Box::new(found.into_iter()) as Addrs);
        Box::pin(std::future::ready(found.map_err(Into::into)))
    }
}
