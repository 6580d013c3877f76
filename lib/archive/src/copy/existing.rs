//! Writes into a destination that exists already, as `cp` does: links, pipes and devices stay what they are.

use crate::unpack::cannot;
use nix::libc;
use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read, Seek},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

/// Opens a destination that the user has named. None: the caller creates the file, or replaces one that cannot be
/// opened, such as a running program.
pub(super) fn open(destination: &Path) -> io::Result<Option<File>> {
    let Ok(found) = fs::symlink_metadata(destination) else { return Ok(None) };
    match File::options().write(true).custom_flags(libc::O_NOCTTY).open(destination) {
        Ok(file) => Ok(Some(file)),
        Err(_) if found.is_file() => Ok(None),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(cannot("write", destination, io::Error::other("it is a link to a file that does not exist")))
        }
        Err(error) => Err(cannot("write", destination, error)),
    }
}

/// Writes the content into the open destination. A regular file keeps its old content until all the new has arrived.
pub(super) fn write(content: &mut impl Read, mut file: File, destination: &Path) -> io::Result<()> {
    if !file.metadata()?.is_file() {
        return io::copy(content, &mut file).map(drop);
    }
    let real = destination.canonicalize().ok();
    let beside = real.as_deref().and_then(Path::parent).and_then(|directory| tempfile::tempfile_in(directory).ok());
    let mut draft = beside.map_or_else(tempfile::tempfile, Ok)?;
    io::copy(content, &mut draft)?;
    draft.rewind()?;
    file.set_len(0)?;
    io::copy(&mut draft, &mut file)?;
    // Network file systems report a full disk only now.
    match file.sync_data() {
        Err(error) if error.kind() != ErrorKind::InvalidInput => Err(error),
        _ => Ok(()),
    }
}
