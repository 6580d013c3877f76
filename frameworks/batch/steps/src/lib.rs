//! Runs the processes of a job on its agents.
//!
//! ```text
//!   srun (step/) ──────────┐                    ┌─ the script, on the first agent
//!   mpirun ─► remote_shell ┼─ protocol/ ─► supervisor/ ─ the tasks of steps
//!   scancel, sstat, salloc ┘                    └─ slots: which step has which cpus and GPUs
//! ```
//!
//! A job has one supervisor on each agent. Whoever has the job's key can ask it to start a task. Each task has its own
//! connection, and is killed when that connection breaks. Steps need neither the batch framework nor a master.
//!
//! A job with one agent begins in [`forked`], and only gets its supervisor when it needs one.
//!
//! Agents only run on Linux. On other systems, this crate has the side of `srun` and the other commands.

#![cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "the shared modules also serve the supervisor"))]

mod allocation;
pub mod control;
#[cfg(target_os = "linux")]
pub mod forked;
#[cfg(target_os = "linux")]
mod job_output;
pub mod mpi;
pub mod process;
pub mod protocol;
#[cfg(target_os = "linux")]
mod release;
mod remote_shell;
#[cfg(target_os = "linux")]
mod script_download;
mod shell_words;
pub mod step;
#[cfg(target_os = "linux")]
mod supervisor;
pub mod symlinks;
mod task_control;

pub use allocation::{Allocation, Host};
#[cfg(target_os = "linux")]
pub use job_output::run_with_output;
pub use remote_shell::{run_all, shell};
#[cfg(target_os = "linux")]
pub use script_download::print_script;
#[cfg(target_os = "linux")]
pub use supervisor::{serve, supervise};

/// Why a step cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The process is no task of a job of several agents.
    #[error("{0} is not set; this command only runs in a job whose script starts tasks on several agents")]
    Outside(&'static str),
    /// What is asked for makes no sense.
    #[error("{0}")]
    Usage(String),
    /// The other side cannot be reached, or broke off.
    #[error("{host}")]
    Connection {
        host: String,
        #[source]
        source: std::io::Error,
    },
    /// Nothing can be started or listened to here.
    #[error("{what}")]
    Here {
        what: &'static str,
        #[source]
        source: std::io::Error,
    },
}

impl Error {
    /// Wraps the failure of something that was tried on this machine.
    fn here(what: &'static str) -> impl FnOnce(std::io::Error) -> Self {
        move |source| Self::Here { what, source }
    }
}

/// The exit code of a process as a shell reports it: 128 plus the number of a signal that ended it.
#[must_use]
pub fn exit_code(status: std::process::ExitStatus) -> i32 {
    use std::os::unix::process::ExitStatusExt;
    status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(1)
}
