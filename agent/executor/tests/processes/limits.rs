//! Limits above a task's resources.

use crate::{
    runner::tests,
    world::{World, shell},
};
use agent_executor::isolation::Choice;
use harness::require;
use proto_types::{TaskInfo, TaskState, status::Reason};

tests! {
    a_task_uses_memory_up_to_its_limit,
    a_cpu_limit_ends_with_its_task,
    only_tasks_above_their_request_are_killed_first,
}

fn limited(name: &str, line: &str, limits: &str) -> TaskInfo {
    let mut task = shell(name, line);
    task.resources = "cpus:0.1;mem:16".parse().unwrap();
    task.set_limits(limits.parse().unwrap());
    task
}

async fn a_task_uses_memory_up_to_its_limit() {
    require!(Cgroups);
    let mut world = World::new().await;
    let fill = "dd if=/dev/zero of=/dev/null bs=50M count=1";
    for (name, limits) in [("enough", "mem:128"), ("unlimited", "mem:unlimited")] {
        let status = world.outcome(limited(name, fill, limits)).await;
        assert_eq!(status.state, TaskState::Finished, "{}", status.message);
    }
    for (name, limits, expected) in [("plain", "", "its 16 MiB"), ("small", "mem:32", "its 32 MiB")] {
        let status = world.outcome(limited(name, fill, limits)).await;
        assert_eq!(status.reason, Some(Reason::ContainerLimitationMemory));
        assert!(status.message.contains(expected), "{}", status.message);
    }
    world.end().await;
}

async fn a_cpu_limit_ends_with_its_task() {
    require!(Cgroups);
    let mut world = World::new().await;
    let quota = "name=$(grep -o -m 1 'launcher-[^/]*$' /proc/self/cgroup); \
                 find /sys/fs/cgroup -path \"*/$name/cpu.max\" -o -path \"*/$name/cpu.cfs_quota_us\" | xargs cat";
    for (name, limits, expected) in
        [("half", "cpus:0.5", ["50000", "50000 100000"]), ("next", "", ["-1", "max 100000"])]
    {
        world.outcome(limited(name, quota, limits)).await;
        let found = world.file(name, "stdout");
        assert!(expected.contains(&found.trim()), "{name}: {found}");
    }
    world.end().await;
}

async fn only_tasks_above_their_request_are_killed_first() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        let mut scores = Vec::new();
        for (name, limits) in [("before", ""), ("above", "mem:64"), ("after", "cpus:1;mem:16")] {
            world.outcome(limited(name, "cat /proc/self/oom_score_adj", limits)).await;
            scores.push(world.file(name, "stdout").trim().parse::<i32>().unwrap());
        }
        assert!(scores[1] > 900 && scores[0] < scores[1] && scores[0] == scores[2], "{scores:?}");
        world.end().await;
    }
}
