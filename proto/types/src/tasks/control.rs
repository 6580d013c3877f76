//! Changes of a running task: a new time limit, a suspension or a preemption.

use crate::{KillPolicy, TaskId};
use std::time::Duration;

/// A message that changes a running task of the built-in executor. It carries the complete state that the task should
/// have, not only the change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskControl {
    /// The task.
    pub task: TaskId,
    /// The message's number. The scheduler raises it with each change. Messages may be lost, repeated or late, so the
    /// executor applies the message with the highest number that it has seen.
    pub number: u32,
    /// The task's time limit in seconds, counted from the task's start, or `None` for unlimited. This replaces the time
    /// limit with which the task was launched.
    pub time_limit_seconds: Option<u64>,
    /// Whether the task's processes are suspended.
    pub is_suspended: bool,
    /// How to preempt the task, or `None` if it may keep running.
    pub preemption: Option<PreemptionSignal>,
    /// Whether the agent drops the task's successors, which are the tasks that are queued to run after it.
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
    /// The name of the file in a task's sandbox that holds the latest `TaskControl` as text.
    pub const FILE: &str = ".proffer-control";
}

impl PreemptionSignal {
    /// The number of SIGTERM.
    pub const TERM: i32 = 15;

    /// The kill policy for this preemption.
    ///
    /// If the signal is SIGTERM, the task gets SIGKILL after `grace_seconds`. If it is another signal, the task gets
    /// SIGTERM after `grace_seconds`, and then has its usual grace period before SIGKILL.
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
