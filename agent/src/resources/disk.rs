//! Measures the bytes and inodes of a disk.

use nix::sys::statvfs::statvfs;
use proto_types::wording::{bytes, count};
use std::{fmt, path::Path};

/// With less free than this, tasks soon fail for want of space. A small disk is full when only one part in
/// [`FULL_PARTS`] is left.
const FREE_MIN: u64 = 100 << 20;

const FULL_PARTS: u64 = 50;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Disk {
    pub(crate) size_bytes: u64,
    pub(crate) used_bytes: u64,
    /// For users other than root.
    pub(crate) free_bytes: u64,
    /// How many files it can have. 0: the file system does not limit them.
    pub(crate) files: u64,
    pub(crate) free_files: u64,
}

impl Disk {
    /// The disk of this directory. None: it gives no answer.
    pub(crate) fn of(directory: &Path) -> Option<Self> {
        let stat = statvfs(directory).ok().filter(|stat| stat.blocks() > 0)?;
        #[expect(clippy::useless_conversion, reason = "the width of these numbers differs between machines")]
        let disk = Self {
            size_bytes: u64::from(stat.blocks()).saturating_mul(u64::from(stat.fragment_size())),
            used_bytes: u64::from(stat.blocks().saturating_sub(stat.blocks_free()))
                .saturating_mul(u64::from(stat.fragment_size())),
            free_bytes: u64::from(stat.blocks_available()).saturating_mul(u64::from(stat.fragment_size())),
            files: u64::from(stat.files()),
            free_files: u64::from(stat.files_available()),
        };
        Some(disk)
    }

    /// Whether the disk is full. One that was full before needs twice as much room, so that the answer does not change
    /// with every file.
    pub(crate) fn is_full(self, before: bool) -> bool {
        let parts = if before { FULL_PARTS / 2 } else { FULL_PARTS };
        let least = if before { 2 * FREE_MIN } else { FREE_MIN };
        self.free_bytes < least.min(self.size_bytes / parts)
            || self.files > 0 && self.free_files < self.files / parts / 10
    }

    /// Whether less than this part of its bytes or inodes is free, or it is about to be full.
    pub(crate) fn has_less_than(self, headroom: f64) -> bool {
        self.free_fraction() < headroom || self.is_full(true)
    }

    /// Counts as `df` does: blocks that the file system reserves are neither used nor free.
    fn free_fraction(self) -> f64 {
        let of_bytes = self.free_bytes as f64 / self.used_bytes.saturating_add(self.free_bytes).max(1) as f64;
        if self.files == 0 { of_bytes } else { of_bytes.min(self.free_files as f64 / self.files as f64) }
    }
}

impl fmt::Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} free", bytes(self.free_bytes), bytes(self.size_bytes))?;
        if self.free_files < self.files / 4 {
            write!(f, ", and inodes for {}", count(self.free_files, "more file"))?;
        }
        Ok(())
    }
}

/// Whether this directory's disk has less than this part free.
pub(crate) fn has_less_than(directory: &Path, headroom: f64) -> bool {
    Disk::of(directory).is_some_and(|disk| disk.has_less_than(headroom))
}

/// The bytes that can be written before this directory's disk counts as full. None if that is unknown.
pub(crate) fn spare_bytes(directory: &Path) -> Option<u64> {
    let disk = Disk::of(directory)?;
    Some(if disk.is_full(false) { 0 } else { disk.free_bytes - FREE_MIN.min(disk.size_bytes / FULL_PARTS) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_blocks_do_not_count_as_used() {
        let space = Disk { size_bytes: 250 << 30, used_bytes: 20 << 30, free_bytes: 20 << 30, files: 0, free_files: 0 };
        assert_eq!(space.free_fraction().to_string(), "0.5");
        assert_eq!(
            Disk { files: 100, free_files: 25, ..space }.free_fraction().to_string(),
            "0.25",
            "inodes count too"
        );
    }

    #[test]
    fn a_disk_is_full_before_nothing_is_left() {
        let space = |size: u64, free: u64| Disk {
            size_bytes: size << 20,
            used_bytes: 0,
            free_bytes: free << 20,
            files: 0,
            free_files: 0,
        };
        assert!(space(1_000_000, 99).is_full(false));
        assert!(!space(1_000_000, 101).is_full(false));
        assert!(space(1_000_000, 101).is_full(true), "it was full, and has hardly more room now");
        assert!(!space(1_000_000, 201).is_full(true));
        assert!(!space(100, 3).is_full(false), "a small disk");
        assert!(space(100, 1).is_full(false));
    }

    #[test]
    fn a_disk_without_room_for_files_is_full() {
        let space =
            |files, free_files| Disk { size_bytes: 1 << 40, used_bytes: 0, free_bytes: 1 << 39, files, free_files };
        assert!(space(1_000_000, 0).is_full(false));
        assert!(!space(1_000_000, 10_000).is_full(false));
        assert!(!space(0, 0).is_full(false), "files are not limited");
    }
}
