//! Packs and unpacks the tar archives that carry files into and out of a task.
//!
//! An archive has one file or directory at its top, and each directory is followed by its contents. A top that is called
//! `.` stands for the contents of a directory.

mod existing;
mod pack;
#[cfg(test)]
mod tests;
mod unpack;

pub use pack::{pack, pack_file};
pub use unpack::{unpack, unpack_file};

pub(crate) use pack::ExactSizeReader;
pub(crate) use unpack::{DEPTH_MAX, HEADER_BYTES_MAX, LimitedReader, names};

use std::{ffi::OsStr, io, os::unix::ffi::OsStrExt, path::Path};

/// The bits of a mode that are copied. Setuid and setgid would give the sender the rights of the receiver.
const PERMISSIONS: u32 = 0o777;

/// The name at the top of the archive of this source.
#[must_use]
pub fn top(source: &Path) -> &OsStr {
    let means_contents = source.as_os_str().as_bytes().ends_with(b"/.");
    source.file_name().filter(|_| !means_contents).unwrap_or(OsStr::new("."))
}

/// The error with what was tried, such as `cannot read PATH: why`.
pub(crate) fn cannot(verb: &str, path: &Path, error: impl Into<io::Error>) -> io::Error {
    io::Error::other(format!("cannot {verb} {}: {}", path.display(), error.into()))
}

fn left_out(path: &Path) -> String {
    format!("{} was left out: it is not a regular file, a directory or a symbolic link", path.display())
}
