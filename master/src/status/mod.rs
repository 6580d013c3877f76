//! The status of the cluster: the problems that the core's problem detector finds, merged with those that servers announce.
//!
//! One task computes the status whenever something changes. Calls, pages and metrics share the result.

mod addresses;
mod announcement;
mod causes;
mod control_machines;
mod host_names;
mod machines;
mod metrics;
mod observe;
mod servers;
mod term;

use crate::{
    driver::handle::Handle,
    events::Events,
    lists,
    options::Options,
    read_model::ReadModel,
    security::{AccessStore, Security, Visibility},
    usage::Usages,
};
use ::control_machines::HEALTH_SOCKET;
use arc_swap::ArcSwapOption;
use host_names::HostNames;
use master_core::problems::{Observations, ZooKeeperServer};
use proffer_proto::v1;
use proffer_server::{gate::Caller, shutdown::CancellationToken};
use prometheus_client::registry::Registry;
use proto_types::Epoch;
use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};
use term::Term;
use tokio::sync::{Notify, watch};
use tonic::Status;

/// The status of the cluster, over all terms of this master.
#[derive(Debug)]
pub(crate) struct StatusMonitor {
    handle: Arc<Handle>,
    security: Arc<Security>,
    usages: Arc<Usages>,
    events: Arc<Events>,
    pub(crate) host_names: HostNames,
    has_zookeeper: bool,
    directory: PathBuf,
    /// Where the supervisor of this control machine tells about the others.
    health_socket: Option<PathBuf>,
    term: Mutex<Option<Term>>,
    shown: ArcSwapOption<v1::ClusterStatus>,
    addresses: watch::Sender<Arc<v1::ClusterAddresses>>,
    update_wanted: Notify,
    /// Held while changes of servers are stored, so that they keep their order.
    storing: tokio::sync::Mutex<()>,
    changes: watch::Sender<u64>,
}

impl StatusMonitor {
    /// Starts the task that keeps it up to date until `stop`.
    pub(crate) fn start(
        options: &Options,
        handle: &Arc<Handle>,
        security: &Arc<Security>,
        usages: &Arc<Usages>,
        events: &Arc<Events>,
        stop: &CancellationToken,
    ) -> Arc<Self> {
        let monitor = Arc::new(Self {
            handle: Arc::clone(handle),
            security: Arc::clone(security),
            usages: Arc::clone(usages),
            events: Arc::clone(events),
            host_names: HostNames::default(),
            has_zookeeper: options.zk.is_some(),
            directory: std::path::absolute(&options.dir).unwrap_or_else(|_| options.dir.clone()),
            health_socket: options.zk_file.as_ref().map(|file| file.with_file_name(HEALTH_SOCKET)),
            term: Mutex::default(),
            shown: ArcSwapOption::empty(),
            addresses: watch::Sender::default(),
            update_wanted: Notify::new(),
            storing: tokio::sync::Mutex::default(),
            changes: watch::Sender::default(),
        });
        tokio::spawn(stop.clone().run_until_cancelled_owned(Arc::clone(&monitor).observe()));
        monitor
    }

    /// Adds the metric `proffer_problems`.
    pub(crate) fn register(self: &Arc<Self>, registry: &mut Registry) {
        registry.register_collector(Box::new(metrics::Problems(Arc::clone(self))));
    }

    /// The latest status. It is only for callers with the permission `view`.
    pub(crate) fn status(&self) -> Result<Arc<v1::ClusterStatus>, Status> {
        let model = self.handle.model()?;
        let is_of_term = |status: &Arc<v1::ClusterStatus>| epoch_of(status) == Some(model.epoch);
        let first = || {
            let access = self.security.current_access()?;
            self.poll(&model, &access);
            self.update(&model, &access)
        };
        self.shown.load_full().filter(is_of_term).or_else(first).ok_or_else(|| self.handle.not_leader())
    }

    /// Changes with the problems, the servers and the term.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    pub(crate) fn receive_announcement(&self, caller: &Caller, announcement: v1::Announcement) -> Result<(), Status> {
        let checked = announcement::check(caller, announcement)?;
        let model = self.handle.model()?;
        // This master sent it while it stood by.
        if checked.key.role == announcement::MASTER && checked.key.address == model.leader {
            return Ok(());
        }
        let is_missing = self.lacks_instance(&checked.announcement);
        let received = self.with_term(&model, |term| term.receive_announcement(checked));
        let is_news = received.ok_or_else(|| self.handle.not_leader())??;
        if is_news {
            self.update_wanted.notify_one();
        }
        // A framework begins to serve when it has this answer, and commands must find it from then on.
        if let Some(access) = self.security.current_access().filter(|_| is_news && is_missing) {
            self.update(&model, &access);
        }
        Ok(())
    }

    /// Works on the term of this model. None: a later term has begun.
    fn with_term<T>(&self, model: &ReadModel, work: impl FnOnce(&mut Term) -> T) -> Option<T> {
        let mut term = self.term.lock().unwrap_or_else(PoisonError::into_inner);
        term.take_if(|term| term.epoch < model.epoch);
        let term = term.get_or_insert_with(|| Term::new(model));
        (term.epoch == model.epoch).then(|| work(term))
    }

    fn step_down(&self, epoch: Epoch) {
        self.term.lock().unwrap_or_else(PoisonError::into_inner).take_if(|term| term.epoch == epoch);
        self.changes.send_modify(|number| *number += 1);
    }

    fn update(&self, model: &ReadModel, access: &AccessStore) -> Option<Arc<v1::ClusterStatus>> {
        let used = self.usages.latest(None).and_then(|record| record.used).unwrap_or_default();
        let directory = access.directory();
        let authority = directory.settings.as_ref().and_then(|settings| settings.authorities.last());
        self.with_term(model, |term| {
            term.follow(model.snapshot());
            let status = Arc::new(v1::ClusterStatus {
                cluster: Some(lists::cluster(model, &Visibility::of(Caller::unchecked().identity()))),
                registry: self.registry(&term.observations),
                is_secured: access.is_secured(),
                authority: authority.map(|authority| authority.fingerprint.clone()).unwrap_or_default(),
                console_url: self.security.member.console_url().map_or_else(|| self.url(), str::to_owned),
                used_cpus_milli: used.cpus_milli,
                used_memory_bytes: used.memory_bytes,
                ..term.status()
            });
            self.publish_addresses(&status, &model.snapshot());
            if self.shown.swap(Some(Arc::clone(&status))).is_none_or(|previous| differ(&previous, &status)) {
                self.changes.send_modify(|number| *number += 1);
            }
            status
        })
    }

    fn registry(&self, observations: &Observations) -> String {
        let Some(address) = self.security.policy.zookeeper() else {
            return format!("embedded, in {}", self.directory.display());
        };
        // Only the supervisor of a control machine finds out whether a server that answers belongs to this cluster.
        let is_faulty = |server: &&ZooKeeperServer| {
            server.fault.is_some()
                || observations.control.as_ref().is_some_and(|health| health.has_fault_at(&server.address))
        };
        let faulty = observations.zookeeper.iter().filter(is_faulty).count();
        let servers = address.servers();
        let hosts = servers.join(",");
        let path = address.path();
        let all = servers.len();
        format!("ZooKeeper at {hosts}{path}, {} of {all} servers available", all.saturating_sub(faulty))
    }

    fn url(&self) -> String {
        format!("{}://{}/", self.security.member.scheme(), self.security.member.advertised())
    }
}

fn epoch_of(status: &v1::ClusterStatus) -> Option<Epoch> {
    status.cluster.as_ref().map(|cluster| Epoch(cluster.epoch))
}

/// Whether the term, the problems or the servers differ. The times of announcements don't count.
fn differ(old: &v1::ClusterStatus, new: &v1::ClusterStatus) -> bool {
    let without_clock =
        |server: &v1::ServerRecord| (server.announcement.clone().map(announcement::without_clock), server.down.clone());
    epoch_of(old) != epoch_of(new)
        || old.problems != new.problems
        || old.control_machines != new.control_machines
        || !old.servers.iter().map(without_clock).eq(new.servers.iter().map(without_clock))
}
