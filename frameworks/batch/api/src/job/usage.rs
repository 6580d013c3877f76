//! The cpu time and memory that an attempt has used, as the cgroups of its tasks report them.

use proto_types::{TaskStatus, metering::Usage};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Cpu time and memory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ResourceUsage {
    /// Cpu time in the programs, in milliseconds, summed over all tasks.
    pub user_ms: u64,
    /// Cpu time in the kernel, likewise.
    pub system_ms: u64,
    /// The highest peak memory of any task, in bytes. A job with Slurm's conventions has one task per agent.
    pub peak_bytes: u64,
}

impl ResourceUsage {
    /// Adds up the tasks' last updates. None if no task was measured.
    pub fn of<'a>(updates: impl Iterator<Item = &'a TaskStatus>) -> Option<Self> {
        let of_task = |usage: Usage| Self {
            user_ms: usage.cpu_user_ms,
            system_ms: usage.cpu_system_ms,
            peak_bytes: usage.memory_peak_bytes,
        };
        updates.filter_map(TaskStatus::usage).map(of_task).reduce(Self::plus)
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            user_ms: self.user_ms.saturating_add(other.user_ms),
            system_ms: self.system_ms.saturating_add(other.system_ms),
            peak_bytes: self.peak_bytes.max(other.peak_bytes),
        }
    }
}
