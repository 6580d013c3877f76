//! How an attempt ends.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Why an element is ended before its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// Somebody cancelled it.
    Cancelled,
    /// It is to be run again.
    Requeued,
    /// Its agent has not answered for too long.
    Lost,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct End {
    /// The kind of end.
    pub outcome: Outcome,
    /// When it ended, in milliseconds since 1970.
    pub at_ms: u64,
    /// The exit code of the first task that failed, or 0. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// The number of the signal that ended it. Absent if none did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<i32>,
    /// The reason, for people. Absent if there is none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

impl End {
    /// In a few words: its message, or else its signal or exit code.
    #[must_use]
    pub fn describe(&self) -> String {
        match (self.signal, self.exit_code) {
            _ if !self.message.is_empty() => self.message.clone(),
            (Some(signal), _) => format!("signal {signal}"),
            (None, Some(code)) if code != 0 => format!("exit code {code}"),
            (None, _) => self.outcome.name().to_owned(),
        }
    }
}

/// The outcome of an attempt. The names are Slurm's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Outcome {
    /// Every task ended with 0.
    Completed,
    /// Somebody cancelled it, or what it waited for cannot be any more.
    Cancelled,
    /// It had to make room for a more important job.
    Preempted,
    /// Its agent was lost.
    NodeFail,
    /// It ran longer than it may.
    Timeout,
    /// A task needed more memory than it had asked for.
    OutOfMemory,
    /// A task ended otherwise than with 0, or could not be started.
    Failed,
}

impl Outcome {
    /// All of them, the best first.
    pub const ALL: [Self; 7] = [
        Self::Completed,
        Self::Cancelled,
        Self::Preempted,
        Self::NodeFail,
        Self::Timeout,
        Self::OutOfMemory,
        Self::Failed,
    ];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Completed => "COMPLETED",
            Self::Cancelled => "CANCELLED",
            Self::Preempted => "PREEMPTED",
            Self::NodeFail => "NODE_FAIL",
            Self::Timeout => "TIMEOUT",
            Self::OutOfMemory => "OUT_OF_MEMORY",
            Self::Failed => "FAILED",
        }
    }
}

/// The clocks of two machines may differ by this much unnoticed, in milliseconds. Closer times have no certain order.
pub const CLOCK_TOLERANCE_MS: u64 = 2000;
