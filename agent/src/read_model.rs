//! The read model: what everything outside the driver sees of the agent.

use agent_core::{AgentView, Change, ExecutorView, TaskView};
use proto_types::{ConditionKind, ExecutorId, FrameworkId, TaskKey, TaskState, time::Wall};
use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard},
};
use tokio::sync::watch;

/// The agent's state as the core last published it.
#[derive(Debug, Default)]
pub struct ModelData {
    pub agent: Option<AgentView>,
    /// The address of the master that admitted it last. Empty: none has yet.
    pub master: String,
    /// When each kind of the agent's conditions began.
    pub conditions_since: BTreeMap<ConditionKind, Wall>,
    pub tasks: BTreeMap<TaskKey, Box<TaskView>>,
    pub executors: BTreeMap<(FrameworkId, ExecutorId), ExecutorView>,
    /// Tasks launched since the start of this process.
    pub launched: u64,
    /// Tasks that ended since the start of this process, by state.
    pub ended: BTreeMap<&'static str, u64>,
}

/// The shared read model. The driver writes all of it but the master's address.
#[derive(Debug, Clone, Default)]
pub struct Model {
    data: Arc<RwLock<ModelData>>,
    changes: watch::Sender<u64>,
    starts: watch::Sender<()>,
}

impl Model {
    pub(crate) fn apply(&self, changes: Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        let mut data = self.data.write().unwrap_or_else(PoisonError::into_inner);
        let is_running = |task: &TaskView| task.latest.state == TaskState::Running;
        let mut has_started = false;
        for change in changes {
            if let Change::Task(key, task) = &change {
                has_started |= is_running(task) && !data.tasks.get(key).is_some_and(|old| is_running(old));
            }
            data.apply(change);
        }
        drop(data);
        self.changes.send_modify(|version| *version += 1);
        self.starts.send_if_modified(|()| has_started);
    }

    pub(crate) fn admitted_by(&self, address: &str) {
        address.clone_into(&mut self.data.write().unwrap_or_else(PoisonError::into_inner).master);
    }

    /// Changes whenever the state does.
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Changes whenever a task begins to run.
    pub(crate) fn starts(&self) -> watch::Receiver<()> {
        self.starts.subscribe()
    }

    /// Forgets what is shown: a core that begins anew shows all that it knows.
    pub(crate) fn clear(&self) {
        let mut data = self.data.write().unwrap_or_else(PoisonError::into_inner);
        (data.agent, data.tasks, data.executors) = Default::default();
    }

    /// Looks at the state. Hold it briefly: the driver waits.
    pub fn read(&self) -> RwLockReadGuard<'_, ModelData> {
        self.data.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the agent has shown its tasks and executors since its start.
    pub(crate) fn is_recovered(&self) -> bool {
        self.read().agent.is_some()
    }

    /// Whether the task is here and not over. As long as nothing is shown yet, it may be.
    #[must_use]
    pub fn may_be_active(&self, key: &TaskKey) -> bool {
        let data = self.read();
        data.agent.is_none() || data.tasks.get(key).is_some_and(|task| !task.latest.state.is_terminal())
    }

    /// Whether the task is here, and its program has not run yet.
    pub(crate) fn is_starting(&self, key: &TaskKey) -> bool {
        self.read()
            .tasks
            .get(key)
            .is_some_and(|task| matches!(task.latest.state, TaskState::Staging | TaskState::Starting))
    }

    /// Whether the executor is here. As long as nothing is shown yet, it may be.
    #[must_use]
    pub fn may_live(&self, framework: &FrameworkId, executor: &ExecutorId) -> bool {
        let data = self.read();
        data.agent.is_none() || data.executors.contains_key(&(framework.clone(), executor.clone()))
    }
}

impl ModelData {
    fn apply(&mut self, change: Change) {
        match change {
            Change::Agent(agent) => {
                crate::conditions::log_changes(
                    self.agent.as_ref().map_or(&[], |old| &old.conditions),
                    &agent.conditions,
                );
                let since = |kind| {
                    self.conditions_since.get(&kind).copied().unwrap_or_else(|| Wall(proffer_client::datetime::now()))
                };
                self.conditions_since = agent.conditions.iter().map(|one| (one.kind, since(one.kind))).collect();
                self.agent = Some(*agent);
            }
            Change::Task(key, task) => {
                let over = task.latest.state.is_terminal();
                let state = task.latest.state.name();
                let old = self.tasks.insert(key, task);
                if old.is_none() {
                    self.launched += 1;
                }
                if over && old.is_none_or(|old| !old.latest.state.is_terminal()) {
                    *self.ended.entry(state).or_default() += 1;
                }
            }
            Change::TaskForgotten(key) => drop(self.tasks.remove(&key)),
            Change::Executor(framework, executor, view) => drop(self.executors.insert((framework, executor), view)),
            Change::ExecutorEnded(framework, executor) => drop(self.executors.remove(&(framework, executor))),
        }
    }
}

#[cfg(test)]
impl Model {
    pub(crate) fn empty() -> Self {
        let model = Self::default();
        let view = AgentView {
            id: None,
            cluster: None,
            epoch: proto_types::Epoch(0),
            info: Arc::default(),
            used: proto_types::Resources::default(),
            registered: false,
            conditions: Vec::new(),
        };
        model.apply(vec![Change::Agent(Box::new(view))]);
        model
    }

    pub(crate) fn with_task(key: TaskKey, state: TaskState) -> Self {
        let latest =
            proto_types::TaskStatus::new(key.task.clone(), state, proto_types::status::Source::Executor, Wall(1));
        let role = proto_types::Role::any();
        let view = TaskView { info: None, executor: ExecutorId::built_in(), role, latest, unacknowledged: 0 };
        let model = Self::empty();
        model.apply(vec![Change::Task(key, Box::new(view))]);
        model
    }
}
