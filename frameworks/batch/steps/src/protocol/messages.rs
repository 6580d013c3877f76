//! The requests to a supervisor, and its answers.

use crate::process::inherited;
use batch_api::slurm::Inherited;
use serde::{Deserialize, Serialize};

/// What a client asks a supervisor to do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Operation {
    Run(Box<Task>),
    /// Reserve cpus and GPUs for a step while the connection lasts. The answer is a `Result<Grant, String>`. The
    /// client ends the step with a `StepResult`.
    Reserve(StepRequest),
    /// Keep an allocation without a script alive, until an exit code arrives or the connection breaks.
    Hold,
    /// Keep an allocation alive without its holder, until it is cancelled or its time is up.
    Keep,
    /// End the job on this agent, because its script has ended. The answer is a `Release`.
    Release,
    Signal(i32, SignalScope),
    Measure,
    /// Add the request's environment to that of the task with this step and rank: see `mpi::open_mpi`.
    #[serde(rename = "lend")]
    SharePmix(u32, u32),
}

/// One process on an agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Task {
    /// Its step and rank. None for the helpers of `mpirun`.
    pub(crate) place: Option<(u32, u32)>,
    pub(crate) command: Vec<String>,
    pub(crate) directory: Option<String>,
    pub(crate) inherited: Inherited,
    pub(crate) input: Stream,
    pub(crate) output: Stream,
    pub(crate) error: Stream,
    /// Whether output files keep their contents.
    pub(crate) append: bool,
    /// Rows and columns of a terminal that replaces the three streams.
    pub(crate) terminal: Option<(u16, u16)>,
    /// The positions of its cpus among the job's cpus on the agent. Empty: all.
    pub(crate) cpus: Vec<u32>,
    /// The same for GPUs. None: all.
    pub(crate) gpus: Option<Vec<u32>>,
    /// Its `SLURM_CPUS_ON_NODE`. Default: that of the job.
    pub(crate) cpus_on_node: Option<usize>,
    pub(crate) mpi: Mpi,
}

impl Task {
    /// A task with the directory, umask and limits of this process.
    pub(crate) fn new(command: Vec<String>) -> Self {
        let directory = std::env::current_dir().ok().map(|path| path.display().to_string());
        Self { command, directory, inherited: inherited::own(), ..Self::default() }
    }
}

/// Where a standard stream of a task leads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Stream {
    #[default]
    Relay,
    Null,
    File(String),
}

/// How the tasks of a step find each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mpi {
    #[default]
    None,
    /// PMI-1 or PMI-2, for MPICH's family.
    Pmi,
    /// PMIx for Open MPI, in addition to PMI.
    Pmix,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StepRequest {
    pub name: String,
    pub tasks: u32,
    pub nodes: (u32, u32),
    /// The most tasks on one agent. Default: unlimited.
    pub tasks_per_node: Option<u32>,
    /// Cpus for each task. With 0, any number of tasks fits.
    pub cpus_per_task: u32,
    pub gpus_per_task: u32,
    /// GPUs that the tasks on an agent share.
    pub gpus_per_node: u32,
    pub required: Vec<usize>,
    pub excluded: Vec<usize>,
    /// The exact numbers of tasks by the positions of their agents, in ascending order. Empty: as they fit.
    pub counts: Vec<(usize, u32)>,
    /// How many tasks an agent gets in each turn. 0 means 1.
    pub plane: u32,
    /// Whether the step shares cpus and GPUs with all others.
    pub overlap: bool,
}

/// What a step gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Grant {
    /// Its number in the job, from 0.
    pub(crate) step: u32,
    pub(crate) shares: Vec<Share>,
}

/// What a step gets on one agent. Cpus and GPUs are positions among those of the job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Share {
    pub(crate) node: usize,
    pub(crate) tasks: u32,
    pub(crate) cpus: Vec<u32>,
    pub(crate) gpus: Vec<u32>,
    /// Whether these are all of the job's cpus there.
    pub(crate) is_whole: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SignalScope {
    Steps,
    Step(u32),
    /// The script without its children.
    Script,
    /// The script with its children. `srun` passes the signal on to its tasks.
    All,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
    /// The step. None for the script and for processes of `mpirun`.
    pub step: Option<u32>,
    pub rank: u32,
    pub pid: i32,
    /// Cpu time in milliseconds.
    pub cpu_ms: u64,
    /// Peak resident memory in KiB.
    pub resident_kib: u64,
    /// Peak virtual memory in KiB.
    pub virtual_kib: u64,
}
