//! Reads a cgroup's files to find the processes and memory that a task has left behind.

use crate::cgroup::Hierarchy;
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

/// Memory in use below which it is not asked what it is used for: an empty cgroup has half as much. A file in memory that
/// is smaller counts against the next task; asking each time would cost every short task.
pub(crate) const USUAL_BYTES: u64 = 4 * 1024 * 1024;

/// A short file that is read after every task. It stays open, because opening it costs much more than reading it.
#[derive(Debug)]
pub(crate) struct Counter {
    path: PathBuf,
    file: Option<File>,
}

/// The counters that show whether a task has left anything behind.
#[derive(Debug)]
pub(crate) struct Counters {
    pids: Counter,
    memory_events: Counter,
    memory_usage: Counter,
}

impl Counter {
    pub(crate) const fn new(path: PathBuf) -> Self {
        Self { path, file: None }
    }

    /// Empty if the file cannot be read.
    pub(crate) fn read(&mut self) -> String {
        if self.file.is_none() {
            self.file = File::open(&self.path).ok();
        }
        let mut bytes = [0_u8; 1024];
        let count = self.file.as_ref().and_then(|file| file.read_at(&mut bytes, 0).ok()).unwrap_or(0);
        String::from_utf8_lossy(&bytes[..count]).into_owned()
    }

    pub(crate) fn value(&mut self) -> Option<u64> {
        self.read().trim().parse().ok()
    }

    pub(crate) fn close(&mut self) {
        self.file = None;
    }
}

impl Counters {
    pub(crate) fn new(hierarchy: &Hierarchy, name: &Path) -> Self {
        let events = if matches!(hierarchy, Hierarchy::V1 { .. }) { "memory.oom_control" } else { "memory.events" };
        Self {
            pids: Counter::new(hierarchy.base("pids").join(name).join("pids.current")),
            memory_events: Counter::new(hierarchy.base("memory").join(name).join(events)),
            memory_usage: Counter::new(hierarchy.memory_usage(name)),
        }
    }

    /// False also if the pids controller is missing.
    pub(crate) fn has_one_process(&mut self) -> bool {
        self.pids.value() == Some(1)
    }

    pub(crate) fn has_oom_kills(&mut self) -> bool {
        number(&self.memory_events.read(), "oom_kill ") > 0
    }

    /// Whether files in memory are left: they count against the limit of the cgroup until they are removed.
    pub(crate) fn holds_files(&mut self, hierarchy: &Hierarchy, name: &Path) -> bool {
        self.memory_usage.value().is_some_and(|usage| usage > USUAL_BYTES)
            && fs::read_to_string(hierarchy.memory_stat(name)).is_ok_and(|stat| number(&stat, "shmem ") > 0)
    }

    pub(crate) fn close(&mut self) {
        [&mut self.pids, &mut self.memory_events, &mut self.memory_usage].into_iter().for_each(Counter::close);
    }
}

pub(crate) fn number(text: &str, name: &str) -> u64 {
    text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
}

/// This file is opened each time, because version 1 keeps an old list for each descriptor.
pub(crate) fn processes(directory: &Path) -> Vec<i32> {
    let text = fs::read_to_string(directory.join("cgroup.procs")).unwrap_or_default();
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_is_read_from_its_beginning_each_time() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pids.current");
        let mut counter = Counter::new(path.clone());
        assert_eq!(counter.value(), None);
        for value in [12, 1] {
            fs::write(&path, format!("{value}\n")).unwrap();
            assert_eq!(counter.value(), Some(value));
        }
        counter.close();
        assert_eq!(counter.value(), Some(1));
    }
}
