//! Sets up a secured cluster step by step, with the commands that an operator would type.

use crate::{
    binary::{Profile, proffer},
    ports::own_port,
    process::{Process, descendants::KillOnDrop},
    wait::{WAIT_TIMEOUT, eventually, until},
};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::process::Command;

/// A directory for roles and logins. Declare it before the processes that it starts, so that they end first.
#[derive(Debug)]
pub struct ManualCluster {
    _cleanup: KillOnDrop,
    directory: TempDir,
    binary: PathBuf,
    /// Where commands and roles look for masters.
    pub masters: String,
}

/// What a command printed, and how it ended.
#[derive(Debug, Clone)]
pub struct CommandOutput {
    /// None: a signal ended it.
    pub code: Option<i32>,
    /// Its standard output, without white space around it.
    pub output: String,
    /// Its standard error.
    pub errors: String,
}

/// A loopback address that no other test takes.
pub fn address() -> Result<String> {
    Ok(format!("127.0.0.1:{}", own_port()?))
}

impl ManualCluster {
    /// An empty one, with a free address for its first master.
    pub fn new() -> Result<Self> {
        let directory = harness::directory("cluster").context("make a directory")?;
        // Tasks of other users have to reach their sandboxes.
        std::fs::set_permissions(&directory, std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
        let binary = proffer(Profile::Dev)?;
        let masters = address()?;
        Ok(Self { _cleanup: KillOnDrop(directory.path().to_owned()), directory, binary, masters })
    }

    /// Its directory. Each role works in the one below it that has the role's name, and logs to `NAME.log`.
    #[must_use]
    pub fn home(&self) -> &Path {
        self.directory.path()
    }

    #[must_use]
    pub fn binary(&self) -> &Path {
        &self.binary
    }

    /// What its commands and roles have in their environment.
    #[must_use]
    pub fn environment(&self) -> Vec<(String, String)> {
        let logins = self.home().join("config").display().to_string();
        [("XDG_CONFIG_HOME", logins), ("PROFFER_MASTER", self.masters.clone()), ("PROFFER_TOKEN", String::new())]
            .map(|(name, value)| (name.to_owned(), value))
            .into()
    }

    /// Starts a role, such as `agent --join TOKEN`, in the directory of this name.
    pub fn start(&self, name: &str, line: &str) -> Result<Process> {
        let words = line.split_whitespace().map(str::to_owned);
        let arguments: Vec<String> =
            words.chain(["--dir".to_owned(), self.home().join(name).display().to_string()]).collect();
        Process::start_with(name, self.home(), &self.binary, &arguments, &self.environment()).map(Process::watched)
    }

    /// Starts the first master with these further flags, and waits until its administrator is logged in.
    pub async fn found(&self, flags: &str) -> Result<Process> {
        let master = self.start("master", &format!("master --secure --listen {} {flags}", self.masters))?;
        self.eventually("whoami", |output| output.contains("administrator")).await.with_context(|| master.printed())?;
        Ok(master)
    }

    /// Starts an agent with these further flags. Its tasks end with it, unless it is killed.
    pub fn agent(&self, name: &str, flags: &str) -> Result<Process> {
        self.start(name, &format!("agent --listen 127.0.0.1:0 --resources cpus:4;mem:1024 --stop-tasks {flags}"))
    }

    /// Waits until exactly so many agents are connected.
    pub async fn connected(&self, agents: u64) -> Result<()> {
        let count =
            |output: &str| serde_json::from_str::<Value>(output).ok()?["cluster"]["agents"]["connected"].as_u64();
        self.eventually("status --json", |output| count(output) == Some(agents)).await.map(drop)
    }

    /// Runs a command with a token. With an empty one it uses the logins of this cluster, and with `none` no credential.
    /// What stands behind ` -- ` is a line for the shell.
    pub async fn run_as(&self, token: &str, line: &str) -> Result<CommandOutput> {
        let (words, script) = line.split_once(" -- ").map_or((line, None), |(words, script)| (words, Some(script)));
        let mut command = Command::new(&self.binary);
        command.args(words.split_whitespace()).args(script.into_iter().flat_map(|script| ["--", "sh", "-c", script]));
        command.envs(self.environment()).env("PROFFER_TOKEN", token).current_dir(self.home()).kill_on_drop(true);
        let ended = tokio::time::timeout(WAIT_TIMEOUT, command.output())
            .await
            .with_context(|| format!("{line} does not end"))??;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        Ok(CommandOutput { code: ended.status.code(), output: text(&ended.stdout), errors: text(&ended.stderr) })
    }

    /// The output of a command that succeeds with the login of this cluster.
    pub async fn run(&self, line: &str) -> Result<String> {
        let ran = self.run_as("", line).await?;
        ensure!(ran.code == Some(0), "{line}: {ran:?}");
        Ok(ran.output)
    }

    /// What a command says that fails with this token.
    pub async fn refusal(&self, token: &str, line: &str) -> Result<String> {
        let ran = self.run_as(token, line).await?;
        ensure!(ran.code != Some(0), "{line}: {ran:?}");
        Ok(ran.errors)
    }

    /// Runs a command until its output is as wanted, and returns that.
    pub async fn eventually(&self, line: &str, is_wanted: impl Fn(&str) -> bool) -> Result<String> {
        eventually(|| async {
            let ran = self.run_as("", line).await?;
            ensure!(is_wanted(&ran.output), "{line}: {ran:?}");
            Ok(ran.output)
        })
        .await
    }
}

/// Waits until a process has printed a text.
pub async fn says(process: &Process, text: &str) -> Result<()> {
    let what = format!("it says {text:?}");
    let said = until(&what, || async { process.printed().contains(text).then_some(()) });
    said.await.with_context(|| process.printed())
}
