//! Counts a job's elements by their state.

use crate::Outcome;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The number of elements in each state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ElementCounts {
    /// All elements, including pending ones. A job without an array has one.
    pub total: u32,
    /// Being launched, or running.
    pub active: u32,
    /// Ended with exit code 0.
    pub completed: u32,
    /// Cancelled by a user, or because a dependency cannot be met.
    pub cancelled: u32,
    /// Ended because their agent was lost.
    pub lost: u32,
    /// Stopped at their time limit.
    pub timed_out: u32,
    /// Killed for using more than their memory.
    pub out_of_memory: u32,
    /// Failed for another reason.
    pub failed: u32,
    /// Ended to make room for more important jobs. Absent if none were.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub preempted: u32,
}

impl ElementCounts {
    #[must_use]
    pub const fn waiting(&self) -> u32 {
        self.total.saturating_sub(self.active + self.over())
    }

    #[must_use]
    pub const fn over(&self) -> u32 {
        self.completed + self.cancelled + self.unsuccessful()
    }

    /// How many have ended without being completed or cancelled.
    #[must_use]
    pub const fn unsuccessful(&self) -> u32 {
        self.lost + self.timed_out + self.out_of_memory + self.failed + self.preempted
    }

    /// The worst outcome of the elements that have ended.
    #[must_use]
    pub fn worst(&self) -> Option<Outcome> {
        Outcome::ALL.into_iter().rev().find(|outcome| self.clone().of(*outcome) > &mut 0)
    }

    /// The counter of an outcome.
    pub const fn of(&mut self, outcome: Outcome) -> &mut u32 {
        match outcome {
            Outcome::Completed => &mut self.completed,
            Outcome::Cancelled => &mut self.cancelled,
            Outcome::Preempted => &mut self.preempted,
            Outcome::NodeFail => &mut self.lost,
            Outcome::Timeout => &mut self.timed_out,
            Outcome::OutOfMemory => &mut self.out_of_memory,
            Outcome::Failed => &mut self.failed,
        }
    }
}
