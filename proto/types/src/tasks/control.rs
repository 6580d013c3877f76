//! Changes of a running task: a new time limit, a suspension or a preemption.

use crate::{KillPolicy, TaskId};
use std::time::Duration;

/// The whole wanted state of a task of the built-in executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskControl {
    /// The task.
    pub task: TaskId,
    /// Messages may be lost, repeated or late, so the highest number wins.
    pub number: u32,
    /// Seconds from its start until it is killed. This replaces the limit of its launch. None: no limit.
    pub time_limit_seconds: Option<u64>,
    /// Whether its processes are stopped.
    pub is_suspended: bool,
    /// None: it keeps its resources.
    pub preemption: Option<PreemptionSignal>,
    /// Whether the agent drops the successors that still wait behind it.
    pub drops_successors: bool,
}

/// How a task is told to give up its resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PreemptionSignal {
    /// The signal's number.
    pub signal: i32,
    /// The time between the signal and the kill.
    pub grace_seconds: u64,
}

impl TaskControl {
    /// The file in a task's sandbox with the text of the latest one.
    pub const FILE: &str = ".proffer-control";
}

impl PreemptionSignal {
    /// The number of SIGTERM.
    pub const TERM: i32 = 15;

    /// The kill that goes with it. After another signal than SIGTERM, the usual kill follows the grace period.
    #[must_use]
    pub const fn kill_policy(self) -> KillPolicy {
        let grace = Some(Duration::from_secs(self.grace_seconds));
        if self.signal == Self::TERM {
            KillPolicy { drain: None, grace }
        } else {
            KillPolicy { drain: grace, grace: None }
        }
    }
}
