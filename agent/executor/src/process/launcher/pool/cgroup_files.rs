//! Reads a cgroup's files to find the processes and memory that a task has left behind.

use crate::cgroup::Hierarchy;
use std::{fs::File, io::Read, path::Path};

/// Memory in use below which it is not asked what it is used for: an empty cgroup has half as much. A file in memory that
/// is smaller counts against the next task; asking each time would cost every short task.
pub(crate) const USUAL_BYTES: u64 = 4 * 1024 * 1024;

/// Whether files in memory are left: they count against the limit of the cgroup until they are removed.
pub(crate) fn holds_files(hierarchy: &Hierarchy, name: &Path) -> bool {
    let usage = read(&hierarchy.memory_usage(name)).trim().parse::<u64>();
    usage.is_ok_and(|usage| usage > USUAL_BYTES) && number(&read(&hierarchy.memory_stat(name)), "shmem ") > 0
}

pub(crate) fn number(text: &str, name: &str) -> u64 {
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
}

pub(crate) fn processes(directory: &Path) -> Vec<i32> {
    read(&directory.join("cgroup.procs")).lines().filter_map(|line| line.parse().ok()).collect()
}

/// Reads a file of the kernel's, at once if it is short: each is asked for after every task.
pub(crate) fn read(path: &Path) -> String {
    let mut bytes = [0_u8; 4096];
    let Ok(mut file) = File::open(path) else { return String::new() };
    let count = file.read(&mut bytes).unwrap_or(0);
    let mut text = String::from_utf8_lossy(&bytes[..count]).into_owned();
    if count > bytes.len() / 2 {
        // The kernel may give out less than there is room for.
        let _ = file.read_to_string(&mut text);
    }
    text
}
