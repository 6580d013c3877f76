//! Runs command lines as a person at a machine would type them.

use super::{Site, script};
use crate::{cluster::manual::CommandOutput, wait::WAIT_TIMEOUT};
use anyhow::{Context, Result, ensure};
use std::{fs, path::PathBuf, process::Command};

/// A Unix user's shell on a machine, without any settings.
#[derive(Debug, Clone)]
pub struct Shell {
    pub site: Site,
    pub user: String,
    pub machine: String,
}

impl Shell {
    /// The test's path to an absolute path of the running machine.
    #[must_use]
    pub fn path(&self, path: &str) -> PathBuf {
        self.site.directory().join(&self.machine).join(format!("files{path}"))
    }

    /// The test's path to the directory in which commands start.
    #[must_use]
    pub fn home(&self) -> PathBuf {
        self.path(if self.user == "root" { "/" } else { "/home" }).join(&self.user)
    }

    /// The machine's journal of all boots.
    pub fn journal(&self) -> Result<String> {
        let bytes = fs::read(self.site.directory().join(format!("{}.log", self.machine)))?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    #[must_use]
    pub fn command(&self, line: &str) -> Command {
        let mut command = script("site");
        command.args(["on", &format!("{}@{}", self.user, self.machine), line]).env("SITE", self.site.directory());
        command
    }

    /// What a line printed, whether it failed or not.
    pub async fn attempt(&self, line: &str) -> Result<CommandOutput> {
        let mut command = tokio::process::Command::from(self.command(line));
        let ended = tokio::time::timeout(4 * WAIT_TIMEOUT, command.kill_on_drop(true).output()).await;
        let ended = ended.with_context(|| format!("`{line}` does not end"))??;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        Ok(CommandOutput { code: ended.status.code(), output: text(&ended.stdout), errors: text(&ended.stderr) })
    }

    /// The output of a line that has to succeed.
    pub async fn run(&self, line: &str) -> Result<String> {
        let CommandOutput { code, output, errors } = self.attempt(line).await?;
        ensure!(code == Some(0), "`{line}` on {} exited with {code:?}:\n{errors}\n{output}", self.machine);
        Ok(output)
    }
}
