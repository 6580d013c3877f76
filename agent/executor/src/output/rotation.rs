//! Rotates the output of process tasks, so that it does not fill the disk.
//!
//! A task's fork server or shim appends its output to `stdout` and `stderr`, whatever becomes of the executor.
//! When a file has grown too large, its beginning is put aside as `stdout.1` and cut off the file underneath the
//! writer, which goes on appending. Ext4 and XFS can do that. Elsewhere the beginning becomes a hole, which takes no room.
//! Only on file systems without holes, such as NFS version 3, the file is emptied instead, and what is written in the
//! instant between the last copy and that is lost.

use super::{
    retention::{Rotation, skip_missing},
    segments::{self, Move, Position},
};
use crate::host::safe_path::open_regular;
use nix::{
    fcntl::{FallocateFlags, fallocate},
    libc,
};
use proto_types::TaskId;
use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::{MetadataExt, OpenOptionsExt, fchown},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{sync::Notify, time::Instant};

const FILES: [&str; 2] = ["stdout", "stderr"];

/// Between looks at the sizes of files.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Before the next try when a file could not be put aside, such as on a full disk: each try copies it.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default)]
pub(crate) struct Rotations {
    sandboxes: Arc<Mutex<BTreeMap<TaskId, Watched>>>,
    added: Arc<Notify>,
}

#[derive(Debug, Clone)]
struct Watched {
    sandbox: PathBuf,
    rotation: Rotation,
    /// Whether it was looked at before. An earlier executor may have ended in the middle of its work.
    seen: bool,
}

impl Rotations {
    pub(crate) fn start() -> Self {
        let rotations = Self::default();
        tokio::spawn(rotations.clone().run());
        rotations
    }

    pub(crate) fn add(&self, task: TaskId, sandbox: PathBuf, rotation: Rotation) {
        let mut sandboxes = self.lock();
        if sandboxes.is_empty() {
            self.added.notify_one();
        }
        sandboxes.insert(task, Watched { sandbox, rotation, seen: false });
    }

    pub(crate) fn remove(&self, task: &TaskId) {
        self.lock().remove(task);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<TaskId, Watched>> {
        self.sandboxes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn run(self) {
        // What one task left in its sandbox must not keep others from being looked at.
        let mut left_until: BTreeMap<PathBuf, Instant> = BTreeMap::new();
        loop {
            let looked_at = self.files_to_check();
            if looked_at.is_empty() {
                self.added.notified().await;
            }
            let now = Instant::now();
            left_until.retain(|_, until| *until > now);
            let large = |(path, rotation, seen): &(PathBuf, Rotation, bool)| {
                !left_until.contains_key(path) && (!seen || is_large(path, *rotation))
            };
            let large: Vec<_> =
                looked_at.into_iter().filter(large).map(|(path, rotation, _)| (path, rotation)).collect();
            let failed = if large.is_empty() { Vec::new() } else { rotate_all(large).await };
            left_until.extend(failed.into_iter().map(|path| (path, now + RETRY_PAUSE)));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// All files of output, how much is kept of each, and whether it was looked at before.
    fn files_to_check(&self) -> Vec<(PathBuf, Rotation, bool)> {
        let mut sandboxes = self.lock();
        let files = sandboxes.values_mut().flat_map(|watched| {
            let seen = std::mem::replace(&mut watched.seen, true);
            FILES.map(|name| (watched.sandbox.join(name), watched.rotation, seen))
        });
        files.collect()
    }
}

/// A look that costs next to nothing: nearly always it is the only one.
fn is_large(path: &Path, rotation: Rotation) -> bool {
    fs::symlink_metadata(path).is_ok_and(|file| file.is_file() && file.len() > rotation.size)
}

/// Puts the beginnings of these files aside; gives those with which it failed.
async fn rotate_all(files: Vec<(PathBuf, Rotation)>) -> Vec<PathBuf> {
    let rotated = tokio::task::spawn_blocking(move || {
        let failed = |(path, rotation): (PathBuf, Rotation)| match rotate(&path, rotation) {
            Ok(()) => None,
            Err(error) => {
                tracing::warn!(%error, path = %path.display(), "cannot rotate the output, so the file keeps growing");
                Some(path)
            }
        };
        files.into_iter().filter_map(failed).collect()
    });
    rotated.await.unwrap_or_default()
}

/// Puts the beginning of a file aside if the file is too large.
fn rotate(path: &Path, rotation: Rotation) -> io::Result<()> {
    let Some(mut file) = open(path)? else { return Ok(()) };
    segments::recover(path)?;
    let from = segments::position_of(path)?;
    let metadata = file.metadata()?;
    let length = metadata.len();
    if length.saturating_sub(from.hole) <= rotation.size {
        return Ok(());
    }
    // What can be cut off a file's beginning are whole blocks, and never all of it.
    let blocks = (length - 1) / metadata.blksize() * metadata.blksize();
    let mut draft = TemporarySegment::new(path, &metadata)?;
    if blocks > from.hole {
        draft.take(&mut file, from.hole, Some(blocks))?;
        let cut_off = (FallocateFlags::FALLOC_FL_COLLAPSE_RANGE, Position { before: from.before + blocks, hole: 0 });
        let hole = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        let emptied = (hole, Position { before: from.before, hole: blocks });
        for (how, to) in [cut_off, emptied] {
            let end = libc::off_t::try_from(blocks).map_err(io::Error::other)?;
            let cut = || Ok(fallocate(&file, how, 0, end)?);
            match segments::shift(path, Move { from, to, length }, rotation, cut) {
                Err(error) if is_unsupported(&error) => {}
                shifted => return shifted,
            }
        }
    }
    let length = draft.take(&mut file, blocks.max(from.hole), None)?;
    let to = Position { before: from.before + length, hole: 0 };
    segments::shift(path, Move { from, to, length }, rotation, || file.set_len(0))
}

/// Whether the file system cannot do this at all.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EOPNOTSUPP | libc::EINVAL | libc::ENOSYS))
}

/// Opens a task's file, which the task may have replaced by anything.
fn open(path: &Path) -> io::Result<Option<File>> {
    match open_regular(path, OpenOptions::new().read(true).write(true)) {
        Ok(file) => Ok(Some(file)),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidInput) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The copy of what is put aside. It goes unless it becomes an older segment.
struct TemporarySegment {
    path: PathBuf,
    file: File,
}

impl TemporarySegment {
    fn new(output: &Path, like: &fs::Metadata) -> io::Result<Self> {
        let path = segments::draft(output);
        // The task may have put anything there, such as a link.
        skip_missing(fs::remove_file(&path))?;
        let file = OpenOptions::new().write(true).create_new(true).mode(like.mode() & 0o666).open(&path)?;
        let _ = fchown(&file, Some(like.uid()), Some(like.gid()));
        Ok(Self { path, file })
    }

    /// Copies the bytes between two places of a file, or all to its end; says where that is.
    fn take(&mut self, from: &mut File, begin: u64, end: Option<u64>) -> io::Result<u64> {
        from.seek(SeekFrom::Start(begin))?;
        let length = end.map_or(u64::MAX, |end| end - begin);
        let taken = io::copy(&mut from.take(length), &mut self.file)?;
        match end {
            Some(_) if taken < length => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(begin + taken),
        }
    }
}

impl Drop for TemporarySegment {
    fn drop(&mut self) {
        // It is there only if it was not kept.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    const ROTATION: Rotation = Rotation { size: 10_000, files: 3 };

    /// A task's end of its output.
    fn writer(path: &Path) -> File {
        OpenOptions::new().append(true).create(true).open(path).unwrap()
    }

    #[test]
    fn what_is_written_is_all_there_in_order() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        let mut task = writer(&path);
        let mut written = Vec::new();
        for number in 0..3_000 {
            let line = format!("line {number}\n");
            task.write_all(line.as_bytes()).unwrap();
            written.extend_from_slice(line.as_bytes());
            if number % 1_000 == 999 {
                rotate(&path, ROTATION).unwrap();
            }
        }
        let parts = ["stdout.2", "stdout.1", "stdout"].map(|name| fs::read(directory.path().join(name)).unwrap());
        assert!(!parts[1].is_empty() && (parts[2].len() as u64) < ROTATION.size);
        assert!(written.ends_with(&parts.concat()), "a tail of all that was written");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 4, "three parts, and the note about them");
    }

    #[test]
    fn readers_get_every_byte_while_parts_are_moved() {
        // Not all file systems can cut off the beginning of a file: one in memory makes holes.
        for place in [std::env::temp_dir(), PathBuf::from("/dev/shm")] {
            let Ok(directory) = tempfile::tempdir_in(place) else { continue };
            let path = directory.path().join("stdout");
            let mut task = writer(&path);
            let write = std::thread::spawn(move || {
                for number in 0..30_000 {
                    task.write_all(format!("line {number}\n").as_bytes()).unwrap();
                }
            });
            let rotated = path.clone();
            let rotation = Rotation { size: 20_000, files: 100 };
            let rotate = std::thread::spawn(move || {
                while !write.is_finished() {
                    rotate(&rotated, rotation).unwrap();
                }
                write.join().unwrap();
            });
            let mut read = Vec::new();
            loop {
                let over = rotate.is_finished();
                let Some(piece) = segments::read(&path, read.len() as u64, 5_000).unwrap() else { continue };
                assert_eq!(piece.from, read.len() as u64, "nothing is missing");
                if piece.bytes.is_empty() && over {
                    break;
                }
                read.extend(piece.bytes);
            }
            rotate.join().unwrap();
            let expected: Vec<u8> = (0..30_000).flat_map(|number| format!("line {number}\n").into_bytes()).collect();
            assert!(read == expected, "{} bytes instead of {}", read.len(), expected.len());
            assert!(directory.path().join("stdout.1").exists());
        }
    }

    #[test]
    fn a_reader_learns_how_much_was_removed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        let mut task = writer(&path);
        for part in 0..5_u8 {
            task.write_all(&[b'0' + part; 20_000]).unwrap();
            rotate(&path, ROTATION).unwrap();
        }
        let (begin, end) = segments::extent(&path).unwrap().unwrap();
        let older =
            ["stdout.2", "stdout.1", "stdout"].map(|name| fs::metadata(directory.path().join(name)).unwrap().len());
        assert_eq!((begin, end), (100_000 - older.iter().sum::<u64>(), 100_000));
        let piece = segments::read(&path, 10, 100).unwrap().unwrap();
        assert_eq!((piece.from, piece.bytes.len()), (begin, 100));
        let last = segments::read(&path, 99_990, 100).unwrap().unwrap();
        assert_eq!((last.from, &*last.bytes), (99_990, &[b'4'; 10][..]));
    }

    #[test]
    fn what_an_executor_did_not_complete_is_completed_or_taken_back() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        let all: Vec<u8> = (0..20_000_u32).flat_map(u32::to_be_bytes).collect();
        for (cut, renamed) in [(false, false), (true, false), (true, true)] {
            let _ = fs::remove_file(directory.path().join("stdout.1"));
            let from = Position::default();
            let to = Position { before: 40_960, hole: 0 };
            // As far as an executor came before it was killed.
            fs::write(directory.path().join(".stdout.parts"), "0 0 40960 0 80000\n").unwrap();
            fs::write(&path, if cut { &all[40_960..] } else { &all[..] }).unwrap();
            fs::write(directory.path().join(if renamed { "stdout.1" } else { "stdout.new" }), &all[..40_960]).unwrap();
            assert_eq!(segments::read(&path, 0, 10).unwrap(), None);
            rotate(&path, Rotation { size: 1 << 20, ..ROTATION }).unwrap();
            assert_eq!(segments::position_of(&path).unwrap(), if cut { to } else { from }, "{cut} {renamed}");
            for position in [0, 40_000, 41_000, 79_000] {
                let piece = segments::read(&path, position as u64, 100).unwrap().unwrap();
                assert_eq!((piece.from, &*piece.bytes), (position as u64, &all[position..position + 100]));
            }
        }
    }

    #[test]
    fn a_small_file_is_left_alone() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        rotate(&path, ROTATION).unwrap();
        writer(&path).write_all(&[b'x'; 10_000]).unwrap();
        rotate(&path, ROTATION).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().len(), 10_000);
        assert!(!directory.path().join("stdout.1").exists());
    }

    #[test]
    fn a_file_alone_loses_its_beginning() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stdout");
        writer(&path).write_all(&[b'x'; 20_000]).unwrap();
        rotate(&path, Rotation { files: 1, ..ROTATION }).unwrap();
        assert!(fs::metadata(&path).unwrap().len() < 10_000);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2, "the output, and the note about it");
    }

    #[tokio::test]
    async fn what_a_task_left_instead_is_not_touched() {
        let directory = tempfile::tempdir().unwrap();
        let victim = directory.path().join("victim");
        fs::write(&victim, [b'x'; 20_000]).unwrap();
        for name in ["stdout", "stderr", "stderr.new"] {
            std::os::unix::fs::symlink(&victim, directory.path().join(name)).unwrap();
        }
        fs::remove_file(directory.path().join("stderr")).unwrap();
        writer(&directory.path().join("stderr")).write_all(&[b'y'; 20_000]).unwrap();
        let failed = rotate_all(FILES.map(|name| (directory.path().join(name), ROTATION)).into()).await;
        assert_eq!(failed, Vec::<PathBuf>::new());
        assert_eq!(fs::read(&victim).unwrap(), [b'x'; 20_000]);
        assert!(directory.path().join("stderr.1").exists());
    }
    #[tokio::test]
    async fn one_that_cannot_be_put_aside_leaves_the_others() {
        let directory = tempfile::tempdir().unwrap();
        let paths = FILES.map(|name| directory.path().join(name));
        for path in &paths {
            writer(path).write_all(&[b'x'; 20_000]).unwrap();
        }
        // What a task may do: no file can be renamed over it.
        fs::create_dir_all(directory.path().join("stdout.2/full")).unwrap();
        fs::write(directory.path().join("stdout.1"), "").unwrap();
        let failed = rotate_all(paths.clone().map(|path| (path, ROTATION)).into()).await;
        assert_eq!(failed, &paths[..1]);
        assert_eq!(fs::metadata(&paths[0]).unwrap().len(), 20_000, "nothing is lost");
        assert!(directory.path().join("stderr.1").is_file());
    }
}
