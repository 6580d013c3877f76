//! Remembers the addresses of agents' names, so that an outage of the name server fails no health check.

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

/// A slower lookup goes on in the background, and the probe uses the last answer.
const LOOKUP_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(crate) struct Addresses(Arc<Mutex<BTreeMap<String, Entry>>>);

#[derive(Debug, Default)]
struct Entry {
    /// Their port is 0.
    last: Vec<SocketAddr>,
    /// The name server's word that the name does not exist.
    refusal: Option<String>,
    /// Held during a lookup. One for each name is enough, because each takes a thread.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Addresses {
    /// Looks a name up again. Returns false if nothing is known of it, because the name server does not answer.
    pub(crate) async fn refresh(&self, host: &str) -> bool {
        let turn = Arc::clone(&self.entries().entry(host.to_owned()).or_default().turn);
        if let Ok(guard) = Arc::clone(&turn).try_lock_owned() {
            let addresses = self.clone();
            let host = host.to_owned();
            tokio::spawn(async move {
                addresses.note(&host, tokio::net::lookup_host((host.as_str(), 0)).await.map(Iterator::collect));
                drop(guard);
            });
        }
        drop(tokio::time::timeout(LOOKUP_WAIT, turn.lock()).await);
        self.is_known(host)
    }

    /// The last addresses of a name.
    pub(crate) fn of(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        match self.entries().get(host) {
            Some(entry) if !entry.last.is_empty() => Ok(entry.last.iter().map(|one| (one.ip(), port).into()).collect()),
            entry => Err(io::Error::other(entry.and_then(|entry| entry.refusal.clone()).unwrap_or_default())),
        }
    }

    fn note(&self, host: &str, answer: io::Result<Vec<SocketAddr>>) {
        let mut entries = self.entries();
        let entry = entries.entry(host.to_owned()).or_default();
        match answer {
            Ok(found) => entry.last = found,
            // The standard library only has the text of EAI_AGAIN.
            Err(error) if error.to_string().contains("Temporary failure") => {}
            Err(error) => entry.refusal = Some(error.to_string()),
        }
    }

    fn is_known(&self, host: &str) -> bool {
        self.entries().get(host).is_some_and(|entry| !entry.last.is_empty() || entry.refusal.is_some())
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Resolve for Addresses {
    fn resolve(&self, name: Name) -> Resolving {
        let found = self.of(name.as_str(), 0).map(|found| Box::new(found.into_iter()) as Addrs);
        Box::pin(std::future::ready(found.map_err(Into::into)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_address_outlasts_an_outage_of_the_name_server() {
        let addresses = Addresses::default();
        let outage = || Err(io::Error::other("Temporary failure in name resolution"));
        addresses.note("127.0.0.7", outage());
        assert!(!addresses.is_known("127.0.0.7"));
        assert!(addresses.refresh("127.0.0.7").await);
        for failure in [outage(), Err(io::Error::other("Name or service not known"))] {
            addresses.note("127.0.0.7", failure);
            assert_eq!(addresses.of("127.0.0.7", 80).unwrap(), ["127.0.0.7:80".parse().unwrap()]);
        }
        addresses.note("typo", Err(io::Error::other("Name or service not known")));
        assert!(addresses.is_known("typo") && addresses.of("typo", 80).is_err());
    }
}
