//! The files through which an agent and its network process know of each other.

use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File, TryLockError},
    io,
    net::Ipv4Addr,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::Path,
};

const STATE: &str = "state.json";
const LOCK: &str = "lock";

/// What the network process says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// Stands for its program and its settings.
    pub version: String,
    /// The file may be that of an earlier process.
    pub pid: i32,
    /// None: the resolver could not start.
    pub resolver: Option<Ipv4Addr>,
    /// Whether it serves the present apps, or knows that it cannot get them now.
    pub is_ready: bool,
    pub problems: Vec<Problem>,
}

/// As `AgentProblem` in the protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Problem {
    pub state: String,
    pub reason: String,
    pub command: String,
}

impl State {
    #[must_use]
    pub fn read(directory: &Path) -> Self {
        serde_json::from_slice(&fs::read(directory.join(STATE)).unwrap_or_default()).unwrap_or_default()
    }

    pub fn write(&self, directory: &Path) -> io::Result<()> {
        proffer_client::secrets::write(&directory.join(STATE), &serde_json::to_vec(self)?)
    }
}

/// Held by the one network process of a directory.
#[derive(Debug)]
pub struct Lock {
    _file: File,
}

impl Lock {
    /// None: another process has it.
    pub fn take(directory: &Path) -> io::Result<Option<Self>> {
        let file = File::options().write(true).create(true).truncate(false).mode(0o600).open(directory.join(LOCK))?;
        match file.try_lock() {
            Ok(()) => {
                file.write_all_at(format!("{:<10}\n", std::process::id()).as_bytes(), 0)?;
                Ok(Some(Self { _file: file }))
            }
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// The process that has it.
    #[must_use]
    pub fn holder(directory: &Path) -> Option<Pid> {
        let file = File::open(directory.join(LOCK)).ok()?;
        file.try_lock_shared().err()?;
        io::read_to_string(file).ok()?.trim().parse().ok().filter(|pid| *pid > 0).map(Pid::from_raw)
    }
}
