//! Starts a new journal file with a header and a snapshot, which replaces all earlier files.

use super::{
    FORMAT, JournalError, convert,
    downgrade::{PREVIOUS_FORMAT, PREVIOUS_VERSION},
    encryption::{self, Cipher},
    frame,
    reserved_space::ReservedSpace,
};
use agent_core::Fact;
use proffer_proto::storage::v1::{Header, JournalHeader, JournalRecord, journal_record::Record};
use proto_types::release::VERSION;
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

#[derive(Debug)]
pub(super) struct Snapshot<'a> {
    pub(super) generation: u64,
    pub(super) boot_id: String,
    /// Whether records of earlier files are missing.
    pub(super) incomplete: bool,
    pub(super) facts: &'a [Fact],
    /// None: the file is for the previous release, which does not encrypt.
    pub(super) cipher: Option<&'a Cipher>,
}

impl Snapshot<'_> {
    /// Writes all of it under a name that nobody looks for; says how long it is.
    ///
    /// # Errors
    /// It cannot be written. Nothing of it is left then: it would keep the last space of a full disk.
    pub(super) fn draft(&self, directory: &Path) -> Result<u64, JournalError> {
        let path = self.path(directory).with_extension("draft");
        self.write(&path).inspect_err(|_| drop(fs::remove_file(&path)))
    }

    /// The same where nothing goes on without it: in the space that is kept for the journal, if there is no other.
    pub(super) fn draft_in(&self, directory: &Path, reserve: &mut ReservedSpace) -> Result<u64, JournalError> {
        match self.draft(directory) {
            Err(JournalError::Write(_, error)) if reserve.release_for(&error) => self.draft(directory),
            drafted => drafted,
        }
    }

    /// Gives the draft its name. From then on it is the file that counts.
    pub(super) fn publish(&self, directory: &Path) -> io::Result<PathBuf> {
        let path = self.path(directory);
        fs::rename(path.with_extension("draft"), &path)?;
        File::open(directory)?.sync_all()?;
        Ok(path)
    }

    fn path(&self, directory: &Path) -> PathBuf {
        directory.join(format!("{:016}.log", self.generation))
    }

    /// Writes one record at a time, because the snapshot can have gigabytes.
    fn write(&self, path: &Path) -> Result<u64, JournalError> {
        let (format, version) =
            if self.cipher.is_some() { (FORMAT, VERSION) } else { (PREVIOUS_FORMAT, PREVIOUS_VERSION) };
        let header = JournalHeader {
            header: Some(Header { cluster_id: String::new(), format, minimum_reader: format }),
            agent_id: agent_id(self.facts),
            boot_id: self.boot_id.clone(),
            generation: self.generation,
            incomplete: self.incomplete,
            version: version.to_owned(),
        };
        let failed = |error| JournalError::Write(path.to_owned(), error);
        let mut file = BufWriter::new(encryption::create(path).map_err(failed)?);
        let facts = self.facts.iter().map(convert::to_stored).map(|record| match self.cipher {
            Some(cipher) => cipher.encrypt(&record),
            None => record,
        });
        let mut bytes = Vec::new();
        let mut length = 0;
        for record in [JournalRecord { record: Some(Record::Header(header)) }].into_iter().chain(facts) {
            bytes.clear();
            frame::write(&mut bytes, &record).map_err(JournalError::TooLarge)?;
            file.write_all(&bytes).map_err(failed)?;
            length += bytes.len() as u64;
        }
        file.flush().and_then(|()| file.get_ref().sync_all()).map_err(failed)?;
        Ok(length)
    }
}

fn agent_id(facts: &[Fact]) -> String {
    let mut ids = facts.iter().rev().filter_map(|fact| match fact {
        Fact::Identified { agent, .. } => Some(agent.to_string()),
        _ => None,
    });
    ids.next().unwrap_or_default()
}
