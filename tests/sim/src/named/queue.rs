//! The scheduler of a named framework: a work queue that keeps everything in the master's stored state.
//!
//! The state has the number of waiting items, the number of the last task, and a key for each task that is not over.

use crate::{kernel::rng::SeededRng, schedulers::behaviour::task_info};
use framework_core::UserCall;
use proto_types::{
    AgentId, Filters, KillPolicy, Offer, Resource, ResourceName, Resources, Scalar, SchedulerEvent, TaskId, TaskState,
    TaskStatus,
    reconcile::Query,
    scheduling::Acceptance,
    stored_state::{Changes, Entries},
    task::Launch,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// Every batch writes its number here, so the checker knows which batch a state is from.
pub(crate) const BATCH_KEY: &str = "batch";
pub(crate) const WAITING_KEY: &str = "waiting";
const LAST_TASK_KEY: &str = "last-task";
const TASK_PREFIX: &str = "task/";

/// It sorts before the other keys, so a write with it has two parts, and so has the state.
const ATTACHMENT_KEY: &str = "attachment";
const ATTACHMENT_BYTES: usize = 128 << 10;

/// More items are refused, so that the queue is soon empty after the faults.
const WAITING_MAX: u64 = 10;

/// The memory of a scheduler that has become the active one.
#[derive(Debug)]
pub struct WorkQueue {
    /// The state with all changes so far, stored or not.
    state: Entries,
    changes: Changes,
    /// The tasks of earlier schedulers that this one has not asked about yet.
    inherited: Vec<Query>,
    /// Those of them of which it has heard nothing.
    unanswered: BTreeSet<TaskId>,
    is_reconciled: bool,
    /// How often the registry was restored. A real scheduler gives its task ids a random part instead.
    restores: u64,
}

/// The key that the state has while this task may run.
pub(crate) fn task_key(task: &TaskId) -> String {
    format!("{TASK_PREFIX}{task}")
}

/// Reads a value as a number. A missing one is 0.
pub(crate) fn number(value: Option<&Arc<[u8]>>) -> u64 {
    value.and_then(|value| str::from_utf8(value).ok()?.parse().ok()).unwrap_or_default()
}

/// The tasks that a state names, with their agents.
pub(crate) fn tasks(state: &Entries) -> BTreeMap<TaskId, Option<AgentId>> {
    let mut tasks = BTreeMap::new();
    for (key, value) in state.values() {
        if let Some(Ok(task)) = key.strip_prefix(TASK_PREFIX).map(TaskId::new) {
            tasks.insert(task, AgentId::new(String::from_utf8_lossy(value)).ok());
        }
    }
    tasks
}

impl WorkQueue {
    pub(super) fn new(state: Entries, restores: u64) -> Self {
        let tasks = tasks(&state);
        Self {
            state,
            changes: Changes::default(),
            unanswered: tasks.keys().cloned().collect(),
            inherited: tasks.into_iter().map(|(task, agent)| Query { task, agent }).collect(),
            is_reconciled: false,
            restores,
        }
    }

    pub(crate) const fn state(&self) -> &Entries {
        &self.state
    }

    pub(crate) const fn is_reconciled(&self) -> bool {
        self.is_reconciled
    }

    pub(super) fn first_unanswered(&self) -> Option<&TaskId> {
        self.unanswered.first()
    }

    pub(super) fn notify(&mut self, notice: &SchedulerEvent) {
        match notice {
            SchedulerEvent::Subscribed { resumed: false, .. } => self.is_reconciled = false,
            SchedulerEvent::Reconciled => self.is_reconciled = true,
            SchedulerEvent::Update(update) => self.on_update(update),
            SchedulerEvent::Rejected { task, .. } => self.retry(task),
            _ => {}
        }
    }

    fn on_update(&mut self, update: &TaskStatus) {
        self.unanswered.remove(&update.task);
        if update.state == TaskState::Finished {
            self.remove_task(&update.task);
        } else if update.state.is_terminal() || update.state == TaskState::Unknown {
            self.retry(&update.task);
        }
    }

    /// Returns whether the state had the task.
    fn remove_task(&mut self, task: &TaskId) -> bool {
        let key = task_key(task);
        let is_known = self.state.values().contains_key(&key);
        if is_known {
            self.set(&key, None);
        }
        is_known
    }

    fn retry(&mut self, task: &TaskId) {
        if self.remove_task(task) {
            self.set_number(WAITING_KEY, self.number(WAITING_KEY) + 1);
        }
    }

    pub(super) fn submit(&mut self) {
        let waiting = self.number(WAITING_KEY);
        if waiting < WAITING_MAX {
            self.set_number(WAITING_KEY, waiting + 1);
        }
    }

    /// Stores a large value, or removes it.
    pub(super) fn toggle_attachment(&mut self) {
        let is_there = self.state.values().contains_key(ATTACHMENT_KEY);
        self.set(ATTACHMENT_KEY, (!is_there).then(|| vec![0; ATTACHMENT_BYTES].into()));
    }

    /// The calls of one batch. They must follow its write.
    pub(super) fn decide(&mut self, offers: &[Offer], tasks_max: usize, rng: &mut SeededRng) -> Vec<UserCall> {
        let mut calls = Vec::new();
        if !self.inherited.is_empty() {
            calls.push(UserCall::Reconcile(std::mem::take(&mut self.inherited)));
        }
        for offer in offers {
            calls.push(self.answer(offer, tasks_max, rng));
        }
        if rng.once_in(30) {
            let all: Vec<TaskId> = tasks(&self.state).into_keys().collect();
            if let Some(task) = rng.pick(&all) {
                calls.push(UserCall::Kill { tasks: vec![task.clone()], policy: KillPolicy::default() });
            }
        }
        calls
    }

    fn answer(&mut self, offer: &Offer, tasks_max: usize, rng: &mut SeededRng) -> UserCall {
        let offers = vec![offer.id.clone()];
        let filters = Filters { refuse: rng.between(Duration::from_millis(500), Duration::from_secs(5)) };
        let resources = Resources::from_iter([
            Resource::scalar(ResourceName::Cpus, Scalar::from_milli(500)),
            Resource::scalar(ResourceName::Mem, Scalar::from_units(64)),
        ]);
        let is_wanted = self.number(WAITING_KEY) > 0 && tasks(&self.state).len() < tasks_max;
        if !is_wanted || !offer.resources.contains(&resources) {
            return UserCall::Decline { offers, filters };
        }
        let length = rng.between(Duration::from_millis(10), Duration::from_secs(10)).as_millis();
        let command = format!("run {length} {}", i32::from(rng.once_in(8)));
        let task = Arc::new(task_info(self.add_task(&offer.agent), resources, command));
        let launches = vec![Launch { executor: None, tasks: vec![task], group: false }];
        UserCall::Accept { acceptances: vec![Acceptance { offers, launches, filters }], all_or_nothing: false }
    }

    /// Task ids come from the state, so a lost write makes one repeat.
    fn add_task(&mut self, agent: &AgentId) -> TaskId {
        let last = self.number(LAST_TASK_KEY) + 1;
        let id = if self.restores == 0 { format!("item.{last}") } else { format!("item.{last}.{}", self.restores) };
        let task = TaskId::new(id).unwrap_or_else(|_| unreachable!("a word and a number are an id"));
        self.set_number(LAST_TASK_KEY, last);
        self.set_number(WAITING_KEY, self.number(WAITING_KEY) - 1);
        self.set(&task_key(&task), Some(agent.as_str().as_bytes().into()));
        task
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.changes.0.is_empty()
    }

    /// Ends the batch, and returns its write.
    pub(super) fn take_changes(&mut self, batch: u64) -> Changes {
        self.set_number(BATCH_KEY, batch);
        std::mem::take(&mut self.changes)
    }

    pub(crate) fn number(&self, key: &str) -> u64 {
        number(self.state.values().get(key))
    }

    fn set_number(&mut self, key: &str, number: u64) {
        self.set(key, Some(number.to_string().as_bytes().into()));
    }

    fn set(&mut self, key: &str, value: Option<Arc<[u8]>>) {
        self.state.set(key.to_owned(), value.clone());
        self.changes.0.insert(key.to_owned(), value);
    }
}
