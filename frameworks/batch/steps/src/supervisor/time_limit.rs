//! The time limit of a job, which may change while it runs. The executor enforces it, and shows changes in the sandbox.

use crate::task_control::{self, is_preempted};
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// The agent's clock for the time limit starts at most this much earlier than the supervisor's.
const START_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub(super) struct TimeLimit {
    pub(super) started: Instant,
    /// The limit at the launch.
    pub(super) launch_seconds: Option<u64>,
}

impl TimeLimit {
    /// The present limit, counted from the start.
    pub(super) fn seconds(self, sandbox: &Path) -> Option<u64> {
        task_control::read(sandbox).map_or(self.launch_seconds, |control| control.time_limit_seconds)
    }

    /// How long the job certainly has left.
    pub(super) fn left(self, sandbox: &Path) -> Duration {
        let limit = self.seconds(sandbox).map_or(Duration::MAX, Duration::from_secs);
        limit.saturating_sub(self.started.elapsed() + START_DELAY)
    }

    /// Why the job is being ended, in Slurm's words. Empty if somebody has cancelled it.
    pub(super) fn cause(self, sandbox: &Path) -> &'static str {
        if is_preempted(sandbox) {
            " DUE TO PREEMPTION"
        } else if self.seconds(sandbox).is_some_and(|limit| (self.started.elapsed() + START_DELAY).as_secs() >= limit) {
            " DUE TO TIME LIMIT"
        } else {
            ""
        }
    }
}
