//! The binary, for commands that need no cluster.

use anyhow::{Result, ensure};
use e2e::{
    binary::{Profile, proffer},
    ports::own_port,
};
use std::process::Command;

/// A command that sees none of the user's variables and logins. Its addresses name a port of this test where nothing
/// listens, so it cannot reach a cluster on the default ports.
pub(crate) fn isolated(arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(proffer(Profile::Dev)?);
    let nowhere = nowhere()?;
    command.args(arguments).env_clear();
    command.envs(["PROFFER_MASTER", "PROFFER_MARATHON", "PROFFER_BATCH"].map(|name| (name, &nowhere)));
    Ok(command)
}

fn nowhere() -> Result<String> {
    static PORT: std::sync::OnceLock<u16> = std::sync::OnceLock::new();
    let port = match PORT.get() {
        Some(port) => *port,
        None => own_port()?,
    };
    Ok(format!("127.0.0.1:{}", PORT.get_or_init(|| port)))
}

/// The standard output of a command that must succeed.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let ended = command.output()?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr).trim());
    Ok(String::from_utf8(ended.stdout)?)
}
