//! The configuration of the supervisor that runs a job on one agent. It travels in the task's environment.

use super::{Inherited, Warning};
use serde::{Deserialize, Serialize};

pub const SUPERVISOR_CONFIG: &str = "PROFFER_BRIEFING";

pub const SCRIPT: &str = "PROFFER_SCRIPT";

/// The variable with the job's number, if the script is too long for [`SCRIPT`] and must be downloaded.
pub const SCRIPT_JOB: &str = "PROFFER_SCRIPT_JOB";

/// The prefix of numbered variables that each hold one `NAME=VALUE` of the submitter. Wrapped like this, they don't affect
/// the supervisor, and `/bin/sh` does not drop bash's exported functions, such as `module`.
pub const EXPORTED: &str = "PROFFER_EXPORTED_";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SupervisorConfig {
    /// The agent's position in the job, from 0.
    pub node: u32,
    /// What the job has on each agent. Only the first agent is told, because it places the steps.
    pub capacities: Vec<Capacity>,
    /// The time limit in seconds.
    pub time_limit_seconds: Option<u64>,
    /// A signal before that limit.
    pub warning: Option<Warning>,
    /// The script to run. Only on the first agent, and not in allocations.
    pub script: Option<Script>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capacity {
    /// The number of tasks that were placed there.
    pub tasks: u32,
    /// Whole cpus, at least one per task.
    pub cpus: u32,
    pub gpus: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Script {
    pub arguments: Vec<String>,
    /// The working directory. Default: the sandbox.
    pub directory: Option<String>,
    /// The file for standard input. Default: `/dev/null`.
    pub input: Option<String>,
    /// The file for standard output. Default: the task's own.
    pub output: Option<String>,
    /// The file for standard error. Default: as `output`.
    pub error: Option<String>,
    /// Whether these files keep their contents.
    pub append: bool,
    pub inherited: Inherited,
}
