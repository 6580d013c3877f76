//! Settings of a job's processes: GPUs, inherited limits and variables, signals, output files, and out-of-memory kills.

#[cfg(target_os = "linux")]
pub(crate) mod child;
pub(crate) mod gpus;
pub mod inherited;
#[cfg(target_os = "linux")]
pub(crate) mod oom;
pub(crate) mod output_file;

use nix::sys::signal::Signal;

/// The signals of a kill or a preemption. All processes of a job get them, but they are meant for the job's own.
pub(crate) const JOB_SIGNALS: [Signal; 5] =
    [Signal::SIGTERM, Signal::SIGHUP, Signal::SIGINT, Signal::SIGUSR1, Signal::SIGUSR2];
