//! What a leader has done, as `sdiag` shows it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What the leader has done since it took over. Each attempt of an array's element counts as a job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Statistics {
    /// When it took over, in milliseconds since 1970.
    pub since_ms: u64,
    /// Submissions. An array counts once.
    pub submitted: u64,
    /// Launched jobs.
    pub started: u64,
    /// Those of them that passed a job for which room was kept.
    pub backfilled: u64,
    /// Launched jobs that have completed.
    pub completed: u64,
    /// Launched jobs that were cancelled, requeued or preempted.
    pub cancelled: u64,
    /// Launched jobs that have ended in another way.
    pub failed: u64,
    /// The jobs that wait now.
    pub pending: u64,
    /// The jobs that run now.
    pub running: u64,
    /// The records that the accounting database lacks now.
    pub records_waiting: u64,
    /// Scheduling rounds.
    pub rounds: u64,
    /// The jobs that all rounds have looked at.
    pub turns: u64,
    /// The jobs that the last round has looked at.
    pub last_turns: u64,
    /// The time of all rounds, in microseconds.
    pub rounds_us: u64,
    /// The time of the last round, in microseconds.
    pub last_round_us: u64,
    /// The time of the longest round, in microseconds.
    pub longest_round_us: u64,
}
