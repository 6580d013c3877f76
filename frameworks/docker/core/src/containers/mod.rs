//! The table of containers. Every change goes through here, so that the indexes stay right.

mod name_conflicts;
mod reports;
mod review;
mod stops;

pub(crate) use reports::signed_labels;
pub(crate) use stops::StopNews;

use crate::{
    Container, ContainerState, Key, Pool, Refusal, RequestId,
    placement::{Neighbours, Order, Ports},
    store::Object,
};
use proto_types::{AgentId, TaskId, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

/// Status updates and the reports of engines take different ways. They are compared only after this time.
pub(crate) const SETTLE: Duration = Duration::from_secs(1);

/// How long an engine may take to create a container.
const CREATE_WITHIN: Duration = Duration::from_secs(120);

/// How long a build keeps its claim.
const BUILD_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// How long an engine may take to start a container.
pub(crate) const START_WITHIN: Duration = Duration::from_secs(120);

/// How long a container may be missing from its agent's reports, if its creation may still be under way.
const APPEAR_WITHIN: Duration = Duration::from_secs(5);

/// A new leader keeps claims for so long, because the old one may have allowed a start.
const RECOVERED_HOLD: Duration = Duration::from_secs(30);

/// For so long late reports do not bring a removed container back.
const REMOVED_FOR: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub(crate) struct Containers {
    pub(crate) progress: BTreeMap<Key, Progress>,
    pub(crate) to_review: BTreeSet<Key>,
    pub(crate) neighbours: Neighbours,
    pub(crate) ports: Ports,
    /// The containers without a claim whose room the master should keep.
    pub(crate) keeping_place: BTreeSet<Key>,
    timers: BTreeSet<(Monotonic, Key)>,
    by_agent: BTreeMap<AgentId, BTreeSet<Key>>,
    removed: BTreeSet<Key>,
    removed_order: VecDeque<(Monotonic, Key)>,
}

/// What is under way for a container. A new leader starts without it.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Whether its agent has reported it.
    pub(crate) is_reported: bool,
    /// See [`crate::ReportedContainer::is_interrupted`].
    is_interrupted: Option<bool>,
    /// It is forgotten at this time, unless it turns out to exist.
    pub(crate) missing_at: Option<Monotonic>,
    /// The requests that wait for its claim, with their deadlines.
    pub(crate) starts: Vec<(RequestId, Monotonic)>,
    /// Until then its ports stay in use although it does not run.
    pub(crate) starting_until: Monotonic,
    /// Until then it keeps its claim although it does not run.
    pub(crate) hold_until: Monotonic,
    /// A build is never reported as running, so its start does not shorten that time.
    is_build: bool,
    /// Its place in the queue, while it waits for room.
    pub(crate) queued: Option<Order>,
    /// Its last claim, and until when that room waits for a replacement.
    pub(crate) ended_claim: Option<(TaskId, Monotonic)>,
    /// The number of claims in a row that failed, and the last reason.
    pub(crate) failures: (u32, String),
    /// No claim is launched before this time.
    pub(crate) claim_from: Monotonic,
    /// When the kill of its claim is repeated.
    pub(crate) kill_at: Monotonic,
    unclaimed_since: Option<Monotonic>,
    /// Since when the engine has answered the core's own requests to start the container with errors.
    start_fails_since: Option<Monotonic>,
    /// When the core's last request to start, stop, rename or remove the container is repeated.
    start_at: Option<Monotonic>,
    stop_at: Option<Monotonic>,
    rename_at: Option<Monotonic>,
    remove_at: Option<Monotonic>,
    /// The same for a correction of `is_interrupted`.
    correct_at: Option<Monotonic>,
    timer: Option<Monotonic>,
}

impl Progress {
    pub(crate) fn placed(now: Monotonic, created_for: Duration) -> Self {
        Self { missing_at: Some(now + CREATE_WITHIN), hold_until: now + created_for, ..Self::default() }
    }

    pub(crate) fn of_build(now: Monotonic) -> Self {
        Self { hold_until: now + BUILD_WITHIN, is_build: true, ..Self::default() }
    }
}

impl Containers {
    /// Whether its agent has reported the container.
    pub(crate) fn is_reported(&self, key: &Key) -> bool {
        self.progress.get(key).is_some_and(|progress| progress.is_reported)
    }

    pub(crate) fn on_agent(&self, agent: &AgentId) -> Vec<Key> {
        self.by_agent.get(agent).into_iter().flatten().cloned().collect()
    }

    pub(crate) fn review_agent(&mut self, agent: &AgentId) {
        self.to_review.extend(self.on_agent(agent));
    }

    pub(crate) fn expire_removed(&mut self, now: Monotonic) {
        while let Some((_, key)) = self.removed_order.pop_front_if(|(until, _)| *until <= now) {
            self.removed.remove(&key);
        }
    }
}

impl Pool {
    pub(crate) fn insert(&mut self, mut container: Container, progress: Progress) -> Arc<Container> {
        // Records of earlier releases can have less.
        container.amounts = container.amounts.with_min_mem();
        let key = container.key.clone();
        let container = Arc::new(container);
        self.add_node(&container.agent).containers += 1;
        self.containers.by_agent.entry(container.agent.clone()).or_default().insert(key.clone());
        self.containers.progress.insert(key.clone(), progress);
        self.replace(&key, Some(Arc::clone(&container)));
        container
    }

    pub(crate) fn recover_container(&mut self, container: Container) {
        let now = self.now.monotonic;
        let age = Duration::from_millis(self.now.wall.0.saturating_sub(container.created_ms));
        let is_new = container.state == ContainerState::Created;
        let left = if is_new { self.config.created_for.saturating_sub(age) } else { Duration::ZERO };
        let progress = Progress {
            is_reported: !container.id.is_empty(),
            missing_at: container.id.is_empty().then(|| now + APPEAR_WITHIN),
            hold_until: now + left.max(RECOVERED_HOLD),
            ..Progress::default()
        };
        self.insert(container, progress);
    }

    /// Changes a container if it exists, and has it reviewed.
    pub(crate) fn change(&mut self, key: &Key, change: impl FnOnce(&mut Container)) {
        let Some(old) = self.view.containers.get(key) else { return };
        let mut container = Container::clone(old);
        change(&mut container);
        self.containers.to_review.insert(key.clone());
        if container != **old {
            self.replace(key, Some(Arc::new(container)));
        }
    }

    /// Forgets a container that does not exist. The node executor ends its claim, or else that is killed soon.
    pub(crate) fn forget(&mut self, key: &Key) {
        let Some(container) = self.view.containers.get(key).cloned() else { return };
        self.refuse_starts(key, &Refusal::NotFound(format!("No such container: {}", container.name)));
        if let Some(progress) = self.containers.progress.remove(key) {
            if let Some(at) = progress.timer {
                self.containers.timers.remove(&(at, key.clone()));
            }
            if let Some(order) = progress.queued {
                self.queue.remove(order);
            }
        }
        if let Some(claim) = &container.claim {
            self.claims.add_orphan(claim.task.clone(), container.agent.clone(), self.now.monotonic + SETTLE);
        }
        if let Some(keys) = self.containers.by_agent.get_mut(&container.agent) {
            keys.remove(key);
            if keys.is_empty() {
                self.containers.by_agent.remove(&container.agent);
            }
        }
        self.view.unclaimed.remove(key);
        self.containers.keeping_place.remove(key);
        self.replace(key, None);
        self.add_node(&container.agent).containers -= 1;
    }

    /// Forgets a container that the client believes gone. If its agent still reports it, it is removed there.
    pub(crate) fn forget_removed(&mut self, key: &Key) {
        self.forget(key);
        if self.containers.removed.insert(key.clone()) {
            self.containers.removed_order.push_back((self.now.monotonic + REMOVED_FOR, key.clone()));
        }
    }

    fn replace(&mut self, key: &Key, new: Option<Arc<Container>>) {
        let old = match &new {
            Some(new) => self.view.containers.insert(key.clone(), Arc::clone(new)),
            None => self.view.containers.remove(key),
        };
        let is_described_anew = (old.as_ref().zip(new.as_ref()))
            .is_none_or(|(old, new)| (&old.id, &old.name, &old.networks) != (&new.id, &new.name, &new.networks));
        for (container, is_added) in [(&old, false), (&new, true)] {
            let Some(container) = container else { continue };
            if is_described_anew {
                self.index_description(container, is_added);
            }
            self.containers.ports.index(container, self.config.publish, is_added);
            if container.claim.is_some() {
                let node = self.add_node(&container.agent);
                node.claims = if is_added { node.claims + 1 } else { node.claims - 1 };
            }
        }
        match new.filter(|new| new.is_active() && !new.ports.is_empty()) {
            Some(new) if !self.view.published.contains_key(key) => drop(self.view.published.insert(key.clone(), new)),
            None if self.view.published.contains_key(key) => drop(self.view.published.remove(key)),
            _ => {}
        }
        self.containers.to_review.insert(key.clone());
        self.unsaved.later(Object::Container(key.clone()));
    }

    fn index_description(&mut self, container: &Container, is_added: bool) {
        let view = &mut self.view;
        let key = &container.key;
        let update = |index: &mut imbl::OrdSet<(String, Key)>, name: &String| {
            let entry = (name.clone(), key.clone());
            drop(if is_added { index.insert(entry) } else { index.remove(&entry) });
        };
        update(&mut view.names, &container.name);
        container.networks.iter().for_each(|id| update(&mut view.network_users, id));
        container.volumes.iter().for_each(|name| update(&mut view.volume_users, name));
        if !is_added {
            view.keys_by_id.remove(&container.id);
        } else if !container.id.is_empty() {
            view.keys_by_id.insert(container.id.clone(), key.clone());
        }
        self.containers.neighbours.index(container, is_added);
    }
}
