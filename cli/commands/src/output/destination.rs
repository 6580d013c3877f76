//! Writes a new backup or archive to a file, a pipe or standard output.

use crate::usage;
use anyhow::Result;
use std::{
    fs::{self, File, Metadata},
    io::{self, IsTerminal, Seek},
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;

/// The place that the user has named. A link is never replaced.
pub enum Destination {
    /// A regular file, which is replaced in one step.
    File(PathBuf),
    /// Standard output, a pipe or a device.
    Stream(File),
}

impl Destination {
    /// Opening a pipe blocks until it has a reader.
    pub fn open(path: &Path) -> Result<Self> {
        let refused = |why: &dyn std::fmt::Display| usage(format!("cannot write {}: {why}", path.display()));
        let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
        let is_stdout =
            |found: &Metadata| stdout.metadata().is_ok_and(|own| (own.dev(), own.ino()) == (found.dev(), found.ino()));
        let stream = match fs::metadata(path) {
            _ if path == Path::new("-") => stdout,
            Ok(found) if is_stdout(&found) => stdout,
            Ok(found) if found.is_file() => {
                return path.canonicalize().map(Self::File).map_err(|error| refused(&error));
            }
            Ok(found) if found.is_dir() => {
                return Err(refused(&"it is a directory; name a file"));
            }
            Ok(_) => File::options().write(true).open(path).map_err(|error| refused(&error))?,
            Err(_) if path.is_symlink() => return Err(refused(&"it is a link to a file that does not exist")),
            Err(_) => return Ok(Self::File(path.to_owned())),
        };
        if stream.is_terminal() {
            return Err(refused(&"it is a terminal; name a file, or redirect the output"));
        }
        Ok(Self::Stream(stream))
    }

    /// A file for the backup until it is complete. Only this user can read it.
    pub fn draft(&self) -> io::Result<NamedTempFile> {
        let directory = match self {
            Self::File(path) => directory_of(path).to_owned(),
            Self::Stream(_) => std::env::temp_dir(),
        };
        tempfile::Builder::new().prefix(".proffer-backup-").tempfile_in(directory)
    }

    /// Delivers the complete draft, and returns its size.
    pub fn deliver(self, draft: NamedTempFile) -> io::Result<u64> {
        match self {
            Self::File(path) => {
                draft.as_file().sync_all()?;
                let file = draft.persist(&path).map_err(|failed| failed.error)?;
                File::open(directory_of(&path))?.sync_all()?;
                Ok(file.metadata()?.len())
            }
            Self::Stream(mut stream) => {
                let mut draft = draft.into_file();
                draft.rewind()?;
                // A reader that leaves early has no backup, so a broken pipe must not count as success.
                io::copy(&mut draft, &mut stream).map_err(|error| io::Error::other(error.to_string()))
            }
        }
    }
}

pub fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Write, os::unix::fs::symlink};

    #[test]
    fn links_and_pipes_are_written_through() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().join(name);
        let write = |path: &Path| {
            let destination = Destination::open(path)?;
            let mut draft = destination.draft()?;
            draft.write_all(b"state")?;
            anyhow::Ok(destination.deliver(draft)?)
        };
        symlink("file", at("link")).unwrap();
        assert!(write(&at("link")).unwrap_err().to_string().ends_with("a link to a file that does not exist"));
        fs::write(at("file"), "old").unwrap();
        write(&at("link")).unwrap();
        assert!(at("link").is_symlink());
        assert_eq!(fs::read(at("file")).unwrap(), b"state");

        let pipe = at("pipe");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
        let reader = std::thread::spawn(move || fs::read(pipe).unwrap());
        assert_eq!(write(&at("pipe")).unwrap(), 5);
        assert_eq!(reader.join().unwrap(), b"state");
    }
}
