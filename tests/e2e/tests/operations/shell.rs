//! Runs command lines as a person at a machine would type them.

use anyhow::{Context, Result, ensure};
use e2e::{cluster::manual::CommandOutput, process::machine::Machine, wait::WAIT_TIMEOUT};
use std::{
    path::PathBuf,
    process::{Command, Stdio},
};

/// Ten tasks fill an agent, whatever the real machine has.
pub(crate) const AGENT_CPUS: &str = "cpus:1";

/// A shell with a home directory and no settings of Proffer's commands.
#[derive(Clone)]
pub(crate) struct Shell {
    pub(crate) home: PathBuf,
    /// The directory with `proffer` and the suite's programs.
    pub(crate) programs: PathBuf,
    /// None: it runs at the bridge, like the test.
    pub(crate) machine: Option<Machine>,
}

impl Shell {
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command =
            self.machine.as_ref().map_or_else(|| Command::new("env"), |machine| machine.command(&self.home));
        command.args(["sh", "-c", line]).current_dir(&self.home).env_clear().env("HOME", &self.home);
        command.env("PATH", format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", self.programs.display()));
        // The engine and the control groups belong to the real machine, and would outlast a lost one.
        command.env("PROFFER_DOCKER_SOCKET", self.home.join("no-engine")).env("PROFFER_AGENT_ISOLATION", "posix");
        command.env("PROFFER_AGENT_RESOURCES", AGENT_CPUS).env("PROFFER_AGENT_FORWARD", "none");
        command.stdin(Stdio::null());
        command
    }

    /// What a line printed, whether it failed or not.
    pub(crate) async fn attempt(&self, line: &str) -> Result<CommandOutput> {
        let mut command = tokio::process::Command::from(self.command(line));
        let ended = tokio::time::timeout(2 * WAIT_TIMEOUT, command.kill_on_drop(true).output()).await;
        let ended = ended.with_context(|| format!("`{line}` does not end"))??;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        Ok(CommandOutput { code: ended.status.code(), output: text(&ended.stdout), errors: text(&ended.stderr) })
    }

    /// The output of a line that has to succeed.
    pub(crate) async fn run(&self, line: &str) -> Result<String> {
        let ran = self.attempt(line).await?;
        ensure!(ran.code == Some(0), "`{line}` in {}: {ran:?}", self.home.display());
        Ok(ran.output)
    }
}
