//! The commands and the logs of a cluster's processes.

use anyhow::{Context, Result};
use std::{
    fs::File,
    path::{Path, PathBuf},
    process::Command,
};

/// This same binary, to start a role of the cluster with.
pub(super) fn this_program() -> Result<PathBuf> {
    proffer_os::program::own().context("cannot find this program's path")
}

/// What decides about the roles of the cluster, and must not come from the shell in which it is started.
const FOREIGN: [&str; 3] = ["PROFFER_ZK", "PROFFER_MARATHON_ZK", "PROFFER_DOCKER_ZK"];

/// How the names begin of what concerns another HAProxy than that of the cluster.
const FOREIGN_HAPROXY: &str = "PROFFER_HAPROXY";

/// The command of a process, with its output in its log.
pub(super) fn logged(
    name: &str,
    directory: &Path,
    program: &Path,
    arguments: &[String],
    environment: &[(String, String)],
) -> Result<Command> {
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
        .stdout(file.try_clone().context("log")?)
        .stderr(file);
    Ok(command)
}

/// The last line that a role wrote.
pub(super) fn log_tail(name: &str, directory: &Path) -> String {
    let text = std::fs::read(directory.join(format!("{name}.log"))).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    text.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("no output").to_owned()
}
