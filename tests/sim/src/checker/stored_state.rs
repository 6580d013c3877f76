//! The stored state of named frameworks: no acknowledged write is lost, and the state knows every task that may run.

use super::{Checker, invariants::Invariant};
use crate::{
    kernel::{
        hosts::{FrameworkIndex, SchedulerIndex},
        network::NetId,
    },
    named::{
        Phase, WorkQueue,
        queue::{BATCH_KEY, WAITING_KEY, number, task_key, tasks},
    },
    world::World,
};
use master_core::{Body, ConnectionId, Effect};
use proto_types::{FrameworkId, TaskId, TaskKey, TaskStatus, link::ToAgent, scheduling::Event, stored_state::Entries};
use std::collections::BTreeMap;

/// The batches that schedulers have made. Those of fenced schedulers are branches that end.
#[derive(Debug)]
pub struct StateHistory {
    /// How many answers to writes have arrived.
    pub acknowledged_writes: u64,
    /// By their numbers. The first is the empty state.
    batches: Vec<Batch>,
    /// Each framework's newest batch that a scheduler knows to be stored.
    confirmed: BTreeMap<FrameworkId, u64>,
    /// The batch that was confirmed when a stream got the state.
    due: BTreeMap<ConnectionId, u64>,
    /// The number of the update that has told a task's end.
    ends: BTreeMap<TaskKey, u64>,
}

#[derive(Debug, Default)]
struct Batch {
    parent: u64,
    /// The whole state after it, as its scheduler saw it.
    state: Entries,
}

impl Default for StateHistory {
    fn default() -> Self {
        Self {
            acknowledged_writes: 0,
            batches: vec![Batch::default()],
            confirmed: BTreeMap::new(),
            due: BTreeMap::new(),
            ends: BTreeMap::new(),
        }
    }
}

impl StateHistory {
    pub(crate) fn next_batch(&self) -> u64 {
        self.batches.len() as u64
    }

    pub(crate) fn add_batch(&mut self, parent: u64, state: Entries) {
        self.batches.push(Batch { parent, state });
    }

    /// Whether the state after `batch` has the changes of `earlier`.
    fn includes(&self, mut batch: u64, earlier: u64) -> bool {
        while batch > earlier {
            batch = self.batches[batch as usize].parent;
        }
        batch == earlier
    }

    fn confirmed(&self, framework: &FrameworkId) -> u64 {
        self.confirmed.get(framework).copied().unwrap_or_default()
    }
}

impl Checker {
    /// A scheduler becomes the active one with this state, which has arrived on the stream `source`.
    pub(crate) fn state_read(
        &mut self,
        index: SchedulerIndex,
        id: &FrameworkId,
        source: Option<NetId>,
        read: &Entries,
    ) {
        let batch = number(read.values().get(BATCH_KEY));
        if self.states.batches.get(batch as usize).is_none_or(|written| written.state != *read) {
            let detail = format!("{index} reads {read:?}, which is not the state after batch {batch}");
            return self.violate(Invariant::NoAcknowledgedWriteIsLost, detail);
        }
        let due = source.and_then(|source| self.states.due.remove(&ConnectionId(source.0))).unwrap_or_default();
        if !self.states.includes(batch, due) {
            let detail = format!("{index} reads the state after batch {batch}, which lacks batch {due}");
            return self.violate(Invariant::NoAcknowledgedWriteIsLost, detail);
        }
        self.confirm(id, batch);
    }

    /// The batches since the backup are lost on purpose.
    pub(super) fn states_restored(&mut self) {
        self.states.confirmed.clear();
        self.states.due.clear();
    }

    /// The answer to a write has reached its scheduler.
    pub(crate) fn write_acknowledged(&mut self, id: &FrameworkId, batch: u64) {
        self.states.acknowledged_writes += 1;
        self.confirm(id, batch);
    }

    /// Answers arrive in any order, but all confirmed batches must form one line.
    fn confirm(&mut self, id: &FrameworkId, batch: u64) {
        let confirmed = self.states.confirmed(id);
        let older = batch.min(confirmed);
        let newer = batch.max(confirmed);
        if !self.states.includes(newer, older) {
            let detail = format!("{id}: batch {older} is stored, and batch {newer} is stored without it");
            self.violate(Invariant::NoAcknowledgedWriteIsLost, detail);
        }
        self.states.confirmed.insert(id.clone(), newer);
    }

    /// The elected master does something, though it may have to wait.
    pub(super) fn check_stored_state(&mut self, effect: &Effect) {
        match &effect.body {
            Body::ToAgent(_, ToAgent::Launch(order)) => {
                for task in &order.launch.tasks {
                    self.check_task_is_stored(&order.framework, &task.id, "is launched");
                }
            }
            Body::ToScheduler(connection, event) => {
                if let Event::Subscribed { framework, .. } = &event.event
                    && self.registry.stored_state(framework).is_some()
                {
                    self.states.due.insert(*connection, self.states.confirmed(framework));
                }
            }
            _ => {}
        }
    }

    pub(super) fn check_task_is_stored(&mut self, id: &FrameworkId, task: &TaskId, what: &str) {
        if self.is_task_stored(id, task) == Some(false) {
            self.violate(Invariant::NoTaskIsLaunchedThatTheStateLacks, format!("{id}/{task} {what}"));
        }
    }

    /// None: the framework has no lasting name.
    fn is_task_stored(&self, id: &FrameworkId, task: &TaskId) -> Option<bool> {
        Some(self.registry.stored_state(id)?.values().contains_key(&task_key(task)))
    }

    /// Updates reach the session of a named framework's active scheduler.
    pub(crate) fn note_ends(&mut self, id: &FrameworkId, updates: &[TaskStatus]) {
        for update in updates.iter().filter(|update| update.state.is_terminal()) {
            self.states.ends.insert(TaskKey { framework: id.clone(), task: update.task.clone() }, update.sequence);
        }
    }

    /// The cluster forgets a task whose end is acknowledged, so the next scheduler would repeat its work.
    pub(super) fn check_end_is_stored(&mut self, key: &TaskKey, sequence: u64) {
        let is_end = self.states.ends.get(key) == Some(&sequence);
        if is_end && self.is_task_stored(&key.framework, &key.task) == Some(true) {
            self.violate(Invariant::NoEndIsAcknowledgedThatTheStateLacks, format!("the end of {key} is acknowledged"));
        }
    }
}

/// Once healed, each named framework has one active scheduler, which is reconciled and has done all work, and a standby.
pub(super) fn every_named_framework_does_its_work(world: &World) -> Option<String> {
    let mut named = (0..).map(FrameworkIndex).zip(&world.frameworks).filter(|(_, one)| one.behaviour.is_named());
    named.find_map(|(index, framework)| Some(format!("{}: {}", framework.name, unsettled(world, index)?)))
}

fn unsettled(world: &World, framework: FrameworkIndex) -> Option<String> {
    if !world.is_deployed(framework) {
        return Some("its schedulers are being replaced".to_owned());
    }
    let mut active = Vec::new();
    for index in world.running_schedulers(framework) {
        let host = world.scheduler(index);
        match &host.named.as_ref()?.phase {
            Phase::Standby => {}
            Phase::Active(queue) if host.subscribed => active.push((index, queue)),
            Phase::Connecting | Phase::Active(_) => return Some(format!("{index} is not connected")),
        }
    }
    match active[..] {
        [(index, queue)] => unfinished(world, index, queue),
        _ => Some(format!("it has {} active schedulers", active.len())),
    }
}

fn unfinished(world: &World, index: SchedulerIndex, queue: &WorkQueue) -> Option<String> {
    if !queue.is_reconciled() {
        return Some(format!("{index} is not reconciled"));
    }
    let waiting = queue.number(WAITING_KEY);
    let tasks = tasks(queue.state());
    if waiting > 0 || !tasks.is_empty() {
        return Some(format!("{index} has {waiting} waiting items and the tasks {tasks:?}"));
    }
    let stored = world.framework_id_of(index).and_then(|id| world.checker.registry.stored_state(&id));
    (stored != Some(queue.state()))
        .then(|| format!("{index} has the state {:?}, and the log {stored:?}", queue.state()))
}
