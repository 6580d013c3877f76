//! The hidden commands that agents and jobs start.

use super::code;
use crate::Lazy;
use anyhow::Result;
use clap::{Args, Subcommand};
use std::process::ExitCode;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a job of sbatch, srun or salloc on one agent; agents start this.
    #[command(hide = true)]
    JobSupervisor,
    /// Print the long script of the current job; jobs start this.
    #[command(hide = true)]
    JobScript,
    /// Run the command of a job and copy its output to the job's files; jobs start this.
    #[command(hide = true)]
    JobOutput {
        /// The command.
        #[arg(last = true)]
        command: Vec<String>,
    },
    /// Stand in for one rank of an Open MPI program; srun starts this.
    #[command(hide = true)]
    StepPlaceholder {
        /// The step's number.
        step: u32,
        /// The position of each rank's agent in the job.
        nodes: Vec<usize>,
    },
    /// Start processes for the script of a job on another agent; jobs start this.
    #[command(hide = true)]
    StepServer,
    /// Start a process on another agent of a job; `mpirun` starts this.
    #[command(hide = true)]
    StepShell(Lazy<StepShell>),
}

/// What `step-shell` takes: what `ssh` would be given.
#[derive(Debug, Args)]
#[command(disable_help_flag = true, disable_version_flag = true)]
pub(crate) struct StepShell {
    /// Options of `ssh`, then the host, then the command for its shell.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

impl Command {
    /// Whether the end of this process is the end of a job.
    pub(crate) fn is_task_of_job(&self) -> bool {
        matches!(self, Self::JobSupervisor | Self::JobOutput { .. })
    }
}

pub(crate) async fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::JobSupervisor => code(batch_steps::supervise().await),
        Command::JobScript => code(batch_steps::print_script().await.map(|()| 0)),
        Command::StepPlaceholder { step, nodes } => code(batch_steps::mpi::run_placeholder(step, &nodes).await),
        Command::JobOutput { command } => code(batch_steps::run_with_output(&command).await),
        Command::StepServer => Ok(step_server().await),
        Command::StepShell(Lazy(options)) => code(batch_steps::shell(&options.arguments).await),
    }
}

/// Waits on an agent for what the script of a job starts there.
async fn step_server() -> ExitCode {
    match batch_steps::serve().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => proffer_client::exit::failed(&error),
    }
}
