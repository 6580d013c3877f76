//! Stops the tasks that must not outlast their agent, before their framework starts other copies.
//!
//! The executor knows nothing of the masters, so their outage stops nothing.

use crate::{Executor, KILL_GRACE, task::KillReason};
use proto_types::{KillPolicy, TaskId, TaskInfo, TaskOptions, executor_messages::ToExecutor, time::Monotonic};
use std::time::Duration;

#[derive(Debug, Default)]
pub(crate) struct AgentWatch {
    /// The agent's last sign of life. None: it is connected, and has sent no heartbeat, as agents before 0.5 never do.
    last_heard: Option<Monotonic>,
    has_heartbeats: bool,
    /// No task has a shorter limit. None: no task has one.
    shortest_limit: Option<Duration>,
}

impl AgentWatch {
    pub(crate) fn on_message(&mut self, message: &ToExecutor, now: Monotonic) {
        match message {
            ToExecutor::Subscribed { .. } => self.has_heartbeats = false,
            ToExecutor::Acknowledged(numbers) => self.has_heartbeats |= numbers.is_empty(),
            ToExecutor::Launch { tasks, .. } => {
                self.shortest_limit = tasks.iter().filter_map(|one| limit(&one.task)).chain(self.shortest_limit).min();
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
            // A long grace period of the task's own would overlap with its next copy.
            self.kill_task(&id, KillReason::NoAgent, KillPolicy { grace: Some(KILL_GRACE), ..KillPolicy::UNDRAINED });
        }
    }
}
