//! Starts a job in a fork of the agent's launcher, so that a short job never loads this binary.
//!
//! The fork starts the job's command, copies its output, and ends with its exit code. For anything else it executes the
//! program that the task's shell line names, which takes over: a step, a signal, a failure, or a command that runs longer.
//! If the command cannot be started, the shell line runs instead and reports why.
//!
//! The fork has the launcher's memory. It must not start threads, use the network or read files that the job names.

pub(crate) mod handover;
pub(crate) mod running;
pub(crate) mod spawn;

use crate::{job_output, mpi::host_files, supervisor, symlinks};
use batch_api::{Redirection, slurm::Variables};
use nix::unistd::{AccessFlags, eaccess};
use proto_types::JobStart;
use std::{fs::File, io::ErrorKind, path::Path};

/// Creates the links to Slurm's commands and the host files that the jobs of an agent share. Without them, each job
/// creates its own.
pub fn prepare(start: JobStart, variables: &Variables, work_directory: &Path, program: &Path) {
    if start == JobStart::Supervisor
        && symlinks::share(work_directory, program).is_ok()
        && let Some(host) = variables.get("PROFFER_HOSTNAME")
    {
        let _ = host_files::share(&symlinks::job_directory(work_directory), host);
    }
}

/// Does what the shell line would do, and returns the exit code. None: the command has not been started.
/// `score` is this process's `oom_score_adj`.
#[must_use]
pub fn run(
    start: JobStart,
    line: &str,
    variables: &Variables,
    work_directory: &Path,
    score: Option<File>,
) -> Option<i32> {
    // The handover would fail if the job's user may not execute this binary.
    eaccess("/proc/self/exe", AccessFlags::X_OK).ok()?;
    match start {
        JobStart::Supervisor => supervisor::forked::run(variables, work_directory, score),
        JobStart::Redirected => job_output::run_forked(&Redirection::of(line)?, variables, score),
    }
}

/// Whether an output file can be opened twice without harm, and without waiting. A named pipe cannot.
pub(crate) fn is_plain_file(path: &str) -> bool {
    path == "/dev/null"
        || std::fs::metadata(path).map_or_else(|error| error.kind() == ErrorKind::NotFound, |found| found.is_file())
}
