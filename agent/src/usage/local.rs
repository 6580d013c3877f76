//! Measures the machine, executors and process tasks, from the kernel's files.

use super::{
    Usages, cgroups, machine,
    processes::{self, ProcessTrees},
    rounds::{Round, Rounds},
};
use agent_executor::cgroup::Hierarchy;
use std::time::{Duration, Instant};
use tokio::{task::spawn_blocking, time::sleep};

/// The pause after a round is this many times as long as the round, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Measures for ever. `hierarchy` is none if tasks have no cgroups.
pub(super) async fn keep_measuring(usages: Usages, hierarchy: Option<Hierarchy>, mut rounds: Rounds) {
    loop {
        let round = rounds.next().await;
        let usages = usages.clone();
        let hierarchy = hierarchy.clone();
        let began = Instant::now();
        // A panic has been logged, and the next round may succeed.
        let _ = spawn_blocking(move || measure(&usages, hierarchy.as_ref(), round)).await;
        sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
    }
}

fn measure(usages: &Usages, hierarchy: Option<&Hierarchy>, round: Round) {
    let trees = ProcessTrees::default();
    if usages.is_machine_due(round) {
        usages.note_machine(machine::sample(), Instant::now());
    }
    let mut has_tasks = false;
    for task in usages.due_tasks(round).into_iter().filter(|task| task.container.is_empty() && task.pid != 0) {
        has_tasks = true;
        let in_cgroup = hierarchy.and_then(|hierarchy| cgroups::sample(hierarchy, task.pid));
        if let Some(sample) = in_cgroup.or_else(|| trees.sample(task.pid)) {
            usages.note_task(task.key, sample, Instant::now());
        }
    }
    for (key, pid) in usages.due_executors(round) {
        // Only a framework's own executor knows which of its processes belong to which task.
        let sample = if key.1.is_built_in() { processes::single(pid) } else { trees.sample(pid) };
        if let Some(sample) = sample {
            usages.note_executor(key, sample, Instant::now());
        }
    }
    usages.forget_ended();
    usages.publish();
    usages.end_round(round, has_tasks);
}
