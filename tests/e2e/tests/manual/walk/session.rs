//! A reader's shell.

use crate::manual::shell::Line;
use anyhow::{Context, Result, ensure};
use e2e::{process::Process, wait::until};
use std::{
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt, process::ExitStatusExt},
    path::PathBuf,
};

/// The exit code after Ctrl-C.
const INTERRUPTED: i32 = 130;

/// The machine and the cluster on which a page is followed.
pub(super) trait Target {
    /// The working directory of the commands.
    fn directory(&self) -> PathBuf;
    /// The code of a line, with this cluster's addresses.
    fn translate(&self, line: &Line) -> Result<String>;
    fn spawn(&self, script: &str) -> Result<Process>;
    fn press_ctrl_c(&self, process: &Process) -> Result<()>;
    fn kill_master(&self, last_output: &str) -> Result<()>;
}

pub(super) struct Session<'a> {
    target: &'a dyn Target,
    background: Vec<Process>,
    /// The `export` lines so far, which are repeated before each command.
    exports: String,
    last_output: String,
}

impl<'a> Session<'a> {
    pub(super) fn new(target: &'a dyn Target) -> Self {
        Self { target, background: Vec::new(), exports: String::new(), last_output: String::new() }
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.target.directory().join(name);
        fs::write(&path, text)?;
        Ok(fs::set_permissions(path, Permissions::from_mode(0o755))?)
    }

    /// Runs a line and checks its exit code. The cluster runs already.
    pub(super) async fn run(&mut self, line: &Line) -> Result<()> {
        if line.code.starts_with("proffer up") {
            return Ok(());
        }
        if line.code == "kill -9 PID" {
            return self.target.kill_master(&self.last_output);
        }
        let code = self.target.translate(line)?;
        if let Some(code) = code.strip_suffix('&') {
            self.background.push(self.spawn(&format!("exec env {code}"))?);
            return Ok(());
        }
        if line.comment.contains("Ctrl-C") {
            return self.interrupt(&code).await;
        }
        let stated = line
            .comment
            .split("exits with ")
            .nth(1)
            .and_then(|rest| rest.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok());
        let expected = stated.unwrap_or(0);
        let (actual, printed) = ended(self.spawn(&code)?).await?;
        ensure!(actual == expected, "exited with {actual} instead of {expected}:\n{printed}");
        self.last_output = printed;
        if code.starts_with("export ") {
            self.exports.extend([code.as_str(), "\n"]);
        }
        Ok(())
    }

    /// Repeats a line until it succeeds.
    pub(super) async fn repeat(&self, line: &Line) -> Result<()> {
        let code = self.target.translate(line)?;
        until("it succeeds", async || (ended(self.spawn(&code).ok()?).await.ok()?.0 == 0).then_some(())).await
    }

    async fn interrupt(&self, code: &str) -> Result<()> {
        let process = self.spawn(&format!("exec env {code}"))?;
        until("it prints something", async || (!process.printed().is_empty()).then_some(())).await?;
        self.target.press_ctrl_c(&process)?;
        let (code, printed) = ended(process).await?;
        ensure!([0, INTERRUPTED].contains(&code), "exited with {code} after Ctrl-C:\n{printed}");
        Ok(())
    }

    fn spawn(&self, code: &str) -> Result<Process> {
        self.target.spawn(&format!("{}{code}", self.exports))
    }
}

/// Waits for a process, and returns its exit code as a shell reports it, and its output.
async fn ended(mut process: Process) -> Result<(i32, String)> {
    let status = process.ended().await.with_context(|| process.printed())?;
    Ok((status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default()), process.printed()))
}
