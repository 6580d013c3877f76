//! Measures tasks for `sstat` and `sacct`. The job's cgroup cannot tell its steps apart, so this asks about processes.

use super::State;
use crate::protocol::messages::Usage;
use std::{collections::BTreeMap, fs};

/// The unit of cpu times in `/proc` on all of Linux's usual architectures.
const TICK_MS: u64 = 10;

/// The longest chain of parents that is followed. The list of processes is no snapshot, so it might contain a loop.
const DEPTH_MAX: usize = 256;

/// The usage of the script and of each task, with their descendants.
pub(super) fn measure(state: &State) -> Vec<Usage> {
    let roots = state.script.map(|pid| (pid, None)).into_iter().chain(state.tasks.clone());
    let empty = |(pid, place): (i32, Option<(u32, u32)>)| {
        (pid, Usage { step: place.map(|(step, _)| step), rank: place.unwrap_or_default().1, pid, ..Usage::default() })
    };
    let mut tasks: BTreeMap<i32, Usage> = roots.map(empty).collect();
    let pids =
        fs::read_dir("/proc").into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let processes: BTreeMap<i32, (i32, u64)> = pids.filter_map(|pid| Some((pid, parent_and_ticks(pid)?))).collect();
    let mut shares = BTreeMap::<i32, u64>::new();
    for (pid, (_, ticks)) in &processes {
        let mut line =
            std::iter::successors(Some(*pid), |pid| processes.get(pid).map(|(parent, _)| *parent)).take(DEPTH_MAX);
        let Some(task) = line.find(|pid| tasks.contains_key(pid)).and_then(|root| tasks.get_mut(&root)) else {
            continue;
        };
        let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
        let kib = |name| proffer_os::memory::field(&status, name).unwrap_or(0);
        task.cpu_ms += ticks * TICK_MS;
        // Peaks cannot be added, because processes may share their pages.
        let together = shares.entry(task.pid).or_default();
        *together += proffer_os::memory::process_bytes(pid.cast_unsigned()).unwrap_or(0) / 1024;
        task.resident_kib = task.resident_kib.max(*together).max(kib("VmHWM:").saturating_sub(kib("RssFile:")));
        task.virtual_kib += kib("VmPeak:");
    }
    tasks.into_values().collect()
}

/// A process's parent, and the cpu time of the process and of its children that have ended.
fn parent_and_ticks(pid: i32) -> Option<(i32, u64)> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    Some((fields.get(1)?.parse().ok()?, fields.get(11..15)?.iter().filter_map(|ticks| ticks.parse::<u64>().ok()).sum()))
}
