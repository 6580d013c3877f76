//! Remembers the addresses of agents' host names, so that an outage of the name server stops no traffic or health
//! check.

use std::{
    collections::BTreeMap,
    io,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{net::lookup_host, sync::Notify, time::Instant};

/// The best knowledge about a host name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Resolution {
    /// The name server has not answered yet.
    #[default]
    Unanswered,
    /// The name has never had an address, and the name server has refused it for this reason.
    Refused(String),
    /// The last addresses that the name had. The first one stays first for as long as the name has it, so that the
    /// servers of a load balancer do not move back and forth.
    Found(Vec<IpAddr>),
}

/// Looks up names in the background. Clones share their content.
#[derive(Debug, Clone, Default)]
pub struct HostCache {
    hosts: Arc<Mutex<BTreeMap<String, Host>>>,
    lookup_ended: Arc<Notify>,
}

#[derive(Debug, Default)]
struct Host {
    resolution: Resolution,
    last_lookup: Option<Instant>,
    /// Locked during a lookup. A name has one lookup at a time, because each takes a thread.
    lookup: Arc<tokio::sync::Mutex<()>>,
    /// Whether the last lookup has failed. Only the first failure in a row is logged.
    is_failing: bool,
}

impl HostCache {
    /// Starts with the addresses that an earlier process has saved.
    #[must_use]
    pub fn with_saved(saved: BTreeMap<String, IpAddr>) -> Self {
        let cache = Self::default();
        for (name, address) in saved {
            cache.hosts().insert(name, Host { resolution: Resolution::Found(vec![address]), ..Host::default() });
        }
        cache
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Resolution {
        self.hosts().get(name).map(|host| host.resolution.clone()).unwrap_or_default()
    }

    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.hosts().contains_key(name)
    }

    /// Forgets the names that are no longer needed.
    pub fn retain(&self, is_needed: impl Fn(&str) -> bool) {
        self.hosts().retain(|name, _| is_needed(name));
    }

    /// Starts a lookup of `name`, unless one is under way, or the last one began less than `max_age` ago.
    pub fn refresh(&self, name: &str, max_age: Duration) {
        let mut hosts = self.hosts();
        let host = hosts.entry(name.to_owned()).or_default();
        if host.last_lookup.is_some_and(|began| began.elapsed() < max_age) {
            return;
        }
        let Ok(guard) = Arc::clone(&host.lookup).try_lock_owned() else { return };
        host.last_lookup = Some(Instant::now());
        let cache = self.clone();
        let name = name.to_owned();
        tokio::spawn(async move {
            let answer = look_up(&name).await;
            if let Some(host) = cache.hosts().get_mut(&name) {
                host.record(&name, answer);
            }
            drop(guard);
            cache.lookup_ended.notify_one();
        });
    }

    #[must_use]
    pub fn is_looking_up(&self, name: &str) -> bool {
        self.hosts().get(name).is_some_and(|host| host.lookup.try_lock().is_err())
    }

    /// Waits until the current lookup of `name` has ended, if there is one.
    pub async fn wait_for(&self, name: &str) {
        let lookup = self.hosts().get(name).map(|host| Arc::clone(&host.lookup));
        if let Some(lookup) = lookup {
            drop(lookup.lock().await);
        }
    }

    /// Waits until any lookup has ended since the previous call. Only one task may wait here.
    pub async fn wait_for_any(&self) {
        self.lookup_ended.notified().await;
    }

    fn hosts(&self) -> MutexGuard<'_, BTreeMap<String, Host>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Host {
    fn record(&mut self, name: &str, answer: io::Result<Vec<IpAddr>>) {
        let was_failing = self.is_failing;
        self.is_failing = answer.is_err();
        match answer {
            Ok(addresses) => self.record_addresses(addresses),
            Err(error) => {
                if !was_failing {
                    tracing::warn!(name, %error, "cannot resolve the address of an agent");
                }
                if !is_outage(&error) && !matches!(self.resolution, Resolution::Found(_)) {
                    self.resolution = Resolution::Refused(error.to_string());
                }
            }
        }
    }

    fn record_addresses(&mut self, mut addresses: Vec<IpAddr>) {
        if let Resolution::Found(old) = &self.resolution
            && let Some(position) = addresses.iter().position(|address| Some(address) == old.first())
        {
            addresses[..=position].rotate_right(1);
        }
        if !addresses.is_empty() {
            self.resolution = Resolution::Found(addresses);
        }
    }
}

async fn look_up(name: &str) -> io::Result<Vec<IpAddr>> {
    let found = lookup_host((name, 0)).await?;
    Ok(found.map(|address| address.ip()).collect())
}

/// The standard library reports `EAI_AGAIN` only as the C library's text.
fn is_outage(error: &io::Error) -> bool {
    error.to_string().contains("Temporary failure")
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTAGE: &str = "Temporary failure in name resolution";
    const UNKNOWN: &str = "Name or service not known";

    fn addresses(last_bytes: &[u8]) -> Vec<IpAddr> {
        last_bytes.iter().map(|last| IpAddr::from([10, 0, 0, *last])).collect()
    }

    #[test]
    fn an_outage_of_the_name_server_is_no_refusal() {
        let mut host = Host::default();
        host.record("node1", Err(io::Error::other(OUTAGE)));
        assert_eq!(host.resolution, Resolution::Unanswered);
        host.record("node1", Err(io::Error::other(UNKNOWN)));
        assert_eq!(host.resolution, Resolution::Refused(UNKNOWN.to_owned()));
    }

    #[test]
    fn the_last_addresses_outlast_failed_lookups() {
        let mut host = Host::default();
        host.record("node1", Ok(addresses(&[1])));
        for failure in [OUTAGE, UNKNOWN] {
            host.record("node1", Err(io::Error::other(failure)));
            assert_eq!(host.resolution, Resolution::Found(addresses(&[1])));
        }
    }

    #[test]
    fn the_first_address_stays_first_while_the_name_has_it() {
        let mut host = Host::default();
        host.record("node1", Ok(addresses(&[1, 2])));
        host.record("node1", Ok(addresses(&[3, 2, 1])));
        assert_eq!(host.resolution, Resolution::Found(addresses(&[1, 3, 2])));
        host.record("node1", Ok(addresses(&[2, 3])));
        assert_eq!(host.resolution, Resolution::Found(addresses(&[2, 3])));
    }

    #[tokio::test]
    async fn a_name_is_looked_up_again_only_when_its_answer_is_too_old() {
        let name = "127.0.0.7";
        let cache = HostCache::default();
        cache.refresh(name, Duration::MAX);
        assert!(cache.is_looking_up(name));
        cache.wait_for(name).await;
        assert_eq!(cache.get(name), Resolution::Found(vec![name.parse().unwrap()]));
        cache.refresh(name, Duration::MAX);
        assert!(!cache.is_looking_up(name));
        cache.refresh(name, Duration::ZERO);
        assert!(cache.is_looking_up(name));
    }
}
