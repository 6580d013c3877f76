//! Starting the processes of a cluster.

use anyhow::{Context, Result};
use nix::{
    sys::{prctl, signal::Signal},
    unistd::{Pid, getpid, getppid},
};
use proffer_os::signals::UsualSignals;
use std::{
    fs::File,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// This same binary, to start a role of the cluster with.
pub(super) fn this_program() -> Result<PathBuf> {
    proffer_os::program::own().context("cannot find this program's path")
}

/// What decides about the roles of the cluster, and must not come from the shell in which it is started.
const FOREIGN: [&str; 3] = ["PROFFER_ZK", "PROFFER_MARATHON_ZK", "PROFFER_DOCKER_ZK"];

/// How the names begin of what concerns another HAProxy than that of the cluster.
const FOREIGN_HAPROXY: &str = "PROFFER_HAPROXY";

/// Starts a process of the cluster. It leads its own process group, so that a Ctrl-C of the terminal reaches only its
/// parent, and is asked to end when its parent dies.
pub(super) fn start(
    name: &str,
    directory: &Path,
    program: &Path,
    arguments: &[String],
    environment: &[(&str, String)],
) -> Result<Pid> {
    let log = directory.join(format!("{name}.log"));
    let file = File::options().create(true).append(true).open(&log).with_context(|| log.display().to_string())?;
    let mut command = Command::new(program);
    let is_foreign = |name: &str| FOREIGN.contains(&name) || name.starts_with(FOREIGN_HAPROXY);
    for (variable, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_foreign)) {
        command.env_remove(variable);
    }
    command
        .args(arguments)
        .envs(environment.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        .stdout(Stdio::from(file.try_clone().context("log")?))
        .stderr(Stdio::from(file))
        .process_group(0)
        .usual_signals();
    let parent = getpid();
    // SAFETY: between fork and exec only system calls are made; nothing allocates.
    unsafe {
        command.pre_exec(move || {
            prctl::set_pdeathsig(Signal::SIGTERM)?;
            if getppid() != parent {
                return Err(std::io::Error::from_raw_os_error(nix::libc::ESRCH));
            }
            Ok(())
        });
    }
    let child = command.spawn().with_context(|| format!("cannot start {name}"))?;
    Ok(Pid::from_raw(child.id().cast_signed()))
}

/// The last line that a role wrote.
pub(super) fn log_tail(name: &str, directory: &Path) -> String {
    let text = std::fs::read(directory.join(format!("{name}.log"))).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    text.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("no output").to_owned()
}
