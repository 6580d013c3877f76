//! Reserves disk space for the journal. When tasks fill the disk, the agent must still record their end, because only
//! then can it remove their files.

use super::encryption::PRIVATE;
use nix::{errno::Errno, fcntl};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// Enough for the ends of some thousand tasks.
const BYTES: i64 = 1 << 20;

/// Between tries to keep space again after it was given away.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// A file that takes up space until that is needed.
#[derive(Debug, Clone)]
pub(super) struct ReservedSpace {
    path: PathBuf,
    kept: bool,
    tried: Instant,
}

impl ReservedSpace {
    /// Keeps space beside the journal, if there is any.
    pub(super) fn reserve(directory: &Path) -> Self {
        let path = directory.join("room");
        let kept = allocate(&path).is_ok();
        Self { path, kept, tried: Instant::now() }
    }

    /// Gives the space away after this error, if it is for want of space. Says whether it did, and trying again makes
    /// sense.
    pub(super) fn release_for(&mut self, error: &io::Error) -> bool {
        if error.kind() != io::ErrorKind::StorageFull || !std::mem::take(&mut self.kept) {
            return false;
        }
        tracing::warn!("the disk is full; the journal now uses its reserved space");
        self.tried = Instant::now();
        fs::remove_file(&self.path).is_ok()
    }

    /// Keeps space again, if it was given away a while ago.
    pub(super) fn restore(&mut self) {
        if !self.kept && self.tried.elapsed() >= RETRY_PAUSE {
            self.kept = allocate(&self.path).is_ok();
            self.tried = Instant::now();
        }
    }
}

/// Space that is not allocated would be missing just when it is needed, so a partly allocated file is removed.
fn allocate(path: &Path) -> io::Result<()> {
    let file = File::options().create(true).write(true).truncate(false).mode(PRIVATE).open(path)?;
    match fcntl::posix_fallocate(&file, 0, BYTES) {
        Ok(()) => Ok(()),
        Err(error) => {
            let _ = fs::remove_file(path);
            Err(if error == Errno::ENOSPC { io::ErrorKind::StorageFull.into() } else { error.into() })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_is_kept_and_given_once() {
        let directory = tempfile::tempdir().unwrap();
        let mut reserve = ReservedSpace::reserve(directory.path());
        assert_eq!(fs::metadata(directory.path().join("room")).unwrap().len(), BYTES as u64);
        assert!(!reserve.release_for(&io::ErrorKind::PermissionDenied.into()));
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        assert!(reserve.release_for(&full()));
        assert!(!directory.path().join("room").exists());
        assert!(!reserve.release_for(&full()), "there is none left");
    }
}
