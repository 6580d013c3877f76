//! Backups of everything that is stored, as `DELETE /v2/leader?backup=file:///PATH&restore=file:///PATH` asks for them. As in
//! Marathon, the next leader makes them before it does anything else: first the backup, then it restores.

use coordination::{ObjectChange, Objects, Record};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// The key under which a leader leaves the next one what it was asked for.
pub(crate) const REQUEST_KEY: &str = "shell/backup";

/// The first line of a backup.
const MARK: &[u8] = b"marathon-lite backup 1\n";

/// The backup and restore that the next leader must carry out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BackupRequest {
    /// Where it writes a backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backup: Option<PathBuf>,
    /// Which backup it restores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) restore: Option<PathBuf>,
}

/// Everything that is stored, by key.
pub(crate) type Stored = BTreeMap<String, Vec<u8>>;

#[derive(Debug, thiserror::Error)]
#[error("must be a file on the next leader's machine, such as file:///backups/marathon, not {address:?}")]
pub(crate) struct NotAFile {
    address: String,
}

/// The path of an address such as `file:///backups/today`.
pub(crate) fn path_of(address: &str) -> Result<PathBuf, NotAFile> {
    let path =
        reqwest::Url::parse(address).ok().filter(|url| url.scheme() == "file").and_then(|url| url.to_file_path().ok());
    path.ok_or_else(|| NotAFile { address: address.to_owned() })
}

/// Carries out the orders of the last leader and returns the resulting objects. Failures are logged and change nothing.
/// `check` says why a leader could not start with a backup: such a backup would stop every leader.
pub(crate) fn carry_out(objects: &Objects, check: impl Fn(&Stored) -> io::Result<()>) -> Stored {
    let mut stored: Stored = objects.list("").map(|(key, object)| (key.to_owned(), object.value.to_vec())).collect();
    let orders = stored.remove(REQUEST_KEY).and_then(|orders| serde_json::from_slice::<BackupRequest>(&orders).ok());
    let BackupRequest { backup, restore } = orders.unwrap_or_default();
    if let Some(path) = backup {
        match write(&path, &stored) {
            Ok(()) => tracing::info!(path = %path.display(), objects = stored.len(), "wrote a backup"),
            Err(error) => tracing::error!(path = %path.display(), %error, "cannot write the backup"),
        }
    }
    if let Some(path) = restore {
        match restorable(&path, check) {
            Ok(restored) => {
                tracing::warn!(path = %path.display(), objects = restored.len(), "restoring a backup, which replaces all stored state");
                stored = restored;
            }
            Err(error) => {
                tracing::error!(path = %path.display(), %error, "cannot restore the backup; nothing was changed")
            }
        }
    }
    stored
}

/// The changes that make `after` of what is stored.
pub(crate) fn changes(objects: &Objects, after: &Stored) -> Vec<(String, Option<Vec<u8>>)> {
    let gone = objects.list("").filter(|(key, _)| !after.contains_key(*key)).map(|(key, _)| (key.to_owned(), None));
    let is_new = |(key, value): &(&String, &Vec<u8>)| objects.get(key).is_none_or(|object| *object.value != ***value);
    gone.chain(after.iter().filter(is_new).map(|(key, value)| (key.clone(), Some(value.clone())))).collect()
}

fn write(path: &Path, stored: &Stored) -> io::Result<()> {
    let change = |(key, value): (&String, &Vec<u8>)| {
        ObjectChange { key: key.clone(), version: 1, value: Some(value.as_slice().into()) }.store(usize::MAX)
    };
    let bytes = ObjectChange::snapshot(stored.iter().flat_map(change).collect());
    // It may hold passwords of apps. A backup that stands there is replaced only by a whole one.
    let draft = path.with_extension("draft");
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    file.write_all(MARK)?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    fs::rename(&draft, path)
}

fn restorable(path: &Path, check: impl Fn(&Stored) -> io::Result<()>) -> io::Result<Stored> {
    let stored = read(path)?;
    check(&stored)?;
    Ok(stored)
}

fn read(path: &Path) -> io::Result<Stored> {
    let bytes = fs::read(path)?;
    let bytes = bytes.strip_prefix(MARK).ok_or_else(|| io::Error::other("not a marathon-lite backup"))?;
    let changes = ObjectChange::read_snapshot(bytes).map_err(io::Error::other)?;
    let changes = ObjectChange::restore(changes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(changes.into_iter().filter_map(|change| Some((change.key, change.value?.to_vec()))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_comes_back_as_it_was() {
        let place = tempfile::tempdir().unwrap();
        let path = place.path().join("backup");
        let stored: Stored = [("a/b".to_owned(), b"{}".to_vec()), ("c".to_owned(), Vec::new())].into();
        write(&path, &Stored::new()).unwrap();
        write(&path, &stored).unwrap();
        assert_eq!(restorable(&path, |_| Ok(())).unwrap(), stored);
        let error =
            restorable(&path, |stored| Err(io::Error::other(format!("{} are of a later version", stored.len()))))
                .unwrap_err();
        assert_eq!(error.to_string(), "2 are of a later version");
        fs::write(&path, "something else").unwrap();
        assert!(read(&path).unwrap_err().to_string().contains("not a marathon-lite backup"));
    }

    #[test]
    fn backups_are_files_of_the_leader() {
        assert_eq!(path_of("file:///backups/to%20day").unwrap(), Path::new("/backups/to day"));
        for wrong in ["", "/backups/x", "s3://bucket/x", "file://host/x", "file:x"] {
            let _ = path_of(wrong).map(|path| assert!(path.is_absolute(), "{wrong}"));
        }
        assert!(path_of("s3://bucket/x").unwrap_err().to_string().contains("file:///"));
    }
}
