//! Jobs: the commands that speak to the batch framework.

mod change;
mod list;
mod logs;
#[cfg(target_os = "linux")]
pub(crate) mod on_agent;
mod output_file;
mod policy;
mod show;
pub mod slurm;
mod submit;
mod target;
mod wait;

pub(crate) use batch_commands::Refusal;
pub(crate) use show::{describe_at as describe, may_continue};
pub(crate) use target::Target;

use crate::Lazy;
use anyhow::Result;
use clap::{Args, Subcommand};
use std::process::ExitCode;

/// What `job` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Submit a command or script, and print the job's number.
    Submit(Lazy<Box<submit::Options>>),
    /// List waiting and running jobs.
    List(list::Options),
    /// Show a job's state, location and reason for waiting.
    Show(Lazy<show::Options>),
    /// Print a job's output.
    Logs(Lazy<logs::Options>),
    /// Wait until a job has ended, and exit with its exit code.
    Wait(Lazy<wait::Options>),
    /// Cancel jobs or parts of them.
    #[command(aliases = ["rm", "remove"])]
    Cancel(change::Targets),
    /// Hold jobs: start no more of their tasks.
    Hold(Lazy<change::Targets>),
    /// Release held jobs.
    Release(Lazy<change::Targets>),
    /// Run jobs or parts of them again, whether they are running or have ended.
    Requeue(Lazy<change::Targets>),
    /// Change a job's priority.
    Priority(Lazy<change::Priority>),
    /// Apply or show the policy: partitions, accounts, limits, preemption and reservations.
    Policy(Lazy<policy::Options>),
    /// Inside a job: run a command once per task.
    Step(Lazy<StepOptions>),
}

/// What `job step` takes.
#[derive(Debug, Args)]
struct StepOptions {
    /// Command line for the shell on each agent. Quote the whole line if it contains quotes or variables: 'echo
    /// $PROFFER_PROCID'.
    #[arg(trailing_var_arg = true, required = true)]
    command: Vec<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::Submit(Lazy(options)) => submit::run(*options).await,
        Action::List(options) => list::run(options).await,
        Action::Show(Lazy(options)) => show::run(options).await,
        Action::Logs(Lazy(options)) => logs::run(options).await,
        Action::Wait(Lazy(options)) => wait::run(options).await,
        Action::Cancel(targets) => change::cancel(targets).await,
        Action::Hold(Lazy(targets)) => change::hold(targets).await,
        Action::Release(Lazy(targets)) => change::release(targets).await,
        Action::Requeue(Lazy(targets)) => change::requeue(targets).await,
        Action::Priority(Lazy(options)) => change::prioritise(options).await,
        Action::Policy(Lazy(options)) => policy::run(options).await,
        Action::Step(Lazy(options)) => code(batch_steps::run_all(&options.command.join(" ")).await),
    }
}

impl crate::output::polling::RetryableError for Refusal {
    fn is_passing(&self) -> bool {
        Self::is_passing(self)
    }
}

/// Ends as a step did.
fn code(ended: Result<i32, batch_steps::Error>) -> Result<ExitCode> {
    match ended {
        Ok(code) => Ok(ExitCode::from(u8::try_from(code).unwrap_or(1))),
        Err(error @ (batch_steps::Error::Outside(_) | batch_steps::Error::Usage(_))) => {
            Ok(proffer_client::exit::usage(&error))
        }
        Err(error) => Ok(proffer_client::exit::failed(&error)),
    }
}
