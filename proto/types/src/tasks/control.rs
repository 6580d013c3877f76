//! Changes of a running task: a new time limit, a suspension or a preemption.

use crate::{KillPolicy, TaskId};
use std::time::Duration;

/// The complete state that a task of the built-in executor should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskControl {
    /// The task.
    pub task: TaskId,
    /// The control's number. Messages may be lost, repeated or late, so the highest number wins.
    pub number: u32,
    /// The task's time limit in seconds from its start, or `None` for unlimited. It replaces the limit of the launch.
    pub time_limit_seconds: Option<u64>,
    /// Whether the task's processes are suspended.
    pub is_suspended: bool,
    /// How to preempt the task, or `None` if it may keep running.
    pub preemption: Option<PreemptionSignal>,
    /// Whether the agent drops the successors that still wait behind the task.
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
    /// The file in a task's sandbox that has the text of the latest control.
    pub const FILE: &str = ".proffer-control";
}

impl PreemptionSignal {
    /// The number of SIGTERM.
    pub const TERM: i32 = 15;

    /// The kill policy for this preemption. If the signal is not SIGTERM, a normal kill follows after the grace period.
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
