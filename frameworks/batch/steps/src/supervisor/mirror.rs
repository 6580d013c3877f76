//! Copies what is added to a job's output files to the task's own output.
//!
//! Agents only serve files of the sandbox. With the copy, the console and the history can show a job's latest lines.

use crate::forked::handover;
use batch_api::slurm::Script;
use nix::sys::statvfs::statvfs;
use std::{
    fs::{self, File},
    io::{self, Write},
    os::{
        fd::RawFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::Path,
    sync::mpsc::{self, RecvTimeoutError},
    thread::{self, JoinHandle},
    time::Duration,
};

/// Between two copies.
const INTERVAL: Duration = Duration::from_secs(1);

/// The most bytes of one copy. A job that writes more pays no more for it, and only its latest bytes are copied.
const BYTES_MAX: u64 = 32 * 1024;

/// Nothing is copied to a disk with fewer free bytes.
const ROOM_MIN: u64 = 64 << 20;

/// Copies until it is dropped, and then once more.
pub(super) struct Mirror(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

/// An output file, and how much of it has been looked at.
struct Followed {
    path: String,
    file: File,
    position: u64,
}

/// A script's output file and error file.
pub(super) struct Files([Option<Followed>; 2]);

/// The path, descriptor and position of each of the [`Files`], for the handover.
pub(super) type Passed = [Option<(String, RawFd, u64)>; 2];

impl Files {
    /// The files must exist, and the script must not have started, because it may move or replace them.
    pub(super) fn open(script: &Script, sandbox: &Path) -> Self {
        let paths = [script.output.as_deref(), script.error.as_deref().filter(|_| script.error != script.output)];
        Self(paths.map(|path| Followed::open(path?, sandbox)))
    }

    /// Keeps them open across `execve`.
    pub(super) fn pass(self) -> Passed {
        self.0.map(|file| file.map(|Followed { path, file, position }| (path, handover::pass(file), position)))
    }

    /// Takes what went through [`Self::pass`].
    pub(super) fn adopt(passed: Passed) -> Self {
        Self(passed.map(|passed| {
            let (path, descriptor, position) = passed?;
            Some(Followed { path, file: handover::adopt(descriptor).ok()?, position })
        }))
    }

    /// Copies what is new.
    pub(super) fn copy(&mut self, sandbox: &Path) {
        let has_changed = |one: &Followed| one.file.metadata().is_ok_and(|found| found.len() != one.position);
        if self.0.iter().flatten().any(has_changed) && has_room(sandbox) {
            let [output, errors] = &mut self.0;
            let _ = output.as_mut().map(|output| output.copy(&mut io::stdout()));
            let _ = errors.as_mut().map(|errors| errors.copy(&mut io::stderr()));
        }
    }
}

impl Mirror {
    /// Follows the files of a script. Without the copy, the job runs all the same.
    pub(super) fn start(mut files: Files, sandbox: &Path) -> Self {
        let sandbox = sandbox.to_owned();
        if files.0.iter().all(Option::is_none) {
            return Self(None);
        }
        let (stop, stopped) = mpsc::channel();
        let copying = thread::Builder::new().spawn(move || {
            loop {
                let goes_on = stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout);
                files.copy(&sandbox);
                if !goes_on {
                    return;
                }
            }
        });
        Self(copying.ok().map(|thread| (stop, thread)))
    }
}

/// A task fails if its output does not fit on the agent's disk. The job must not fail because of a copy.
fn has_room(sandbox: &Path) -> bool {
    statvfs(sandbox).ok().is_none_or(|disk| disk.blocks_available().saturating_mul(disk.fragment_size()) >= ROOM_MIN)
}

impl Drop for Mirror {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

impl Followed {
    /// None: it is no regular file, cannot be read, or is the task's own output.
    fn open(path: &str, sandbox: &Path) -> Option<Self> {
        let found = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        // The task's output may go through a pipe to a file of the sandbox.
        let own = ["/dev/stdout", "/dev/stderr", "stdout", "stderr"].map(|name| sandbox.join(name));
        if own.iter().flat_map(fs::metadata).any(|own| (own.dev(), own.ino()) == (found.dev(), found.ino())) {
            return None;
        }
        Some(Self { path: path.to_owned(), file: File::open(path).ok()?, position: found.len() })
    }

    fn copy(&mut self, to: &mut impl Write) -> io::Result<()> {
        let end = self.file.metadata()?.len();
        let known = if end < self.position { 0 } else { self.position };
        let start = known.max(end.saturating_sub(BYTES_MAX));
        let mut bytes = vec![0; usize::try_from(end - start).unwrap_or(0)];
        self.file.read_exact_at(&mut bytes, start)?;
        self.position = end;
        if start > known {
            writeln!(to, "\n[{} bytes are only in {}]", start - known, self.path)?;
        }
        to.write_all(&bytes)?;
        to.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_output_is_copied_and_a_gap_is_named() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(b"of an earlier job\n").unwrap();
        let mut followed = Followed::open(file.path().to_str().unwrap(), Path::new("/none")).unwrap();
        let mut copied = || {
            let mut copy = Vec::new();
            followed.copy(&mut copy).unwrap();
            String::from_utf8(copy).unwrap()
        };
        file.write_all(b"one\n").unwrap();
        assert_eq!([copied(), copied()], ["one\n", ""]);
        let latest = "x".repeat(32 * 1024);
        write!(file, "two{latest}").unwrap();
        assert_eq!(copied(), format!("\n[3 bytes are only in {}]\n{latest}", file.path().display()));
        fs::write(file.path(), "anew").unwrap();
        assert_eq!(copied(), "anew");
        assert!(Followed::open("/dev/null", Path::new("/none")).is_none());
    }

    #[test]
    fn a_file_that_was_moved_is_still_copied_after_the_handover() {
        let directory = tempfile::tempdir().unwrap();
        let [path, moved] = ["out", "moved"].map(|name| directory.path().join(name));
        fs::write(&path, "").unwrap();
        let files = Files([Followed::open(path.to_str().unwrap(), Path::new("/none")), None]);
        fs::write(&path, "one").unwrap();
        fs::rename(&path, moved).unwrap();
        let Files([output, _]) = Files::adopt(files.pass());
        let mut copy = Vec::new();
        output.unwrap().copy(&mut copy).unwrap();
        assert_eq!(copy, b"one");
    }
}
