//! A HAProxy that haproxy-gen runs itself. It keeps serving when haproxy-gen ends, and the next one takes it over.

use super::{alerts, files::Files, master::Master, other_listeners::Abandoned, program::Program};
use haproxy_gen_core::apply::Process as Worker;
use nix::{
    errno::Errno,
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_os::signals::UsualSignals;
use std::{
    fs::{File, OpenOptions},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::MetadataExt,
    path::PathBuf,
    process::{ExitStatus, Stdio},
    time::Duration,
};
use tokio::{
    process::{Child, Command},
    time::{sleep, timeout},
};

const PID_FILE: &str = "haproxy.pid";

/// How long connections have to finish when HAProxy is to end.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// How often to check whether a process that is not our child has ended.
const POLL: Duration = Duration::from_millis(200);

/// How large what HAProxy says may grow before it is begun anew.
const LOG_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("cannot start {}", program.display())]
    Start {
        program: PathBuf,
        #[source]
        source: io::Error,
    },
    #[error("HAProxy exited during startup: {}", alerts(.0))]
    Ended(String),
}

#[derive(Debug)]
enum Running {
    Child(Child),
    /// Started by one before.
    Found(Pid),
}

#[derive(Debug)]
pub(crate) struct Process {
    program: Program,
    files: Files,
    master: Master,
    running: Option<Running>,
    abandoned: Abandoned,
}

impl Process {
    /// Takes over a HAProxy that already runs. One that has lost its directory cannot be updated, so it is replaced.
    pub(crate) async fn find(program: Program, files: Files, master: Master) -> Self {
        let answering = master.processes().await.ok().and_then(|processes| processes.master);
        let answering = answering.and_then(|found| i32::try_from(found.pid).ok()).map(Pid::from_raw);
        let mut process = Self { program, files, master, running: None, abandoned: Abandoned::default() };
        // One that has just been started does not answer yet.
        let found = answering.or_else(|| noted(&process.files));
        if let Some(pid) = found.filter(|pid| !has_lost_directory(*pid, &process.files)) {
            tracing::info!(%pid, "taking over a running HAProxy");
            process.running = Some(Running::Found(pid));
            process.note(pid);
        } else {
            process.abandoned = Abandoned::find(&process.files.config());
        }
        process
    }

    /// Stops an abandoned HAProxy, which has served until this one does. Returns whether there was one.
    pub(crate) fn stop_abandoned(&mut self) -> bool {
        self.abandoned.stop(&self.files.config())
    }

    pub(crate) fn pid(&self) -> Option<Pid> {
        match self.running.as_ref()? {
            Running::Child(child) => child.id().and_then(|pid| i32::try_from(pid).ok()).map(Pid::from_raw),
            Running::Found(pid) => Some(*pid),
        }
    }

    /// Writes its process id down, for the next haproxy-gen and for operators.
    fn note(&self, pid: Pid) {
        if let Err(error) = self.files.write(PID_FILE, &format!("{pid}\n")) {
            tracing::warn!(why = proffer_client::exit::chain(&error), "cannot write HAProxy's process id");
        }
    }

    pub(crate) fn runs(&self) -> bool {
        self.running.is_some()
    }

    pub(crate) async fn start(&mut self) -> Result<Worker, Error> {
        let mark = self.mark();
        let child = self.spawn().map_err(|source| Error::Start { program: self.program.0.clone(), source })?;
        self.running = Some(Running::Child(child));
        if let Some(pid) = self.pid() {
            self.note(pid);
        }
        let master = self.master.clone();
        tokio::select! {
            worker = master.started() => Ok(worker),
            status = self.ended() => {
                tracing::debug!(?status, "HAProxy exited");
                Err(Error::Ended(self.output_since(mark)))
            }
        }
    }

    fn spawn(&self) -> io::Result<Child> {
        let log = OpenOptions::new().create(true).append(true).open(self.log())?;
        let socket = format!("{},mode,600,level,admin", self.master.0.0.display());
        let mut command = Command::new(&self.program.0);
        command.usual_signals();
        command.args(["-W", "-S", &socket, "-f"]).arg(self.files.config()).current_dir(self.files.directory());
        // In a group of its own it is ended by us, not by a key that was meant for us.
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).process_group(0).spawn()
    }

    /// Waits until HAProxy has ended, or for ever if it does not run. One that was taken over has no exit status.
    pub(crate) async fn ended(&mut self) -> Option<ExitStatus> {
        let status = match &mut self.running {
            None => std::future::pending().await,
            Some(Running::Child(child)) => child.wait().await.ok(),
            Some(Running::Found(pid)) => {
                while kill(*pid, None) != Err(Errno::ESRCH) {
                    sleep(POLL).await;
                }
                None
            }
        };
        self.running = None;
        // If it stays, its process is no HAProxy any more.
        let _ = std::fs::remove_file(self.files.directory().join(PID_FILE));
        status
    }

    /// Ends it: what it has is finished if that does not take long.
    pub(crate) async fn stop(&mut self) {
        for signal in [Signal::SIGUSR1, Signal::SIGTERM, Signal::SIGKILL] {
            if !self.runs() {
                return;
            }
            if let Some(pid) = self.pid() {
                // One that has just ended needs none.
                let _ = kill(pid, signal);
            }
            let _ = timeout(STOP_TIMEOUT, self.ended()).await;
        }
    }

    /// A mark behind everything that HAProxy has said. What is too much is thrown away: it tells of every server that comes
    /// and goes.
    pub(crate) fn mark(&self) -> u64 {
        let Ok(log) = OpenOptions::new().append(true).open(self.log()) else { return 0 };
        match log.metadata().map_or(0, |log| log.len()) {
            // HAProxy writes at the end, wherever that is.
            length if length > LOG_BYTES_MAX && log.set_len(0).is_ok() => 0,
            length => length,
        }
    }

    /// What HAProxy has said since.
    pub(crate) fn output_since(&self, mark: u64) -> String {
        let read = || {
            let mut log = File::open(self.log())?;
            log.seek(SeekFrom::Start(mark))?;
            let mut said = Vec::new();
            log.take(LOG_BYTES_MAX).read_to_end(&mut said)?;
            io::Result::Ok(String::from_utf8_lossy(&said).into_owned())
        };
        read().unwrap_or_default()
    }

    fn log(&self) -> PathBuf {
        self.files.directory().join("haproxy.log")
    }
}

/// Whether a HAProxy runs in another directory than this one. Its sockets do not survive a move to another disk.
fn has_lost_directory(pid: Pid, files: &Files) -> bool {
    let own = std::fs::metadata(format!("/proc/{pid}/cwd"));
    let (Ok(own), Ok(present)) = (own, std::fs::metadata(files.directory())) else { return false };
    own.dev() != present.dev() || own.ino() != present.ino()
}

/// The process whose id was written down, if it still is a HAProxy with this configuration.
pub(crate) fn noted(files: &Files) -> Option<Pid> {
    let pid: i32 = files.read(PID_FILE).ok()??.trim().parse().ok()?;
    let arguments = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let config = files.config();
    let is_ours = arguments.split(|byte| *byte == 0).any(|word| word == config.as_os_str().as_encoded_bytes());
    is_ours.then(|| Pid::from_raw(pid))
}
