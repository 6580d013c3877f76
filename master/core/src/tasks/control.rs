//! Forwards a scheduler's executor messages and `TaskControl` calls to agents. If a call changes a task's time limit,
//! the master records the new limit.

use crate::Master;
use proto_types::{
    AgentId, ExecutorId, FrameworkId, TaskKey,
    capabilities::Capability,
    control::TaskControl,
    link::{ExecutorMessage, ToAgent},
    old_forms,
    scheduling::Reply,
};
use std::{sync::Arc, time::Duration};

impl Master {
    pub(crate) fn on_send_message(
        &mut self,
        id: &FrameworkId,
        agent: &AgentId,
        executor: ExecutorId,
        data: Vec<u8>,
    ) -> Reply {
        let control = executor.is_built_in().then(|| old_forms::parse_control(&data)).flatten();
        let message = ToAgent::Message(ExecutorMessage { framework: id.clone(), executor, data });
        self.forward_message(id, agent, message, control)
    }

    pub(crate) fn on_control_task(&mut self, id: &FrameworkId, agent: &AgentId, control: TaskControl) -> Reply {
        if !self.agents.get(agent).is_some_and(|agent| agent.capabilities.contains(Capability::TaskControl)) {
            return self.on_send_message(
                id,
                agent,
                ExecutorId::built_in(),
                old_forms::control_text(&control).into_bytes(),
            );
        }
        self.forward_message(id, agent, ToAgent::ControlTask(id.clone(), control.clone()), Some(control))
    }

    pub(super) fn forward_message(
        &mut self,
        id: &FrameworkId,
        to: &AgentId,
        message: ToAgent,
        control: Option<TaskControl>,
    ) -> Reply {
        let Some(agent) = self.agents.get(to) else { return Reply::Sent(false) };
        let Some(link) = agent.link else { return Reply::Sent(false) };
        self.out.send_agent(agent.written, link, message);
        if let Some(control) = control {
            self.record_time_limit(id, to, control);
        }
        Reply::Sent(true)
    }

    /// Records the time limit in `control` as the task's new limit, unless the task's executor will ignore `control`.
    fn record_time_limit(&mut self, id: &FrameworkId, agent: &AgentId, control: TaskControl) {
        let key = TaskKey { framework: id.clone(), task: control.task };
        let Some(task) = self.frameworks.task(&key) else { return };
        let runs_there = task.agent == *agent && task.executor.is_built_in() && !task.state().is_terminal();
        if !runs_there || task.control_number >= Some(control.number) {
            return;
        }
        let Some(task) = self.frameworks.change_task(&key) else {
            debug_assert!(false, "the task was found above");
            return;
        };
        task.control_number = Some(control.number);
        let limit = control.time_limit_seconds.map(Duration::from_secs);
        if let Some(info) = task.info.as_mut().filter(|info| info.max_completion_time != limit) {
            let before = std::mem::replace(&mut Arc::make_mut(info).max_completion_time, limit);
            if limit.unwrap_or(Duration::MAX) > before.unwrap_or(Duration::MAX) {
                self.plan(|planner, cluster| planner.note_longer_time_limit(cluster, id, agent));
            }
        }
    }
}
