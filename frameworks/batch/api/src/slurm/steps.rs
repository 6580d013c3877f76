//! The records of a job's steps. Its first supervisor reports them, and `sacct` and `squeue` show them.

use crate::ResourceUsage;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The most steps in one report.
pub const STEPS_MAX: usize = 100;

pub const STEP_TEXT_MAX: usize = 100;

/// One call of `srun`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StepRecord {
    /// Its number in the job, from 0.
    pub number: u32,
    pub name: String,
    /// The positions of its agents in the job, such as `0-2,5`.
    pub nodes: String,
    /// The number of its tasks.
    pub tasks: u32,
    /// Its cpus on all agents.
    pub cpus: u32,
    /// When it started, in milliseconds since 1970.
    pub start_ms: u64,
    /// When it ended, likewise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_ms: Option<u64>,
    /// How it ended. None while it runs, and if its `srun` was killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<StepResult>,
}

impl StepRecord {
    pub fn is_too_long(&self) -> bool {
        self.name.chars().count().max(self.nodes.len()) > STEP_TEXT_MAX
    }

    /// Its exit code and signal as `wait` combines them. 0 without a result.
    #[must_use]
    pub fn wait_status(&self) -> i32 {
        self.result.map_or(0, |result| if result.signal == 0 { (result.exit_code & 0xff) << 8 } else { result.signal })
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StepResult {
    /// The exit code of `srun`.
    pub exit_code: i32,
    /// The signal that this exit code stands for, or 0.
    pub signal: i32,
    /// The usage of its tasks and of the children that they waited for. The peak is that of the largest process.
    pub consumed: Option<ResourceUsage>,
    /// Whether the kernel killed one of its processes for lack of memory.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub out_of_memory: bool,
}

/// The changed and the latest steps of a running job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StepReport {
    /// The key of the attempt, which proves that the report is from there.
    pub key: String,
    /// The steps by number.
    pub steps: Vec<StepRecord>,
    /// Why the script could not be started or completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether that failure came before the script's start, so that another agent may try.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unstarted: bool,
}

/// The file in the sandbox with a line of JSON for each start and end of a step.
pub const STEP_FILE: &str = ".steps";
