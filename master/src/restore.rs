//! Writes the master's part of a backup into a registry and a master's directory.

use crate::{events, security::restore::LaterAccess};
use coordination::{
    Address, Embedded, IdFile, Store, ZooKeeper,
    restore::{self, Restore},
};
use master_core::RestoredRegistry;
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
    /// Whether the machines and users that were added since the backup are all known. Other machines must join again.
    pub knows_later_additions: bool,
    /// The ids of the users who were added since the backup, as far as they are known.
    pub lost_users: Vec<String>,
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
        let member = open(directory)?;
        let id_file = IdFile::of_master(directory);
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
        let RestoredRegistry { changes: mut registry, deactivated, later_ids, successors } =
            RestoredRegistry::new(registry, &log.present, Wall(proffer_client::datetime::now()));
        let LaterAccess { changes, is_incomplete, lost_users } =
            LaterAccess::find(&cluster.key, &registry, &log.present, &directory.join(membership::DIRECTORY));
        registry.extend(changes);
        let knows_later_additions = !is_incomplete;
        Ok(Self {
            deactivated,
            knows_later_additions,
            lost_users,
            later_ids,
            successors,
            cluster,
            registry,
            log,
            member,
        })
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

/// Opens the credentials and the history in a master's directory.
fn open(directory: &Path) -> Result<Member, membership::Error> {
    let audit_keep = Some(KEEP);
    let events_keep = Some(KEEP);
    let events_size = Some(1 << 50);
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
