//! Stops the tasks that must not outlast their agent, before their framework starts other copies.
//!
//! This only watches the agent, so an outage of the masters stops no task.

use crate::{Executor, KILL_GRACE, task::KillReason};
use proto_types::{KillPolicy, TaskId, TaskInfo, TaskOptions, executor_messages::ToExecutor, time::Monotonic};
use std::time::Duration;

#[derive(Debug, Default)]
pub(crate) struct AgentWatch {
    /// When the agent last showed that it is alive. It is `None` while the agent is connected but has sent no
    /// heartbeat. Agents before 0.5 send none.
    last_heard: Option<Monotonic>,
    has_heartbeats: bool,
    /// A lower bound on `stop_without_agent` over all tasks, or `None` if no task has that option.
    shortest_limit: Option<Duration>,
}

impl AgentWatch {
    pub(crate) fn on_message(&mut self, message: &ToExecutor, now: Monotonic) {
        match message {
            ToExecutor::Subscribed { .. } => self.has_heartbeats = false,
            ToExecutor::Acknowledged(numbers) => self.has_heartbeats |= numbers.is_empty(),
            ToExecutor::Launch { tasks, .. } => {
                self.shortest_limit =
                    tasks.iter().filter_map(|launch| limit(&launch.task)).chain(self.shortest_limit).min();
            }
            _ => {}
        }
        self.last_heard = self.has_heartbeats.then_some(now);
    }

    pub(crate) fn on_disconnected(&mut self, now: Monotonic) {
        self.last_heard.get_or_insert(now);
    }

    pub(crate) fn next_deadline(&self) -> Option<Monotonic> {
        Some(self.last_heard? + self.shortest_limit?)
    }
}

fn limit(task: &TaskInfo) -> Option<Duration> {
    const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);
    Some(task.options.stop_without_agent?.clamp(TaskOptions::STOP_WITHOUT_AGENT_MIN, YEAR))
}

impl Executor {
    pub(crate) fn stop_tasks_without_agent(&mut self) {
        let now = self.now.monotonic;
        let is_due = self.agent_watch.next_deadline().is_some_and(|due| due <= now);
        let Some(silence) = self.agent_watch.last_heard.filter(|_| is_due).map(|heard| now.since(heard)) else {
            return;
        };
        let limits = self.tasks.iter().filter_map(|(id, task)| Some((id.clone(), limit(&task.launch.task)?)));
        let (due, later): (Vec<(TaskId, Duration)>, Vec<_>) = limits.partition(|(_, limit)| *limit <= silence);
        self.agent_watch.shortest_limit = later.into_iter().map(|(_, limit)| limit).min();
        for (id, _) in due {
            // Ignore the task's own grace period. With a long one, the task would still run when its next copy starts.
            self.kill_task(&id, KillReason::NoAgent, KillPolicy { grace: Some(KILL_GRACE), ..KillPolicy::UNDRAINED });
        }
    }
}
