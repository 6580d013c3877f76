//! Opens the files for the output of scripts and tasks.

use std::{
    fs::{self, File},
    io,
    path::Path,
};

/// Opens an output file, with missing directories. All writers append, so that they don't overwrite each other.
pub(crate) fn open_output(path: &Path, truncate: bool) -> io::Result<File> {
    let open = || {
        // A new file is not truncated, because ext4 would then write it to the disk when it is closed.
        if let Ok(file) = File::options().create_new(true).append(true).open(path) {
            return Ok(file);
        }
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let file = File::options().create(true).append(true).open(path)?;
        if truncate && file.metadata()?.is_file() {
            file.set_len(0)?;
        }
        Ok(file)
    };
    open().map_err(|error| about(path, &error))
}

/// An error that names its file.
pub(crate) fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
