//! Looks up the host names of agents. Health checks, proxies and other tasks reach an agent's tasks by that name.

use super::StatusMonitor;
use crate::read_model::{ReadModel, Snapshot};
use arc_swap::ArcSwap;
use futures::future::join_all;
use master_core::problems::SetupProblem;
use proto_types::{attributes::RESOLVER, subject::Subject};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, ToSocketAddrs},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Semaphore,
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// The most lookups at a time. Each of them takes a thread.
pub(super) const LOOKUPS_MAX: usize = 32;

/// Between two lookups of an unknown name.
const INTERVAL: Duration = Duration::from_secs(5);

/// The same for a name that was found.
const FOUND_INTERVAL: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(crate) struct HostNames {
    threads: Arc<Semaphore>,
    unknown: ArcSwap<BTreeSet<String>>,
}

impl Default for HostNames {
    fn default() -> Self {
        Self { threads: Arc::new(Semaphore::new(LOOKUPS_MAX)), unknown: ArcSwap::default() }
    }
}

impl HostNames {
    /// Empty: the lookup has failed.
    pub(crate) async fn look_up(&self, name: &str) -> Vec<IpAddr> {
        let lookup = async {
            let name = name.to_owned();
            let permit = Arc::clone(&self.threads).acquire_owned().await.ok()?;
            // The thread keeps the permit, because a timeout does not stop it.
            spawn_blocking(move || ((name, 0).to_socket_addrs(), permit)).await.ok()?.0.ok()
        };
        let found = timeout(LOOKUP_TIMEOUT, lookup).await.ok().flatten();
        found.into_iter().flatten().map(|address| address.ip()).collect()
    }

    pub(super) fn problems(&self, snapshot: &Snapshot) -> Vec<SetupProblem> {
        let unknown = self.unknown.load();
        let agents =
            snapshot.agents.iter().filter(|(_, view)| unknown.contains(&view.info.hostname) && !view.is_away());
        let problems = agents.map(|(id, view)| SetupProblem {
            agent: Subject::agent(id, &view.info.hostname),
            state: "has a host name that the master cannot resolve".to_owned(),
            reason:
                "Health checks and clients on other machines need that name to reach its tasks. Add it to DNS or to \
                     /etc/hosts on all machines, or restart the agent with its IP address as --hostname."
                    .to_owned(),
            command: String::new(),
            apps: Vec::new(),
        });
        problems.collect()
    }
}

impl StatusMonitor {
    pub(super) async fn check_host_names(&self, model: &ReadModel) {
        let mut found: BTreeMap<String, Instant> = BTreeMap::new();
        self.host_names.unknown.store(Arc::default());
        loop {
            sleep(INTERVAL).await;
            found.retain(|_, time| time.elapsed() < FOUND_INTERVAL);
            let mut due = self.names_to_check(&model.snapshot());
            due.retain(|name| !found.contains_key(name));
            // Half of the threads stay free for other lookups.
            for names in due.chunks(LOOKUPS_MAX / 2) {
                let results = join_all(names.iter().map(|name| self.host_names.look_up(name))).await;
                let known = names.iter().zip(results).filter(|(_, addresses)| !addresses.is_empty());
                found.extend(known.map(|(name, _)| (name.clone(), Instant::now())));
            }
            self.host_names.unknown.store(Arc::new(due.into_iter().filter(|name| !found.contains_key(name)).collect()));
        }
    }

    /// Those of remote agents with `--network`. Other agents, such as pilots, may never get a connection.
    fn names_to_check(&self, snapshot: &Snapshot) -> Vec<String> {
        let is_remote = |address: String| address.parse::<IpAddr>().is_ok_and(|address| !address.is_loopback());
        let agents = snapshot.agents.iter().filter(|(id, view)| {
            let has_network = view.info.attributes.named(RESOLVER).next().is_some();
            has_network && !view.is_away() && self.usages.address_of(id).is_some_and(is_remote)
        });
        agents.map(|(_, view)| view.info.hostname.clone()).collect()
    }
}
