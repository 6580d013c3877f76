//! Successors: tasks that wait on the agent and take over the resources of the task before them, without a new offer.
//!
//! A task and its successors form a *chain*. One task of a chain runs at a time, in the order of the launch.

use crate::{TaskId, TaskInfo};
use std::time::Duration;

/// The label that is the old form of [`TaskInfo::successor_of`].
pub const SUCCESSOR_OF: &str = "proffer.successor_of";

/// How long a successor waits on its agent before it is dropped. A chain cannot keep resources from other frameworks for
/// longer than this and the run of one task.
pub const WAIT_MAX: Duration = Duration::from_secs(1);

impl TaskInfo {
    /// The id of the first task of the task's chain, or `None` if the task is not a successor.
    #[must_use]
    pub fn successor_of(&self) -> Option<&str> {
        self.options.successor_of.as_deref()
    }

    /// Makes the task a successor in the chain that begins with `first`.
    pub fn follow(&mut self, first: &TaskId) {
        self.options.successor_of = Some(first.to_string());
    }
}
