//! Exclusive cores and usage reports.

use crate::{
    runner::tests,
    world::{World, cgroups_of, shell, until_gone},
};
use agent_executor::isolation::Choice;
use harness::require;
use nix::{
    sched::{CpuSet, sched_getaffinity},
    unistd::Pid,
};
use proto_types::{
    TaskInfo, TaskState, TaskStatus,
    metering::{CORES, CPU_SYSTEM_MS, CPU_USER_MS, EXCLUSIVE_CORES, MEMORY_PEAK_BYTES, REPORT_USAGE},
    status::Reason,
};
use std::{fs, time::Duration};

tests! {
    only_pinned_tasks_are_held_to_their_cores,
    a_pinned_task_cannot_leave_its_cpuset,
    usage_excludes_earlier_tasks,
    usage_is_reported_however_a_task_ends,
    usage_survives_a_crash_of_the_executor,
    the_peak_has_all_processes_and_no_file_cache,
    a_kill_for_memory_is_reported_while_the_task_runs,
    tasks_of_all_executors_are_siblings_without_swap,
}

/// Uses one second of CPU time, however busy the machine is.
const BURN: &str = "sh -c 'ulimit -t 1; while :; do :; done'";
/// Uses 30 MiB of memory.
const FILL: &str = "dd if=/dev/zero of=/dev/null bs=30M count=1";

fn own_cores() -> Vec<usize> {
    let allowed = sched_getaffinity(Pid::from_raw(0)).unwrap();
    (0..CpuSet::count()).filter(|core| allowed.is_set(*core).unwrap()).collect()
}

fn with(mut task: TaskInfo, name: &str, value: &str) -> TaskInfo {
    task.command.environment.insert(name.to_owned(), value.to_owned());
    task
}

fn pinned(name: &str, line: &str, core: usize) -> TaskInfo {
    with(with(measured(name, line), EXCLUSIVE_CORES, "1"), CORES, &core.to_string())
}

fn measured(name: &str, line: &str) -> TaskInfo {
    with(shell(name, line), REPORT_USAGE, "1")
}

/// The CPU time in milliseconds and the peak memory in MiB.
fn usage(status: &TaskStatus) -> (u64, u64) {
    let label = |name: &str| status.labels[name].parse::<u64>().unwrap();
    (label(CPU_USER_MS) + label(CPU_SYSTEM_MS), label(MEMORY_PEAK_BYTES) >> 20)
}

async fn only_pinned_tasks_are_held_to_their_cores() {
    let cores = own_cores();
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        for (name, core) in [("first", cores[0]), ("last", cores[cores.len() - 1])] {
            world.outcome(pinned(name, "nproc; grep Cpus_allowed_list /proc/self/status", core)).await;
            assert_eq!(world.file(name, "stdout"), format!("1\nCpus_allowed_list:\t{core}\n"));
        }
        world.outcome(with(measured("plain", "nproc"), CORES, "0")).await;
        assert_eq!(world.file("plain", "stdout"), format!("{}\n", cores.len()));
        assert_eq!(world.outcome(pinned("missing", "true", 60_000)).await.state, TaskState::Finished);
        let launcher = world.launcher_pid();
        world.end().await;
        assert!(cgroups_of(launcher).is_empty(), "{:?}", cgroups_of(launcher));
    }
}

async fn a_pinned_task_cannot_leave_its_cpuset() {
    require!(Cgroups, Cpusets);
    let mut world = World::new().await;
    let last = own_cores().pop().unwrap();
    world.outcome(pinned("t", &format!("taskset -c 0-{last} nproc"), last)).await;
    assert_eq!(world.file("t", "stdout"), "1\n");
    world.end().await;
}

async fn usage_excludes_earlier_tasks() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        let large = usage(&world.outcome(measured("large", &format!("{BURN}; {FILL}"))).await);
        assert!(large.0 >= 500 && large.1 >= 29, "{large:?}");
        // The first of these leaves cached files in its cgroup.
        let writer = usage(&world.outcome(measured("writer", "head -c 30M /dev/zero > file")).await);
        let small = usage(&world.outcome(measured("small", "true")).await);
        assert!(writer.0 < large.0 && small.0 < large.0 && small.1 < 25, "{writer:?}, {small:?}");
        world.outcome(measured("full", FILL)).await;
        assert!(usage(&world.outcome(measured("empty", "true")).await).1 < 25);
        assert!(world.outcome(shell("plain", "true")).await.labels.is_empty());
        world.end().await;
    }
}

async fn usage_is_reported_however_a_task_ends() {
    require!(Cgroups);
    let mut world = World::new().await;
    // The first process never waits for the busy one, so only the cgroup knows its time.
    world.launch(measured("killed", &format!("({BURN}; echo done) & exec sleep 1000"))).await;
    world.said("killed", "stdout").await;
    world.kill("killed", Duration::ZERO).await;
    assert!(usage(&world.end_of("killed").await).0 >= 500);
    let late = TaskInfo { max_completion_time: Some(Duration::from_millis(50)), ..measured("late", "sleep 1000") };
    let status = world.outcome(late).await;
    assert_eq!((status.reason, status.labels.len()), (Some(Reason::MaxCompletionTimeReached), 3));
    let status = world.outcome(measured("greedy", "exec tail /dev/zero")).await;
    assert_eq!(status.reason, Some(Reason::ContainerLimitationMemory));
    assert!(usage(&status).1 >= 55, "{:?}", status.labels);
    world.end().await;
}

async fn usage_survives_a_crash_of_the_executor() {
    let mut world = World::new().await;
    let task = measured("t", &format!("{FILL}; echo $$; while ! test -e go; do sleep 0.01; done"));
    world.launch(task.clone()).await;
    world.running("t").await;
    let pid = world.said("t", "stdout").await.parse().unwrap();
    world.kill_executor();
    fs::write(world.sandbox("t").join("go"), "").unwrap();
    until_gone(pid).await;
    world.start_executor().await;
    world.launch_all(vec![task], false, true).await;
    assert!(usage(&world.end_of("t").await).1 >= 29);
    world.end().await;
}

async fn the_peak_has_all_processes_and_no_file_cache() {
    require!(Cgroups);
    let mut world = World::new().await;
    let files = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let line = format!("head -c 40M /dev/zero > {0}; rm {0}", files.path().join("file").display());
    assert!(usage(&world.outcome(measured("writer", &line)).await).1 < 20);
    // Each of the two holds its buffer for as long as the busy loop runs, and through several samples.
    let holder = format!("dd if=/dev/zero bs=20M count=1 | (head -c 1; {BURN})");
    assert!(usage(&world.outcome(measured("pair", &format!("{holder} & {holder}; wait"))).await).1 >= 38);
    world.end().await;
}

async fn a_kill_for_memory_is_reported_while_the_task_runs() {
    require!(Cgroups);
    let mut world = World::new().await;
    world.launch(shell("t", "tail /dev/zero; exec sleep 1000")).await;
    let status = world.until_reported("t", |status| status.reason.is_some()).await;
    assert_eq!((status.state, status.reason), (TaskState::Running, Some(Reason::ContainerLimitationMemory)));
    assert_eq!(status.message, "the kernel killed 1 of its processes because it used more than its 64 MiB of memory");
    world.end().await;
}

async fn tasks_of_all_executors_are_siblings_without_swap() {
    require!(Cgroups);
    let mut parents = Vec::new();
    for _ in 0..2 {
        let mut world = World::new().await;
        world.launch(shell("t", "exec sleep 1000")).await;
        let cgroup = proffer_os::memory::task_cgroup(world.running("t").await.container.unwrap().pid).unwrap();
        let settings =
            [("memory.swap.max", "0\n"), ("memory.memsw.limit_in_bytes", "67108864\n"), ("memory.swappiness", "0\n")];
        let found = settings.iter().find_map(|(file, text)| Some((fs::read_to_string(cgroup.join(file)).ok()?, text)));
        assert!(found.as_ref().is_none_or(|(is, expected)| is == **expected), "{found:?}");
        parents.push(cgroup.parent().unwrap().to_owned());
        world.end().await;
    }
    assert_eq!(parents[0], parents[1]);
}
