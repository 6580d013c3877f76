//! The agent's journal: facts, appended in groups to one file at a time.
//!
//! Each file begins with all that the ones before it amount to, and is complete before it gets its name; so the newest
//! file is all that counts. What was written survives the end of the process; what was synced, that of the machine.

mod convert;
mod downgrade;
mod encryption;
pub(crate) mod frame;
#[cfg(test)]
mod release_tests;
mod reserved_space;
mod snapshot;
#[cfg(test)]
mod tests;

pub use convert::RecordError;
pub use downgrade::{Downgrade, DowngradeError};

use agent_core::Fact;
use encryption::Cipher;
use frame::Frame;
use proffer_proto::storage::v1::{JournalHeader, JournalRecord, journal_record::Record};
use prost::Message;
use proto_types::{
    release::{Newer, VERSION, are_far_apart},
    weight::Weigh,
};
use reserved_space::ReservedSpace;
use snapshot::Snapshot;
use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The version of the format that this program writes: since 2, records are encrypted.
const FORMAT: u32 = 2;

/// A file is replaced when it has grown by so much since it was begun: small enough to be read in a moment at the next
/// start, large enough that the snapshot at its beginning is a small part of what is written.
const GROWTH_BYTES_MAX: u64 = 64 << 20;

/// After a file could not be replaced, such as on a full disk, it is tried again when it has grown by so much.
const RETRY_BYTES: u64 = 8 << 20;

/// The write buffer keeps this capacity after a burst of large launches.
const BUFFER_BYTES: usize = 4 << 20;

#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("cannot use the journal's directory {}", .0.display())]
    Directory(PathBuf, #[source] io::Error),
    #[error("cannot read {}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error("cannot write {}", .0.display())]
    Write(PathBuf, #[source] io::Error),
    #[error("a record of {0} bytes is too large for the journal")]
    TooLarge(usize),
    #[error(
        "{} is not the key with which the agent's journal was written; put the right file back there, or use another work \
         directory to start a new agent",
        .0.display()
    )]
    Key(PathBuf),
    #[error("{} was written by a later version of Proffer (format {format}, this version reads up to {FORMAT}); start that version, or use another work directory", .path.display())]
    TooNew { path: PathBuf, format: u32 },
    #[error("cannot use {}", .0.display())]
    Newer(PathBuf, #[source] Newer),
}

#[derive(Debug, Default)]
pub struct Opened {
    pub facts: Vec<Fact>,
    /// The boot id of the machine when the newest file was begun; empty: there was none.
    pub boot_id: String,
    /// Whether records are missing, of which others may know.
    pub incomplete: bool,
    /// What was wrong, for people.
    pub reports: Vec<String>,
    /// The format of the file. 0: it did not begin as one should.
    format: u32,
    /// The version of Proffer that wrote the file.
    version: String,
    decrypted: bool,
}

/// A clone shares the file, so only one of the two may be used from then on.
#[derive(Debug, Clone)]
pub struct Journal {
    directory: PathBuf,
    boot_id: String,
    generation: u64,
    /// Whether records of this file or an earlier one are missing.
    incomplete: bool,
    path: PathBuf,
    file: Arc<File>,
    /// The length of what is whole.
    length: u64,
    /// The length at which it is replaced.
    limit: u64,
    buffer: Vec<u8>,
    reserve: ReservedSpace,
    cipher: Arc<Cipher>,
}

impl JournalError {
    pub(crate) const fn is_unwritable(&self) -> bool {
        matches!(self, Self::Directory(..) | Self::Write(..))
    }

    pub(crate) fn is_full(&self) -> bool {
        let (Self::Directory(_, error) | Self::Write(_, error)) = self else { return false };
        matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }
}

impl Journal {
    /// Opens the newest file, or begins the first.
    ///
    /// # Errors
    /// The directory or the file cannot be used, or is of a later version. Damage is no error: what can be read counts,
    /// the file is kept aside, and the report says so.
    pub fn open(directory: &Path, boot_id: &str) -> Result<(Self, Opened), JournalError> {
        fs::create_dir_all(directory).map_err(|error| JournalError::Directory(directory.to_owned(), error))?;
        make_private(directory);
        let mut opened = Opened::default();
        let cipher = Arc::new(Cipher::of(directory)?);
        let Some((generation, path)) = newest(directory)? else {
            let first = Snapshot {
                generation: 1,
                boot_id: boot_id.to_owned(),
                incomplete: false,
                facts: &[],
                cipher: Some(&cipher),
            };
            return Ok((Self::begin(directory, &first, &cipher)?, opened));
        };
        let bytes = fs::read(&path).map_err(|error| JournalError::Read(path.clone(), error))?;
        let whole = read(&path, &bytes, &cipher, &mut opened)?;
        if opened.format == 0 {
            opened.reports.push(format!("{DAMAGED}{} has no journal header", path.display()));
        }
        let damaged = opened.reports.iter().any(|report| report.starts_with(DAMAGED));
        if damaged {
            // Only the next release takes care that this one may leave out the records that it does not know.
            if let Some(newer) = Newer::of(&opened.version).filter(|_| are_far_apart(&opened.version, VERSION)) {
                return Err(JournalError::Newer(path, newer));
            }
            opened.incomplete = true;
            let next = opened.next_snapshot(generation, &cipher);
            let mut journal = Self::begin(directory, &next, &cipher)?;
            boot_id.clone_into(&mut journal.boot_id);
            let aside = path.with_extension("damaged");
            fs::rename(&path, &aside).map_err(|error| JournalError::Write(aside.clone(), error))?;
            opened.reports.push(format!("the damaged file is kept as {}", aside.display()));
            return Ok((journal, opened));
        }
        let file = OpenOptions::new().append(true).open(&path);
        let file = file.map_err(|error| JournalError::Write(path.clone(), error))?;
        if let Some(torn) = bytes.get(usize::try_from(whole).unwrap_or(usize::MAX)..).filter(|torn| !torn.is_empty()) {
            opened.incomplete = true;
            opened.reports.push(format!(
                "{}: the last record is incomplete; its {} bytes are cut off{}",
                path.display(),
                torn.len(),
                keep_aside(&path.with_extension("torn"), torn)
            ));
            file.set_len(whole).map_err(|error| JournalError::Write(path.clone(), error))?;
        }
        // What an earlier run wrote and did not live to sync: a master may learn of it from now on.
        file.sync_data().map_err(|error| JournalError::Write(path.clone(), error))?;
        let mut journal = Self {
            directory: directory.to_owned(),
            boot_id: boot_id.to_owned(),
            generation,
            incomplete: opened.incomplete,
            path,
            file: Arc::new(file),
            length: whole,
            limit: GROWTH_BYTES_MAX,
            buffer: Vec::new(),
            reserve: ReservedSpace::reserve(directory),
            cipher: Arc::clone(&cipher),
        };
        if opened.format < FORMAT || opened.version != VERSION {
            // An earlier format is not encrypted, and the header must name the version that writes from now on.
            journal.replace_if_possible(&opened.next_snapshot(generation, &cipher))?;
            boot_id.clone_into(&mut journal.boot_id);
        }
        remove_replaced(directory, &journal.path);
        Ok((journal, opened))
    }

    /// Reads the newest file without writing anything.
    ///
    /// # Errors
    /// It cannot be read.
    pub(crate) fn read_only(directory: &Path) -> Result<Opened, JournalError> {
        let mut opened = Opened::default();
        let Some((_, path)) = newest(directory)? else { return Ok(opened) };
        let bytes = fs::read(&path).map_err(|error| JournalError::Read(path.clone(), error))?;
        let whole = read(&path, &bytes, &Cipher::of(directory)?, &mut opened)?;
        opened.incomplete |= whole < bytes.len() as u64 || !opened.reports.is_empty();
        Ok(opened)
    }

    /// Makes the newest file end in an incomplete record, so that the next run knows that records are missing. A longer
    /// file needs no room until it is written.
    pub(crate) fn mark_incomplete(directory: &Path) -> Result<(), JournalError> {
        let is_marked = Self::read_only(directory)?.incomplete;
        let Some((_, path)) = newest(directory)?.filter(|_| !is_marked) else { return Ok(()) };
        let extend = |file: File| file.set_len(file.metadata()?.len() + 1);
        OpenOptions::new().write(true).open(&path).and_then(extend).map_err(|error| JournalError::Write(path, error))
    }

    /// Begins a new file with what all before it amounts to.
    fn begin(directory: &Path, next: &Snapshot<'_>, cipher: &Arc<Cipher>) -> Result<Self, JournalError> {
        let mut reserve = ReservedSpace::reserve(directory);
        let length = next.draft_in(directory, &mut reserve)?;
        Self::open_begun(directory, next, length, cipher)
    }

    /// Opens a file that was drafted.
    fn open_begun(
        directory: &Path,
        next: &Snapshot<'_>,
        length: u64,
        cipher: &Arc<Cipher>,
    ) -> Result<Self, JournalError> {
        let open = || {
            let path = next.publish(directory)?;
            let file = OpenOptions::new().append(true).open(&path)?;
            Ok((path, file))
        };
        let (path, file) = open().map_err(|error| JournalError::Write(directory.to_owned(), error))?;
        Ok(Self {
            directory: directory.to_owned(),
            boot_id: next.boot_id.clone(),
            generation: next.generation,
            incomplete: next.incomplete,
            path,
            file: Arc::new(file),
            length,
            limit: length.saturating_mul(2).max(GROWTH_BYTES_MAX),
            buffer: Vec::new(),
            reserve: ReservedSpace::reserve(directory),
            cipher: Arc::clone(cipher),
        })
    }

    /// Adds a fact to what [`Self::flush`] writes.
    pub fn add(&mut self, fact: &Fact) -> Result<(), JournalError> {
        frame::write(&mut self.buffer, &self.cipher.encrypt(&convert::to_stored(fact))).map_err(JournalError::TooLarge)
    }

    /// Writes what was added, in one go. It then survives the end of this process.
    ///
    /// # Errors
    /// The file cannot be written. What of it was written is cut off again; if that fails too, at the next opening.
    pub fn flush(&mut self) -> Result<(), JournalError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let mut written = (&*self.file).write_all(&self.buffer);
        if written.as_ref().is_err_and(|error| self.reserve.release_for(error)) {
            written = self.file.set_len(self.length).and_then(|()| (&*self.file).write_all(&self.buffer));
        }
        let added = self.buffer.len() as u64;
        self.buffer.clear();
        self.buffer.shrink_to(BUFFER_BYTES);
        if let Err(error) = written {
            let _ = self.file.set_len(self.length);
            return Err(JournalError::Write(self.path.clone(), error));
        }
        self.length += added;
        self.reserve.restore();
        Ok(())
    }

    #[must_use]
    pub fn file(&self) -> Arc<File> {
        Arc::clone(&self.file)
    }

    #[must_use]
    pub fn unsynced(&self, error: io::Error) -> JournalError {
        JournalError::Write(self.path.clone(), error)
    }

    #[must_use]
    pub fn is_large(&self) -> bool {
        self.length >= self.limit
    }

    /// Like [`Self::rotate_if_possible`], but only if that about halves the file. Rewriting large tasks that still run
    /// would gain nothing and block the agent for seconds.
    ///
    /// # Errors
    /// It is not certain which file counts.
    pub fn compact(&mut self, snapshot: &[Fact]) -> Result<bool, JournalError> {
        let weight = |fact: &Fact| match fact {
            Fact::TaskLaunched(launch) => launch.tasks.iter().map(Weigh::weight).sum(),
            Fact::ExecutorStarting(start) => start.info.weight(),
            Fact::UpdateMade(update) => update.status.weight(),
            _ => 0,
        };
        if self.length < 2 * snapshot.iter().map(weight).sum::<usize>() as u64 {
            self.limit = self.length + GROWTH_BYTES_MAX;
            return Ok(false);
        }
        self.rotate_if_possible(snapshot)
    }

    /// Replaces the file by one that begins with `snapshot`.
    pub fn rotate(&mut self, snapshot: &[Fact]) -> Result<(), JournalError> {
        let cipher = Arc::clone(&self.cipher);
        let next = self.next(snapshot, &cipher);
        let length = next.draft_in(&self.directory, &mut self.reserve)?;
        self.switch_to(&next, length)
    }

    /// The same where that can wait: if the new file cannot be written, the old one goes on, and it is tried again when
    /// that has grown further. Says whether there is a new one.
    ///
    /// # Errors
    /// It is not certain which file counts.
    pub fn rotate_if_possible(&mut self, snapshot: &[Fact]) -> Result<bool, JournalError> {
        let cipher = Arc::clone(&self.cipher);
        self.replace_if_possible(&self.next(snapshot, &cipher))
    }

    fn replace_if_possible(&mut self, next: &Snapshot<'_>) -> Result<bool, JournalError> {
        match next.draft(&self.directory) {
            Ok(length) => self.switch_to(next, length).map(|()| true),
            Err(error) => {
                tracing::warn!("{}; the journal continues in its old file", proffer_client::exit::chain(&error));
                self.limit = self.length + RETRY_BYTES;
                Ok(false)
            }
        }
    }

    fn next<'a>(&self, snapshot: &'a [Fact], cipher: &'a Cipher) -> Snapshot<'a> {
        let boot_id = self.boot_id.clone();
        let incomplete = self.incomplete;
        Snapshot { generation: self.generation + 1, boot_id, incomplete, facts: snapshot, cipher: Some(cipher) }
    }

    fn switch_to(&mut self, next: &Snapshot<'_>, length: u64) -> Result<(), JournalError> {
        let next = Self::open_begun(&self.directory, next, length, &self.cipher)?;
        let old = std::mem::replace(self, next);
        let _ = fs::remove_file(&old.path);
        Ok(())
    }
}

impl Opened {
    /// The file that follows one of this generation with the same facts. It names the boot of before: what follows from another
    /// one is written later.
    fn next_snapshot<'a>(&'a self, generation: u64, cipher: &'a Cipher) -> Snapshot<'a> {
        let boot_id = self.boot_id.clone();
        let incomplete = self.incomplete;
        Snapshot { generation: generation + 1, boot_id, incomplete, facts: &self.facts, cipher: Some(cipher) }
    }
}

/// Takes the journal's files from other users. Earlier versions let them read.
fn make_private(directory: &Path) {
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o077 != 0) {
            // Nobody else gets into the directory either.
            let _ = fs::set_permissions(entry.path(), fs::Permissions::from_mode(encryption::PRIVATE));
        }
    }
}

/// Keeps what was cut off a file, for people; says where. On a full disk there is no place for it.
fn keep_aside(path: &Path, torn: &[u8]) -> String {
    match encryption::create(path).and_then(|mut file| file.write_all(torn)) {
        Ok(()) => format!(" and kept as {}", path.display()),
        Err(error) => {
            let _ = fs::remove_file(path);
            format!(", and cannot be kept: {error}")
        }
    }
}

/// Records are hardly ever longer. What is left unread at the end is taken for one that was not written to its end only
/// if it is not longer either: a wrong length in the middle of a file looks the same.
const TORN_BYTES_MAX: usize = 1 << 20;

const DAMAGED: &str = "damaged: ";

/// Reads all records; says how many bytes of the file are whole.
fn read(path: &Path, bytes: &[u8], cipher: &Cipher, opened: &mut Opened) -> Result<u64, JournalError> {
    let mut at = 0;
    loop {
        let (body, taken) = match frame::read(&bytes[at..]) {
            Frame::Whole(body, taken) => (body, taken),
            Frame::End => return Ok(at as u64),
            Frame::Torn if bytes.len() - at <= TORN_BYTES_MAX => return Ok(at as u64),
            Frame::Torn | Frame::Damaged => {
                opened.reports.push(format!(
                    "{DAMAGED}{} at byte {at} of {}; only the records before that byte are used",
                    path.display(),
                    bytes.len()
                ));
                return Ok(at as u64);
            }
        };
        let first = at == 0;
        at += taken;
        let record = match JournalRecord::decode(body) {
            Ok(record) => record,
            Err(error) => {
                opened.reports.push(format!("{DAMAGED}{}: cannot decode a record: {error}", path.display()));
                continue;
            }
        };
        let record = match record.record {
            Some(Record::Sealed(sealed)) => cipher.decrypt(&sealed).map(|record| {
                opened.decrypted = true;
                record.record
            }),
            record => Some(record),
        };
        let Some(record) = record else {
            if !opened.decrypted {
                return Err(JournalError::Key(encryption::path(path.parent().unwrap_or(path))));
            }
            opened.reports.push(format!("{DAMAGED}{}: a record was encrypted with another key", path.display()));
            continue;
        };
        match record {
            Some(Record::Header(header)) if first => take_header(path, header, opened)?,
            record => match convert::from_stored(JournalRecord { record }) {
                Ok(fact) => opened.facts.push(fact),
                Err(error) => {
                    opened.reports.push(format!("{DAMAGED}{}: a record is left out: {error}", path.display()))
                }
            },
        }
    }
}

fn take_header(path: &Path, header: JournalHeader, opened: &mut Opened) -> Result<(), JournalError> {
    let format = header.header.unwrap_or_default();
    if format.minimum_reader > FORMAT {
        return Err(match Newer::of(&header.version) {
            Some(newer) => JournalError::Newer(path.to_owned(), newer),
            None => JournalError::TooNew { path: path.to_owned(), format: format.format },
        });
    }
    opened.boot_id = header.boot_id;
    opened.version = header.version;
    opened.incomplete = header.incomplete;
    opened.format = format.format.max(1);
    Ok(())
}

fn newest(directory: &Path) -> Result<Option<(u64, PathBuf)>, JournalError> {
    let entries = fs::read_dir(directory).map_err(|error| JournalError::Directory(directory.to_owned(), error))?;
    let mut newest: Option<(u64, PathBuf)> = None;
    for entry in entries {
        let path = entry.map_err(|error| JournalError::Directory(directory.to_owned(), error))?.path();
        let Some(generation) = generation(&path, "log") else { continue };
        if newest.as_ref().is_none_or(|(highest, _)| generation > *highest) {
            newest = Some((generation, path));
        }
    }
    Ok(newest)
}

/// The generation of a file with this ending; none if it is no file of the journal.
fn generation(path: &Path, ending: &str) -> Option<u64> {
    path.extension().filter(|extension| *extension == ending)?;
    path.file_stem()?.to_str()?.parse().ok()
}

/// Removes what an earlier process of the agent did not live to remove: files that the current one replaced, and drafts.
fn remove_replaced(directory: &Path, current: &Path) {
    let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let replaced =
        paths.filter(|path| path != current && ["log", "draft"].iter().any(|of| generation(path, of).is_some()));
    replaced.for_each(|path| drop(fs::remove_file(path)));
}
