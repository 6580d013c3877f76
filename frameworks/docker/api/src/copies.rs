//! How `proffer docker connect` and the front name the copies of a user's files.
//!
//! A mount of one of the two types has `KEY:PATH` as its source. The copy is a volume, named after the type and the key.

use serde::{Deserialize, Serialize};

/// The type of a mount that copies a directory.
pub const DIRECTORY: &str = "proffer-directory";
/// The type of a mount that copies a single file.
pub const FILE: &str = "proffer-file";

/// Both types begin like this, and so do the names of their volumes.
pub const PREFIX: &str = "proffer-";

/// Python writes this folder wherever it runs. It is neither sent, nor a change of a copy.
pub const PYTHON_CACHE: &str = "__pycache__";

/// The top directory in an archive for a copy.
pub const ROOT: &str = "proffer-copy";

/// A header of the answer to `/_ping`: whether the caller has `privileged`. Fronts without copies do not send it.
pub const PRIVILEGED_HEADER: &str = "proffer-privileged";

#[must_use]
pub fn volume_name(kind: &str, key: &str) -> String {
    format!("{kind}-{key}")
}

/// The type of the mount to which a volume of this name belongs.
#[must_use]
pub fn kind_of(volume: &str) -> Option<&'static str> {
    [DIRECTORY, FILE].into_iter().find(|kind| volume.strip_prefix(kind).is_some_and(|key| key.starts_with('-')))
}

/// What a copy has at a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileState {
    pub is_directory: bool,
    pub size: u64,
    /// The time of its last change.
    pub seconds: i64,
    pub nanoseconds: i64,
}

impl FileState {
    /// Whether no container has written to the file at this path since a machine sent it.
    #[must_use]
    pub fn is_as_sent(&self, path: &str) -> bool {
        !self.is_directory && self.nanoseconds == sent_nanoseconds(path, self.size, self.seconds)
    }
}

/// A sent file gets these nanoseconds in its time, and after a write or a move they no longer fit. So each of a user's
/// machines can tell what containers have changed, and the copy needs no list that containers would see.
#[must_use]
pub fn sent_nanoseconds(path: &str, size: u64, seconds: i64) -> i64 {
    let bytes = path.bytes().chain(size.to_le_bytes()).chain(seconds.to_le_bytes());
    bytes.fold(0, |sum, byte| (sum * 257 + i64::from(byte) + 1) % 999_999_937) + 1
}

/// The time of a sent file, as the record `mtime` of a tar archive.
#[must_use]
pub fn sent_time(path: &str, size: u64, seconds: i64) -> String {
    format!("{seconds}.{:09}", sent_nanoseconds(path, size, seconds))
}
