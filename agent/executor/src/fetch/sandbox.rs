//! Which members of a fetched archive get into the sandbox, and whose they become.
//!
//! Archives may hold links to anywhere: `bin/python` of a packed virtualenv leads to the machine's Python.

use crate::host::users::Owner;
use proffer_archive::unpack::{Attributes, Existing, Member, Tree, names};
use std::{
    ffi::OsString,
    fs::{self, OpenOptions},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

/// What one archive may unpack to. Hardly any honest one is larger, and a small file can hold as much as fills a disk.
const UNPACKED_BYTES_MAX: u64 = 16 * 1024 * 1024 * 1024;

/// How the names of files begin that are still being fetched. Root opens them by name, so no archive may replace them.
pub(super) const UNFINISHED: &str = ".proffer-fetch";

pub(super) struct Sandbox {
    tree: Tree,
    owner: Option<Owner>,
    /// Bytes that it may be filled with.
    room: u64,
    left: u64,
}

impl Sandbox {
    pub(super) fn open(root: &Path, owner: Option<Owner>) -> io::Result<Self> {
        Ok(Self {
            tree: Tree::open(root, Existing::Replace, owner)?,
            owner,
            room: UNPACKED_BYTES_MAX,
            left: UNPACKED_BYTES_MAX,
        })
    }

    #[cfg(test)]
    pub(super) fn with_room(root: &Path, room: u64) -> Self {
        Self { room, left: room, ..Self::open(root, None).unwrap() }
    }

    /// Gives a file its name, in the place of another file if there is one.
    pub(super) fn move_in(&mut self, mut file: Temporary, path: &Path) -> io::Result<()> {
        self.tree.move_in(file.path(), &checked(path)?)?;
        file.path = None;
        Ok(())
    }

    pub(super) fn add(&mut self, path: &Path, member: Member<'_>, attributes: Attributes) -> io::Result<()> {
        let names = checked(path)?;
        let attributes = Attributes { owner: self.owner, ..attributes };
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        match member {
            Member::File(content) => {
                let mut content = content.take(self.left.saturating_add(1));
                self.tree.add(&names, Member::File(&mut content), attributes).map_err(named)?;
                let too_much = || wrong(format!("its contents are larger than {} bytes", self.room));
                self.left = content.limit().checked_sub(1).ok_or_else(too_much)?;
                Ok(())
            }
            Member::HardLink(target) => {
                let target = checked(&target)?.iter().collect();
                self.tree.add(&names, Member::HardLink(target), attributes).map_err(named)
            }
            other => self.tree.add(&names, other, attributes).map_err(named),
        }
    }

    /// Gives the new directories their modes and their owner.
    pub(super) fn finish(self) -> io::Result<()> {
        self.tree.finish().map(drop)
    }
}

/// The parts of a path within the sandbox. Absolute paths begin there, as `tar` and `unzip` read them.
fn checked(path: &Path) -> io::Result<Vec<OsString>> {
    let parts = names(path.strip_prefix("/").unwrap_or(path))?;
    if parts.first().is_some_and(|first| first.to_string_lossy().to_lowercase().starts_with(UNFINISHED)) {
        return Err(wrong(format!("the name {} is reserved", path.display())));
    }
    Ok(parts)
}

fn wrong(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// A file that goes unless it is renamed. Its name is its own, also among processes.
pub(super) struct Temporary {
    path: Option<PathBuf>,
}

impl Temporary {
    pub(super) fn new(beginning: &Path) -> io::Result<Self> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let process = std::process::id();
        loop {
            let number = NUMBER.fetch_add(1, Ordering::Relaxed);
            let mut path = beginning.as_os_str().to_owned();
            path.push(format!(".{process}.{number}.new"));
            match OpenOptions::new().write(true).create_new(true).open(&path) {
                Ok(_) => return Ok(Self { path: Some(path.into()) }),
                // Another process had this number before, or has it in another container.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        self.path.as_deref().unwrap_or_else(|| Path::new(""))
    }

    /// Gives it its name, in the place of another file if there is one.
    pub(super) fn rename(mut self, target: &Path) -> io::Result<()> {
        fs::rename(self.path(), target)?;
        self.path = None;
        Ok(())
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if let Some(path) = &self.path {
            let _ = fs::remove_file(path);
        }
    }
}
