//! Finds out which agents and servers share a machine, while a server is down.

use super::{
    StatusMonitor,
    host_names::{HostNames, LOOKUPS_MAX},
};
use crate::read_model::ReadModel;
use futures::future::join_all;
use master_core::problems::{Machines, agent_host};
use proffer_client::datetime;
use proffer_server::origin_check::host_of;
use proto_types::time::Wall;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(1);

/// The addresses of host names during one outage. None: the lookup has failed.
type Addresses = BTreeMap<String, Option<String>>;

impl StatusMonitor {
    pub(super) async fn locate_machines(&self, model: &ReadModel) {
        let mut known = Addresses::new();
        loop {
            let now = Wall(datetime::now());
            let hosts = self.with_term(model, |term| term.detector.hosts_to_locate(&term.observations, now));
            let machines = match hosts.filter(|hosts| !hosts.is_empty()) {
                Some(hosts) => Some(self.locate(model, hosts, &mut known).await),
                None => {
                    known.clear();
                    None
                }
            };
            self.with_term(model, |term| term.observations.machines = machines);
            sleep(INTERVAL).await;
        }
    }

    async fn locate(&self, model: &ReadModel, mut hosts: BTreeSet<String>, known: &mut Addresses) -> Machines {
        let mut live = BTreeSet::from([host_of(&model.leader).to_owned()]);
        hosts.extend(live.clone());
        for (id, view) in &model.snapshot().agents {
            let host = agent_host(&view.info).map(str::to_owned);
            let address = self.usages.address_of(id);
            let address = address.filter(|address| address.parse::<IpAddr>().is_ok_and(|one| !one.is_loopback()));
            if !view.is_away() {
                live.extend(host.into_iter().chain(address));
            } else if let Some(host) = host.filter(|_| address.is_some()) {
                known.insert(host, address);
            }
        }
        let unknown: Vec<String> =
            hosts.into_iter().filter(|host| !known.contains_key(host)).take(LOOKUPS_MAX).collect();
        known.extend(join_all(unknown.into_iter().map(|host| look_up(&self.host_names, host))).await);
        let addresses = known.iter().filter_map(|(host, address)| Some((host.clone(), address.clone()?))).collect();
        Machines { addresses, live }
    }
}

/// Prefers IPv4, which sorts first.
async fn look_up(names: &HostNames, host: String) -> (String, Option<String>) {
    let address = names.look_up(&host).await.into_iter().filter(|one| !one.is_loopback()).min();
    (host, address.map(|address| address.to_string()))
}
