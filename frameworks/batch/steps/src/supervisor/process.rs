//! Prepares the processes of scripts and tasks.

use crate::{mpi::server_signals, process::inherited, protocol::messages::Task, symlinks};
use batch_api::slurm::Variables;
use nix::{
    libc,
    sched::{CpuSet, sched_getaffinity, sched_setaffinity},
    unistd::{Pid, setsid},
};
use std::{io, os::fd::RawFd, path::Path};
use tokio::process::Command;

/// A command for a child of this process in a session of its own.
pub(crate) fn command(task: &Task, variables: &Variables) -> Command {
    let mut command = program(task, variables);
    add_session(&mut command, task, variables, 0, None);
    command
}

/// A command with the task's program, arguments, environment and directory.
pub(super) fn program(task: &Task, variables: &Variables) -> Command {
    let (name, arguments) = task.command.split_first().map_or(("", &[][..]), |(name, rest)| (name.as_str(), rest));
    let directory = Path::new(task.directory.as_deref().unwrap_or("."));
    let found = symlinks::find_program(name, variables.get("PATH").map_or("", String::as_str), directory);
    let mut command =
        Command::new(found.map_or_else(|| name.into(), |path| path.components().collect::<std::path::PathBuf>()));
    command.args(arguments).env_clear().envs(variables).current_dir(directory);
    command
}

/// Gives the task a session of its own, with its limits, cores and signals. `job_cpus` is the number of the job's cpus on
/// this agent, and `kept` a descriptor that the program inherits.
pub(super) fn add_session(
    command: &mut Command,
    task: &Task,
    variables: &Variables,
    job_cpus: usize,
    kept: Option<RawFd>,
) {
    let inherited = task.inherited.clone();
    let cores = cores(&task.cpus, job_cpus);
    let has_terminal = task.terminal.is_some();
    let score = crate::process::oom::ChildScore::new();
    let blocked = server_signals::blocked(variables);
    // SAFETY: between fork and exec, this only makes system calls.
    unsafe {
        command.pre_exec(move || {
            setsid()?;
            score.apply();
            inherited::apply(&inherited);
            if let Some(cores) = &cores {
                sched_setaffinity(Pid::from_raw(0), cores)?;
            }
            let failed = (has_terminal && libc::ioctl(0, libc::TIOCSCTTY, 0) < 0)
                || kept.is_some_and(|descriptor| libc::fcntl(descriptor, libc::F_SETFD, 0) < 0);
            if failed {
                return Err(io::Error::last_os_error());
            }
            proffer_os::signals::reset()?;
            Ok(blocked.map_or(Ok(()), |signals| signals.thread_block())?)
        });
    }
}

/// The cores at these positions. None unless the job has cores of its own: otherwise all jobs would meet on the first ones.
fn cores(positions: &[u32], job_cpus: usize) -> Option<CpuSet> {
    let allowed = sched_getaffinity(Pid::from_raw(0)).ok().filter(|_| !positions.is_empty())?;
    let allowed: Vec<usize> = (0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true)).collect();
    let mut cores = CpuSet::new();
    for position in positions {
        cores.set(*allowed.get(*position as usize)?).ok()?;
    }
    (allowed.len() == job_cpus).then_some(cores)
}

/// Signals a process, or a process group by its negative number. It may have ended already.
pub(super) fn signal(target: i32, signal: i32) {
    // SAFETY: a system call without pointers. The safe form has no real-time signals.
    unsafe { libc::kill(target, signal) };
}
