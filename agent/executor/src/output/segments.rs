//! Reads and moves the files that a task's output is split into.
//!
//! A task writes to `stdout`. What it wrote before is moved to `stdout.1`, from there to `stdout.2`, and so on. A index
//! beside them, `.stdout.parts`, says how many bytes of the output came before the file that is written to now. So a reader
//! can count bytes from the very first one, reads on while segments are moved, and notices what was removed.

use super::retention::{Rotation, skip_missing};
use crate::host::safe_path::open_regular;
use std::{
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind, Read, Write},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

/// The file in a container's sandbox that records how far its output is written.
pub(crate) const RECORD: &str = ".output";

/// Bytes of a index at most: six numbers.
const INDEX_BYTES_MAX: u64 = 200;

/// Bytes that are compared at once.
const COMPARED: usize = 1 << 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Position {
    /// Bytes of the output before the first byte of the file.
    pub(crate) before: u64,
    /// Bytes at the beginning of the file that are a hole, because they were moved to an older segment.
    pub(crate) hole: u64,
}

impl Position {
    /// The place in the output of the first byte that is in the file.
    fn begin(self) -> u64 {
        self.before + self.hole
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) from: Position,
    pub(crate) to: Position,
    pub(crate) length: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Index {
    At(Position),
    Moving(Move),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    /// Where it begins. That is later than what was asked for if older output was removed.
    pub from: u64,
    /// The bytes. There are none at the end.
    pub bytes: Vec<u8>,
}

/// Reads at most `most` bytes of an output, from this position on. `path` is the file that the task writes to.
///
/// None: segments are being moved. Try again in a moment.
pub fn read(path: &Path, position: u64, most: usize) -> io::Result<Option<Piece>> {
    let Index::At(current) = read_index(path)? else { return Ok(None) };
    let piece = if position >= current.begin() {
        Some(newest(path, current, position, most)?)
    } else {
        older(path, current, position, most)?
    };
    // If nothing was moved meanwhile, it was read in the right place.
    Ok(if read_index(path)? == Index::At(current) { piece } else { None })
}

/// Reads a complete output. None: it has more than `most` bytes, or a part of it was moved to older segments.
pub(crate) fn read_small(path: &Path, most: usize) -> io::Result<Option<Vec<u8>>> {
    let file = open(path)?;
    let Some(length) = usize::try_from(file.metadata()?.len()).ok().filter(|length| *length <= most) else {
        return Ok(None);
    };
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, 0)?;
    // A move writes the index before it changes the file, so the index is read last.
    Ok((read_index(path)? == Index::At(Position::default())).then_some(bytes))
}

/// Where the output that is kept begins and ends. None: segments are being moved.
pub fn extent(path: &Path) -> io::Result<Option<(u64, u64)>> {
    let Index::At(current) = read_index(path)? else { return Ok(None) };
    let end = current.before + open(path)?.metadata()?.len();
    let (begin, _) = older_segments(path, current)?.pop().unwrap_or((current.begin(), PathBuf::new()));
    Ok((read_index(path)? == Index::At(current)).then_some((begin, end)))
}

fn open(path: &Path) -> io::Result<File> {
    open_regular(path, OpenOptions::new().read(true))
}

fn newest(path: &Path, current: Position, position: u64, most: usize) -> io::Result<Piece> {
    let file = open(path)?;
    let end = current.before + file.metadata()?.len();
    // Container output that the executor had not noted before its end is cut off and written again.
    let comes_again = || path.with_file_name(RECORD).exists();
    if position > end && !comes_again() {
        // The task emptied the file itself.
        return Ok(Piece { from: end, bytes: Vec::new() });
    }
    Ok(Piece { from: position, bytes: take(&file, position - current.before, most)? })
}

/// None: the segment was renamed after it had been found.
fn older(path: &Path, current: Position, position: u64, most: usize) -> io::Result<Option<Piece>> {
    let segments = older_segments(path, current)?;
    let holds = segments.iter().find(|(begin, _)| *begin <= position).or(segments.last());
    let Some((begin, part)) = holds else { return newest(path, current, current.begin(), most).map(Some) };
    let from = position.max(*begin);
    match open(part) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        file => Ok(Some(Piece { from, bytes: take(&file?, from - begin, most)? })),
    }
}

/// The older segments that hold something, the newest first, and where each begins.
fn older_segments(path: &Path, current: Position) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut segments = Vec::new();
    let mut begin = current.begin();
    let mut missing = 0;
    if begin == 0 {
        return Ok(segments);
    }
    for number in 1.. {
        let part = numbered(path, number);
        let length = match open(&part) {
            Ok(file) => file.metadata()?.len(),
            // A move that was taken back may have left one place free.
            Err(error) if error.kind() == ErrorKind::NotFound && missing == 0 => {
                missing += 1;
                continue;
            }
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidInput) => break,
            Err(error) => return Err(error),
        };
        begin = begin.saturating_sub(length);
        if length > 0 {
            segments.push((begin, part));
        }
    }
    Ok(segments)
}

fn take(file: &File, offset: u64, most: usize) -> io::Result<Vec<u8>> {
    // Nearly always there is nothing new in an output that somebody follows.
    let there = file.metadata()?.len().saturating_sub(offset);
    let mut bytes = vec![0; usize::try_from(there).unwrap_or(most).min(most)];
    let taken = file.read_at(&mut bytes, offset)?;
    bytes.truncate(taken);
    Ok(bytes)
}

/// The older segment of this number, from 1 for the newest.
pub(crate) fn numbered(path: &Path, number: usize) -> PathBuf {
    with_ending(path, &format!(".{number}"))
}

/// The draft of the next file to write to.
pub(crate) fn next(path: &Path) -> PathBuf {
    with_ending(path, ".next")
}

/// The draft of the newest older segment.
pub(crate) fn draft(path: &Path) -> PathBuf {
    with_ending(path, ".new")
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn index_path(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.parts"))
}

/// Where the file lies now. Nobody else may move its segments meanwhile.
pub(crate) fn position_of(path: &Path) -> io::Result<Position> {
    match read_index(path)? {
        Index::At(current) | Index::Moving(Move { from: current, .. }) => Ok(current),
    }
}

fn read_index(path: &Path) -> io::Result<Index> {
    let mut text = String::new();
    match open(&index_path(path)) {
        Ok(file) => drop(file.take(INDEX_BYTES_MAX).read_to_string(&mut text)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidInput) => {}
        Err(error) => return Err(error),
    }
    let numbers: Vec<u64> = text.split_whitespace().map_while(|word| word.parse().ok()).collect();
    Ok(match *numbers.as_slice() {
        [before, hole] => Index::At(Position { before, hole }),
        [before, hole, next_before, next_hole, length] => Index::Moving(Move {
            from: Position { before, hole },
            to: Position { before: next_before, hole: next_hole },
            length,
        }),
        // Executors of earlier versions left no index.
        _ => {
            let unknown = Position { before: u64::MAX, hole: 0 };
            let before = older_segments(path, unknown)?.last().map_or(0, |(begin, _)| u64::MAX - begin);
            Index::At(Position { before, hole: 0 })
        }
    })
}

/// Replaces the index. Readers see the old one or the new one, nothing between.
fn write_index(path: &Path, index: Index) -> io::Result<()> {
    let text = match index {
        Index::At(Position { before, hole }) => format!("{before} {hole}\n"),
        Index::Moving(Move { from, to, length }) => {
            format!("{} {} {} {} {length}\n", from.before, from.hole, to.before, to.hole)
        }
    };
    let index = index_path(path);
    let new = with_ending(&index, ".new");
    // The task may have put anything there, such as a link.
    skip_missing(fs::remove_file(&new))?;
    OpenOptions::new().write(true).create_new(true).mode(0o644).open(&new)?.write_all(text.as_bytes())?;
    fs::rename(new, index)
}

/// Moves output out of the file that is written to. A copy of it is in [`draft`] already, and `cut` takes it out of the
/// file. If this fails before that, nothing was moved.
pub(crate) fn shift<T>(
    path: &Path,
    by: Move,
    rotation: Rotation,
    cut: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    write_index(path, Index::Moving(by))?;
    let cut = rotation.make_room(path).and_then(|free| Ok((free, cut()?)));
    let (free, done) = match cut {
        Ok(cut) => cut,
        Err(error) => {
            write_index(path, Index::At(by.from))?;
            return Err(error);
        }
    };
    match free {
        Some(free) => fs::rename(draft(path), free)?,
        None => fs::remove_file(draft(path))?,
    }
    write_index(path, Index::At(by.to))?;
    Ok(done)
}

/// Completes what an executor was doing when it ended, or takes it back.
pub(crate) fn recover(path: &Path) -> io::Result<()> {
    let Index::Moving(by) = read_index(path)? else { return Ok(()) };
    let copy = match open(&draft(path)) {
        Ok(copy) => Some(copy),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    let Some(copy) = copy else { return write_index(path, Index::At(by.to)) };
    if is_cut(path, &copy, by)? {
        fs::rename(draft(path), numbered(path, 1))?;
        write_index(path, Index::At(by.to))
    } else {
        fs::remove_file(draft(path))?;
        write_index(path, Index::At(by.from))
    }
}

/// Whether what was copied is no longer in the file.
fn is_cut(path: &Path, copy: &File, by: Move) -> io::Result<bool> {
    let file = match open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(true),
        file => file?,
    };
    if file.metadata()?.len() < by.length {
        return Ok(true);
    }
    let mut at = 0;
    loop {
        let copied = take(copy, at, COMPARED)?;
        if copied.is_empty() {
            return Ok(false);
        }
        if take(&file, by.from.hole + at, copied.len())? != copied {
            return Ok(true);
        }
        at += copied.len() as u64;
    }
}
