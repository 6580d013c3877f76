//! Counts the restarts of instances that ended unexpectedly.

use crate::{
    app::Timestamp,
    instances::{FailedAgents, Instance, Streak, TaskFailure},
};
use std::time::Duration;

/// The unexpected ends of an app's instances. Each is followed by another instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restarts {
    /// The `lastConfigChangeAt` that this counts for. Another configuration begins with none.
    pub config_version: Timestamp,
    pub count: u32,
    /// The latest early failures in a row, if any.
    pub streak: Option<Streak>,
    pub last: TaskFailure,
    /// Whether the last one printed a permission error before it failed.
    pub has_permission_error: bool,
    pub failed_agents: FailedAgents,
}

impl Restarts {
    /// With the end of one more instance. `delay_max` is the app's longest launch delay.
    #[must_use]
    pub fn with(before: Option<&Self>, instance: &Instance, last: TaskFailure, delay_max: Duration) -> Self {
        let config_version = instance.config_version;
        let before = before.filter(|before| before.config_version == config_version);
        let count = before.map_or(1, |before| before.count.saturating_add(1));
        let earlier = before.and_then(|before| before.streak.as_ref());
        let streak = Streak::with(earlier, instance, &last, delay_max);
        let mut failed_agents = before.map(|before| before.failed_agents.clone()).unwrap_or_default();
        failed_agents.note_end(instance, &last, Streak::time_to_prove(earlier, instance, delay_max));
        let has_permission_error = instance.denied_task.as_ref() == Some(&last.task);
        Self { config_version, count, streak, last, has_permission_error, failed_agents }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::app::PathId;
    use proto_types::{AgentId, TaskId, TaskState};

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    /// The restarts after an instance of a configuration ran from one second to another.
    fn after(before: Option<&Restarts>, config: u64, (start, end): (u64, u64), state: TaskState) -> Restarts {
        let task = TaskId::new("web.1").unwrap();
        let agent = AgentId::new("a1").unwrap();
        let instance = Instance::new(task.clone(), PathId::parse("/web").unwrap(), agent, "h1".into(), at(start));
        let instance = Instance { config_version: at(config), started_at: Some(at(start)), ..instance };
        let message = "exit code 1".into();
        let host = "h1".into();
        let last = TaskFailure { task, state, message, host, agent: None, timestamp: at(end), version: at(config) };
        Restarts::with(before, &instance, last, Duration::from_secs(300))
    }

    /// The length of the streak after these runs.
    fn streak(runs: &[(u64, u64)], state: TaskState) -> u32 {
        let restarts = runs.iter().fold(None, |before, run| Some(after(before.as_ref(), 1, *run, state))).unwrap();
        assert_eq!(restarts.count as usize, runs.len());
        restarts.streak.map_or(0, |streak| streak.count)
    }

    #[test]
    fn only_early_failures_in_a_row_make_a_streak() {
        let failed = |runs| streak(runs, TaskState::Failed);
        assert_eq!(failed(&[(10, 13), (14, 17), (317, 320)]), 3);
        assert_eq!(failed(&[(10, 210), (211, 400), (401, 620)]), 3, "each ran for minutes");
        assert_eq!(failed(&[(10, 13), (14, 17), (18, 100)]), 1, "the last one had proved itself");
        assert_eq!(failed(&[(10, 13), (14, 17), (5000, 5003)]), 1, "a long time passed");
        assert_eq!(failed(&[(0, 9000), (0, 9010), (0, 9020)]), 0, "old instances of a large app");
        assert_eq!(failed(&[(9000, 9003), (0, 9004), (9005, 9008)]), 2, "an old instance changes nothing");
        assert_eq!(streak(&[(10, 13), (10, 13), (10, 13)], TaskState::Gone), 0, "their agent is gone");
    }

    #[test]
    fn each_configuration_is_counted_by_itself() {
        let first = after(None, 1, (5, 10), TaskState::Failed);
        let next = after(Some(&first), 15, (16, 20), TaskState::Failed);
        assert_eq!((next.config_version, next.count), (at(15), 1));
        assert_eq!(after(Some(&next), 1, (25, 30), TaskState::Failed).count, 1, "it was rolled back");
    }
}
