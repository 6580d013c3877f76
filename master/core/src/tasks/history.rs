//! Keeps finished tasks, so that users can still see how they ended and read their logs.

use super::truncate;
use crate::{Body, Change, Master, effect::TaskView};
use proto_types::{
    AgentId, FrameworkId, KillPolicy, Principal, TaskId, TaskInfo, TaskKey, link::PastTask, task::Command,
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

#[derive(Debug, Default)]
pub(crate) struct History {
    /// The removed frameworks, the oldest first.
    order: VecDeque<FrameworkId>,
    /// The completed tasks of each removed framework.
    tasks: BTreeMap<FrameworkId, BTreeMap<TaskId, Arc<TaskView>>>,
    reported: Reported,
}

/// The tasks that ended before this term, as their agents report them. The master only shows these tasks, and must base
/// no decision on them, because another task with the same id may be running by now.
#[derive(Debug, Default)]
struct Reported {
    order: VecDeque<TaskKey>,
    tasks: BTreeMap<TaskId, BTreeMap<FrameworkId, Arc<TaskView>>>,
}

impl History {
    pub(crate) fn keep(&mut self, framework: FrameworkId, tasks: BTreeMap<TaskId, Arc<TaskView>>) {
        self.order.push_back(framework.clone());
        self.tasks.insert(framework, tasks);
    }

    /// Forgets the oldest removed framework if the history has more than `max` frameworks.
    pub(crate) fn trim(&mut self, max: usize) -> Option<(FrameworkId, BTreeMap<TaskId, Arc<TaskView>>)> {
        if self.order.len() <= max {
            return None;
        }
        let oldest = self.order.pop_front()?;
        let tasks = self.tasks.remove(&oldest).unwrap_or_default();
        Some((oldest, tasks))
    }

    pub(crate) fn owners(&self, task: &TaskId) -> impl Iterator<Item = &FrameworkId> {
        let removed = self.tasks.iter().filter(|(_, tasks)| tasks.contains_key(task)).map(|(framework, _)| framework);
        let reported = self.reported.tasks.get(task).into_iter().flat_map(BTreeMap::keys);
        removed.chain(
            reported.filter(|framework| !self.tasks.get(*framework).is_some_and(|tasks| tasks.contains_key(task))),
        )
    }

    fn task(&self, key: &TaskKey) -> Option<&Arc<TaskView>> {
        let removed = self.tasks.get(&key.framework).and_then(|tasks| tasks.get(&key.task));
        removed.or_else(|| self.reported.tasks.get(&key.task)?.get(&key.framework))
    }

    fn add_reported(&mut self, key: TaskKey, view: Arc<TaskView>) {
        self.reported.tasks.entry(key.task.clone()).or_default().insert(key.framework.clone(), view);
        self.reported.order.push_back(key);
    }

    /// Forgets the oldest reported task if the history has more than `max` reported tasks.
    fn trim_reported(&mut self, max: usize) -> Option<TaskKey> {
        if self.reported.order.len() <= max {
            return None;
        }
        let oldest = self.reported.order.pop_front()?;
        let owners = self.reported.tasks.get_mut(&oldest.task)?;
        owners.remove(&oldest.framework);
        if owners.is_empty() {
            self.reported.tasks.remove(&oldest.task);
        }
        Some(oldest)
    }
}

impl Master {
    /// Returns the last view of an ended task, if the master still remembers it.
    pub(crate) fn past_task(&self, key: &TaskKey) -> Option<&Arc<TaskView>> {
        let framework = self.frameworks.get(&key.framework);
        let completed = framework.and_then(|framework| framework.completed_views.get(&key.task));
        completed.or_else(|| self.history.task(key))
    }

    /// Computes how many ended tasks each agent should report, so that all agents together report about
    /// `reported_tasks_max` tasks.
    pub(crate) fn past_tasks_wanted(&self) -> u32 {
        let agents = self.agents.iter().len().max(1);
        u32::try_from(self.config.reported_tasks_max / agents).unwrap_or(u32::MAX).max(1)
    }

    /// Records the ended tasks whose sandboxes an agent still has.
    pub(crate) fn on_past_tasks(&mut self, agent: &AgentId, tasks: Vec<PastTask>) {
        let hostname = self.agents.get(agent).map_or_else(String::new, |agent| agent.info.hostname.clone());
        for past in tasks {
            let key = past.key.clone();
            let framework = self.frameworks.get(&key.framework);
            let principal = framework.map_or_else(Principal::anonymous, |framework| framework.principal.clone());
            if framework.is_some_and(|framework| framework.had_task(&key.task)) || self.history.task(&key).is_some() {
                continue;
            }
            let view = Arc::new(view(past, agent, &hostname, principal));
            self.out.push(None, Body::Changed(Change::Task(key.clone(), Arc::clone(&view))));
            self.history.add_reported(key, view);
            if let Some(oldest) = self.history.trim_reported(self.config.reported_tasks_max)
                && !self.frameworks.get(&oldest.framework).is_some_and(|framework| framework.had_task(&oldest.task))
            {
                self.out.push(None, Body::Changed(Change::TaskForgotten(oldest)));
            }
        }
    }
}

fn view(mut past: PastTask, agent: &AgentId, hostname: &str, principal: Principal) -> TaskView {
    truncate::status(&mut past.latest);
    let info = TaskInfo {
        id: past.key.task,
        name: past.name,
        resources: past.resources,
        command: Command::default(),
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: BTreeMap::new(),
        data: Vec::new(),
        discovery: None,
        options: past.options,
    };
    TaskView {
        info: Some(Arc::new(info)),
        agent: agent.clone(),
        hostname: hostname.to_owned(),
        executor: past.executor,
        latest: past.latest,
        unacknowledged: 0,
        is_waiting: false,
        kill: None,
        role: past.role,
        principal,
    }
}
