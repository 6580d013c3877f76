//! Successors. A successor is a task that waits on the agent until the task before it has ended, and then takes over
//! that task's resources without a new offer.
//!
//! A task and its successors form a *chain*. The tasks of a chain run one at a time, in the order in which the launch
//! lists them.

use crate::{TaskId, TaskInfo};
use std::time::Duration;

/// The label that earlier releases used for [`TaskInfo::successor_of`].
pub const SUCCESSOR_OF: &str = "proffer.successor_of";

/// How long a successor may wait on its agent before the agent drops it. Other frameworks therefore wait for the
/// resources for at most this time, plus the run time of one task.
pub const WAIT_MAX: Duration = Duration::from_secs(1);

impl TaskInfo {
    /// If this task is a successor that waits behind other tasks, returns the id of the first task in that sequence.
    /// Otherwise, returns `None`.
    #[must_use]
    pub fn successor_of(&self) -> Option<&str> {
        self.options.successor_of.as_deref()
    }

    /// Makes this task a successor of `first`. The task then waits on the agent until `first` and any earlier
    /// successors have ended.
    pub fn follow(&mut self, first: &TaskId) {
        self.options.successor_of = Some(first.to_string());
    }
}
