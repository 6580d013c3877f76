//! Warns if the agents probably cannot see the submitter's files.

use batch_steps::mpi::is_this_machine;
use nix::sys::statfs::{Statfs, statfs};
use std::path::Path;

/// The directories that this machine serves through NFS, one per line.
const EXPORTS: &str = "/var/lib/nfs/etab";

/// The warning about a working directory, given some of the agents' hostnames.
pub(super) fn warning(directory: &Path, hosts: &[String]) -> Option<String> {
    let shown = directory.display();
    let Ok(system) = statfs(directory) else {
        return Some(format!("{shown} does not exist here; the job will fail unless it exists on the agents"));
    };
    let exports = std::fs::read_to_string(EXPORTS).unwrap_or_default();
    let is_exported =
        exports.lines().filter_map(|line| line.split_whitespace().next()).any(|top| directory.starts_with(top));
    if is_exported || !is_local(&system) {
        return None;
    }
    let other = hosts.iter().find(|host| !is_this_machine(host))?;
    Some(format!("{shown} is on a local disk, which agent {other} does not share; use --chdir with a shared directory"))
}

/// Whether a file system belongs to one machine.
#[cfg(target_os = "linux")]
fn is_local(system: &Statfs) -> bool {
    /// The kernel's numbers of ext2 to ext4, XFS, Btrfs, ZFS, F2FS, tmpfs and overlayfs.
    const LOCAL: [u32; 7] = [0xef53, 0x5846_5342, 0x9123_683e, 0x2fc1_2fc1, 0xf2f5_2010, 0x0102_1994, 0x794c_7630];
    LOCAL.contains(&(system.filesystem_type().0 as u32))
}

#[cfg(target_os = "macos")]
fn is_local(system: &Statfs) -> bool {
    ["apfs", "hfs"].contains(&system.filesystem_type_name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_directory_only_suits_agents_on_this_machine() {
        let warn = |host: &str| warning(Path::new("/dev/shm"), &["127.0.0.2".to_owned(), host.to_owned()]);
        assert_eq!(warn("localhost"), None);
        assert!(warn("203.0.113.7").unwrap().contains("agent 203.0.113.7 does not share"));
    }
}
