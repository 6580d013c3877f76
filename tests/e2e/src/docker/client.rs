//! A user's shell, in which Docker's unmodified clients find one engine or the front.

use crate::{
    process::Process,
    wait::{WAIT_TIMEOUT, eventually},
};
use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Output, Stdio},
};
use tokio::process::Command;

/// Runs bash scripts, which stop at the first error. Cheap to clone.
///
/// Scripts have `DOCKER_HOST`, the variables of `proffer`, the name of the busybox image in `IMAGE`, and the addresses of
/// the agents' engines in `ENGINE1`, `ENGINE2` and so on.
#[derive(Debug, Clone)]
pub struct Client {
    /// The value of `DOCKER_HOST`.
    pub host: String,
    /// The home and working directory.
    pub directory: PathBuf,
    pub(super) environment: Vec<(String, String)>,
}

impl Client {
    /// The same client with one more variable.
    #[must_use]
    pub fn with(&self, name: &str, value: &str) -> Self {
        let mut client = self.clone();
        client.environment.push((name.to_owned(), value.to_owned()));
        client
    }

    /// The same client with another `DOCKER_HOST`.
    #[must_use]
    pub fn at(&self, host: &str) -> Self {
        Self { host: host.to_owned(), ..self.with("DOCKER_HOST", host) }
    }

    /// Writes a file below the working directory, and creates its parents.
    pub fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.directory.join(path);
        fs::create_dir_all(path.parent().context("a file without a directory")?)?;
        fs::write(&path, text).with_context(|| format!("write {}", path.display()))
    }

    /// The command that runs a script.
    #[must_use]
    pub fn command(&self, script: &str) -> Command {
        let mut command = Command::new("bash");
        command.args(["-euo", "pipefail", "-c", script]).env_clear().envs(self.environment.clone());
        command.current_dir(&self.directory).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// Runs a script, whatever its exit code.
    pub async fn output(&self, script: &str) -> Result<Output> {
        // One script can have dozens of commands, such as a whole Compose project.
        let output = tokio::time::timeout(3 * WAIT_TIMEOUT, self.command(script).output()).await;
        output.with_context(|| format!("this does not end: {script}"))?.context("start bash")
    }

    /// Runs a script that must succeed, and returns its trimmed standard output.
    pub async fn run(&self, script: &str) -> Result<String> {
        let output = self.output(script).await?;
        let out = String::from_utf8_lossy(&output.stdout);
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{script}\n{}\n{out}{errors}", output.status);
        Ok(out.trim().to_owned())
    }

    /// Runs a script that must succeed and print exactly this, apart from white space at the ends.
    pub async fn prints(&self, script: &str, expected: &str) -> Result<()> {
        let printed = self.run(script).await?;
        ensure!(printed == expected, "{script}\nprinted {printed:?} instead of {expected:?}");
        Ok(())
    }

    /// Runs a script that must end with this code, and have this text in its standard error. Returns the standard error.
    pub async fn fails(&self, script: &str, code: i32, text: &str) -> Result<String> {
        let output = self.output(script).await?;
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        let is_expected = output.status.code() == Some(code) && errors.contains(text);
        ensure!(is_expected, "{script}\nexpected code {code} and {text:?}, but got {}\n{errors}", output.status);
        Ok(errors)
    }

    /// Repeats a script until it succeeds and prints exactly this.
    pub async fn eventually(&self, script: &str, expected: &str) -> Result<()> {
        eventually(|| self.prints(script, expected)).await
    }

    /// Starts one command in the background. Its output goes to `<name>.log` in the working directory.
    pub fn start(&self, name: &str, line: &str) -> Result<Process> {
        let variables = self.environment.iter().map(|(name, value)| format!("{name}={value}"));
        let shell = ["bash".to_owned(), "-c".to_owned(), format!("exec {line}")];
        let arguments: Vec<String> = ["-i".to_owned()].into_iter().chain(variables).chain(shell).collect();
        Process::start(name, &self.directory, Path::new("env"), &arguments)
    }
}
