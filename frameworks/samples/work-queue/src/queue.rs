//! The queue on disk. Each job is a file, and its directory is its state.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
};

pub(crate) const WAITING: &str = "waiting";
pub(crate) const RUNNING: &str = "running";
pub(crate) const DONE: &str = "done";
pub(crate) const FAILED: &str = "failed";

/// The queue's directory, locked against a second scheduler.
pub(crate) struct Queue {
    root: PathBuf,
    _lock: File,
}

impl Queue {
    pub(crate) fn open(root: &Path) -> io::Result<Self> {
        for state in [WAITING, RUNNING, DONE, FAILED] {
            fs::create_dir_all(root.join(state))?;
        }
        let lock = File::open(root)?;
        match lock.try_lock() {
            Ok(()) => Ok(Self { root: root.to_owned(), _lock: lock }),
            Err(TryLockError::WouldBlock) => Err(io::Error::other("another scheduler uses this queue")),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    pub(crate) fn path(&self, state: &str, name: impl AsRef<OsStr>) -> PathBuf {
        self.root.join(state).join(name.as_ref())
    }

    /// The jobs in a state, sorted by name.
    pub(crate) fn list(&self, state: &str) -> Vec<OsString> {
        let directory = self.root.join(state);
        let entries = or_exit(&directory, fs::read_dir(&directory));
        let mut names: Vec<_> = entries.map(|entry| or_exit(&directory, entry).file_name()).collect();
        names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
        names.sort();
        names
    }

    /// Moves a job to another state. The change is atomic, and is on disk when this returns.
    pub(crate) fn move_to(&self, job: &Path, state: &str, name: impl AsRef<OsStr>) {
        or_exit(job, fs::rename(job, self.path(state, name)));
        let directory = self.root.join(state);
        or_exit(&directory, File::open(&directory).and_then(|directory| directory.sync_all()));
    }
}

/// If the handler returned after a failed write, the driver would acknowledge an update that is not stored.
fn or_exit<T>(path: &Path, result: io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("{}: {error}", path.display());
        std::process::exit(1)
    })
}
