//! The addresses of the masters and frameworks, for clients that know only one of them.

use super::{StatusMonitor, announcement::MASTER};
use crate::read_model::Snapshot;
use proffer_client::datetime;
use proffer_proto::v1;
use proto_types::server::FRAMEWORK_ROLES;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::watch;
use tonic::Status;

/// All servers have reported to a new leader within this time.
const REPORTING_TIME: Duration = Duration::from_secs(10);

/// How long a silent server stays in the lists, in milliseconds. It may only be restarting.
const SILENCE_MAX_MS: u64 = 10 * 60 * 1000;

impl StatusMonitor {
    pub(crate) fn addresses(&self) -> Result<watch::Receiver<Arc<v1::ClusterAddresses>>, Status> {
        // The first status of a term sets them.
        self.status()?;
        Ok(self.addresses.subscribe())
    }

    /// Whether this server is an instance of a framework, and clients are not told of it.
    pub(super) fn lacks_instance(&self, server: &v1::Announcement) -> bool {
        let lists = |one: &v1::FrameworkAddresses| one.role == server.role && one.instances.contains(&server.address);
        FRAMEWORK_ROLES.contains(&server.role.as_str()) && !self.addresses.borrow().frameworks.iter().any(lists)
    }

    pub(super) fn publish_addresses(&self, status: &v1::ClusterStatus, snapshot: &Snapshot) {
        let frameworks = snapshot.frameworks.iter().filter(|(_, framework)| !framework.removed);
        let names = frameworks.map(|(id, framework)| (id.as_str(), framework.info.name.as_str()));
        let addresses = list(status, &names.collect::<Vec<_>>(), datetime::now());
        self.addresses.send_if_modified(|shown| {
            let is_news = **shown != addresses;
            *shown = Arc::new(addresses);
            is_news
        });
    }
}

/// `registered` has the id and the name of each framework.
fn list<'a>(status: &'a v1::ClusterStatus, registered: &[(&'a str, &'a str)], now_ms: u64) -> v1::ClusterAddresses {
    let cluster = status.cluster.clone().unwrap_or_default();
    let recent = status.servers.iter().filter(|server| now_ms.saturating_sub(server.heard_ms) < SILENCE_MAX_MS);
    let mut servers: Vec<_> =
        recent.filter_map(|one| Some((!one.down.is_empty(), one.announcement.as_ref()?))).collect();
    servers.sort_by_key(|(is_down, server)| (*is_down, server.is_standby));
    let mut masters = vec![cluster.leader];
    // Clients wait for a registered framework, even if none of its instances has reported.
    let usual = registered.iter().copied().filter(|(_, name)| FRAMEWORK_ROLES.contains(name));
    let mut frameworks: BTreeMap<_, _> = usual.map(|(_, name)| ((name, name), Vec::new())).collect();
    for &(_, server) in &servers {
        // Instances of earlier releases only name the id, and only while they lead.
        let by_id = || registered.iter().copied().find(|(id, _)| *id == server.framework_id).map(|(_, name)| name);
        let list = match server.role.as_str() {
            MASTER => &mut masters,
            role if FRAMEWORK_ROLES.contains(&role) => {
                let name = Some(server.framework_name.as_str()).filter(|name| !name.is_empty());
                let Some(name) = name.or_else(by_id) else { continue };
                let name =
                    if is_duplicate(server, name, &servers, registered) { server.framework_id.as_str() } else { name };
                frameworks.entry((role, name)).or_default()
            }
            _ => continue,
        };
        if !list.contains(&server.address) {
            list.push(server.address.clone());
        }
    }
    let frameworks = frameworks.into_iter().map(|((role, name), instances)| v1::FrameworkAddresses {
        role: role.to_owned(),
        name: name.to_owned(),
        instances,
    });
    let led = Duration::from_millis(now_ms.abs_diff(cluster.elected_ms));
    v1::ClusterAddresses {
        cluster_id: cluster.cluster_id,
        epoch: cluster.epoch,
        masters,
        frameworks: frameworks.collect(),
        is_complete: cluster.epoch == 1 || led >= REPORTING_TIME,
        heartbeat_interval_ms: 0,
    }
}

/// Whether a server leads a later framework of a name whose first framework is still in use. The two have different
/// apps or jobs, so clients must not move between them. `servers` says of each whether it is down.
fn is_duplicate(
    server: &v1::Announcement,
    name: &str,
    servers: &[(bool, &v1::Announcement)],
    registered: &[(&str, &str)],
) -> bool {
    // An id has the epoch and a counter.
    let age = |id: &&str| id.split('-').map(|part| (part.len(), part.to_owned())).collect::<Vec<_>>();
    let first = registered.iter().filter(|(_, other)| *other == name).map(|(id, _)| *id).min_by_key(age);
    let Some(first) = first.filter(|first| !server.framework_id.is_empty() && *first != server.framework_id) else {
        return false;
    };
    servers.iter().any(|(is_down, other)| {
        let is_starting = !is_down && !other.is_standby && other.framework_id.is_empty();
        other.role == server.role && (other.framework_id == first || is_starting && other.framework_name == name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 2 * SILENCE_MAX_MS;

    fn server(role: &str, address: &str, change: impl FnOnce(&mut v1::Announcement)) -> v1::ServerRecord {
        let mut said = v1::Announcement { role: role.into(), address: address.into(), ..Default::default() };
        change(&mut said);
        v1::ServerRecord { announcement: Some(said), heard_ms: NOW_MS, ..Default::default() }
    }

    #[test]
    fn a_second_framework_of_the_same_name_is_kept_apart() {
        let leading = |address: &str, id: &str| {
            server("batch", address, |said| {
                said.framework_name = "batch".into();
                said.framework_id = id.into();
            })
        };
        let listed = |servers: Vec<v1::ServerRecord>| -> Vec<String> {
            let status = v1::ClusterStatus { servers, ..Default::default() };
            let frameworks = list(&status, &[("F10-1", "batch"), ("F9-1", "batch")], NOW_MS).frameworks;
            frameworks.iter().map(|one| format!("{} {}", one.name, one.instances.join(","))).collect()
        };
        assert_eq!(listed(vec![leading("a:1", "F9-1"), leading("b:1", "F10-1")]), ["F10-1 b:1", "batch a:1"]);
        assert_eq!(listed(vec![leading("b:1", "F10-1")]), ["batch b:1"], "the first one is no longer in use");
    }

    #[test]
    fn leaders_come_first_and_servers_that_are_gone_are_left_out() {
        let servers = vec![
            v1::ServerRecord { heard_ms: 0, ..server("master", "gone:1", |_| {}) },
            server("master", "standby:1", |_| {}),
            server("marathon", "standby:2", |said| {
                said.framework_name = "shop".into();
                said.is_standby = true;
            }),
            server("marathon", "earlier-release:2", |said| said.framework_id = "F1".into()),
            server("marathon", "nameless:2", |_| {}),
            server("dns", "dns:3", |_| {}),
        ];
        let cluster = v1::Cluster { leader: "leader:1".into(), epoch: 2, elected_ms: NOW_MS, ..Default::default() };
        let status = v1::ClusterStatus { cluster: Some(cluster), servers, ..Default::default() };
        let at = |now_ms| list(&status, &[("F1", "shop"), ("F2", "batch"), ("F3", "other")], now_ms);
        assert_eq!(at(NOW_MS).masters, ["leader:1", "standby:1"]);
        let shown = |one: &v1::FrameworkAddresses| format!("{} {} {}", one.role, one.name, one.instances.join(","));
        let frameworks: Vec<String> = at(NOW_MS).frameworks.iter().map(shown).collect();
        assert_eq!(frameworks, ["batch batch ", "marathon shop earlier-release:2,standby:2"]);
        assert_eq!([at(NOW_MS).is_complete, at(NOW_MS + 10_000).is_complete], [false, true]);
    }
}
