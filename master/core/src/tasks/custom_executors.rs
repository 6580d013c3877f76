//! Tracks the custom executors of frameworks, and decides whether a launch starts a new one.

use crate::{
    Master,
    offers::{accept::reject, plan::FieldPath},
};
use proto_types::{AgentId, ExecutorId, FrameworkId, Rejection, RejectionKind, TaskKey, task::ExecutorInfo};

impl Master {
    pub(crate) fn has_executor(&self, agent: &AgentId, framework: &FrameworkId, executor: &ExecutorId) -> bool {
        let key = (framework.clone(), executor.clone());
        self.agents.get(agent).is_some_and(|agent| agent.executors.contains_key(&key))
    }

    /// Whether the master sent a task for this executor on which the agent has not reported yet.
    pub(crate) fn has_launch_under_way(&self, agent: &AgentId, framework: &FrameworkId, executor: &ExecutorId) -> bool {
        self.agents.get(agent).is_some_and(|agent| agent.under_way.contains_key(&(framework.clone(), executor.clone())))
    }

    /// Updates the agent's launches under way after a task has changed. `leaves`: the task is about to be forgotten.
    pub(crate) fn track_launch(&mut self, key: &TaskKey, leaves: bool) {
        let Some(task) = self.frameworks.task(key).filter(|task| !task.executor.is_built_in()) else { return };
        let Some(agent) = self.agents.change_unseen(&task.agent) else { return };
        let executor = (key.framework.clone(), task.executor.clone());
        if !leaves && task.received == 0 && !task.state().is_terminal() {
            agent.under_way.entry(executor).or_default().insert(key.task.clone());
        } else if let Some(tasks) = agent.under_way.get_mut(&executor) {
            tasks.remove(&key.task);
            if tasks.is_empty() {
                agent.under_way.remove(&executor);
            }
        }
    }

    /// Gives an executor the resources with which it runs already. An offer does not say from which reservations they came.
    pub(crate) fn match_running_executor(&self, agent: &AgentId, id: &FrameworkId, executor: &mut ExecutorInfo) {
        let running = self.agents.get(agent).and_then(|agent| agent.executors.get(&(id.clone(), executor.id.clone())));
        let Some(held) = running.map(|running| &running.info.resources) else { return };
        if (held.quantities(), held.ports()) == (executor.resources.quantities(), executor.resources.ports()) {
            executor.resources = held.clone();
        }
    }

    /// Checks a framework's own executor. Says whether it has to be started on the agent, and so paid for. `planned` is the
    /// one of this id that the same call starts there.
    pub(crate) fn needs_executor(
        &self,
        agent: &AgentId,
        id: &FrameworkId,
        at: FieldPath<'_>,
        executor: Option<&ExecutorInfo>,
        planned: Option<&ExecutorInfo>,
    ) -> Result<bool, Rejection> {
        let Some(executor) = executor else { return Ok(false) };
        let field = format!("{at}.executor.id");
        if executor.id.is_built_in() {
            let message = "\"built-in\" is the name of Proffer's own executor; to use that one, leave the executor out"
                .to_owned();
            return Err(reject(RejectionKind::Invalid, field, message));
        }
        if let Some(mistake) = executor.resources.mistaken() {
            return Err(reject(RejectionKind::Invalid, format!("{at}.executor.resources"), mistake));
        }
        let key = (id.clone(), executor.id.clone());
        let running = self.agents.get(agent).and_then(|agent| agent.executors.get(&key));
        match running.map(|held| &held.info).or(planned) {
            None => Ok(true),
            Some(other) if other == executor => Ok(false),
            Some(_) => {
                let message = format!(
                    "an executor {} with a different definition runs on agent {agent}; use another id or the same \
                     definition",
                    executor.id
                );
                Err(reject(RejectionKind::Invalid, field, message))
            }
        }
    }
}
