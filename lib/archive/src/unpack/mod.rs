//! Unpacks untrusted archives: those that tasks fetch, those of `proffer cp`, and those of whole volumes.
//!
//! Each of these decides which members it accepts, and with which attributes. Only [`Tree`] writes them.

mod attributes;
mod read;
mod tree;

pub use attributes::Attributes;
pub use read::{Entry, for_each_entry, names};
pub use tree::{Existing, Tree};

use std::{
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Directories inside each other. Each needs a descriptor.
const DEPTH_MAX: usize = 256;

/// The bits of a mode without setuid and setgid, which would give an archive's author the rights of another user.
pub const PERMISSIONS: u32 = 0o1777;

pub enum Member<'a> {
    Directory,
    File(&'a mut dyn Read),
    /// It may lead anywhere, and to nothing.
    Symlink(PathBuf),
    /// Another name for the earlier member with this path.
    HardLink(PathBuf),
    Pipe,
}

/// The error with what was tried, such as `cannot read PATH: why`.
pub fn cannot(verb: &str, path: &Path, error: impl Into<io::Error>) -> io::Error {
    io::Error::other(format!("cannot {verb} {}: {}", path.display(), error.into()))
}

pub fn check_depth(depth: usize) -> io::Result<()> {
    if depth > DEPTH_MAX {
        return Err(io::Error::other(format!("directories are nested more than {DEPTH_MAX} deep")));
    }
    Ok(())
}
