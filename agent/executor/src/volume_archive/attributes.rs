//! The owner, mode and modification time of an unpacked file.

use super::read::Member;
use crate::host::users;
use nix::{
    fcntl::AT_FDCWD,
    sys::{
        stat::{UtimensatFlags, utimensat},
        time::TimeSpec,
    },
};
use std::{
    fs::{self, Metadata, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{MetadataExt, PermissionsExt, lchown},
    path::Path,
};

#[derive(Debug, Clone, Copy)]
pub(super) struct Attributes {
    user: u32,
    group: u32,
    pub(super) mode: u32,
    /// In seconds since 1970.
    modified: i64,
}

impl Attributes {
    pub(super) fn of_file(found: &Metadata) -> Self {
        Self { user: found.uid(), group: found.gid(), mode: found.mode() & 0o7777, modified: found.mtime() }
    }

    pub(super) fn of_member(member: &mut Member<'_, '_>) -> io::Result<Self> {
        let extended = member.pax_extensions()?.into_iter().flatten().flatten().find(|one| one.key_bytes() == b"mtime");
        let modified = extended.and_then(|time| time.value().ok()?.split('.').next()?.parse::<i64>().ok());
        let header = member.header();
        let id = |id: u64| u32::try_from(id).map_err(|_| io::Error::other(format!("{id} is not a user or group id")));
        Ok(Self {
            user: id(header.uid()?)?,
            group: id(header.gid()?)?,
            mode: header.mode()? & 0o7777,
            modified: modified.unwrap_or(header.mtime()?.cast_signed()),
        })
    }

    /// Sets them without following a link. Returns whether that includes the owner, which may need root.
    pub(super) fn apply(self, path: &Path) -> io::Result<bool> {
        let has_owner = match lchown(path, Some(self.user), Some(self.group)) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied && users::own() != 0 => false,
            changed => changed.map(|()| true)?,
        };
        let time = TimeSpec::new(self.modified, 0);
        utimensat(AT_FDCWD, path, &time, &time, UtimensatFlags::NoFollowSymlink)?;
        if !fs::symlink_metadata(path)?.is_symlink() {
            fs::set_permissions(path, Permissions::from_mode(self.mode))?;
        }
        Ok(has_owner)
    }
}
