//! Successors. A successor is a task that waits on the agent until the task before it has ended, and then takes over
//! that task's resources without a new offer.
//!
//! A task and its successors form a *chain*. The tasks of a chain run one at a time, in the order in which the launch
//! lists them.

use crate::{TaskId, TaskInfo};
use std::time::Duration;

/// The label that earlier releases used for [`TaskInfo::successor_of`].
pub const SUCCESSOR_OF: &str = "proffer.successor_of";

/// How long a successor may wait on its agent. After this time, the agent drops the successor.
///
/// Other frameworks cannot get the resources while successors take them over, one after the other. This limit ends
/// that: the resources become free when the task that runs at the deadline has ended.
pub const WAIT_MAX: Duration = Duration::from_secs(1);

impl TaskInfo {
    /// If this task is a successor, returns the id of the first task in its chain. That is the task that started at
    /// once, and not necessarily the task directly before this one.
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
