//! Starts the network process. Like an executor, it outlives the agent.

use super::state::{Lock, State};
use crate::{Options, executors::ExecutorCgroups};
use nix::{
    sys::signal::{Signal, kill},
    unistd::setsid,
};
use proffer_os::signals::UsualSignals;
use proto_types::retry::Backoff;
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tokio::{
    process::{Child, Command},
    time::{Instant, sleep, timeout},
};

/// A longer log is begun anew at the next start.
const LOG_BYTES_MAX: u64 = 1 << 20;

const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const STOP_POLL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(super) struct NetworkProcess {
    directory: PathBuf,
    arguments: Vec<OsString>,
    masters: String,
    /// Changes with the program and the settings. A process of another version is replaced.
    version: String,
    cgroups: ExecutorCgroups,
    child: Option<Child>,
    backoff: Backoff,
    next_start: Instant,
}

impl NetworkProcess {
    pub(super) fn new(
        options: &Options,
        root: &Path,
        directory: PathBuf,
        cgroups: ExecutorCgroups,
    ) -> io::Result<Self> {
        let mut arguments: Vec<OsString> = vec!["agent-network".into(), "--dir".into(), root.into()];
        arguments.push(format!("--stable-addresses={}", options.stable_addresses).into());
        let excluded = options.excluded_stable_ports.iter();
        arguments.extend(excluded.map(|port| format!("--excluded-stable-ports={port}").into()));
        arguments.push(format!("--forward={}", options.forward).into());
        let own = &options.membership;
        let files = [("--certificate", &own.certificate), ("--key", &own.key), ("--ca", &own.ca)];
        for (flag, path) in files.into_iter().chain([("--other-haproxy-dir", &options.other_haproxy_dir)]) {
            if let Some(path) = path {
                arguments.extend([flag.into(), std::path::absolute(path)?.into()]);
            }
        }
        let program = fs::metadata("/proc/self/exe")?;
        let masters = options.masters.reveal();
        let settings: Vec<_> = std::env::vars_os().filter(|(name, _)| is_setting(name.as_encoded_bytes())).collect();
        let version = format!("{:?}", (program.ino(), program.mtime(), &arguments, &masters, settings));
        Ok(Self {
            directory,
            arguments,
            masters,
            version: proffer_client::secrets::hash(version),
            cgroups,
            child: None,
            backoff: Backoff::new(Duration::from_millis(250), Duration::from_secs(30)),
            next_start: Instant::now(),
        })
    }

    /// The state of the wanted process. If that does not run, this starts it.
    pub(super) fn ensure(&mut self) -> io::Result<Option<State>> {
        let state = State::read(&self.directory);
        if state.version == self.version && Lock::holder(&self.directory).is_some_and(|pid| pid.as_raw() == state.pid) {
            self.backoff.reset();
            return Ok(Some(state));
        }
        let has_ended = self.child.as_mut().is_none_or(|child| !matches!(child.try_wait(), Ok(None)));
        if has_ended && self.next_start <= Instant::now() {
            self.next_start = Instant::now() + self.backoff.next_pause();
            self.child = Some(self.spawn()?);
        }
        Ok(None)
    }

    /// Makes the next [`Self::ensure`] replace the process, so that it tries again what has failed.
    pub(super) fn replace_if_faulty(&self) -> io::Result<()> {
        let state = State::read(&self.directory);
        if state.problems.is_empty() {
            Ok(())
        } else {
            State { version: String::new(), ..state }.write(&self.directory)
        }
    }

    pub(super) fn log(&self) -> PathBuf {
        self.directory.join("log")
    }

    fn spawn(&self) -> io::Result<Child> {
        if fs::metadata(self.log()).is_ok_and(|log| log.len() > LOG_BYTES_MAX) {
            fs::remove_file(self.log())?;
        }
        let log = File::options().create(true).append(true).mode(0o600).open(self.log())?;
        let procs_files =
            self.cgroups.procs_files(&proffer_client::secrets::hash(self.directory.as_os_str().as_encoded_bytes()));
        let mut command = Command::new(proffer_os::program::own()?);
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PROFFER_AGENT_"))
        {
            command.env_remove(name);
        }
        command
            .args(&self.arguments)
            .arg(format!("--settings-version={}", self.version))
            .env("PROFFER_MASTER", &self.masters);
        command.current_dir(&self.directory).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).usual_signals();
        // SAFETY: between fork and exec only system calls are made; nothing allocates.
        #[expect(unsafe_code, reason = "the only way to a session and a control group of its own")]
        unsafe {
            command.pre_exec(move || {
                // Where it cannot leave the agent's group, it does its work there.
                procs_files.iter().for_each(|mut procs| drop(procs.write_all(b"0")));
                Ok(setsid().map(drop)?)
            });
        }
        command.spawn()
    }
}

fn is_setting(variable: &[u8]) -> bool {
    ["PROFFER_DNS_", "PROFFER_HAPROXY", "PROFFER_MARATHON"].iter().any(|start| variable.starts_with(start.as_bytes()))
}

/// Ends the network process of this directory with its HAProxy, if there is one.
pub(super) async fn stop(directory: &Path) {
    let Some(pid) = Lock::holder(directory) else { return };
    let _ = kill(pid, Signal::SIGTERM);
    let ended = async {
        while Lock::holder(directory) == Some(pid) {
            sleep(STOP_POLL).await;
        }
    };
    if timeout(STOP_TIMEOUT, ended).await.is_err() {
        let _ = kill(pid, Signal::SIGKILL);
    }
}
