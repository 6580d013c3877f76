//! Real processes that end with their owner.

pub mod descendants;
pub mod machine;
pub(crate) mod own_files;
pub(crate) mod servers;

use crate::{logs, test_directory, wait};
use anyhow::{Context, Result};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    fs::File,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

/// How long a dropped process may take to end after SIGTERM.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A started process. It is killed when this is dropped.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a program; what it prints goes to `<directory>/<name>.log`.
    pub fn start(name: &str, directory: &Path, program: &Path, arguments: &[String]) -> Result<Self> {
        Self::start_with(name, directory, program, arguments, &[])
    }

    /// Starts a program with more in its environment than this process has.
    pub fn start_with(
        name: &str,
        directory: &Path,
        program: &Path,
        arguments: &[String],
        environment: &[(String, String)],
    ) -> Result<Self> {
        Self::spawn(name, directory, Command::new(program).args(arguments).envs(environment.iter().cloned()))
    }

    /// Like [`Self::start`], for a prepared command.
    pub fn spawn(name: &str, directory: &Path, command: &mut Command) -> Result<Self> {
        let log = directory.join(format!("{name}.log"));
        let out = File::options().create(true).append(true).open(&log).context("open the log of a process")?;
        let errors = out.try_clone().context("open the log of a process twice")?;
        if command.get_args().next().is_some_and(|subcommand| subcommand == "agent") {
            own_files::separate(name, directory, command).context("give an agent its own files")?;
        }
        die_with_parent(command.stdin(Stdio::null()).stdout(out).stderr(errors).current_dir(directory));
        let child = command.spawn().with_context(|| format!("start {}", command.get_program().display()))?;
        let process = Self { name: name.to_owned(), child, log };
        if let Some(work) = own_files::work_directory(command.get_args()) {
            own_files::hide_from_each_other(process.pid(), directory.join(work))
                .context("hide an agent's directory")?;
        }
        Ok(process)
    }

    /// Marks it as a server, whose exit fails the test at once. That stops when the test sends it a signal to end,
    /// waits for its end, or calls [`Self::expect_exit`].
    #[must_use]
    pub fn watched(self) -> Self {
        servers::add(self.pid(), &self.log);
        self
    }

    /// Allows a server to exit from now on.
    pub fn expect_exit(&self) {
        servers::remove(self.pid());
    }

    #[must_use]
    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        if matches!(signal, Signal::SIGKILL | Signal::SIGTERM | Signal::SIGINT | Signal::SIGQUIT) {
            self.expect_exit();
        }
        kill(self.pid(), signal).with_context(|| format!("send {signal} to {}", self.name))
    }

    /// Has it stand still, and waits until every thread of it does: they go on for a moment after the signal.
    pub async fn stop(&self) -> Result<()> {
        self.signal(Signal::SIGSTOP)?;
        let threads = format!("/proc/{}/task", self.pid());
        wait::until(&format!("{} stands still", self.name), || async {
            let mut threads = std::fs::read_dir(&threads).ok()?.flatten();
            let stands = |thread: std::fs::DirEntry| {
                let status = std::fs::read_to_string(thread.path().join("status")).unwrap_or_default();
                status.lines().any(|line| line.starts_with("State:") && line.contains("T (stopped)"))
            };
            threads.all(stands).then_some(())
        })
        .await
    }

    /// Waits for its end.
    pub async fn ended(&mut self) -> Result<ExitStatus> {
        self.expect_exit();
        let name = self.name.clone();
        let child = std::cell::RefCell::new(&mut self.child);
        wait::until(&format!("{name} ended"), || async { child.borrow_mut().try_wait().ok().flatten() }).await
    }

    /// Like [`Self::ended`], for a test that is not async.
    pub fn block_until_ended(&mut self) -> Result<ExitStatus> {
        self.expect_exit();
        wait::block_for(wait::WAIT_TIMEOUT, || {
            self.child.try_wait()?.with_context(|| format!("{} still runs", self.name))
        })
    }

    /// What it printed so far.
    #[must_use]
    pub fn printed(&self) -> String {
        logs::read(&self.log)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.expect_exit();
        // Benchmarks have no supervisor that prints the logs.
        if std::thread::panicking() && test_directory().is_none() {
            eprintln!("--- last lines of {}:\n{}", self.name, logs::tail(&self.log));
        }
        // The id of a collected process may belong to another one by now.
        if !matches!(self.child.try_wait(), Ok(None)) {
            return;
        }
        let _ = self.signal(Signal::SIGTERM).and_then(|()| self.signal(Signal::SIGCONT));
        if wait::block_for(STOP_TIMEOUT, || self.child.try_wait()?.context("it still runs")).is_err() {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

/// Makes the kernel kill the command's process when this thread ends, so that a killed test leaves nothing behind.
pub(crate) fn die_with_parent(command: &mut Command) {
    // SAFETY: prctl is async-signal-safe and touches nothing of the parent.
    unsafe {
        command.pre_exec(|| Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?));
    }
}
