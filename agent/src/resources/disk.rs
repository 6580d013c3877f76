//! Watches the disk with the work directory, and reports it as full before the agent itself cannot write any more.

use crate::event::Event;
use agent_core::Input;
use nix::sys::statvfs::statvfs;
use proto_types::time::Wall;
use std::{path::PathBuf, time::Duration};
use tokio::{
    sync::{mpsc, watch},
    time::MissedTickBehavior,
};
use tracing::{info, warn};

/// How often the disk is looked at.
const INTERVAL: Duration = Duration::from_secs(2);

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
    /// None: the file system does not limit the number of files.
    pub(crate) free_files: Option<u64>,
    /// None: it is not full.
    pub(crate) full_since: Option<Wall>,
}

#[derive(Debug, Clone, Copy)]
struct DiskSpace {
    /// In bytes.
    size: u64,
    /// In bytes.
    used: u64,
    /// In bytes, for users other than root.
    free: u64,
    /// How many files it can have. 0: the file system does not limit them.
    files: u64,
    free_files: u64,
}

impl DiskSpace {
    /// Whether the disk is full. One that was full before needs twice as much room, so that the answer does not change
    /// with every file.
    fn is_full(self, before: bool) -> bool {
        let parts = if before { FULL_PARTS / 2 } else { FULL_PARTS };
        let least = if before { 2 * FREE_MIN } else { FREE_MIN };
        self.free < least.min(self.size / parts) || self.files > 0 && self.free_files < self.files / parts / 10
    }

    /// Counts as `df` does: blocks that the file system reserves are neither used nor free.
    fn used_fraction(self) -> f64 {
        self.used as f64 / self.used.saturating_add(self.free).max(1) as f64
    }
}

/// The part of this directory's disk that is in use, or 0 if that is unknown.
pub(crate) fn used_fraction(directory: &std::path::Path) -> f64 {
    measure(directory).map_or(0.0, DiskSpace::used_fraction)
}

/// The bytes that can be written before this directory's disk counts as full. None if that is unknown.
pub(crate) fn spare_bytes(directory: &std::path::Path) -> Option<u64> {
    let space = measure(directory)?;
    Some(if space.is_full(false) { 0 } else { space.free - FREE_MIN.min(space.size / FULL_PARTS) })
}

/// Tells the driver and the readers of `status` how the disk is, until there is no driver.
pub(crate) async fn run(directory: PathBuf, events: mpsc::Sender<Event>, status: watch::Sender<Option<Disk>>) {
    let mut interval = tokio::time::interval(INTERVAL);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut full = false;
    loop {
        interval.tick().await;
        let path = directory.clone();
        let Ok(Some(space)) = tokio::task::spawn_blocking(move || measure(&path)).await else { continue };
        let before = full;
        full = space.is_full(before);
        match (before, full) {
            (false, true) => warn!(
                directory = %directory.display(), free_mib = space.free >> 20, free_files = space.free_files,
                "the disk is full, so the agent offers no disk until there is room"
            ),
            (true, false) => {
                info!(directory = %directory.display(), free_mib = space.free >> 20, "the disk has room again")
            }
            _ => {}
        }
        let since =
            status.borrow().and_then(|disk| disk.full_since).unwrap_or_else(|| Wall(proffer_client::datetime::now()));
        status.send_replace(Some(Disk {
            size_bytes: space.size,
            used_bytes: space.used,
            free_bytes: space.free,
            free_files: (space.files > 0).then_some(space.free_files),
            full_since: full.then_some(since),
        }));
        // A driver that began anew does not know it yet.
        if events.send(Event::Input(Input::Disk { full })).await.is_err() {
            return;
        }
    }
}

fn measure(directory: &std::path::Path) -> Option<DiskSpace> {
    let stat = statvfs(directory).ok()?;
    #[expect(clippy::useless_conversion, reason = "the width of these numbers differs between machines")]
    let space = DiskSpace {
        size: u64::from(stat.blocks()).saturating_mul(u64::from(stat.fragment_size())),
        used: u64::from(stat.blocks().saturating_sub(stat.blocks_free()))
            .saturating_mul(u64::from(stat.fragment_size())),
        free: u64::from(stat.blocks_available()).saturating_mul(u64::from(stat.fragment_size())),
        files: u64::from(stat.files()),
        free_files: u64::from(stat.files_available()),
    };
    Some(space)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_blocks_do_not_count_as_used() {
        let space = DiskSpace { size: 250 << 30, used: 20 << 30, free: 20 << 30, files: 0, free_files: 0 };
        assert_eq!(space.used_fraction().to_string(), "0.5");
        assert_eq!(DiskSpace { used: 0, free: 0, ..space }.used_fraction().to_string(), "0");
    }

    #[test]
    fn a_disk_is_full_before_nothing_is_left() {
        let space =
            |size: u64, free: u64| DiskSpace { size: size << 20, used: 0, free: free << 20, files: 0, free_files: 0 };
        assert!(space(1_000_000, 99).is_full(false));
        assert!(!space(1_000_000, 101).is_full(false));
        assert!(space(1_000_000, 101).is_full(true), "it was full, and has hardly more room now");
        assert!(!space(1_000_000, 201).is_full(true));
        assert!(!space(100, 3).is_full(false), "a small disk");
        assert!(space(100, 1).is_full(false));
    }

    #[test]
    fn a_disk_without_room_for_files_is_full() {
        let space = |files, free_files| DiskSpace { size: 1 << 40, used: 0, free: 1 << 39, files, free_files };
        assert!(space(1_000_000, 0).is_full(false));
        assert!(!space(1_000_000, 10_000).is_full(false));
        assert!(!space(0, 0).is_full(false), "files are not limited");
    }
}
