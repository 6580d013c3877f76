//! Explains a task's state.

use super::{explanation, line};
use crate::{
    Master,
    effect::{AgentState, TaskView},
};
use proto_types::{
    TaskKey, TaskState,
    agent::AdminState,
    scheduling::{Explanation, Refusal},
    wording::{count, span},
};
use std::time::Duration;

impl Master {
    pub(crate) fn explain_task(&self, key: &TaskKey) -> Result<Explanation, Refusal> {
        let Some(task) = self.frameworks.task(key) else {
            let past = self.past_task(key).ok_or_else(|| Refusal::NotFound(format!("there is no task {key}")))?;
            return Ok(explanation(vec![line("over", self.end_of(past), 0)]));
        };
        let state = task.state();
        let since = self.now.wall.0.saturating_sub(task.latest.timestamp.0);
        let agent = self.agents.get(&task.agent);
        let place =
            agent.map_or_else(|| task.agent.to_string(), |agent| format!("{} ({})", task.agent, agent.info.hostname));
        let mut message = format!("{state} for {} on agent {place}", span(Duration::from_millis(since)));
        if !task.latest.message.is_empty() {
            message.push_str(": ");
            message.push_str(&task.latest.message);
        }
        let mut reasons = vec![line("state", message, 0)];
        if let Some(agent) = agent.filter(|agent| agent.state != AgentState::Connected) {
            reasons.push(line(
                "agent",
                format!("agent {} is {}, so this state may be out of date", task.agent, agent.state.name()),
                1,
            ));
        }
        if let Some(agent) = agent.filter(|agent| agent.duty != AdminState::Active) {
            let message = match agent.duty {
                AdminState::Draining(_) if self.is_spared_by_drain(agent, key) => {
                    format!("agent {} is draining, and waits for the task to move or finish", task.agent)
                }
                AdminState::Draining(_) => format!("agent {} is draining, so the task was asked to stop", task.agent),
                duty => format!("agent {} is {}", task.agent, duty.name()),
            };
            reasons.push(line("duty", message, 1));
        }
        if state == TaskState::Staging && task.received == 0 {
            let message = "the agent has not reported on the task yet".to_owned();
            reasons.push(line("staging", message, 1));
        }
        if agent.is_some_and(|agent| agent.kills.contains_key(key)) {
            reasons.push(line("killing", "it was asked to stop".to_owned(), 0));
        }
        if !task.tail.is_empty() {
            let message = format!("its scheduler has not yet acknowledged {}", count(task.tail.len() as u64, "update"));
            reasons.push(line("unacknowledged", message, 0));
        }
        Ok(explanation(reasons))
    }

    fn end_of(&self, past: &TaskView) -> String {
        let TaskView { latest, agent, hostname, .. } = past;
        let ago = Duration::from_millis(self.now.wall.0.saturating_sub(latest.timestamp.0));
        let place = if hostname.is_empty() { agent.to_string() } else { format!("{agent} ({hostname})") };
        let how = if latest.message.is_empty() { String::new() } else { format!(": {}", latest.message) };
        format!("{} {} ago on agent {place}{how}", latest.state, span(ago))
    }
}
