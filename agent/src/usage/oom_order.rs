//! Makes the kernel kill tasks above their requested memory first.
//!
//! The kernel compares processes and not tasks. With a fixed score, a task with many small workers would be killed
//! after an idle one, so the score must follow the task's total.

use super::{
    is_running,
    processes::{self, ProcessTrees},
};
use crate::read_model::Model;
use agent_core::TaskView;
use agent_executor::host::oom_score;
use proffer_os::memory::{field, task_cgroup, tree, without_cache};
use proto_types::ResourceName;
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{task::spawn_blocking, time::sleep};

const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a round is at least this many times as long as the round.
const PAUSE_FACTOR: u32 = 20;
/// The score of a task above its request. 1000 is left to processes that ask to be killed before the rest of their task.
const ABOVE: i64 = 999;
/// A task within its request gets this much less than it started with.
const WITHIN_BONUS: i64 = 250;

/// A running task that may use more memory than it has requested.
struct Task {
    pid: u32,
    /// Empty for a process task.
    container: String,
    requested_bytes: u64,
    first_score: i64,
}

pub(super) async fn keep_adjusting(model: Model) {
    loop {
        let tasks: Vec<Task> = model.read().tasks.values().filter_map(|task| Task::of(task)).collect();
        let began = Instant::now();
        if !tasks.is_empty() {
            // A panic has been logged, and the next round may succeed.
            let _ = spawn_blocking(move || {
                let trees = ProcessTrees::default();
                tasks.iter().for_each(|task| task.adjust(&trees));
            })
            .await;
        }
        sleep((began.elapsed() * PAUSE_FACTOR).clamp(INTERVAL, 10 * INTERVAL)).await;
    }
}

impl Task {
    fn of(task: &TaskView) -> Option<Self> {
        let info = task.info.as_ref().filter(|_| is_running(task) && task.executor.is_built_in())?;
        let first_score = oom_score::of(info)?.into();
        let status = task.latest.container.as_ref().filter(|status| status.pid != 0)?;
        let requested_bytes = info.resources.scalar(&ResourceName::Mem).milli().saturating_mul(1 << 20) / 1000;
        Some(Self { pid: status.pid, container: status.container_id.clone(), requested_bytes, first_score })
    }

    fn adjust(&self, trees: &ProcessTrees) {
        let Some((bytes, pids)) = self.measure(trees) else { return };
        for pid in pids {
            let path = format!("/proc/{pid}/oom_score_adj");
            let present = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
            if let Some(score) = present.and_then(|present| self.new_score(bytes, present)) {
                // The process may have ended.
                let _ = fs::write(path, score.to_string());
            }
        }
    }

    /// Within the request, a process keeps a score that it has chosen itself.
    fn new_score(&self, bytes: u64, present: i64) -> Option<i64> {
        if bytes > self.requested_bytes {
            return (present < ABOVE).then_some(ABOVE);
        }
        [self.first_score, ABOVE].contains(&present).then_some(self.first_score - WITHIN_BONUS)
    }

    /// The task's memory and its processes.
    fn measure(&self, trees: &ProcessTrees) -> Option<(u64, BTreeSet<u32>)> {
        let cgroup = match self.container.is_empty() {
            true => task_cgroup(self.pid).filter(|own| task_cgroup(std::process::id()).as_ref() != Some(own)),
            false => Some(self.container_cgroup()?),
        };
        let Some((bytes, mut pids)) = cgroup.as_deref().and_then(read_cgroup) else {
            return Some((trees.sample(self.pid)?.memory_bytes?, trees.members(self.pid)));
        };
        // The task's parent shares its cgroup, and must survive to report the kill.
        pids.remove(&processes::parent(self.pid)?);
        Some((bytes, pids))
    }

    /// None if the engine's pid means another process here, because the agent has its own namespace.
    fn container_cgroup(&self) -> Option<PathBuf> {
        let text = fs::read_to_string(format!("/proc/{}/cgroup", self.pid)).ok()?;
        let line = text.lines().find(|line| line.contains(&self.container))?;
        Some(tree().join(line.split_once(":/")?.1))
    }
}

fn read_cgroup(cgroup: &Path) -> Option<(u64, BTreeSet<u32>)> {
    let read = |file: &str| fs::read_to_string(cgroup.join(file)).ok();
    let bytes = read("memory.current").or_else(|| read("memory.usage_in_bytes"))?.trim().parse().ok()?;
    let stat = read("memory.stat")?;
    let pids = read("cgroup.procs")?.lines().filter_map(|pid| pid.parse().ok()).collect();
    Some((without_cache(bytes, |name| field(&stat, name)), pids))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead, BufReader},
        process::{Command, Stdio},
    };

    #[test]
    fn the_scores_of_all_workers_follow_their_total() {
        let worker = "(a=$(head -c 4000000 /dev/zero | tr '\\0' x); echo; read end <&3) &";
        let line = format!("echo 900 >/proc/self/oom_score_adj; exec 3<&0; {} wait", worker.repeat(8));
        let mut shell =
            Command::new("sh").args(["-c", &line]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        assert_eq!(BufReader::new(shell.stdout.as_mut().unwrap()).lines().take(8).count(), 8);
        let pid = shell.id();
        let trees = ProcessTrees::default();
        let scores = [500, 25, 500].map(|mib: u64| {
            Task { pid, container: String::new(), requested_bytes: mib << 20, first_score: 900 }.adjust(&trees);
            let read = |pid| fs::read_to_string(format!("/proc/{pid}/oom_score_adj")).unwrap();
            trees.members(pid).into_iter().map(read).collect::<String>()
        });
        shell.wait().unwrap();
        assert_eq!(scores, ["650\n", "999\n", "650\n"].map(|score| score.repeat(9)));
    }
}
