//! Packs and unpacks the tar archives of whole volumes.
//!
//! Unlike the archives of `proffer cp`, they keep owners, hard links and all times, and may come from any tar program.

mod pack;
#[cfg(test)]
mod tests;
mod unpack;

pub use pack::{archive_bytes, pack};
pub use unpack::unpack;

use std::{
    ffi::OsStr,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};

/// A path to a name in an open directory. It stays short, and no link of the volume is on the way.
fn inside(directory: &impl AsRawFd, name: impl AsRef<OsStr>) -> PathBuf {
    Path::new("/proc/self/fd").join(directory.as_raw_fd().to_string()).join(name.as_ref())
}

fn left_out(path: &Path) -> String {
    format!("{} was left out: it is a socket or a device", path.display())
}
