//! The answer to a selection. All times are milliseconds since 1970.

use super::{Reason, State};
use crate::{Ending, JobId, ResourceUsage, slurm::StepRecord};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Listing {
    /// The framework's time.
    pub now_ms: u64,
    /// The requests of the rows. Neighbours with equal requests share one entry, which keeps long lists small.
    pub requests: Vec<Request>,
    /// The rows, by job and index. The rest of an array follows its other elements.
    pub rows: Vec<Row>,
    /// The selected numbers that belong to no job.
    pub unknown: Vec<JobId>,
}

/// Cpus, memory and GPUs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Amounts {
    /// Whole cpus.
    pub cpus: u64,
    /// Memory in MiB.
    pub mem: u64,
    pub gpus: u64,
}

impl std::iter::Sum for Amounts {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            cpus: sum.cpus + one.cpus,
            mem: sum.mem + one.mem,
            gpus: sum.gpus + one.gpus,
        })
    }
}

/// The owner of a job, and the resources that each of its elements asks for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Request {
    pub user: String,
    /// The job's `partition`, `account`, `qos`, `reservation`, `licenses` and `wckey`, if it has them.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
    /// Higher priorities start first.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i32,
    /// No limit if none.
    #[serde(skip_serializing_if = "is_default")]
    pub time_limit_seconds: Option<u64>,
    /// The least number of agents.
    pub nodes: u32,
    /// The most agents, if the job takes a range.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes_max: Option<u32>,
    pub tasks: u32,
    /// The most tasks on one agent. Unlimited if none.
    #[serde(skip_serializing_if = "is_default")]
    pub tasks_per_node: Option<u32>,
    /// The sum over all tasks and agents. The memory is 0 if it depends on the agents.
    pub total: Amounts,
    /// If the memory depends on the agents: the MiB in all that the job would get on those that give it the least.
    #[serde(skip_serializing_if = "is_default")]
    pub expected_mem: u64,
    /// Whether the memory is counted per cpu instead of per agent.
    #[serde(skip_serializing_if = "is_default")]
    pub mem_per_cpu: bool,
    /// Whether the job needs its agents for itself.
    #[serde(skip_serializing_if = "is_default")]
    pub exclusive: bool,
    /// Whether the job has a script.
    pub script: bool,
    /// Whether the job may be requeued.
    pub requeue: bool,
    /// The most elements that run at a time. Unlimited if none.
    #[serde(skip_serializing_if = "is_default")]
    pub at_once: Option<u32>,
    /// The id of the user who cancelled the job or some of its elements, if that is known.
    #[serde(skip_serializing_if = "is_default")]
    pub cancelled_by: Option<u32>,
    /// Whether it is an array of `sbatch`, whose elements have numbers of their own.
    #[serde(skip_serializing_if = "is_default")]
    pub numbers_elements: bool,
}

/// The part of a job that a row stands for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// A job without an array.
    #[default]
    Whole,
    /// One element of an array.
    Element {
        index: u32,
        /// Its `SLURM_JOB_ID`.
        number: u64,
    },
    /// Several elements that never started, such as `5-9`.
    Rest(String),
}

/// A job or a part of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Row {
    pub job: JobId,
    #[serde(default, skip_serializing_if = "is_default")]
    pub part: Part,
    pub name: String,
    /// The position in the listing's `requests`.
    pub request: usize,
    pub state: State,
    pub reason: Reason,
    pub submitted_ms: u64,
    /// When the last attempt started. For a pending row: the expected start, if it is known.
    #[serde(skip_serializing_if = "is_default")]
    pub start_ms: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub end_ms: Option<u64>,
    /// How often it was requeued.
    #[serde(default, skip_serializing_if = "is_default")]
    pub restarts: u32,
    /// The last attempt. None if it is pending or never started.
    #[serde(skip_serializing_if = "is_default")]
    pub run: Option<Box<Run>>,
    /// Present if the selection asks for details.
    #[serde(skip_serializing_if = "is_default")]
    pub details: Option<Box<Details>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Run {
    /// Its agents' hostnames, with its resources on each. The first agent runs the script.
    pub hosts: Vec<(String, Amounts)>,
    /// Why it is being stopped.
    #[serde(skip_serializing_if = "is_default")]
    pub ending: Option<Ending>,
    /// The exit code. A failure with neither a code nor a signal counts as 1.
    #[serde(skip_serializing_if = "is_default")]
    pub exit_code: i32,
    /// The signal that ended it, or 0.
    #[serde(skip_serializing_if = "is_default")]
    pub signal: i32,
    /// The highest wait status of its steps.
    #[serde(skip_serializing_if = "is_default")]
    pub step_status: i32,
    /// Its usage. None until it has ended, and on agents without cgroups.
    #[serde(skip_serializing_if = "is_default")]
    pub consumed: Option<ResourceUsage>,
    /// How long it has been suspended, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub suspended_ms: u64,
    /// Its steps, if the selection asks for them.
    #[serde(skip_serializing_if = "is_default")]
    pub steps: Vec<StepRecord>,
}

/// The long texts of a row. Each is empty if the job has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Details {
    /// The script's path or the program, with the arguments.
    pub command: String,
    /// The text of `--comment`.
    pub comment: String,
    pub directory: String,
    pub input: String,
    pub output: String,
    pub error: String,
    /// The unmet dependencies, such as `afterok:12(unfulfilled)`.
    pub dependency: String,
    /// The constraints, without those on hostnames.
    pub features: String,
    /// The hosts of `--nodelist`.
    pub required: String,
    /// The hosts of `--exclude`.
    pub excluded: String,
    /// Why it waits, with numbers, or why it ended.
    pub explanation: String,
    /// The job's `slurm.labels`.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
