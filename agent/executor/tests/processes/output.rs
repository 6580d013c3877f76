//! The output of tasks.

use crate::{
    runner::tests,
    world::{World, children, shell, until_gone},
};
use agent_executor::isolation::Choice;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proto_types::{TaskState, reported_output::TaskOutput};
use std::{fs, time::Duration};

tests! {
    a_small_output_comes_with_the_end_on_request,
    output_is_complete_however_it_is_opened,
    output_is_complete_while_executor_and_launcher_are_gone,
    output_during_the_grace_period_is_kept,
    a_task_may_close_its_output_and_go_on,
    a_task_whose_output_is_lost_fails,
    output_goes_on_after_a_small_process_was_killed_for_memory,
}

fn numbers(last: u32) -> String {
    (1..=last).map(|number| format!("{number}\n")).collect()
}

async fn a_small_output_comes_with_the_end_on_request() {
    let small = r"printf 'a\0\377'; echo b >&2";
    let both = Some(TaskOutput::new(vec![b'a', 0, 255], b"b\n".to_vec()));
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        for (name, line, is_requested, expected) in [
            ("small", small, true, both.clone()),
            ("silent", "exit 3", true, Some(TaskOutput::default())),
            ("large", "seq 10000", true, None),
            ("unrequested", small, false, None),
        ] {
            let mut task = shell(name, line);
            task.set_report_output(is_requested);
            assert_eq!(world.outcome(task).await.output(), expected, "{name} with {isolation}");
        }
        world.end().await;
    }
}

async fn output_is_complete_however_it_is_opened() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        // The second task gets the cgroup of the first. The process that is left behind keeps the pipes open.
        for (name, start) in [("first", ""), ("second", "setsid sleep 1000 &")] {
            let line = format!(
                "{start} echo 1; echo 2 >/dev/stdout; echo 3 >/dev/fd/1; echo a >&2; \
                 echo b >/dev/stderr; seq 4 50000 | tee /proc/$$/fd/1 >/dev/null"
            );
            assert_eq!(world.outcome(shell(name, &line)).await.state, TaskState::Finished);
            assert!(world.file(name, "stdout") == numbers(50_000), "{name} with {isolation}");
            assert_eq!(world.file(name, "stderr"), "a\nb\n");
        }
        world.end().await;
    }
}

async fn output_is_complete_while_executor_and_launcher_are_gone() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        let line = "wait_for() { until test -e $1; do sleep 0.01; done; }; \
            echo 1; wait_for go; seq 2 50000 >/dev/stdout; echo >written; wait_for end; seq 50001 60000";
        world.launch(shell("t", line)).await;
        world.running("t").await;
        let launcher = world.launcher_pid();
        world.kill_executor();
        kill(Pid::from_raw(launcher), Signal::SIGKILL).unwrap();
        until_gone(launcher).await;
        fs::write(world.sandbox("t").join("go"), "").unwrap();
        world.said("t", "written").await;
        world.forget();
        world.start_executor().await;
        world.launch_all(vec![shell("t", line)], false, true).await;
        world.running("t").await;
        fs::write(world.sandbox("t").join("end"), "").unwrap();
        world.end_of("t").await;
        assert!(world.file("t", "stdout") == numbers(60_000), "with {isolation}");
        world.end().await;
    }
}

async fn output_during_the_grace_period_is_kept() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut world = World::with_isolation(isolation).await;
        let line = "(trap 'seq 2 50000; exit' TERM; echo 1; while :; do sleep 0.01; done); true";
        world.launch(shell("t", line)).await;
        world.said("t", "stdout").await;
        world.kill("t", Duration::from_secs(600)).await;
        world.end_of("t").await;
        assert!(world.file("t", "stdout") == numbers(50_000), "with {isolation}");
        world.end().await;
    }
}

async fn a_task_may_close_its_output_and_go_on() {
    let mut world = World::new().await;
    world
        .launch(shell("t", "echo 1; exec >&- 2>&-; echo >closed; until test -e go; do sleep 0.01; done; exit 3"))
        .await;
    world.said("t", "closed").await;
    assert_eq!(world.outcome(shell("beside", "echo 2")).await.state, TaskState::Finished);
    fs::write(world.sandbox("t").join("go"), "").unwrap();
    assert_eq!(world.end_of("t").await.message, "exited with code 3");
    assert_eq!(world.outcome(shell("next", "echo 3")).await.state, TaskState::Finished);
    assert_eq!(["t", "beside", "next"].map(|task| world.file(task, "stdout")), ["1\n", "2\n", "3\n"]);
    world.end().await;
}

async fn a_task_whose_output_is_lost_fails() {
    harness::require!(Cgroups);
    let mut world = World::new().await;
    world.launch(shell("t", "until test -e go; do sleep 0.01; done; seq 3; true")).await;
    let task = world.running("t").await.container.unwrap().pid.cast_signed();
    let fork_server = children(world.launcher_pid()).into_iter().find(|pid| *pid != task).unwrap();
    kill(Pid::from_raw(fork_server), Signal::SIGKILL).unwrap();
    until_gone(fork_server).await;
    fs::write(world.sandbox("t").join("go"), "").unwrap();
    let status = world.end_of("t").await;
    assert_eq!(status.state, TaskState::Failed);
    assert!(status.message.contains("cannot write its output"), "{}", status.message);
    world.end().await;
}

async fn output_goes_on_after_a_small_process_was_killed_for_memory() {
    harness::require!(Cgroups);
    let mut world = World::new().await;
    // The file has no name, so its memory is free again as soon as the kernel has killed its only writer.
    let line = "(echo $(($(cat /proc/self/oom_score_adj) + 50)) >/proc/self/oom_score_adj; \
        exec >/dev/shm/proffer-test-$$; rm /dev/shm/proffer-test-$$; exec cat /dev/zero); echo after";
    world.outcome(shell("t", line)).await;
    assert_eq!(world.file("t", "stdout"), "after\n");
    world.end().await;
}
