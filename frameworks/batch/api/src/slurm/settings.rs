//! The part of a job's description that only `sbatch`, `srun` and `salloc` write.

use crate::spec::NodeConstraint;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

pub const CLUSTER: &str = "proffer";

/// The name of the only partition, which contains all agents.
pub const PARTITION: &str = "main";

/// The settings of a job that follows Slurm's conventions. Without a script, the job is an allocation that lasts while
/// `srun` or `salloc` holds it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Slurm {
    /// Texts that are only shown, by option name: `partition`, `account`, `qos`, `comment`, `wckey`, `constraint` and the
    /// options for GPUs. `command` is the path of the script, and `alloc-node` the submitter's `HOST:SESSION`.
    pub labels: BTreeMap<String, String>,
    /// How its memory is determined.
    pub memory: Memory,
    /// GPUs on each agent, in addition to those of the tasks.
    pub gpus_per_node: u32,
    /// Lets the job's `gpus` come from several agents, with one task on each. Default: one agent has them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gpu_spread: Option<GpuSpread>,
    /// The most agents. The job's `nodes` is then the least. Default: exactly `nodes`.
    pub nodes_max: Option<u32>,
    /// Hostnames that must be among the job's `nodes` agents.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub required_hosts: BTreeSet<String>,
    /// The exact number of tasks on each of the job's agents, by hostname. Empty: as they fit.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tasks_by_host: BTreeMap<String, u32>,
    /// Conditions of which all the job's agents must meet the same one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub matching: Vec<NodeConstraint>,
    /// Conditions, each with the least number of the job's `nodes` agents that must meet it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub counted: Vec<(NodeConstraint, u32)>,
    /// Pattern of the file for the script's standard input. Default: `/dev/null`.
    pub input: Option<String>,
    /// Whether the job keeps waiting if a dependency can never be met. Default: it is cancelled.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub survives_invalid_dependency: bool,
    /// Whether output files keep their contents.
    pub append: bool,
    /// A signal before the time limit.
    pub warning: Option<Warning>,
    /// The submitter's umask and limits.
    pub inherited: Inherited,
}

/// What is divided among the agents along with a job's GPUs. Each agent has the full amount of the rest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GpuSpread {
    /// Whether the job's `cpus` were requested per GPU.
    pub divides_cpus: bool,
    /// Whether the job's `mem` was requested per GPU.
    pub divides_mem: bool,
}

/// How a job's memory is determined.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Memory {
    /// Each task has the job's `mem`.
    #[default]
    PerTask,
    /// MiB on each agent.
    PerNode(u64),
    /// The same part of an agent's memory as of its cpus.
    Share,
    /// All memory of each agent.
    All,
}

/// A signal before the time limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Warning {
    /// The signal's number.
    pub signal: i32,
    /// Seconds before the limit.
    pub seconds: u64,
    /// Whether the script gets it instead of the steps.
    pub to_script: bool,
}

/// Settings that a process passes on to the processes that it starts on agents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Inherited {
    /// The umask. Default: 022.
    pub umask: Option<u32>,
    /// Soft limits by name, such as `STACK`, in the kernel's units.
    pub limits: BTreeMap<String, u64>,
}
