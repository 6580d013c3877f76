//! The table of frameworks, with their tasks and executors.

use crate::{
    executors::Executor,
    resources::cores::CoreLoad,
    tasks::{GroupId, Task},
};
use proto_types::{ExecutorId, FrameworkId, Resources, TaskId, TaskKey};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FrameworkState {
    #[default]
    Active,
    /// The master has shut the framework down, so the agent stops its tasks and executors.
    ShutDown,
    /// The agent was marked as GONE, so it stops the framework's tasks and executors. No master will acknowledge the
    /// status updates of these tasks.
    Abandoned,
}

/// A framework that has tasks or executors on this agent.
#[derive(Debug, Default)]
pub(crate) struct Framework {
    pub(crate) state: FrameworkState,
    pub(crate) tasks: BTreeMap<TaskId, Task>,
    pub(crate) executors: BTreeMap<ExecutorId, Executor>,
}

/// All frameworks on this agent, and the resources that they use. The table also tracks which tasks and executors have
/// changed since the agent last published its state.
#[derive(Debug, Default)]
pub(crate) struct Frameworks {
    pub(crate) by_id: BTreeMap<FrameworkId, Framework>,
    /// The resources that live tasks and custom executors use. Dynamically reserved resources count as unreserved here,
    /// because only the master tracks dynamic reservations.
    pub(crate) used: Resources,
    pub(crate) changed_tasks: BTreeSet<TaskKey>,
    pub(crate) changed_executors: BTreeSet<(FrameworkId, ExecutorId)>,
    /// The live tasks that have GPUs.
    pub(crate) with_gpus: BTreeSet<TaskKey>,
    pub(crate) cores: CoreLoad,
    /// The live tasks of each task group.
    pub(crate) members: BTreeMap<GroupId, BTreeSet<TaskKey>>,
    groups: u64,
}

impl Frameworks {
    pub(crate) fn task(&self, key: &TaskKey) -> Option<&Task> {
        self.by_id.get(&key.framework)?.tasks.get(&key.task)
    }

    /// Returns the task for modification, and marks it as changed, so that the agent publishes the task's new state.
    pub(crate) fn change_task(&mut self, key: &TaskKey) -> Option<&mut Task> {
        let task = self.by_id.get_mut(&key.framework)?.tasks.get_mut(&key.task)?;
        if !self.changed_tasks.contains(key) {
            self.changed_tasks.insert(key.clone());
        }
        Some(task)
    }

    pub(crate) fn executor(&self, framework: &FrameworkId, executor: &ExecutorId) -> Option<&Executor> {
        self.by_id.get(framework)?.executors.get(executor)
    }

    /// Returns the executor for modification, and marks it as changed, so that the agent publishes the executor's new
    /// state.
    pub(crate) fn change_executor(&mut self, framework: &FrameworkId, executor: &ExecutorId) -> Option<&mut Executor> {
        let found = self.by_id.get_mut(framework)?.executors.get_mut(executor)?;
        self.changed_executors.insert((framework.clone(), executor.clone()));
        Some(found)
    }

    /// Adds a task. If the task has not ended, this also counts the task's resources as used, and adds the task to its
    /// executor's list.
    pub(crate) fn insert_task(&mut self, key: &TaskKey, task: Task) {
        let framework = self.by_id.entry(key.framework.clone()).or_default();
        if !task.is_over() {
            if let Some(group) = task.group {
                self.members.entry(group).or_default().insert(key.clone());
            }
            if !task.gpus.is_empty() {
                self.with_gpus.insert(key.clone());
            }
            if let Some(info) = &task.info {
                self.used.add(&info.resources.as_registered());
                self.cores.add(info);
            }
            if let Some(executor) = framework.executors.get_mut(&task.executor) {
                executor.tasks.insert(key.task.clone());
            }
        }
        framework.tasks.insert(key.task.clone(), task);
        self.changed_tasks.insert(key.clone());
    }

    pub(crate) fn unindex(&mut self, key: &TaskKey) {
        self.with_gpus.remove(key);
        let Some(group) = self.task(key).and_then(|task| task.group) else { return };
        let Some(members) = self.members.get_mut(&group) else { return };
        members.remove(key);
        if members.is_empty() {
            self.members.remove(&group);
        }
    }

    pub(crate) fn insert_executor(&mut self, framework: &FrameworkId, executor: Executor) {
        let id = executor.info.id.clone();
        let known = self.by_id.entry(framework.clone()).or_default();
        self.used.add(&executor.info.resources.as_registered());
        if let Some(old) = known.executors.insert(id.clone(), executor) {
            self.used = self.used.minus(&old.info.resources.as_registered());
        }
        self.changed_executors.insert((framework.clone(), id));
    }

    pub(crate) fn remove_executor(&mut self, framework: &FrameworkId, executor: &ExecutorId) -> Option<Executor> {
        let known = self.by_id.get_mut(framework)?;
        let removed = known.executors.remove(executor)?;
        self.used = self.used.minus(&removed.info.resources.as_registered());
        self.changed_executors.insert((framework.clone(), executor.clone()));
        Some(removed)
    }

    pub(crate) fn all_executors(&self) -> Vec<(FrameworkId, ExecutorId)> {
        let executors_of = |(framework, known): (&FrameworkId, &Framework)| {
            known.executors.keys().map(|id| (framework.clone(), id.clone())).collect::<Vec<_>>()
        };
        self.by_id.iter().flat_map(executors_of).collect()
    }

    /// Removes the tasks and executors that no longer exist from the sets of unpublished changes. The agent calls this
    /// after replaying the journal. Nothing has been published at that point, so no removal needs to be announced.
    pub(crate) fn unmark_removed(&mut self) {
        let frameworks = &self.by_id;
        self.changed_tasks
            .retain(|key| frameworks.get(&key.framework).is_some_and(|known| known.tasks.contains_key(&key.task)));
        self.changed_executors
            .retain(|(framework, id)| frameworks.get(framework).is_some_and(|known| known.executors.contains_key(id)));
    }

    pub(crate) fn new_group(&mut self) -> GroupId {
        self.groups += 1;
        GroupId(self.groups)
    }

    /// Removes a framework that has no tasks and no executors left.
    pub(crate) fn remove_if_empty(&mut self, id: &FrameworkId) {
        if self.by_id.get(id).is_some_and(|framework| framework.executors.is_empty() && framework.tasks.is_empty()) {
            self.by_id.remove(id);
        }
    }

    pub(crate) fn select(&self, wanted: impl Fn(&Task) -> bool) -> Vec<TaskKey> {
        let mut keys = Vec::new();
        for (id, framework) in &self.by_id {
            for (task_id, task) in &framework.tasks {
                if wanted(task) {
                    keys.push(TaskKey { framework: id.clone(), task: task_id.clone() });
                }
            }
        }
        keys
    }
}
