//! Tracks the custom executors of frameworks, and decides whether a launch starts a new one.

use crate::{
    Master,
    offers::{accept::reject, plan::FieldPath},
    state::cluster::Cluster,
};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, Rejection, RejectionKind, Resources, Role, TaskKey,
    capabilities::Capability,
    link::{AgentExecutor, ToAgent},
    scheduling::{Refusal, Reply},
    task::ExecutorInfo,
};

impl Cluster<'_> {
    pub(crate) fn cannot_shut_down_executors(self, agent: &AgentId) -> bool {
        let connected = self.agents.get(agent).filter(|agent| agent.link.is_some());
        connected.is_some_and(|agent| !agent.capabilities.contains(Capability::ExecutorShutdown))
    }

    pub(crate) fn has_active_tasks(self, agent: &AgentId, id: &FrameworkId, executor: &ExecutorId) -> bool {
        let keys = self.agents.get(agent).into_iter().flat_map(|agent| &agent.tasks);
        let mut tasks = keys.filter(|key| key.framework == *id).filter_map(|key| self.frameworks.task(key));
        tasks.any(|task| task.executor == *executor && !task.state().is_terminal())
    }
}

impl Master {
    pub(crate) fn running_executor(
        &self,
        agent: &AgentId,
        id: &FrameworkId,
        executor: &ExecutorId,
    ) -> Option<&ExecutorInfo> {
        Some(&self.agents.get(agent)?.executors.get(&(id.clone(), executor.clone()))?.info)
    }

    /// Charges the resources of the executor that a launch starts. If the new executor replaces an idle executor with
    /// the same id, this releases the idle executor's resources.
    pub(crate) fn add_executor(&mut self, agent: &AgentId, id: &FrameworkId, role: &Role, info: ExecutorInfo) {
        let key = (id.clone(), info.id.clone());
        let resources = info.resources.clone();
        let held = AgentExecutor { framework: id.clone(), info, role: role.clone() };
        if let Some(old) = self.agents.change(agent).and_then(|agent| agent.executors.insert(key, held)) {
            self.discharge(agent, id, &old.role, &old.info.resources);
        }
        self.charge(agent, id, role, &resources);
    }

    pub(crate) fn on_shutdown_executor(
        &mut self,
        id: &FrameworkId,
        agent: &AgentId,
        executor: ExecutorId,
    ) -> Result<Reply, Refusal> {
        let invalid = |field: &str, message: String| Err(Refusal::Invalid { field: field.to_owned(), message });
        if executor.is_built_in() {
            return invalid("executor_id", "the built-in executor ends by itself; kill its tasks instead".to_owned());
        }
        if self.as_cluster().cannot_shut_down_executors(agent) {
            return invalid(
                "agent_id",
                format!("agent {agent} is too old to shut an executor down; upgrade the agent"),
            );
        }
        Ok(self.forward_message(id, agent, ToAgent::ShutdownExecutor(id.clone(), executor), None))
    }

    /// Whether the master has sent the agent a task for this executor, and has not yet received an update
    /// for that task.
    pub(crate) fn has_unreported_launch(
        &self,
        agent: &AgentId,
        framework: &FrameworkId,
        executor: &ExecutorId,
    ) -> bool {
        self.agents
            .get(agent)
            .is_some_and(|agent| agent.unreported_launches.contains_key(&(framework.clone(), executor.clone())))
    }

    /// Updates `Agent::unreported_launches` after a task has changed. `leaves` is true if the master is
    /// about to remove the task.
    pub(crate) fn track_launch(&mut self, key: &TaskKey, leaves: bool) {
        let Some(task) = self.frameworks.task(key).filter(|task| !task.executor.is_built_in()) else { return };
        let Some(agent) = self.agents.change_unseen(&task.agent) else { return };
        let executor = (key.framework.clone(), task.executor.clone());
        if !leaves && task.received == 0 && !task.state().is_terminal() {
            agent.unreported_launches.entry(executor).or_default().insert(key.task.clone());
        } else if let Some(tasks) = agent.unreported_launches.get_mut(&executor) {
            tasks.remove(&key.task);
            if tasks.is_empty() {
                agent.unreported_launches.remove(&executor);
            }
        }
    }

    /// Makes the resources of `executor` identical to those of the running executor with the same id, if both have the
    /// same amounts and ports.
    ///
    /// The running executor may use reserved resources, and offers do not say which. So the scheduler cannot repeat the
    /// resources exactly. Without this function, the master would take `executor` for a different executor.
    pub(crate) fn match_running_executor(&self, agent: &AgentId, id: &FrameworkId, executor: &mut ExecutorInfo) {
        let Some(held) = self.running_executor(agent, id, &executor.id).map(|info| &info.resources) else { return };
        if (held.quantities(), held.ports()) == (executor.resources.quantities(), executor.resources.ports()) {
            executor.resources = held.clone();
        }
    }

    /// Checks a launch's custom executor. Returns the resources that the executor needs, or `None` if the agent need
    /// not start an executor.
    ///
    /// The new executor may replace an idle executor with the same id. The result is then only what the new executor
    /// needs in addition to the resources of the old one.
    ///
    /// `planned` is set if an earlier launch in the same Accept call starts an executor with this id on this agent.
    pub(crate) fn needs_executor(
        &self,
        agent: &AgentId,
        id: &FrameworkId,
        at: FieldPath<'_>,
        executor: Option<&ExecutorInfo>,
        planned: Option<&ExecutorInfo>,
    ) -> Result<Option<Resources>, Rejection> {
        let Some(executor) = executor else { return Ok(None) };
        let field = format!("{at}.executor.id");
        if executor.id.is_built_in() {
            let message = "\"built-in\" is the name of Proffer's own executor; to use that one, leave the executor out"
                .to_owned();
            return Err(reject(RejectionKind::Invalid, field, message));
        }
        if let Some(mistake) = executor.resources.mistaken() {
            return Err(reject(RejectionKind::Invalid, format!("{at}.executor.resources"), mistake));
        }
        let Some(other) = planned.or_else(|| self.running_executor(agent, id, &executor.id)) else {
            return Ok(Some(executor.resources.clone()));
        };
        let (kind, remedy) = if other == executor {
            return Ok(None);
        } else if planned.is_some() || self.as_cluster().cannot_shut_down_executors(agent) {
            (RejectionKind::Invalid, "use another id or the same definition")
        } else if self.as_cluster().has_active_tasks(agent, id, &executor.id) {
            (RejectionKind::Conflict, "launch again when its tasks have ended, or use another id")
        } else {
            return Ok(Some(executor.resources.minus(&other.resources)));
        };
        let message =
            format!("an executor {} with a different definition runs on agent {agent}; {remedy}", executor.id);
        Err(reject(kind, field, message))
    }
}
