//! Encrypts journal records with a key in a separate file. Task descriptions contain secrets, and copies of a journal end
//! up in backups and bug reports.

use super::{JournalError, reserved_space::ReservedSpace};
use proffer_proto::storage::v1::{JournalRecord, journal_record::Record};
use proffer_server::sealing::{KEY_BYTES, SealingKey};
use prost::Message;
use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// The key's file, in the journal's directory.
const KEY: &str = "key";

/// Records in a journal have no names.
const NO_NAME: &str = "";

/// Only the agent's user may read what is in the journal's directory.
pub(super) const PRIVATE: u32 = 0o600;

#[derive(Debug)]
pub(super) struct Cipher(SealingKey);

impl Cipher {
    /// Reads the key of this directory, or creates one if there is none.
    pub(super) fn of(directory: &Path) -> Result<Self, JournalError> {
        let path = path(directory);
        let key = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let key: [u8; KEY_BYTES] = rand::random();
                let mut written = write(&path, &key);
                if written.as_ref().is_err_and(|error| ReservedSpace::reserve(directory).release_for(error)) {
                    written = write(&path, &key);
                }
                written.map_err(|error| JournalError::Write(path.clone(), error))?;
                key.to_vec()
            }
            read => read.map_err(|error| JournalError::Read(path.clone(), error))?,
        };
        let key: [u8; KEY_BYTES] = key.try_into().map_err(|_| JournalError::Key(path))?;
        Ok(Self(SealingKey::new(&key)))
    }

    pub(super) fn encrypt(&self, record: &JournalRecord) -> JournalRecord {
        let sealed = self.0.seal(NO_NAME, record.encode_to_vec());
        JournalRecord { record: Some(Record::Sealed(sealed)) }
    }

    /// Returns `None` if the record was encrypted with another key.
    pub(super) fn decrypt(&self, sealed: &[u8]) -> Option<JournalRecord> {
        let content = self.0.open(NO_NAME, sealed)?;
        JournalRecord::decode(content.as_slice()).ok()
    }
}

pub(super) fn path(directory: &Path) -> PathBuf {
    directory.join(KEY)
}

/// Writes a key. It is on the disk before anything is encrypted with it.
fn write(path: &Path, key: &[u8]) -> io::Result<()> {
    let draft = path.with_extension("draft");
    let mut file = create(&draft)?;
    let written = file.write_all(key).and_then(|()| file.sync_all()).and_then(|()| fs::rename(&draft, path));
    written.inspect_err(|_| drop(fs::remove_file(&draft)))?;
    path.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all())
}

/// Makes a file that nobody else may read.
pub(super) fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(PRIVATE).open(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::storage::v1::EpochSeen;

    /// Journals of earlier releases have records in this format.
    #[test]
    fn a_stored_record_stays_readable() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(path(directory.path()), [1; KEY_BYTES]).unwrap();
        let stored = [
            0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 161, 164, 157, 33, 46, 121, 9, 23, 134, 55, 8, 81, 181, 131, 205,
            119, 65, 15, 36, 25,
        ];
        let record = Cipher::of(directory.path()).unwrap().decrypt(&stored).unwrap();
        assert_eq!(record.record, Some(Record::EpochSeen(EpochSeen { epoch: 7 })));
    }
}
