//! Writes and rotates a container's output files, and records how far they are written.

pub(crate) mod follow;
pub(crate) mod timestamp;

use crate::{
    host::safe_path::open_regular,
    output::{
        retention::{Rotation, skip_missing},
        segments::{self, Move, Position, RECORD},
    },
};
use nix::fcntl::{Flock, FlockArg};
use std::{
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind, Read, Write},
    os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

/// The length of [`RECORD`]. It is as long as one write that is whole or not at all.
const RECORD_LENGTH: usize = 256;
/// Numbers in it for each of the two streams.
const FIELDS: usize = 5;

/// A file that only grows, with older segments beside it as `NAME.1`, `NAME.2` and so on.
#[derive(Debug)]
pub struct RotatingFile {
    path: PathBuf,
    file: File,
    inode: u64,
    length: u64,
    rotation: Rotation,
}

/// How far one stream of a container was written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// The time of the last message; 0: none yet.
    pub(crate) stamp: i64,
    /// How many messages of that time were written.
    pub(crate) count: u64,
    /// Whether what was written ends within a line.
    pub(crate) open: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) bytes: [Vec<u8>; 2],
    pub(crate) cursors: [Cursor; 2],
}

/// The output of one container in its sandbox. One process at a time has it open.
#[derive(Debug)]
pub struct Output {
    files: [RotatingFile; 2],
    cursors: [Cursor; 2],
    record: Flock<File>,
}

impl RotatingFile {
    /// Opens or makes a file for appending.
    ///
    /// # Errors
    /// If the path is something else than a file, such as a link that a task left there, or cannot be written.
    pub fn open(path: PathBuf, rotation: Rotation) -> io::Result<Self> {
        segments::recover(&path)?;
        let file = open_regular(&path, OpenOptions::new().append(true).create(true))?;
        let metadata = file.metadata()?;
        Ok(Self { path, file, inode: metadata.ino(), length: metadata.len(), rotation })
    }

    /// Appends all of it or, with an error, nothing. What would make the file too large goes to the next one.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.is_full_for(bytes) {
            self.rotate()?;
        }
        self.write(bytes)
    }

    fn is_full_for(&self, bytes: &[u8]) -> bool {
        self.length > 0 && self.length.saturating_add(bytes.len() as u64) > self.rotation.size
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Err(error) = self.file.write_all(bytes) {
            self.cut(self.length)?;
            return Err(error);
        }
        self.length += bytes.len() as u64;
        Ok(())
    }

    fn cut(&mut self, length: u64) -> io::Result<()> {
        self.file.set_len(length)?;
        self.length = length;
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        let draft = segments::draft(&self.path);
        let next = segments::next(&self.path);
        skip_missing(fs::remove_file(&draft))?;
        skip_missing(fs::remove_file(&next))?;
        let file = OpenOptions::new().append(true).create_new(true).mode(0o644).open(&next)?;
        let from = segments::position_of(&self.path)?;
        let to = Position { before: from.before + self.length, hole: 0 };
        match fs::hard_link(&self.path, &draft) {
            // The task removed it: there is nothing to keep.
            Err(error) if error.kind() == ErrorKind::NotFound => drop(File::create_new(&draft)?),
            linked => linked?,
        }
        let by = Move { from, to, length: self.length };
        segments::shift(&self.path, by, self.rotation, || fs::rename(&next, &self.path))?;
        self.inode = file.metadata()?.ino();
        self.length = 0;
        self.file = file;
        Ok(())
    }
}

impl Output {
    /// Opens the output in a sandbox and forgets what an earlier life wrote but did not remember.
    ///
    /// # Errors
    /// If the files cannot be written or another process has them.
    pub fn open(sandbox: &Path, rotation: Rotation) -> io::Result<Self> {
        let record = open_regular(&sandbox.join(RECORD), OpenOptions::new().read(true).write(true).create(true))?;
        let mut record = lock(record)?;
        let mut text = String::new();
        // A record that is no text is as good as none.
        let _ = (&mut *record).take(RECORD_LENGTH as u64).read_to_string(&mut text);
        let numbers: Option<Vec<i64>> = text.split_whitespace().map(|word| word.parse().ok()).collect();
        let numbers = numbers.filter(|numbers| numbers.len() == 2 * FIELDS).unwrap_or_else(|| vec![0; 2 * FIELDS]);
        let mut files = Vec::with_capacity(2);
        let mut cursors = [Cursor::default(); 2];
        for (stream, name) in ["stdout", "stderr"].into_iter().enumerate() {
            let mut file = RotatingFile::open(sandbox.join(name), rotation)?;
            let [inode, length, stamp, count, open] = [0, 1, 2, 3, 4].map(|field| numbers[stream * FIELDS + field]);
            let inode = inode.cast_unsigned();
            let length = length.cast_unsigned();
            if file.inode == inode && file.length > length {
                file.cut(length)?;
            }
            cursors[stream] = Cursor { stamp, count: count.cast_unsigned(), open: open != 0 };
            files.push(file);
        }
        let files: [RotatingFile; 2] = files.try_into().map_err(|_| io::Error::other("two streams have two files"))?;
        let output = Self { files, cursors, record };
        output.remember()?;
        Ok(output)
    }

    pub(crate) fn cursors(&self) -> [Cursor; 2] {
        self.cursors
    }

    /// Writes, then remembers. What is written but not remembered is cut off by the next `open`.
    pub(crate) fn append(&mut self, batch: &Batch) -> io::Result<()> {
        for (stream, bytes) in batch.bytes.iter().enumerate() {
            if self.files[stream].is_full_for(bytes) {
                self.files[stream].rotate()?;
                // The new file is remembered while it is empty: nothing in it can be taken for remembered.
                self.remember()?;
            }
            self.files[stream].write(bytes)?;
            self.cursors[stream] = batch.cursors[stream];
            self.remember()?;
        }
        Ok(())
    }

    fn remember(&self) -> io::Result<()> {
        let mut text = String::with_capacity(RECORD_LENGTH);
        for (file, cursor) in self.files.iter().zip(self.cursors) {
            let Cursor { stamp, count, open } = cursor;
            text.push_str(&format!("{} {} {stamp} {count} {} ", file.inode, file.length, u8::from(open)));
        }
        self.record.write_all_at(format!("{text:<width$}\n", width = RECORD_LENGTH - 1).as_bytes(), 0)
    }
}

fn lock(mut file: File) -> io::Result<Flock<File>> {
    for _ in 0..100 {
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(locked) => return Ok(locked),
            Err((back, nix::errno::Errno::EWOULDBLOCK)) => file = back,
            Err((_, errno)) => return Err(errno.into()),
        }
        thread::sleep(Duration::from_millis(20));
    }
    Err(io::Error::new(ErrorKind::WouldBlock, "another process is writing the output files"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{read, write};

    fn batch(text: &str, stamp: i64) -> Batch {
        Batch {
            bytes: [text.into(), Vec::new()],
            cursors: [Cursor { stamp, count: 1, open: false }, Cursor::default()],
        }
    }

    #[test]
    fn older_parts_are_kept_up_to_a_number() {
        let directory = tempfile::tempdir().unwrap();
        let rotation = Rotation { size: 4, files: 3 };
        let mut file = RotatingFile::open(directory.path().join("out"), rotation).unwrap();
        for part in ["aaa", "bbb", "ccc", "ddd"] {
            file.append(part.as_bytes()).unwrap();
        }
        let part = |name: &str| read(directory.path().join(name)).ok().map(|bytes| String::from_utf8(bytes).unwrap());
        assert_eq!(["out", "out.1", "out.2"].map(part), ["ddd", "ccc", "bbb"].map(|text| Some(text.to_owned())));
        assert_eq!(part("out.3"), None);
    }

    #[test]
    fn what_was_not_remembered_is_cut_off() {
        let directory = tempfile::tempdir().unwrap();
        let mut output = Output::open(directory.path(), Rotation::default()).unwrap();
        output.append(&batch("one\n", 7)).unwrap();
        output.files[0].append(b"lost with its process").unwrap();
        drop(output);
        let output = Output::open(directory.path(), Rotation::default()).unwrap();
        assert_eq!(output.cursors()[0], Cursor { stamp: 7, count: 1, open: false });
        assert_eq!(read(directory.path().join("stdout")).unwrap(), b"one\n");
    }

    #[test]
    fn a_link_left_by_a_task_is_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let victim = directory.path().join("victim");
        write(&victim, "x").unwrap();
        std::os::unix::fs::symlink(&victim, directory.path().join("stdout")).unwrap();
        Output::open(directory.path(), Rotation::default()).unwrap_err();
        assert_eq!(read(victim).unwrap(), b"x");
    }

    #[test]
    fn a_broken_record_is_no_record() {
        let directory = tempfile::tempdir().unwrap();
        for broken in [&b"1 2 3"[..], b"\xff\xfe", b"a b c d e f g h i j", &[b'9'; 5000]] {
            write(directory.path().join(RECORD), broken).unwrap();
            let output = Output::open(directory.path(), Rotation::default()).unwrap();
            assert_eq!(output.cursors(), [Cursor::default(); 2]);
        }
    }
}
