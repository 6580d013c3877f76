//! The sandboxes of tasks by age, so that a collection touches only those that are due.

use super::{directories, modified, remove, touch};
use crate::read_model::Model;
use agent_executor::layout::Layout;
use proto_types::{FrameworkId, TaskKey};
use std::{
    collections::BTreeSet,
    fs,
    time::{Duration, Instant, SystemTime},
};

/// Between scans of all sandboxes. They find those whose mark was lost, and those that a person has removed.
const SCAN_INTERVAL: Duration = Duration::from_secs(6 * 3600);

/// The directories of executors are looked at so many times while they are kept.
const EXECUTOR_SCANS: u32 = 30;

/// Sandboxes by the time of their last known change. This is only a hint: the disk is asked again before a removal.
#[derive(Debug, Default)]
pub(super) struct Ages {
    by_time: BTreeSet<(SystemTime, TaskKey)>,
    scanned: Option<Instant>,
    executors_seen: Option<Instant>,
}

impl Ages {
    pub(super) fn insert(&mut self, changed: SystemTime, key: TaskKey) {
        self.by_time.insert((changed, key));
    }

    /// Reads the ages of all sandboxes if a scan is due, and says whether it was.
    pub(super) fn scan_if_due(&mut self, layout: &Layout) -> bool {
        if self.scanned.is_some_and(|scanned| scanned.elapsed() < SCAN_INTERVAL) {
            return false;
        }
        *self = Self { by_time: BTreeSet::new(), scanned: Some(Instant::now()), executors_seen: None };
        for (directory, framework) in directories(&layout.sandboxes()) {
            let Ok(framework) = framework.parse::<FrameworkId>() else { continue };
            for (path, task) in directories(&directory) {
                if let (Some(changed), Ok(task)) = (modified(&path), task.parse()) {
                    self.insert(changed, TaskKey { framework: framework.clone(), task });
                }
            }
            // Succeeds only if it is empty.
            let _ = fs::remove_dir(directory);
        }
        true
    }

    /// Whether it is time to look at the directories of all executors, which are kept for `keep`. Each `proffer run` leaves
    /// one, so there may be too many to look at each minute.
    pub(super) fn are_executors_due(&mut self, keep: Duration) -> bool {
        let is_due = self.executors_seen.is_none_or(|seen| seen.elapsed() >= keep / EXECUTOR_SCANS);
        if is_due {
            self.executors_seen = Some(Instant::now());
        }
        is_due
    }

    /// Removes the sandboxes of ended tasks that are older than `keep`. Returns their number, and the tasks that have
    /// no sandbox any more.
    pub(super) fn collect(&mut self, layout: &Layout, model: &Model, keep: Duration) -> (u32, BTreeSet<TaskKey>) {
        let is_old = |changed: SystemTime| changed.elapsed().is_ok_and(|age| age >= keep);
        let due: Vec<_> = self.by_time.iter().take_while(|(changed, _)| is_old(*changed)).cloned().collect();
        let mut removed = 0;
        let mut gone = BTreeSet::new();
        for entry in due {
            self.by_time.remove(&entry);
            let (_, key) = entry;
            let path = layout.sandbox(&key.framework, &key.task);
            if model.is_recovered() && model.may_be_active(&key) {
                // Otherwise it would be due as soon as its task ends, which a collection may see before the mark.
                let _ = touch(&path);
            } else if modified(&path).is_some_and(is_old) && !model.may_be_active(&key) {
                removed += remove(&path);
                let _ = path.parent().map(fs::remove_dir);
            }
            match modified(&path) {
                Some(changed) => self.insert(changed, key),
                None => drop(gone.insert(key)),
            }
        }
        (removed, gone)
    }

    /// Removes chosen sandboxes of ended tasks, the oldest first, while room is needed. Returns their tasks.
    pub(super) fn remove_oldest(
        &mut self,
        layout: &Layout,
        model: &Model,
        is_chosen: &mut dyn FnMut(&TaskKey) -> bool,
        needs_room: &dyn Fn() -> bool,
    ) -> BTreeSet<TaskKey> {
        let mut gone = BTreeSet::new();
        for (_, key) in self.by_time.iter().filter(|(_, key)| !model.may_be_active(key) && is_chosen(key)) {
            if !needs_room() {
                break;
            }
            let path = layout.sandbox(&key.framework, &key.task);
            if !path.exists() || remove(&path) > 0 {
                gone.insert(key.clone());
            }
        }
        self.by_time.retain(|(_, key)| !gone.contains(key));
        gone
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn executors_are_looked_at_rarely_unless_the_disk_is_full() {
        let mut ages = Ages::default();
        let week = Duration::from_secs(7 * 86_400);
        assert_eq!([week, week, Duration::ZERO].map(|keep| ages.are_executors_due(keep)), [true, false, true]);
    }
}
