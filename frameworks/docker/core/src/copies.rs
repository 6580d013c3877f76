//! How `proffer docker connect` and the front name the copies of a user's files.
//!
//! A mount of one of the two types has `KEY:PATH` as its source. The copy is a volume, named after the type and the key.

/// The type of a mount that copies a directory.
pub const DIRECTORY: &str = "proffer-directory";
/// The type of a mount that copies a single file.
pub const FILE: &str = "proffer-file";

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
