//! The owner, mode and modification time of an unpacked file.

use super::Entry;
use nix::{
    fcntl::AtFlags,
    sys::{
        stat::{UtimensatFlags, futimens, utimensat},
        time::TimeSpec,
    },
    unistd::{fchownat, geteuid},
};
use proffer_os::owner::Owner;
use std::{
    fs::{File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{PermissionsExt, fchown},
};

/// Each missing one stays as the file was created.
#[derive(Debug, Clone, Copy, Default)]
pub struct Attributes {
    pub owner: Option<Owner>,
    pub mode: Option<u32>,
    /// In seconds since 1970.
    pub modified: Option<i64>,
}

impl Attributes {
    /// The entry's time, and those bits of its mode that are in `mask`.
    pub fn of(entry: &mut Entry<'_, '_>, mask: u32) -> io::Result<Self> {
        let extended = entry.pax_extensions()?.into_iter().flatten().flatten().find(|one| one.key_bytes() == b"mtime");
        let modified = extended.and_then(|time| time.value().ok()?.split('.').next()?.parse::<i64>().ok());
        let header = entry.header();
        let mode = Some(header.mode().unwrap_or(0o755) & mask);
        Ok(Self { owner: None, mode, modified: modified.or_else(|| header.mtime().ok().map(u64::cast_signed)) })
    }

    /// Returns false if the owner could not be set without root.
    pub fn apply(self, file: &File) -> io::Result<bool> {
        let has_owner = self.set_owner(|Owner { uid, gid }| fchown(file, Some(uid), Some(gid)))?;
        if let Some(time) = self.time() {
            futimens(file, &time, &time)?;
        }
        if let Some(mode) = self.mode {
            file.set_permissions(Permissions::from_mode(mode))?;
        }
        Ok(has_owner)
    }

    /// The same for a symbolic link, which has no mode.
    pub(super) fn apply_to_link(self, directory: &File, name: &str) -> io::Result<bool> {
        let has_owner = self.set_owner(|Owner { uid, gid }| {
            Ok(fchownat(directory, name, Some(uid.into()), Some(gid.into()), AtFlags::AT_SYMLINK_NOFOLLOW)?)
        })?;
        if let Some(time) = self.time() {
            utimensat(directory, name, &time, &time, UtimensatFlags::NoFollowSymlink)?;
        }
        Ok(has_owner)
    }

    fn set_owner(self, change: impl FnOnce(Owner) -> io::Result<()>) -> io::Result<bool> {
        match self.owner.map_or(Ok(()), change) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied && !geteuid().is_root() => Ok(false),
            changed => changed.map(|()| true),
        }
    }

    fn time(self) -> Option<TimeSpec> {
        self.modified.map(|seconds| TimeSpec::new(seconds, 0))
    }
}
