//! Stores which containers were stopped against their owners' will, as by a drain. An engine takes every stop for the
//! owner's wish, and a restored front does not know of later stops.

use std::{
    collections::BTreeSet,
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// A directory that outlives the executor, with an empty file for the key of each such container.
#[derive(Debug)]
pub(super) struct Interruptions(pub(super) PathBuf);

impl Interruptions {
    pub(super) fn read(&self) -> BTreeSet<String> {
        keys_in(&self.0)
    }

    /// A failure is only logged, because a container must also stop on a full disk.
    pub(super) fn write(&self, key: &str, is_interrupted: bool) {
        let path = self.0.join(hex::encode(key));
        let create = || -> io::Result<()> {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            File::create(&path)?;
            // A drain often comes just before a reboot.
            File::open(&self.0)?.sync_all()
        };
        let written = if is_interrupted { create() } else { fs::remove_file(&path) };
        if let Err(error) = written
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(%error, path = %path.display(), "cannot record whether a container was interrupted");
        }
    }
}

/// The keys of the containers that have a file in this directory.
pub(super) fn keys_in(directory: &Path) -> BTreeSet<String> {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    files.filter_map(|file| String::from_utf8(hex::decode(file.file_name().to_str()?).ok()?).ok()).collect()
}
