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

pub use pack::ExactSizeReader;

use std::{ffi::OsStr, os::unix::ffi::OsStrExt, path::Path};

/// The name at the top of the archive of this source.
#[must_use]
pub fn top(source: &Path) -> &OsStr {
    let means_contents = source.as_os_str().as_bytes().ends_with(b"/.");
    source.file_name().filter(|_| !means_contents).unwrap_or(OsStr::new("."))
}

fn left_out(path: &Path) -> String {
    format!("{} was left out: it is not a regular file, a directory or a symbolic link", path.display())
}
