//! Writes the master's part of a backup into a registry and a master's directory.

use crate::{events, security::restore::later_certificates};
use coordination::{
    Address, Embedded, IdFile, Store, ZooKeeper,
    restore::{self, Restore},
};
use membership::{Member, Setup, wire};
use proffer_proto::v1::{BackupChunk, BackupCluster};
use proffer_server::origin_check::HostOptions;
use proto_types::{
    AgentId, ClusterId, Epoch, FrameworkId, Principal,
    registry::{Fact, RegistryChange},
    time::Wall,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::Duration,
};

/// Where the history says that restored entries came from.
const SOURCE: &str = "restore";

/// Entries of any age are restored. The master then applies its own limits.
const KEEP: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("the registry in the backup cannot be read")]
    Unreadable(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("{} belongs to another cluster than the backup; name an empty directory, or move this one away", .0.display())]
    OtherCluster(PathBuf),
    #[error("it cannot be opened")]
    Store(#[from] coordination::Error),
    #[error(transparent)]
    Write(#[from] coordination::TermError),
    #[error(transparent)]
    Key(#[from] membership::Error),
    #[error(transparent)]
    History(#[from] history::Error),
}

/// A restore of the master's state. No master can lead until it is closed.
pub struct MasterRestore {
    /// The agents that are restored as deactivated, because the backup has them draining or in maintenance.
    pub deactivated: BTreeSet<AgentId>,
    /// Whether the machines that have joined since the backup are all known. Others must join again.
    pub knows_later_machines: bool,
    /// The ids under which services of the backup have registered again since, with their names.
    pub later_ids: BTreeMap<FrameworkId, String>,
    /// The later id of each service that was torn down, by its id in the backup.
    pub successors: BTreeMap<FrameworkId, FrameworkId>,
    cluster: BackupCluster,
    registry: Vec<RegistryChange>,
    log: Restore<RegistryChange>,
    member: Member,
}

impl MasterRestore {
    /// Checks the backup and the directory, and waits until no master leads. The registry is in ZooKeeper if `zk` is given.
    pub async fn begin(
        cluster: BackupCluster,
        registry: &[u8],
        directory: &Path,
        zk: Option<Address>,
    ) -> Result<Self, RestoreError> {
        let id = ClusterId::new(&cluster.cluster_id).map_err(|error| RestoreError::Unreadable(error.into()))?;
        let registry = restore::decode(registry).map_err(|error| RestoreError::Unreadable(error.into()))?;
        let (mut registry, deactivated) = without_deadlines(registry, Wall(proffer_client::datetime::now()));
        let (member, id_file) = (open(directory)?, IdFile::of_master(directory));
        // A damaged key is one of the reasons for a restore.
        let has_other_key =
            !cluster.key.is_empty() && member.master_key().ok().flatten().is_some_and(|key| key != cluster.key);
        if has_other_key || id_file.read()?.is_some_and(|known| known != id) {
            return Err(RestoreError::OtherCluster(directory.to_owned()));
        }
        let store: Box<dyn Store> = match zk {
            Some(address) => Box::new(ZooKeeper::new(address)),
            None => Box::new(Embedded::new(directory)),
        };
        let log = Restore::begin(&*store, &id, Epoch(cluster.epoch)).await?;
        id_file.remember(&id);
        let (later, knows_later_machines) =
            later_certificates(&cluster.key, &registry, &log.present, &directory.join(membership::DIRECTORY));
        registry.extend(later);
        let later = later_frameworks(&registry, &log.present);
        let later_ids = later.iter().filter_map(service_of).collect();
        let successors = successors(&registry, &log.present, &later_ids);
        registry.extend(later);
        let removals = successors.keys().map(|id| Fact::FrameworkRemoved { framework: id.clone() });
        registry.extend(removals.map(|fact| RegistryChange { principal: Principal::anonymous(), fact }));
        Ok(Self { deactivated, knows_later_machines, later_ids, successors, cluster, registry, log, member })
    }

    /// Writes the cluster's key, and replaces the registry.
    ///
    /// # Errors
    /// The registry is either unchanged or restored.
    pub async fn replace_registry(&mut self) -> Result<(), RestoreError> {
        if !self.cluster.key.is_empty() {
            self.member.keep_master_key(&self.cluster.key)?;
        }
        // With this fact, the master accepts the agents and frameworks that are newer than the backup.
        let fact = Fact::ClusterAdopted { above: self.log.epoch };
        let mut snapshot = std::mem::take(&mut self.registry);
        snapshot.push(RegistryChange { principal: Principal::anonymous(), fact });
        self.log.replace(snapshot).await?;
        let summary = format!("The backup of {} was restored", proffer_client::datetime::show(self.cluster.created_ms));
        self.member.record_event(events::restored(summary));
        Ok(())
    }

    /// Adds a chunk's audit entries and events to those in the directory. Known ones are skipped.
    pub async fn add_history(&self, chunk: BackupChunk) -> Result<(), RestoreError> {
        self.member.audit_log().receive(SOURCE, chunk.audit.into_iter().map(wire::read_entry).collect()).await?;
        self.member.events().receive(SOURCE, chunk.events.into_iter().map(wire::read_event).collect()).await?;
        Ok(())
    }

    /// Lets masters lead again.
    pub async fn close(self) {
        self.member.flush().await;
        self.log.close().await;
    }
}

fn registered(change: &RegistryChange) -> Option<FrameworkId> {
    let Fact::FrameworkRegistered { info, .. } = &change.fact else { return None };
    info.id.clone()
}

fn removed(change: &RegistryChange) -> Option<FrameworkId> {
    let Fact::FrameworkRemoved { framework } = &change.fact else { return None };
    Some(framework.clone())
}

/// The id and the name, if this registers a service such as the batch framework.
fn service_of(change: &RegistryChange) -> Option<(FrameworkId, String)> {
    let Fact::FrameworkRegistered { info, .. } = &change.fact else { return None };
    Some((info.id.clone().filter(|_| change.principal.is_service())?, info.name.clone()))
}

/// The frameworks that users have registered since the backup, and the later ids of its services. Agents report their
/// tasks, but not whose they are. Their lasting names and stored state stay, because their tasks keep running.
fn later_frameworks(backup: &[RegistryChange], present: &[RegistryChange]) -> Vec<RegistryChange> {
    let removed = backup.iter().chain(present).filter_map(removed);
    let settled: BTreeSet<_> = backup.iter().filter_map(registered).chain(removed).collect();
    let services: BTreeSet<_> = backup.iter().filter_map(service_of).map(|(_, name)| name).collect();
    let is_later = |change: &&RegistryChange| {
        (change.principal.user().is_some() || service_of(change).is_some_and(|(_, name)| services.contains(&name)))
            && registered(change).is_some_and(|id| !settled.contains(&id))
    };
    let later: BTreeSet<_> = present.iter().filter(is_later).filter_map(registered).collect();
    // An owner has one framework of each name, and the backup's keeps it.
    let taken: BTreeSet<_> = lasting_names(backup).into_values().collect();
    let names = lasting_names(present);
    let is_kept = |change: &&RegistryChange| match &change.fact {
        Fact::FrameworkRegistered { info, .. } => info.id.as_ref().is_some_and(|id| later.contains(id)),
        Fact::FrameworkHandedOver { framework } => later.contains(framework),
        Fact::FrameworkNamed { framework, .. } | Fact::StateWritten { framework, .. } => {
            later.contains(framework) && names.get(framework).is_some_and(|name| !taken.contains(name))
        }
        _ => false,
    };
    present.iter().filter(is_kept).cloned().collect()
}

/// The user and the name of each named framework. No user: it is a service's, or nobody's.
fn lasting_names(changes: &[RegistryChange]) -> BTreeMap<FrameworkId, (Option<&str>, &str)> {
    let mut names = BTreeMap::new();
    let mut named = BTreeSet::new();
    for change in changes {
        match &change.fact {
            Fact::FrameworkRegistered { info, .. } => {
                names.extend(info.id.clone().map(|id| (id, (change.principal.user(), info.name.as_str()))));
            }
            Fact::FrameworkNamed { framework, .. } => {
                named.insert(framework);
            }
            _ => {}
        }
    }
    names.retain(|id, _| named.contains(id));
    names
}

/// Pairs each service's id that no longer exists with its later one. An id that still exists may still have tasks.
fn successors(
    backup: &[RegistryChange],
    present: &[RegistryChange],
    later_ids: &BTreeMap<FrameworkId, String>,
) -> BTreeMap<FrameworkId, FrameworkId> {
    let ids = |select: fn(&RegistryChange) -> Option<FrameworkId>| -> BTreeSet<FrameworkId> {
        present.iter().filter_map(select).collect()
    };
    let existing = &ids(registered) - &ids(removed);
    let later_id = |name: &String| later_ids.iter().find(|(_, other)| *other == name).map(|(id, _)| id.clone());
    let gone = backup.iter().filter_map(service_of).filter(|(id, _)| !existing.contains(id));
    gone.filter_map(|(id, name)| Some((id, later_id(&name)?))).collect()
}

/// Removes everything that would end running tasks, because its cause may have gone since the backup. Also returns the
/// agents that are deactivated instead of drained.
fn without_deadlines(registry: Vec<RegistryChange>, now: Wall) -> (Vec<RegistryChange>, BTreeSet<AgentId>) {
    let (mut kept, mut deactivated) = (Vec::new(), BTreeSet::new());
    for RegistryChange { principal, fact } in registry {
        let fact = match fact {
            Fact::AgentMarkedUnreachable { .. } | Fact::FrameworkDisconnected { .. } | Fact::AgentDrained { .. } => {
                continue;
            }
            Fact::AgentDrainBegun { drain, .. } if drain.maintenance => continue,
            Fact::AgentMaintenanceScheduled { unavailability, .. }
                if unavailability.end.is_some_and(|end| end <= now) =>
            {
                continue;
            }
            Fact::AgentMaintenanceScheduled { agent, unavailability } if unavailability.start > now => {
                Fact::AgentMaintenanceScheduled { agent, unavailability }
            }
            Fact::AgentDrainBegun { agent, .. } | Fact::AgentMaintenanceScheduled { agent, .. } => {
                deactivated.insert(agent.clone());
                Fact::AgentDeactivated { agent }
            }
            other => other,
        };
        kept.push(RegistryChange { principal, fact });
    }
    (kept, deactivated)
}

/// Opens the credentials and the history in a master's directory.
fn open(directory: &Path) -> Result<Member, membership::Error> {
    let (audit_keep, events_keep, events_size) = (Some(KEEP), Some(KEEP), Some(1 << 50));
    Member::open(&Setup {
        kind: access::Kind::Master,
        options: &membership::Options { audit_keep, events_keep, events_size, ..membership::Options::default() },
        directory,
        masters: None,
        listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
        advertise: None,
        framework: None,
        host_options: &HostOptions::default(),
        is_insecure: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::agent::{Drain, Unavailability};

    #[test]
    fn old_drains_and_deadlines_end_no_task() {
        let id = |name: &str| AgentId::new(name).unwrap();
        let maintenance = |name, start, end| Fact::AgentMaintenanceScheduled {
            agent: id(name),
            unavailability: Unavailability { start: Wall(start), end: Some(Wall(end)) },
        };
        let facts = [
            Fact::AgentMarkedUnreachable { agent: id("away"), since: Wall(1) },
            Fact::AgentDrainBegun { agent: id("drained"), drain: Drain::default() },
            Fact::AgentDrained { agent: id("drained") },
            maintenance("past", 1, 2),
            maintenance("present", 1, 9),
            maintenance("future", 8, 9),
        ];
        let changes = facts.map(|fact| RegistryChange { principal: Principal::anonymous(), fact });
        let (kept, deactivated) = without_deadlines(changes.into(), Wall(5));
        let off = |name| Fact::AgentDeactivated { agent: id(name) };
        let kept: Vec<Fact> = kept.into_iter().map(|change| change.fact).collect();
        assert_eq!(kept, [off("drained"), off("present"), maintenance("future", 8, 9)]);
        assert_eq!(deactivated, [id("drained"), id("present")].into());
    }

    #[test]
    fn the_later_id_of_a_service_is_kept_and_replaces_one_that_was_torn_down() {
        let service = |id: &str, name: &str| {
            let (user, roles, failover_timeout, webui_url, hostname, labels) = Default::default();
            let (id, name) = (Some(FrameworkId::new(id).unwrap()), name.to_owned());
            let info =
                proto_types::FrameworkInfo { id, name, user, roles, failover_timeout, webui_url, hostname, labels }
                    .into();
            let (drain_policy, periods) = Default::default();
            let fact = Fact::FrameworkRegistered { info, incarnation: 1, registered: Wall(0), drain_policy, periods };
            RegistryChange { principal: Principal::new("service:one").unwrap(), fact }
        };
        let present = [service("F1", "batch"), service("F2", "batch"), service("F3", "docker")];
        let later: Vec<_> = later_frameworks(&present[..1], &present).iter().filter_map(service_of).collect();
        let id = |text| FrameworkId::new(text).unwrap();
        assert_eq!(later, [(id("F2"), "batch".to_owned())]);
        let successors = |present| successors(&[service("F1", "batch")], present, &later.iter().cloned().collect());
        assert_eq!([successors(&present), successors(&present[1..])], [[].into(), [(id("F1"), id("F2"))].into()]);
    }
}
