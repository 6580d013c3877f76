//! What is shown of the state: records that are shared, never copied, in maps that can be kept as they were at any
//! version for the price of a pointer.

mod counts;
mod diff;
mod discoverable;
mod logging;
mod pages;
pub(crate) mod records;
mod transitions;

pub(crate) use counts::Counts;
pub(crate) use diff::difference;
pub(crate) use pages::{ListError, Page, PageRequest};
pub(crate) use transitions::{Transition, TransitionReceiver};

use discoverable::Discoverable;
use imbl::{OrdMap, OrdSet};
use master_core::{
    Change,
    effect::{AgentView, FrameworkView, RoleView, TaskView},
    problems::StoredServers,
};
use pages::Pins;
use proto_types::{AgentId, ClusterId, Epoch, FrameworkId, Offer, OfferId, Role, TaskKey};
use std::{
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::SystemTime,
};
use tokio::sync::{broadcast, watch};
use transitions::Transitions;

/// Batches of changes that a watcher may be behind. Further behind, it is cut off and has to begin anew.
const WATCH_BATCHES_MAX: usize = 1024;

/// The state at one version.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot {
    pub(crate) version: u64,
    pub(crate) agents: OrdMap<AgentId, Arc<AgentView>>,
    pub(crate) frameworks: OrdMap<FrameworkId, Arc<FrameworkView>>,
    pub(crate) tasks: OrdMap<TaskKey, Arc<TaskView>>,
    /// The tasks again, by where they are.
    pub(crate) by_agent: OrdSet<(AgentId, TaskKey)>,
    pub(crate) discoverable: Discoverable,
    pub(crate) offers: OrdMap<OfferId, Arc<Offer>>,
    pub(crate) roles: OrdMap<Role, Arc<RoleView>>,
    pub(crate) counts: Counts,
}

/// Changes that were published together, and the version after them.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) version: u64,
    pub(crate) changes: Vec<Change>,
}

/// The model: written by the driver, read by everybody.
#[derive(Debug)]
pub(crate) struct ReadModel {
    pub(crate) cluster: ClusterId,
    pub(crate) epoch: Epoch,
    pub(crate) leader: String,
    pub(crate) elected: SystemTime,
    /// The servers that the registry had when the term began.
    pub(crate) first_servers: OnceLock<StoredServers>,
    /// The driver changes it in place, and copies only the parts that a reader still holds.
    shown: Mutex<Arc<Snapshot>>,
    pins: Mutex<Pins>,
    watchers: broadcast::Sender<Arc<Batch>>,
    versions: watch::Sender<u64>,
    transitions: Transitions,
}

impl ReadModel {
    pub(crate) fn new(cluster: ClusterId, epoch: Epoch, leader: String) -> Arc<Self> {
        let (watchers, _) = broadcast::channel(WATCH_BATCHES_MAX);
        Arc::new(Self {
            cluster,
            epoch,
            leader,
            elected: SystemTime::now(),
            first_servers: OnceLock::new(),
            shown: Mutex::default(),
            pins: Mutex::default(),
            watchers,
            versions: watch::Sender::default(),
            transitions: Transitions::new(),
        })
    }

    pub(crate) fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.shown())
    }

    /// Changes with every new version. Unlike [`ReadModel::watch`], it costs the driver nothing.
    pub(crate) fn versions(&self) -> watch::Receiver<u64> {
        self.versions.subscribe()
    }

    /// The changes of this term that belong in the history, from its first on. Only the first call gets them.
    pub(crate) fn transitions(&self) -> Option<TransitionReceiver> {
        self.transitions.take()
    }

    /// The present state and every batch after it.
    pub(crate) fn watch(&self) -> (Arc<Snapshot>, broadcast::Receiver<Arc<Batch>>) {
        // Publishing takes the same lock, so no batch falls between the two.
        let shown = self.shown();
        (Arc::clone(&shown), self.watchers.subscribe())
    }

    /// Shows changes as one new version.
    pub(crate) fn publish<'a>(&self, changes: impl IntoIterator<Item = &'a Change>) {
        let mut changes = changes.into_iter().peekable();
        if changes.peek().is_none() {
            return;
        }
        let mut shown = self.shown();
        let snapshot = Arc::make_mut(&mut shown);
        let is_watched = self.watchers.receiver_count() > 0;
        let mut watched = Vec::new();
        for change in changes {
            if let Some(transition) = snapshot.apply(change) {
                self.transitions.push(transition);
            }
            if is_watched {
                watched.push(change.clone());
            }
        }
        snapshot.version += 1;
        let version = snapshot.version;
        if is_watched {
            let _ = self.watchers.send(Arc::new(Batch { version, changes: watched }));
        }
        drop(shown);
        self.versions.send_replace(version);
    }

    /// The state that a page is of: that of its token, or the present one.
    pub(crate) fn page(&self, request: &PageRequest) -> Result<Arc<Snapshot>, ListError> {
        match request.stamp {
            None => Ok(self.snapshot()),
            // Versions are counted anew in each term.
            Some((epoch, _)) if epoch != self.epoch => Err(ListError::Expired),
            Some((_, version)) => self.pins.lock().unwrap_or_else(PoisonError::into_inner).get(version),
        }
    }

    /// Keeps a state for the pages after this one.
    pub(crate) fn pin(&self, snapshot: &Arc<Snapshot>) {
        self.pins.lock().unwrap_or_else(PoisonError::into_inner).keep(Arc::clone(snapshot));
    }

    fn shown(&self) -> std::sync::MutexGuard<'_, Arc<Snapshot>> {
        self.shown.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Snapshot {
    fn apply(&mut self, change: &Change) -> Option<Transition> {
        let mut transition = None;
        match change {
            Change::Agent(id, view) => {
                let old = self.agents.insert(id.clone(), Arc::clone(view));
                logging::agent(id, old.as_deref(), view);
                self.counts.agent(old.as_deref(), Some(view));
                transition = Transition::of_agent(id, old, view);
            }
            Change::AgentRemoved(id) => {
                let old = self.agents.remove(id);
                self.counts.agent(old.as_deref(), None);
            }
            Change::Framework(id, view) => {
                let old = self.frameworks.insert(id.clone(), Arc::clone(view));
                logging::framework(id, old.as_deref(), view);
                self.counts.framework(old.as_deref(), Some(view));
                transition = Transition::of_framework(id, old, view);
            }
            Change::FrameworkForgotten(id) => {
                let old = self.frameworks.remove(id);
                self.counts.framework(old.as_deref(), None);
            }
            Change::Task(key, view) => {
                let old = self.tasks.insert(key.clone(), Arc::clone(view));
                self.place(key, old.as_deref(), Some(view));
                self.discoverable.note(key, view);
                self.counts.task(old.as_deref(), Some(view));
                transition = Transition::of_task(key, old, view);
            }
            Change::TaskForgotten(key) => {
                let old = self.tasks.remove(key);
                self.place(key, old.as_deref(), None);
                self.discoverable.forget(key);
                self.counts.task(old.as_deref(), None);
                let is_abandoned = old.is_some_and(|old| !old.latest.state.is_terminal());
                transition = is_abandoned.then(|| Transition::TaskAbandoned(key.clone()));
            }
            Change::Offer(id, offer) => drop(self.offers.insert(id.clone(), Arc::clone(offer))),
            Change::OfferRemoved(id) => drop(self.offers.remove(id)),
            Change::Role(role, view) => drop(self.roles.insert(role.clone(), Arc::clone(view))),
            Change::RoleRemoved(role) => drop(self.roles.remove(role)),
        }
        self.counts.offers = self.offers.len() as u64;
        transition
    }

    /// Keeps the tasks of agents. Tasks hardly ever change their agent, so this is mostly a comparison.
    fn place(&mut self, key: &TaskKey, old: Option<&TaskView>, new: Option<&TaskView>) {
        let old = old.map(|view| &view.agent);
        let new = new.map(|view| &view.agent);
        if old == new {
            return;
        }
        if let Some(agent) = old {
            self.by_agent.remove(&(agent.clone(), key.clone()));
        }
        if let Some(agent) = new {
            self.by_agent.insert((agent.clone(), key.clone()));
        }
    }
}
