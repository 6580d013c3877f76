//! Makes room on a disk that has less free than its headroom, in one order:
//!
//! 1. What can be made again: fetched files, and the caches and temporary files that nothing uses.
//! 2. Large sandboxes of ended tasks, the oldest first, once the agent has warned of that for a while.
//! 3. All sandboxes of ended tasks, the oldest first, when little of the headroom is left.

use super::{Policy, TRASH, ages::Ages, directories, remove, remove_unless};
use crate::{read_model::Model, usage::walk::Walk};
use agent_executor::{host::private_tmp, layout::Layout, sandbox::user_cache};
use proto_types::TaskKey;
use std::{collections::BTreeSet, fs, path::Path, time::Instant};

/// The warning lasts for so many checks before a sandbox goes.
const WARNING_CHECKS: u32 = 10;

/// With less than this part of the headroom, the disk may be full before the warning is over.
const URGENT_PART: f64 = 0.25;

/// A sandbox with fewer bytes and entries holds little but its output. Its removal would hardly help.
const SMALL: (u64, u64) = (1 << 20, 100);

#[derive(Debug, Default)]
pub(super) struct Pressure {
    /// When the warning began.
    since: Option<Instant>,
    /// The sandboxes that are known to be small.
    small: BTreeSet<TaskKey>,
}

#[derive(Debug, Default)]
pub(super) struct Relief {
    /// The tasks whose sandboxes were removed.
    pub(super) gone: BTreeSet<TaskKey>,
    /// Whether that was not enough.
    pub(super) is_urgent: bool,
}

impl Pressure {
    /// `has_less_than` measures the disk.
    pub(super) fn relieve(
        &mut self,
        (layout, model, policy): (&Layout, &Model, Policy),
        ages: &mut Ages,
        has_less_than: &dyn Fn(f64) -> bool,
    ) -> Relief {
        let is_short = || has_less_than(policy.headroom);
        let is_urgent = || has_less_than(policy.headroom * URGENT_PART);
        if is_short() {
            remove_caches(layout, model);
        }
        if !is_short() {
            *self = Self::default();
            return Relief::default();
        }
        let mut gone = BTreeSet::new();
        let warned = self.since.get_or_insert_with(Instant::now).elapsed();
        if warned >= policy.interval.saturating_mul(WARNING_CHECKS) || is_urgent() {
            let before = std::mem::take(&mut self.small);
            let mut is_large = |key: &TaskKey| {
                let is_small = before.contains(key) || is_small(&layout.sandbox(&key.framework, &key.task));
                self.small.extend(is_small.then(|| key.clone()));
                !is_small
            };
            gone = ages.remove_oldest(layout, model, &mut is_large, &is_short);
        }
        if is_urgent() {
            // Twice the threshold, so that the next files do not cross it again.
            gone.append(
                &mut ages.remove_oldest(layout, model, &mut |_| true, &|| {
                    has_less_than(2.0 * policy.headroom * URGENT_PART)
                }),
            );
        }
        Relief { gone, is_urgent: is_urgent() }
    }
}

fn is_small(sandbox: &Path) -> bool {
    Walk::begin(sandbox).is_ok_and(|mut walk| walk.advance(SMALL.1).is_some_and(|bytes| bytes < SMALL.0))
}

fn remove_caches(layout: &Layout, model: &Model) {
    // A copy that is being written has a dot in its name. One that is being read stays whole.
    for (path, _) in directories(&layout.cache()).into_iter().filter(|(_, name)| !name.contains('.')) {
        let _ = fs::remove_file(path);
    }
    let trash = layout.root().join(TRASH);
    let has_executor = |framework: &str| {
        let data = model.read();
        data.agent.is_none() || data.executors.keys().any(|(id, _)| id.as_str() == framework)
    };
    let is_used = |place: &Path| user_cache::has_framework(place, has_executor);
    for (place, _) in directories(&layout.user_caches()).into_iter().filter(|(place, _)| !is_used(place)) {
        remove_unless(&place, &trash, || is_used(&trash));
    }
    for (runs, framework) in directories(&layout.runs()).into_iter().filter(|(_, framework)| !has_executor(framework)) {
        for (run, _) in directories(&runs).into_iter().filter(|(run, _)| run.join(private_tmp::USERS).exists()) {
            remove_unless(&run.join(private_tmp::USERS), &trash, || has_executor(&framework));
        }
    }
    if trash.exists() {
        remove(&trash);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, SystemTime};

    const HOUR: Duration = Duration::from_secs(3600);
    const FILES: [&str; 5] =
        ["cache/copy", "sandboxes/f/small/out", "sandboxes/f/old/out", "sandboxes/f/new/out", "volume-files/data"];

    /// What is left on a disk that has `free` before, and gains 0.03 with each file but the small one.
    fn left(free: f64, interval: Duration) -> Vec<&'static str> {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let mut ages = Ages::default();
        let path = |name| layout.root().join(name);
        for (name, age) in FILES.into_iter().zip((0..5).rev()) {
            let parent = path(name).parent().unwrap().to_owned();
            fs::create_dir_all(&parent).unwrap();
            fs::write(path(name), vec![1; if name == FILES[1] { 10 } else { 2 << 20 }]).unwrap();
            fs::File::open(parent).unwrap().set_modified(SystemTime::now() - HOUR * age).unwrap();
        }
        ages.scan_if_due(&layout);
        let gained =
            || FILES.into_iter().filter(|name| *name != FILES[1] && !path(name).exists()).count() as f64 * 0.03;
        let policy = Policy { delay: 100 * HOUR, headroom: 0.1, interval };
        Pressure::default().relieve((&layout, &Model::empty(), policy), &mut ages, &|part| free + gained() < part);
        FILES.into_iter().filter(|name| path(name).exists()).collect()
    }

    #[test]
    fn caches_go_first_then_large_sandboxes_after_a_warning_and_small_ones_last() {
        let [_, small, old, new, volume] = FILES;
        assert_eq!(left(0.11, Duration::ZERO), FILES);
        assert_eq!(left(0.08, Duration::ZERO), [small, old, new, volume]);
        assert_eq!(left(0.05, HOUR), [small, old, new, volume], "the warning has only begun");
        assert_eq!(left(0.05, Duration::ZERO), [small, new, volume]);
        assert_eq!(left(-0.02, HOUR), [small, volume], "no time is left for a warning");
        assert_eq!(left(-0.5, HOUR), [volume]);
    }
}
