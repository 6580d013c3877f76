//! How `proffer docker connect` and the front name the copies of a user's files, and what they tell each other.
//!
//! A mount of one of the two types has `KEY:PATH` as its source. The copy is a volume, named after the type and the key.
//!
//! | Method on `/containers/ID/copies` | Body | Answer |
//! |---|---|---|
//! | `GET` | | A [`ListedCopy`] for each copy |
//! | `POST` | A list of paths | A [`FileState`] or null for each path |
//! | `PUT` | A tar archive to unpack | |
//! | `PATCH` | A list of paths to delete | |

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

/// The parameter that names the copy's volume. Every method but `GET` needs it.
pub const VOLUME_PARAMETER: &str = "volume";
/// The flag with which `GET` asks for [`ListedCopy::is_unchanged`].
pub const CHANGES_PARAMETER: &str = "changes";
/// The flag with which `POST` prefers a refusal to a slow answer.
pub const QUICK_PARAMETER: &str = "quick";

/// The route of a container's copies. `container` is the container's own path, such as `/containers/web`.
#[must_use]
pub fn route(container: &str) -> String {
    format!("{container}/copies")
}

#[must_use]
pub fn volume_name(kind: &str, key: &str) -> String {
    format!("{kind}-{key}")
}

/// The type of the mount to which a volume of this name belongs.
#[must_use]
pub fn kind_of(volume: &str) -> Option<&'static str> {
    [DIRECTORY, FILE].into_iter().find(|kind| volume.strip_prefix(kind).is_some_and(|key| key.starts_with('-')))
}

/// One entry in the list of a container's copies.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct ListedCopy {
    pub volume: String,
    /// The path on the machine that made the copy.
    pub path: String,
    /// The id changes when the volume is created again.
    pub id: String,
    /// Tells the cluster from others. It is empty for a front that is older than 0.6.
    pub pool: String,
    /// Whether no container has changed the copy. It is null if the client has not asked, or the front cannot tell.
    pub is_unchanged: Option<bool>,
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

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_listed_copy_keeps_the_keys_of_earlier_releases() {
        let earlier = json!({"Volume": "proffer-file-1", "Path": "/site", "Id": "7"});
        let mut copy: ListedCopy = serde_json::from_value(earlier).unwrap();
        copy.is_unchanged = Some(true);
        let current = json!({"Volume": "proffer-file-1", "Path": "/site", "Id": "7", "Pool": "", "IsUnchanged": true});
        assert_eq!(serde_json::to_value(copy).unwrap(), current);
    }
}
