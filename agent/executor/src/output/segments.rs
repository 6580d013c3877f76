//! Reads and moves the files that a task's output is split into.
//!
//! A task writes to `stdout`. What it wrote before is moved to `stdout.1`, from there to `stdout.2`, and so on. A note
//! beside them, `.stdout.parts`, says how many bytes of the output came before the file that is written to now. So a reader
//! can count bytes from the very first one, reads on while parts are moved, and notices what was removed.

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

/// Bytes of a note at most: six numbers.
const NOTE_BYTES_MAX: u64 = 200;

/// Bytes that are compared at once.
const COMPARED: usize = 1 << 16;

/// Where the file that is written to lies in the whole output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Place {
    /// Bytes of the output before the first byte of the file.
    pub(crate) before: u64,
    /// Bytes at the beginning of the file that are a hole, because they were moved to an older part.
    pub(crate) hole: u64,
}

impl Place {
    /// The place in the output of the first byte that is in the file.
    fn begin(self) -> u64 {
        self.before + self.hole
    }
}

/// A move of output to an older part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Move {
    /// Where the file lies before.
    pub(crate) from: Place,
    /// Where it lies afterwards.
    pub(crate) to: Place,
    /// The length of the file before.
    pub(crate) length: u64,
}

/// The content of the note.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Note {
    /// The file lies here.
    At(Place),
    /// Output is being moved.
    Moving(Move),
}

/// A piece of the output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    /// Where it begins. That is later than what was asked for if older output was removed.
    pub from: u64,
    /// The bytes. There are none at the end.
    pub bytes: Vec<u8>,
}

/// Reads at most `most` bytes of an output, from this position on. `path` is the file that the task writes to.
///
/// None: parts are being moved. Try again in a moment.
///
/// # Errors
/// There is no such output, or it cannot be read.
pub fn read(path: &Path, position: u64, most: usize) -> io::Result<Option<Piece>> {
    let Note::At(place) = note(path)? else { return Ok(None) };
    let piece = if position >= place.begin() {
        Some(newest(path, place, position, most)?)
    } else {
        older(path, place, position, most)?
    };
    // If nothing was moved meanwhile, it was read in the right place.
    Ok(if note(path)? == Note::At(place) { piece } else { None })
}

/// Where the output that is kept begins and ends. None: parts are being moved.
///
/// # Errors
/// There is no such output, or it cannot be read.
pub fn extent(path: &Path) -> io::Result<Option<(u64, u64)>> {
    let Note::At(place) = note(path)? else { return Ok(None) };
    let end = place.before + open(path)?.metadata()?.len();
    let (begin, _) = parts(path, place)?.pop().unwrap_or((place.begin(), PathBuf::new()));
    Ok((note(path)? == Note::At(place)).then_some((begin, end)))
}

fn open(path: &Path) -> io::Result<File> {
    open_regular(path, OpenOptions::new().read(true))
}

fn newest(path: &Path, place: Place, position: u64, most: usize) -> io::Result<Piece> {
    let file = open(path)?;
    let end = place.before + file.metadata()?.len();
    // Container output that the executor had not noted before its end is cut off and written again.
    let comes_again = || path.with_file_name(RECORD).exists();
    if position > end && !comes_again() {
        // The task emptied the file itself.
        return Ok(Piece { from: end, bytes: Vec::new() });
    }
    Ok(Piece { from: position, bytes: take(&file, position - place.before, most)? })
}

/// None: the part was renamed after it had been found.
fn older(path: &Path, place: Place, position: u64, most: usize) -> io::Result<Option<Piece>> {
    let parts = parts(path, place)?;
    let holds = parts.iter().find(|(begin, _)| *begin <= position).or(parts.last());
    let Some((begin, part)) = holds else { return newest(path, place, place.begin(), most).map(Some) };
    let from = position.max(*begin);
    match open(part) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        file => Ok(Some(Piece { from, bytes: take(&file?, from - begin, most)? })),
    }
}

/// The older parts that hold something, the newest first, and where each begins.
fn parts(path: &Path, place: Place) -> io::Result<Vec<(u64, PathBuf)>> {
    let (mut parts, mut begin, mut missing) = (Vec::new(), place.begin(), 0);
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
            parts.push((begin, part));
        }
    }
    Ok(parts)
}

fn take(file: &File, offset: u64, most: usize) -> io::Result<Vec<u8>> {
    // Nearly always there is nothing new in an output that somebody follows.
    let there = file.metadata()?.len().saturating_sub(offset);
    let mut bytes = vec![0; usize::try_from(there).unwrap_or(most).min(most)];
    let taken = file.read_at(&mut bytes, offset)?;
    bytes.truncate(taken);
    Ok(bytes)
}

/// The older part of this number, from 1 for the newest.
pub(crate) fn numbered(path: &Path, number: usize) -> PathBuf {
    with_ending(path, &format!(".{number}"))
}

/// The draft of the next file to write to.
pub(crate) fn next(path: &Path) -> PathBuf {
    with_ending(path, ".next")
}

/// The draft of the newest older part.
pub(crate) fn aside(path: &Path) -> PathBuf {
    with_ending(path, ".new")
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

fn note_of(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.parts"))
}

/// Where the file lies now. Nobody else may move its parts meanwhile.
pub(crate) fn place(path: &Path) -> io::Result<Place> {
    match note(path)? {
        Note::At(place) | Note::Moving(Move { from: place, .. }) => Ok(place),
    }
}

fn note(path: &Path) -> io::Result<Note> {
    let mut text = String::new();
    match open(&note_of(path)) {
        Ok(file) => drop(file.take(NOTE_BYTES_MAX).read_to_string(&mut text)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidInput) => {}
        Err(error) => return Err(error),
    }
    let numbers: Vec<u64> = text.split_whitespace().map_while(|word| word.parse().ok()).collect();
    Ok(match *numbers.as_slice() {
        [before, hole] => Note::At(Place { before, hole }),
        [before, hole, next_before, next_hole, length] => Note::Moving(Move {
            from: Place { before, hole },
            to: Place { before: next_before, hole: next_hole },
            length,
        }),
        // Executors of earlier versions left no note.
        _ => {
            let unknown = Place { before: u64::MAX, hole: 0 };
            let before = parts(path, unknown)?.last().map_or(0, |(begin, _)| u64::MAX - begin);
            Note::At(Place { before, hole: 0 })
        }
    })
}

/// Replaces the note. Readers see the old one or the new one, nothing between.
fn write_note(path: &Path, note: Note) -> io::Result<()> {
    let text = match note {
        Note::At(Place { before, hole }) => format!("{before} {hole}\n"),
        Note::Moving(Move { from, to, length }) => {
            format!("{} {} {} {} {length}\n", from.before, from.hole, to.before, to.hole)
        }
    };
    let note = note_of(path);
    let new = with_ending(&note, ".new");
    // The task may have put anything there, such as a link.
    skip_missing(fs::remove_file(&new))?;
    OpenOptions::new().write(true).create_new(true).mode(0o644).open(&new)?.write_all(text.as_bytes())?;
    fs::rename(new, note)
}

/// Moves output out of the file that is written to. A copy of it is in [`aside`] already, and `cut` takes it out of the
/// file. If this fails before that, nothing was moved.
pub(crate) fn shift<T>(
    path: &Path,
    by: Move,
    rotation: Rotation,
    cut: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    write_note(path, Note::Moving(by))?;
    let cut = rotation.make_room(path).and_then(|free| Ok((free, cut()?)));
    let (free, done) = match cut {
        Ok(cut) => cut,
        Err(error) => {
            write_note(path, Note::At(by.from))?;
            return Err(error);
        }
    };
    match free {
        Some(free) => fs::rename(aside(path), free)?,
        None => fs::remove_file(aside(path))?,
    }
    write_note(path, Note::At(by.to))?;
    Ok(done)
}

/// Completes what an executor was doing when it ended, or takes it back.
pub(crate) fn recover(path: &Path) -> io::Result<()> {
    let Note::Moving(by) = note(path)? else { return Ok(()) };
    let copy = match open(&aside(path)) {
        Ok(copy) => Some(copy),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    let Some(copy) = copy else { return write_note(path, Note::At(by.to)) };
    if is_cut(path, &copy, by)? {
        fs::rename(aside(path), numbered(path, 1))?;
        write_note(path, Note::At(by.to))
    } else {
        fs::remove_file(aside(path))?;
        write_note(path, Note::At(by.from))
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
