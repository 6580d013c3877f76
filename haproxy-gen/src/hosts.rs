//! Decides when a load balancer or a name server looks up the names of agents, and how long it waits for a new one.

use proffer_server::host_cache::{HostCache, Resolution};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};
use tokio::time::{Instant, timeout, timeout_at};

/// A name is looked up again after this time.
const TTL: Duration = Duration::from_secs(60);

/// A name whose address is unreachable is looked up again after this time.
const TTL_UNREACHABLE: Duration = Duration::from_secs(4);

/// A load balancer waits this long for a new name, and then leaves out the servers that need it.
const FIRST_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// A name stops being new after this time, even if its first lookup has not ended.
const NEW_FOR: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub struct Hosts {
    cache: HostCache,
    /// The names whose first lookup is under way, each with the time at which it stops being new.
    new: BTreeMap<String, Instant>,
    /// The last result of [`Self::known`].
    in_use: BTreeMap<String, IpAddr>,
}

impl Hosts {
    pub(crate) fn new(saved: BTreeMap<String, IpAddr>) -> Self {
        Self { cache: HostCache::with_saved(saved), ..Self::default() }
    }

    /// Like [`Self::known`], but first waits a moment for new names.
    pub(crate) async fn addresses(&mut self, names: &BTreeSet<&str>) -> BTreeMap<String, IpAddr> {
        self.start_lookups(names);
        let first_lookups = async {
            for name in self.new.keys() {
                self.cache.wait_for(name).await;
            }
        };
        let _ = timeout(FIRST_LOOKUP_TIMEOUT, first_lookups).await;
        self.new.clear();
        self.known(names)
    }

    /// Returns the last address of each name that has one. New and outdated names are looked up in the background.
    pub fn known(&mut self, names: &BTreeSet<&str>) -> BTreeMap<String, IpAddr> {
        self.start_lookups(names);
        // This comes first, so that the result has the address of every name that is no longer new.
        self.new.retain(|name, until| Instant::now() < *until && self.cache.is_looking_up(name));
        self.in_use.clear();
        for name in names {
            if let Resolution::Found(addresses) = self.cache.get(name)
                && let Some(address) = addresses.first()
            {
                self.in_use.insert((*name).to_owned(), *address);
            }
        }
        self.in_use.clone()
    }

    /// Whether the last result of [`Self::known`] may lack a name because its first lookup was under way.
    #[must_use]
    pub fn has_new(&self) -> bool {
        !self.new.is_empty()
    }

    /// Looks up the names of these unreachable addresses sooner than others.
    pub(crate) fn expire(&self, unreachable: &BTreeSet<IpAddr>) {
        for (name, address) in &self.in_use {
            if unreachable.contains(address) {
                self.cache.refresh(name, TTL_UNREACHABLE);
            }
        }
    }

    /// Waits until another call of [`Self::known`] may change its result, or that of [`Self::has_new`].
    pub async fn changed(&self) {
        match self.new.values().min() {
            Some(until) => {
                let _ = timeout_at(*until, self.cache.wait_for_any()).await;
            }
            None => self.cache.wait_for_any().await,
        }
    }

    fn start_lookups(&mut self, names: &BTreeSet<&str>) {
        self.cache.retain(|name| names.contains(name));
        for name in names {
            if !self.cache.contains(name) {
                self.new.insert((*name).to_owned(), Instant::now() + NEW_FOR);
            }
            self.cache.refresh(name, TTL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_new_name_is_waited_for_and_a_saved_one_is_not() {
        let saved = IpAddr::from([10, 0, 0, 9]);
        let mut hosts = Hosts::new(BTreeMap::from([("127.0.0.7".to_owned(), saved)]));
        assert_eq!(hosts.addresses(&BTreeSet::from(["127.0.0.7"])).await["127.0.0.7"], saved);
        let found = hosts.addresses(&BTreeSet::from(["127.0.0.8"])).await;
        assert_eq!(found, BTreeMap::from([("127.0.0.8".to_owned(), IpAddr::from([127, 0, 0, 8]))]));
    }

    #[tokio::test]
    async fn a_name_is_new_until_its_address_was_returned() {
        let mut hosts = Hosts::default();
        let names = BTreeSet::from(["127.0.0.7"]);
        assert!(hosts.known(&names).is_empty());
        hosts.changed().await;
        assert!(hosts.has_new());
        assert_eq!(hosts.known(&names).len(), 1);
        assert!(!hosts.has_new());
    }
}
