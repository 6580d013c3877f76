//! The addresses of agents that are known by a name.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

/// How long an address is taken for right.
const TTL: Duration = Duration::from_secs(60);

/// The same for an address that cannot be reached.
const TTL_UNREACHABLE: Duration = Duration::from_secs(4);

/// How long a new name is waited for before servers are left out that need it.
const FIRST_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
struct Host {
    address: Option<IpAddr>,
    asked: Option<Instant>,
    /// Whether it is still waited for.
    is_new: bool,
}

/// The addresses that names had last. One that cannot be looked up any more stays.
#[derive(Debug, Default)]
pub struct Hosts {
    known: BTreeMap<String, Host>,
    lookups: JoinSet<(String, Vec<IpAddr>)>,
}

impl Hosts {
    pub(crate) fn new(known: BTreeMap<String, IpAddr>) -> Self {
        let host = |(name, address)| (name, Host { address: Some(address), asked: None, is_new: false });
        Self { known: known.into_iter().map(host).collect(), lookups: JoinSet::new() }
    }

    /// The addresses of these names, as far as they have any. Only names that are new are waited for.
    pub(crate) async fn addresses(&mut self, names: &BTreeSet<&str>) -> BTreeMap<String, IpAddr> {
        // This starts the lookups.
        self.known(names);
        let enough = sleep(FIRST_LOOKUP_TIMEOUT);
        tokio::pin!(enough);
        while self.has_new() {
            tokio::select! {
                () = &mut enough => self.known.values_mut().for_each(|host| host.is_new = false),
                () = self.found() => {}
            }
        }
        self.known(names)
    }

    /// The addresses that these names are known to have. Where none is known, or for long, they are looked up meanwhile.
    pub fn known(&mut self, names: &BTreeSet<&str>) -> BTreeMap<String, IpAddr> {
        self.known.retain(|name, _| names.contains(name.as_str()));
        let now = Instant::now();
        for name in names {
            let new = Host { address: None, asked: None, is_new: true };
            let host = self.known.entry((*name).to_owned()).or_insert(new);
            if host.asked.is_none_or(|asked| now.duration_since(asked) > TTL) {
                host.asked = Some(now);
                self.lookups.spawn(look_up((*name).to_owned()));
            }
        }
        while let Some(Ok((name, found))) = self.lookups.try_join_next() {
            self.take(&name, &found);
        }
        self.known.iter().filter_map(|(name, host)| Some((name.clone(), host.address?))).collect()
    }

    /// Whether the first lookup of a name is still under way.
    #[must_use]
    pub fn has_new(&self) -> bool {
        self.known.values().any(|host| host.is_new)
    }

    /// Looks up the names of these addresses again soon.
    pub(crate) fn expire(&mut self, addresses: &BTreeSet<IpAddr>) {
        for host in
            self.known.values_mut().filter(|host| host.address.is_some_and(|address| addresses.contains(&address)))
        {
            host.asked.take_if(|asked| asked.elapsed() > TTL_UNREACHABLE);
        }
    }

    /// Waits until another name was looked up.
    pub async fn found(&mut self) {
        match self.lookups.join_next().await {
            Some(Ok((name, found))) => self.take(&name, &found),
            Some(Err(_)) => {}
            None => std::future::pending().await,
        }
    }

    /// Of several addresses the one that was used stays, so that servers do not move to and fro.
    fn take(&mut self, name: &str, found: &[IpAddr]) {
        let Some(host) = self.known.get_mut(name) else { return };
        host.is_new = false;
        if !host.address.is_some_and(|address| found.contains(&address)) {
            host.address = found.first().copied().or(host.address);
        }
    }
}

async fn look_up(name: String) -> (String, Vec<IpAddr>) {
    let found = match timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host((name.as_str(), 0))).await {
        Ok(Ok(found)) => found.map(|address| address.ip()).collect(),
        Ok(Err(error)) => {
            tracing::warn!(name, %error, "cannot resolve the address of an agent");
            Vec::new()
        }
        Err(_) => Vec::new(),
    };
    (name, found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn names_have_addresses_and_keep_them() {
        let before: IpAddr = [10, 0, 0, 9].into();
        let mut hosts = Hosts::new(BTreeMap::from([("gone.invalid".to_owned(), before)]));
        let names = BTreeSet::from(["localhost", "gone.invalid", "never.invalid"]);
        let found = hosts.addresses(&names).await;
        assert!(found["localhost"].is_loopback());
        assert_eq!((found["gone.invalid"], found.get("never.invalid")), (before, None));
        hosts.take("localhost", &[before, found["localhost"]]);
        hosts.take("gone.invalid", &[]);
        assert_eq!(hosts.addresses(&names).await, found, "what was used last stays");
    }
}
