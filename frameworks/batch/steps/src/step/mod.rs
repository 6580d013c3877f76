//! A step: the tasks that one `srun` starts in a job.

mod distribution;
mod events;
mod gpu_binding;
mod input;
mod layout;
mod mpi_support;
mod output;
mod running;
pub(crate) mod terminal;
mod writer;

pub use distribution::Distribution;
pub use gpu_binding::GpuBinding;
#[cfg(target_os = "linux")]
pub(crate) use mpi_support::NO_PMIX_WARNING;

use crate::{
    Allocation, Error,
    mpi::open_mpi,
    protocol::{
        connection::Link,
        messages::{Grant, Mpi, Operation, StepRequest},
        wire::{self, Kind},
    },
};
use batch_api::slurm::Variables;
use layout::Layout;
use mpi_support::MpiSupport;
use running::Running;
use std::{future::pending, sync::Arc, time::Duration};

#[derive(Debug, Clone, Default)]
pub struct Step {
    pub request: StepRequest,
    pub command: Vec<String>,
    /// Commands of single ranks, which replace `command`. Empty, or one per task.
    pub commands: Vec<Vec<String>>,
    /// The tasks' environment, with the job's variables.
    pub variables: Variables,
    /// The absolute path of the working directory.
    pub directory: String,
    /// Standard input: a file name pattern, `none`, a rank, or `all`, which is the default.
    pub input: Option<String>,
    /// The same for standard output.
    pub output: Option<String>,
    /// The same for standard error. Default: as `output`.
    pub error: Option<String>,
    pub append: bool,
    /// Whether each line of output starts with its rank.
    pub label: bool,
    pub unbuffered: bool,
    pub terminal: bool,
    pub kill_on_bad_exit: bool,
    /// Time that the others have after the first task has exited. Default: unlimited.
    pub wait: Option<Duration>,
    /// The step's own time limit. Default: that of the job.
    pub time_limit: Option<Duration>,
    pub distribution: Distribution,
    /// Whether each task is bound to its own cores. Default: if the step uses all cores of the job.
    pub bind: Option<bool>,
    /// Whether `SLURM_CPUS_ON_NODE` only counts the step's own cpus, instead of the job's.
    pub is_exact: bool,
    /// Whether the tasks see no GPU, instead of all if `request` names none.
    pub hide_gpus: bool,
    /// Which GPUs each task sees. Default: its own if `request` has GPUs per task, and otherwise all.
    pub gpu_binding: Option<GpuBinding>,
    /// How the tasks find each other. Default: by the libraries of the program, or else the cluster's default.
    pub mpi: Option<Mpi>,
}

impl Step {
    /// Waits for free cpus in the job, runs the tasks, and returns their highest exit code.
    ///
    /// # Errors
    /// The step can never fit into the job, a file cannot be opened, or the job's first agent cannot be reached.
    pub async fn run(&self, job: Allocation) -> Result<i32, Error> {
        let mpi = MpiSupport::choose(self)?;
        let request = open_mpi::with_daemons_placed(self, &job)?;
        let mut reservation = job.request(0, Operation::Reserve(request), Variables::new()).await?;
        let grant: Result<Grant, String> = wire::read_json(&mut reservation).await.map_err(job.broken(0))?;
        let refused =
            |why| Error::Usage(format!("Unable to create step for job {}: {why}", self.variable("SLURM_JOB_ID")));
        let grant = grant.map_err(refused)?;
        let job = Arc::new(job);
        let too_old = || Error::Usage("--distribution=arbitrary needs an upgrade of the job's first agent".to_owned());
        let layout =
            Layout::new(self, &job, &grant, self.distribution.places(&grant.shares).ok_or_else(too_old)?, &mpi);
        // Each task needs a connection. The layout has already noted the limit that the tasks inherit.
        proffer_os::rlimits::raise_open_files();
        let running = Running::start(&layout)?;
        let nodes: Vec<usize> = (0..layout.size()).map(|rank| layout.node(rank)).collect();
        let server = mpi.launcher().map(|path| open_mpi::serve(&job, path, &grant, &nodes, self.variables.clone()));
        let result = running.finish(server, revoked(&mut reservation)).await?;
        // A job that has ended needs no record.
        let _ = wire::write_json(&mut reservation, Kind::End, &result).await;
        Ok(result.exit_code)
    }

    fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }
}

/// Waits until the job's first agent says that the job ends.
async fn revoked(reservation: &mut Link) {
    if !matches!(wire::read(reservation).await, Ok((Kind::Answer, bytes)) if bytes == wire::REVOKED) {
        pending::<()>().await;
    }
}
