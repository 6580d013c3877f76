//! The task that updates the zone from Marathon's apps and the master's agents, and publishes it.

use super::{
    cluster::{Cluster, HostPort},
    metrics::Metrics,
    names::{Names, PublishedNames},
};
use haproxy_gen::{announcer::Announcer, hosts::Hosts, source::Snapshot};
use haproxy_gen_core::{
    problems::{Findings, SOURCE_GRACE_PERIOD},
    source::{App, AppId},
};
use haproxy_gen_dns_core::{Agent, Master, Origin, Scheduler, Unnamed, UpstreamFault, Zone};
use imbl::ordmap::DiffItem;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

/// How often addresses of hosts are looked up again although nothing happened.
const POLL: Duration = Duration::from_secs(60);

type Addresses = BTreeMap<String, IpAddr>;

/// The one task that owns the names.
pub(crate) struct Publisher {
    snapshots: watch::Receiver<Arc<Snapshot>>,
    clusters: watch::Receiver<Arc<Cluster>>,
    upstreams: watch::Receiver<Option<UpstreamFault>>,
    hosts: Hosts,
    names: Names,
    /// What the names of machines follow from.
    cluster: Arc<Cluster>,
    found: Addresses,
    /// When to check the addresses of hosts again.
    poll_at: Instant,
    unnamed_apps: BTreeMap<AppId, Unnamed>,
    unnamed_agents: Vec<Unnamed>,
    metrics: Metrics,
    announcer: Announcer,
    published: PublishedNames,
}

impl Publisher {
    pub(crate) fn new(
        names: Names,
        snapshots: watch::Receiver<Arc<Snapshot>>,
        clusters: watch::Receiver<Arc<Cluster>>,
        upstreams: watch::Receiver<Option<UpstreamFault>>,
        metrics: Metrics,
        announcer: Announcer,
    ) -> Self {
        let published = PublishedNames::new(names.clone());
        Self {
            snapshots,
            clusters,
            upstreams,
            hosts: Hosts::default(),
            names,
            cluster: Arc::default(),
            found: Addresses::new(),
            poll_at: Instant::now(),
            unnamed_apps: BTreeMap::new(),
            unnamed_agents: Vec::new(),
            metrics,
            announcer,
            published,
        }
    }

    pub(crate) fn published(&self) -> PublishedNames {
        self.published.clone()
    }

    /// Publishes until its inputs close.
    pub(crate) async fn run(mut self) {
        loop {
            self.update();
            let is_failing = self.names.snapshot.away.is_some() || self.upstreams.borrow().is_some();
            tokio::select! {
                changed = self.snapshots.changed() => if changed.is_err() { return },
                changed = self.clusters.changed() => if changed.is_err() { return },
                Ok(()) = self.upstreams.changed() => {}
                () = self.hosts.changed() => self.poll_at = Instant::now(),
                () = sleep_until(self.poll_at) => {}
                // An unreachable source or upstream becomes a problem by lasting.
                () = sleep(SOURCE_GRACE_PERIOD / 3), if is_failing => {}
            }
        }
    }

    fn update(&mut self) {
        let snapshot = Arc::clone(&self.snapshots.borrow_and_update());
        let cluster = Arc::clone(&self.clusters.borrow_and_update());
        let serial = self.names.zone.serial();
        self.take_apps(&snapshot);
        self.names.snapshot = snapshot;
        let is_other_cluster = !Arc::ptr_eq(&cluster, &self.cluster);
        if self.names.zone.take_has_new_hosts() || is_other_cluster || Instant::now() >= self.poll_at {
            let found = self.hosts.known(&hosts(&self.names.zone, &cluster));
            self.poll_at = Instant::now() + POLL;
            if is_other_cluster || found != self.found {
                self.take_machines(cluster, found);
            }
        }
        self.finish_loading();
        if self.names.zone.serial() != serial {
            tracing::debug!(serial = self.names.zone.serial(), "names changed");
        }
        let unnamed: Vec<Unnamed> = self.unnamed_apps.values().chain(&self.unnamed_agents).cloned().collect();
        let upstreams = self.upstreams.borrow_and_update().clone();
        let findings = Findings { unnamed: &unnamed, upstreams: upstreams.as_ref(), ..self.names.snapshot.findings() };
        self.names.problems = self.announcer.update(findings);
        self.metrics.on_names(&self.names, unnamed.len());
        self.published.show(self.names.clone());
    }

    /// The saved records serve until the hosts of the new ones have addresses.
    fn finish_loading(&mut self) {
        let origins = [
            (Origin::Marathon, self.names.snapshot.apps.is_some()),
            (Origin::Master, self.cluster.leader.is_some()),
            (Origin::Tasks, self.cluster.discovered.is_complete),
        ];
        for (origin, has_answered) in origins {
            if has_answered && !self.names.loaded.contains(&origin) && !self.hosts.has_new() {
                self.names.loaded.insert(origin);
                self.names.zone.forget_saved(origin);
            }
        }
    }

    /// Takes in the machines and the addresses of hosts.
    fn take_machines(&mut self, cluster: Arc<Cluster>, found: Addresses) {
        let address = |host: &str| host.parse().ok().or_else(|| found.get(host).copied());
        let agents = cluster.agents.iter().filter_map(|(id, agent)| {
            let (listens, port) = &agent.listens;
            // What an agent listens at for itself alone says nothing to others; what this machine takes its name for may
            // be wrong elsewhere.
            let own = listens.parse().ok().filter(|own: &IpAddr| !own.is_loopback() && !own.is_unspecified());
            let address = agent.host.parse().ok().or(own).or_else(|| address(&agent.host))?;
            Some(Agent { id: id.clone(), host: agent.host.clone(), address, port: *port })
        });
        let agents: Vec<Agent> = agents.collect();
        let masters = cluster.masters.iter().filter_map(|place| {
            Some(Master { address: address(&place.0)?, port: place.1, leading: cluster.leader.as_ref() == Some(place) })
        });
        let schedulers = cluster.schedulers.values().filter_map(|known| {
            let framework = known.framework.clone();
            let (host, port) = &known.place;
            let is_of_user = known.is_of_user;
            Some(Scheduler { framework, address: address(host)?, port: Some(*port), is_of_user })
        });
        let zone = &mut self.names.zone;
        zone.set_masters(&masters.collect::<Vec<_>>());
        zone.set_schedulers(&schedulers.collect::<Vec<_>>());
        let unnamed = zone.set_agents(&agents);
        for unnamed in unnamed.iter().filter(|unnamed| !self.unnamed_agents.contains(unnamed)) {
            tracing::warn!("an agent has no name: {unnamed}");
        }
        self.unnamed_agents = unnamed;
        let mut addresses = found.clone();
        addresses.extend(agents.into_iter().map(|agent| (agent.host, agent.address)));
        self.cluster = cluster;
        self.found = found;
        self.names.zone.set_hosts(addresses);
        self.names.zone.set_discovered(&self.cluster.discovered.tasks);
    }

    /// Takes in the apps that are different, new or gone.
    fn take_apps(&mut self, snapshot: &Snapshot) {
        let before = self.names.snapshot.apps.clone().unwrap_or_default();
        for change in snapshot.apps.iter().flat_map(|apps| before.diff(apps)) {
            match change {
                DiffItem::Add(_, app) | DiffItem::Update { new: (_, app), .. } => self.take_app(app),
                DiffItem::Remove(id, _) => {
                    self.names.zone.remove_app(id);
                    self.unnamed_apps.remove(id);
                }
            }
        }
    }

    fn take_app(&mut self, app: &Arc<App>) {
        let before = self.unnamed_apps.remove(&app.id);
        if let Some(unnamed) = self.names.zone.update_app(app) {
            if before.as_ref() != Some(&unnamed) {
                tracing::warn!("an app has no name: {unnamed}");
            }
            self.unnamed_apps.insert(app.id.clone(), unnamed);
        }
    }
}

fn hosts<'a>(zone: &'a Zone, cluster: &'a Cluster) -> BTreeSet<&'a str> {
    let of_place = |(host, _): &'a HostPort| host.as_str();
    let machines = cluster.agents.values().map(|agent| agent.host.as_str());
    let machines = machines.chain(cluster.masters.iter().map(of_place));
    let machines = machines.chain(cluster.schedulers.values().map(|known| of_place(&known.place)));
    let machines = machines.chain(cluster.discovered.tasks.iter().map(|task| task.host.as_str()));
    let mut hosts: BTreeSet<&str> = zone.hosts_named().collect();
    hosts.extend(machines.filter(|host| !host.is_empty() && host.parse::<IpAddr>().is_err()));
    hosts
}
