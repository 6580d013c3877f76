//! Runs the operator's prolog and epilog as the agent's user.
//!
//! **Architecture invariant:** the program, its arguments, its directory and the names of its variables never depend on the
//! task. A script gets facts about the job only as the values of a fixed list of variables.

mod ownership;
mod variables;

pub use ownership::{UnsafeScript, check};

use crate::layout::Layout;
use executor_core::{Script, ScriptError};
use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};
use proffer_os::signals::UsualSignals;
use proto_types::executor_messages::TaskLaunch;
use serde_json::{Value, json};
use std::{
    fs, io,
    os::unix::process::ExitStatusExt,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    sync::Arc,
    time::Duration,
};
use tokio::{io::AsyncReadExt, process::ChildStderr, task::spawn_blocking, time::timeout};

/// The agent's file with the settings. Executors outlive the agent, so they read it whenever they connect.
const FILE: &str = "scripts.json";

/// The part of a script's standard error in which its last line is looked for.
const TAIL_BYTES: usize = 4096;

/// The longest wait for the rest of that after the script's end. A daemon that it has started may keep the pipe open.
const TAIL_TIMEOUT: Duration = Duration::from_millis(200);

/// The agent's prolog and epilog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scripts {
    pub prolog: Option<PathBuf>,
    pub epilog: Option<PathBuf>,
    /// The time after which a script is killed and has failed.
    pub timeout: Duration,
}

impl Scripts {
    /// Stores them for the executors.
    pub fn write(&self, layout: &Layout) -> io::Result<()> {
        let path = layout.root().join(FILE);
        if self.present().is_empty() {
            return if path.exists() { fs::remove_file(path) } else { Ok(()) };
        }
        if Self::read(layout).is_ok_and(|stored| stored == *self) {
            return Ok(());
        }
        let [prolog, epilog] =
            [&self.prolog, &self.epilog].map(|path| path.as_ref().map(|path| path.to_string_lossy()));
        let timeout_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        let draft = path.with_extension("new");
        fs::write(&draft, json!({ "prolog": prolog, "epilog": epilog, "timeout_ms": timeout_ms }).to_string())?;
        fs::rename(draft, path)
    }

    pub(crate) fn read(layout: &Layout) -> io::Result<Self> {
        let stored: Value = match fs::read(layout.root().join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            bytes => serde_json::from_slice(&bytes?)?,
        };
        let [prolog, epilog] = ["prolog", "epilog"].map(|name| stored[name].as_str().map(PathBuf::from));
        let timeout_ms = stored["timeout_ms"].as_u64().ok_or(io::ErrorKind::InvalidData)?;
        Ok(Self { prolog, epilog, timeout: Duration::from_millis(timeout_ms) })
    }

    pub(crate) fn present(&self) -> Vec<Script> {
        [Script::Prolog, Script::Epilog].into_iter().filter(|script| self.path(*script).is_some()).collect()
    }

    fn path(&self, script: Script) -> Option<&Path> {
        match script {
            Script::Prolog => self.prolog.as_deref(),
            Script::Epilog => self.epilog.as_deref(),
        }
    }

    /// Runs a script for a task on the agent of this name.
    pub(crate) async fn run(&self, script: Script, launch: Arc<TaskLaunch>, host: String) -> Result<(), ScriptError> {
        let Some(path) = self.path(script) else { return Ok(()) };
        let owned = path.to_owned();
        let job = launch.task.job_id().unwrap_or_default();
        // Both may wait for a file server or a directory server.
        let prepare = move || {
            let variables = variables::of(script, &launch, &host)?;
            check(&owned).map(|()| variables).map_err(|error| ScriptError::Failed(error.to_string()))
        };
        let variables = spawn_blocking(prepare).await.map_err(|error| ScriptError::Failed(error.to_string()))??;
        let (ended, last_line) = execute(path, variables, self.timeout)
            .await
            .map_err(|error| ScriptError::Failed(format!("cannot run {}: {error}", path.display())))?;
        let how = match ended.map(|status| (status.code(), status.signal())) {
            Some((Some(0), _)) => return Ok(()),
            Some((Some(code), _)) => format!("exited with code {code}"),
            Some((None, signal)) => format!("was ended by signal {}", signal.unwrap_or_default()),
            None => format!("did not end within {} s", self.timeout.as_secs_f64()),
        };
        let said = if last_line.is_empty() { String::new() } else { format!(": {last_line}") };
        Err(ScriptError::Failed(format!("{} {how} for job {job}{said}", path.display())))
    }
}

/// How the program ended, or none if it took too long, and the last line of its standard error.
async fn execute(
    path: &Path,
    variables: variables::Variables,
    limit: Duration,
) -> io::Result<(Option<ExitStatus>, String)> {
    let mut child = tokio::process::Command::new(path)
        .env_clear()
        .envs(variables)
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .process_group(0)
        .usual_signals()
        .spawn()?;
    let group = child.id().and_then(|pid| i32::try_from(pid).ok()).map(Pid::from_raw);
    let mut errors = child.stderr.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let mut tail = Vec::new();
    let reading = async {
        keep_tail(&mut errors, &mut tail).await;
        std::future::pending().await
    };
    let ended = tokio::select! {
        ended = timeout(limit, child.wait()) => ended.ok(),
        never = reading => never,
    };
    if let Some(group) = group.filter(|_| ended.is_none()) {
        let _ = killpg(group, Signal::SIGKILL);
    }
    let ended = ended.transpose()?;
    if !ended.is_some_and(|status| status.success()) {
        let _ = timeout(TAIL_TIMEOUT, keep_tail(&mut errors, &mut tail)).await;
    }
    let text = String::from_utf8_lossy(&tail);
    Ok((ended, variables::one_line(text.trim_end().lines().next_back().unwrap_or_default())))
}

async fn keep_tail(errors: &mut ChildStderr, tail: &mut Vec<u8>) {
    let mut buffer = [0; 1024];
    while let Ok(count @ 1..) = errors.read(&mut buffer).await {
        tail.extend_from_slice(&buffer[..count]);
        tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
    }
}

#[cfg(test)]
mod tests;
