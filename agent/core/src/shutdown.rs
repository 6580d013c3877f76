//! Shuts down one framework, or all frameworks on the agent.

use crate::{Agent, executors::Phase, frameworks::FrameworkState, journal::fact::Fact};
use proto_types::{ExecutorId, FrameworkId, KillPolicy, TaskKey, executor_messages::ToExecutor, status::Reason};
use std::time::Duration;

impl Agent {
    /// Stops a framework's tasks and executors.
    ///
    /// With the state `ShutDown`, the agent still sends the tasks' status updates to the master. The state `Abandoned`
    /// means that the agent was marked as GONE. The agent then sends no updates.
    pub(crate) fn on_shutdown_framework(&mut self, framework: &FrameworkId, framework_state: FrameworkState) {
        let Some(known) = self.frameworks.by_id.get_mut(framework) else { return };
        let was_shutting_down = known.state != FrameworkState::Active;
        known.state = known.state.max(framework_state);
        if framework_state == FrameworkState::Abandoned {
            self.forget_ended_tasks(framework);
        }
        if was_shutting_down {
            return;
        }
        self.append(Fact::FrameworkShutDown(framework.clone()));
        self.shut_down_framework(framework, Reason::FrameworkRemoved);
    }

    pub(crate) fn on_end_all(&mut self) {
        self.is_stopping = true;
        let frameworks: Vec<FrameworkId> = self.frameworks.by_id.keys().cloned().collect();
        for framework in frameworks {
            self.shut_down_framework(&framework, Reason::TaskKilledDuringLaunch);
        }
    }

    fn shut_down_framework(&mut self, framework: &FrameworkId, reason: Reason) {
        // The framework may be missing. An agent that was marked as GONE has just forgotten the framework's ended
        // tasks, and has removed the framework if nothing else was left.
        let Some(known) = self.frameworks.by_id.get(framework) else { return };
        let executors: Vec<ExecutorId> = known.executors.keys().cloned().collect();
        let tasks: Vec<TaskKey> = known
            .tasks
            .iter()
            .filter(|(_, task)| !task.is_over())
            .map(|(task, _)| TaskKey { framework: framework.clone(), task: task.clone() })
            .collect();
        for key in tasks {
            let built_in = self.frameworks.task(&key).is_some_and(|task| task.executor.is_built_in());
            // Skip the drain time, in which load balancers stop sending traffic to a task. Either the framework is
            // being removed, or the agent is stopping and does not wait for load balancers.
            let policy = KillPolicy::UNDRAINED;
            if built_in && let Some(connection) = self.kill(&key, policy, reason) {
                self.send_to_executor(None, connection, ToExecutor::Kill { tasks: vec![key.task], policy });
            }
        }
        for executor in executors {
            self.shut_down_executor(framework, &executor);
        }
    }

    /// Tells an executor to exit. The built-in executor only gets this request after all its tasks have ended, so that
    /// no task keeps running without an executor.
    pub(crate) fn shut_down_executor(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        let Some(executor) = self.frameworks.executor(framework, id) else { return };
        if executor.is_built_in() {
            if executor.tasks.is_empty() && !matches!(executor.phase, Phase::ShuttingDown(_) | Phase::Killing) {
                self.shut_down_idle(framework, id);
            }
            return;
        }
        match executor.phase {
            Phase::Connected(connection) => {
                let limit = self.config.shutdown_grace + self.longest_grace(framework, id);
                let known = self.frameworks.by_id.get(framework);
                let is_removed = known.is_some_and(|known| known.state == FrameworkState::ShutDown);
                let message =
                    if is_removed { ToExecutor::FrameworkRemoved } else { ToExecutor::Shutdown { grace: None } };
                self.send_to_executor(None, connection, message);
                self.set_phase(framework, id, Phase::ShuttingDown(Some(connection)), Some(limit));
            }
            Phase::Starting | Phase::Disconnected | Phase::RestartBackoff => self.kill_executor(framework, id, None),
            Phase::ShuttingDown(_) | Phase::Killing => {}
        }
    }

    fn shut_down_idle(&mut self, framework: &FrameworkId, id: &ExecutorId) {
        match self.frameworks.executor(framework, id).map(|executor| executor.phase) {
            Some(Phase::Connected(connection)) => {
                self.send_to_executor(None, connection, ToExecutor::Shutdown { grace: None });
                self.set_phase(framework, id, Phase::ShuttingDown(Some(connection)), Some(self.config.shutdown_grace));
            }
            Some(Phase::Starting | Phase::Disconnected) => self.kill_executor(framework, id, None),
            _ => {}
        }
    }

    fn longest_grace(&self, framework: &FrameworkId, id: &ExecutorId) -> Duration {
        let tasks = self.tasks_of(framework, id);
        let graces = tasks.iter().filter_map(|key| self.frameworks.task(key)?.info.as_ref()?.kill_policy.grace);
        graces.max().unwrap_or(self.config.kill_grace)
    }

    /// Forgets a framework's ended tasks after the agent was marked as GONE, because no master will acknowledge the
    /// status updates of these tasks.
    fn forget_ended_tasks(&mut self, framework: &FrameworkId) {
        let Some(known) = self.frameworks.by_id.get(framework) else {
            debug_assert!(false, "every caller has just found the framework");
            return;
        };
        let over: Vec<_> = known
            .tasks
            .iter()
            .filter(|(_, task)| task.is_over())
            .map(|(id, task)| (TaskKey { framework: framework.clone(), task: id.clone() }, task.sequence))
            .collect();
        self.on_acknowledge(over);
    }
}

impl Agent {
    /// Continues a framework's shutdown that a restart of the agent has interrupted.
    pub(crate) fn resume_shutdown(&mut self, framework: &FrameworkId) {
        let Some(known) = self.frameworks.by_id.get(framework) else {
            debug_assert!(false, "the shutdown of one framework removes no other framework");
            return;
        };
        let framework_state = known.state;
        if framework_state == FrameworkState::Abandoned {
            self.forget_ended_tasks(framework);
        }
        if framework_state != FrameworkState::Active {
            self.shut_down_framework(framework, Reason::FrameworkRemoved);
        }
        self.frameworks.remove_if_empty(framework);
    }
}
