//! `map` runs one task per input, in parallel while the cluster has room, and collects the outputs in order.
//!
//! It is an ordinary framework that you can read as an example. The SDK's `TaskQueue` launches the tasks, and the module
//! `scheduler` retries them. Small outputs come with each task's last update, and the module `outputs` fetches the others.

mod attempts;
pub mod command;
mod job;
mod outputs;
mod scheduler;

pub use job::{Input, Job, Mount};

use proffer_framework::{Explanation, Framework, InvalidTask, MasterAddress};
use scheduler::MapScheduler;
use std::{collections::BTreeMap, pin::pin, time::Duration};

/// Timeout for the first connection to a master.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long tasks keep running while the scheduler is disconnected. A laptop may need that long to change its network.
pub const FAILOVER: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The input's position in the job's list of inputs.
    pub index: usize,
    pub input: String,
    pub ok: bool,
    /// The exit code of the last attempt, or `None` if the command did not exit by itself.
    pub exit_code: Option<i32>,
    /// Why it failed; empty if it did not.
    pub message: String,
    /// What the last attempt wrote to standard output.
    pub stdout: Vec<u8>,
    /// What the last attempt wrote to standard error.
    pub stderr: Vec<u8>,
    /// Includes the attempts that the cluster lost.
    pub attempts: u32,
    pub duration: Duration,
    /// Where the last attempt ran: the agent's hostname.
    pub agent: String,
    /// The task of the last attempt, as FRAMEWORK/TASK, if it has left files in its sandbox.
    pub task_with_files: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Progress {
    pub total: usize,
    pub running: usize,
    pub succeeded: usize,
    pub failed: usize,
    pub retried: usize,
}

pub trait Observer: Send {
    /// The progress has changed.
    fn progress(&mut self, progress: Progress) {
        let _ = progress;
    }

    /// Receives the result for the next input. Results arrive in the order of the inputs.
    fn outcome(&mut self, outcome: Outcome);

    /// No task runs and no offer fits. The explanation says why.
    fn stalled(&mut self, explanation: &Explanation) {
        let _ = explanation;
    }
}

/// Why a job could not finish.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The task definition is invalid.
    #[error("invalid task definition")]
    Task(#[from] InvalidTask),
    /// The caller stopped the job.
    #[error("stopped")]
    Stopped,
    /// The master has removed the framework, usually after [`FAILOVER`].
    #[error(
        "the cluster has stopped the tasks, because it has not heard from this command for a minute, or because \
         somebody has removed its framework. For work that outlasts your connection, use `proffer job submit`"
    )]
    Removed,
    /// The framework could not run.
    #[error(transparent)]
    Framework(#[from] proffer_framework::Error),
}

/// Runs a command on each input until all are done. If `stop` completes first, the running tasks are killed.
///
/// # Errors
/// Fails if the task definition is invalid, the framework cannot run, or `stop` completes. A failed input is not an
/// error. The observer receives it as an [`Outcome`].
pub async fn run(
    masters: &[MasterAddress],
    job: Job,
    observer: &mut dyn Observer,
    stop: impl Future<Output = ()>,
) -> Result<Progress, Error> {
    let (mut scheduler, mut outputs) = MapScheduler::new(job, masters, observer)?;
    if scheduler.is_done() {
        return Ok(scheduler.progress());
    }
    let mut builder = Framework::builder(scheduler.name())
        .skip_reservations()
        .failover_timeout(FAILOVER)
        .connect_timeout(CONNECT_TIMEOUT);
    for master in masters {
        builder = builder.master(master.as_str());
    }
    if let Some(role) = scheduler.role() {
        builder = builder.roles([role]);
    }
    let framework = builder.build()?;
    let handle = framework.handle();
    outputs.wake(handle.clone());
    let stopped = {
        let mut running = pin!(framework.run(&mut scheduler));
        tokio::select! {
            ended = &mut running => match ended {
                // All inputs have run, and the failover timeout removes the framework.
                Ok(_) | Err(proffer_framework::Error::TeardownUnconfirmed(_)) => false,
                Err(proffer_framework::Error::Removed(_)) => return Err(Error::Removed),
                Err(error) => return Err(error.into()),
            },
            () = stop => {
                handle.teardown().await?;
                running.await?;
                true
            }
        }
    };
    if stopped { Err(Error::Stopped) } else { Ok(scheduler.progress()) }
}

pub type Environment = BTreeMap<String, String>;
