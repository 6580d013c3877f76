//! Copies what is added to a job's output files to the task's own output.
//!
//! Agents only serve files of the sandbox. With the copy, the console and the history can show a job's latest lines.

use batch_core::slurm::Script;
use nix::sys::statvfs::statvfs;
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{FileExt, MetadataExt},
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

/// The lengths of a script's output file and error file before it starts.
pub(super) type Lengths = [u64; 2];

fn paths(script: &Script) -> [Option<&str>; 2] {
    [script.output.as_deref(), script.error.as_deref().filter(|_| script.error != script.output)]
}

/// The files must have been opened.
pub(super) fn lengths(script: &Script) -> Lengths {
    paths(script).map(|path| path.and_then(|path| fs::metadata(path).ok()).map_or(0, |found| found.len()))
}

fn follow(script: &Script, sandbox: &Path, lengths: Lengths) -> [Option<Followed>; 2] {
    std::array::from_fn(|at| Followed::open(paths(script)[at]?, sandbox, lengths[at]))
}

fn copy([output, errors]: &mut [Option<Followed>; 2], sandbox: &Path) {
    if has_room(sandbox) {
        let _ = output.as_mut().map(|output| output.copy(&mut io::stdout()));
        let _ = errors.as_mut().map(|errors| errors.copy(&mut io::stderr()));
    }
}

/// Copies the output of a script that has ended.
pub(super) fn copy_once(script: &Script, sandbox: &Path, before: Lengths) {
    if lengths(script) != before {
        copy(&mut follow(script, sandbox, before), sandbox);
    }
}

impl Mirror {
    /// Follows the files of a script. Without the copy, the job runs all the same.
    pub(super) fn start(script: &Script, sandbox: &Path, lengths: Lengths) -> Self {
        let (mut files, sandbox) = (follow(script, sandbox, lengths), sandbox.to_owned());
        if files.iter().all(Option::is_none) {
            return Self(None);
        }
        let (stop, stopped) = mpsc::channel();
        let copying = thread::Builder::new().spawn(move || {
            loop {
                let goes_on = stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout);
                copy(&mut files, &sandbox);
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
    fn open(path: &str, sandbox: &Path, position: u64) -> Option<Self> {
        let found = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
        // The task's output may go through a pipe to a file of the sandbox.
        let own = ["/dev/stdout", "/dev/stderr", "stdout", "stderr"].map(|name| sandbox.join(name));
        if own.iter().flat_map(fs::metadata).any(|own| (own.dev(), own.ino()) == (found.dev(), found.ino())) {
            return None;
        }
        Some(Self { path: path.to_owned(), file: File::open(path).ok()?, position })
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
        let mut followed = Followed::open(file.path().to_str().unwrap(), Path::new("/none"), 18).unwrap();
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
        assert!(Followed::open("/dev/null", Path::new("/none"), 0).is_none());
    }
}
