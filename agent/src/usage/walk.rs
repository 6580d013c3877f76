//! Adds up the size of a directory in small steps, while a task writes in it.

use agent_executor::host::safe_path;
use std::{
    fs::{self, File, ReadDir},
    io,
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::Path,
};

/// Deeper directories are not entered, because each level holds two descriptors.
const DEPTH_MAX: usize = 32;

/// A walk ends after this many entries, so that a task cannot keep it going for ever.
const ENTRIES_MAX: u64 = 2_000_000;

/// The unit of a file's number of blocks.
const BLOCK_BYTES: u64 = 512;

/// A walk through a directory. It follows no links, and stays on the directory's file system.
#[derive(Debug)]
pub(crate) struct Walk {
    /// The open directories from the top down. The paths of their entries lead through the descriptors.
    levels: Vec<(File, ReadDir)>,
    device: u64,
    entries: u64,
    bytes: u64,
}

impl Walk {
    pub(crate) fn begin(directory: &Path) -> io::Result<Self> {
        let top = open(directory)?;
        Ok(Self { device: top.0.metadata()?.dev(), levels: vec![top], entries: 0, bytes: 0 })
    }

    /// Looks at no more than this many entries. Returns the occupied bytes once the walk is complete.
    pub(crate) fn advance(&mut self, entries: u64) -> Option<u64> {
        for _ in 0..entries {
            let Some((_, level)) = self.levels.last_mut().filter(|_| self.entries < ENTRIES_MAX) else {
                return Some(self.bytes);
            };
            match level.next() {
                Some(Ok(entry)) => self.count(&entry),
                Some(Err(_)) | None => drop(self.levels.pop()),
            }
        }
        None
    }

    fn count(&mut self, entry: &fs::DirEntry) {
        self.entries += 1;
        let Some(metadata) = entry.metadata().ok().filter(|metadata| metadata.dev() == self.device) else { return };
        // Each name of a file with hard links counts for its share.
        let names = if metadata.is_dir() { 1 } else { metadata.nlink().max(1) };
        self.bytes += metadata.blocks() * BLOCK_BYTES / names;
        if metadata.is_dir() && self.levels.len() < DEPTH_MAX {
            self.levels.extend(open(&entry.path()));
        }
    }
}

/// Fails if a link has taken the directory's place.
fn open(directory: &Path) -> io::Result<(File, ReadDir)> {
    let handle = safe_path::root(directory)?;
    let entries = fs::read_dir(format!("/proc/self/fd/{}", handle.as_raw_fd()))?;
    Ok((handle, entries))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_walk_goes_in_steps_and_counts_nothing_behind_links() {
        let directory = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        let noise: Vec<u8> = std::iter::repeat_with(rand::random).take(1 << 20).collect();
        fs::create_dir_all(place("sandbox/a/b")).unwrap();
        fs::write(place("sandbox/a/b/file"), &noise).unwrap();
        fs::hard_link(place("sandbox/a/b/file"), place("sandbox/again")).unwrap();
        fs::write(place("outside"), &noise).unwrap();
        symlink("../outside", place("sandbox/file")).unwrap();
        symlink("..", place("sandbox/up")).unwrap();
        let mut walk = Walk::begin(&place("sandbox")).unwrap();
        assert_eq!(walk.advance(2), None);
        assert_eq!(walk.advance(100).map(|bytes| bytes >> 20), Some(1));
        assert!(Walk::begin(&place("sandbox/up")).is_err());
    }
}
