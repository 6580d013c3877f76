//! Which processes of a task get SIGTERM first.

use crate::{
    runner::tests,
    world::{World, shell, until_gone},
};
use agent_executor::isolation::Choice;
use harness::{require, wait::until_true};
use proto_types::{TaskInfo, TaskState};
use std::{fs, time::Duration};

tests! {
    the_main_program_stops_before_its_workers,
    the_processes_of_a_job_stop_together,
    a_task_of_a_crashed_launcher_stops_in_the_same_order,
}

/// Runs the server under a name that is not a shell's.
const DIRECTLY: &str = r#"ln -s /bin/sh server; exec ./server -c "$SERVER""#;
const BELOW_TWO_SHELLS: &str = r#"ln -s /bin/sh server; sh -c './server -c "$SERVER"; echo next'; echo next"#;

/// Longer than a test waits, so that SIGKILL ends nothing.
const GRACE: Duration = Duration::from_secs(3600);

fn server(line: &str) -> TaskInfo {
    let mut task = shell("server", line);
    task.command.environment.insert("SERVER".to_owned(), include_str!("../server.sh").to_owned());
    task
}

async fn until_printed(world: &World, line: &str) {
    until_true(line, || world.file("server", "stdout").contains(line)).await;
}

async fn start(isolation: Choice, task: TaskInfo) -> World {
    let mut world = World::with_isolation(isolation).await;
    world.launch(task).await;
    world.running("server").await;
    until_printed(&world, "ready").await;
    world
}

async fn assert_worker_stops_last(mut world: World) {
    world.kill("server", GRACE).await;
    until_printed(&world, "asked").await;
    fs::write(world.sandbox("server").join("go"), "").unwrap();
    until_printed(&world, "worker stopped").await;
    assert_eq!(world.file("server", "stdout"), "ready\nasked\njob done\nworker stopped\n");
    assert_eq!(world.end_of("server").await.state, TaskState::Killed);
    world.end().await;
}

async fn the_main_program_stops_before_its_workers() {
    for isolation in [Choice::Auto, Choice::Posix] {
        for line in [DIRECTLY, BELOW_TWO_SHELLS] {
            assert_worker_stops_last(start(isolation, server(line)).await).await;
        }
    }
}

async fn the_processes_of_a_job_stop_together() {
    for isolation in [Choice::Auto, Choice::Posix] {
        let mut job = server(DIRECTLY);
        job.options.job_id = Some(1);
        let mut world = start(isolation, job).await;
        world.kill("server", GRACE).await;
        // The server still runs, because it gets no file `go`.
        until_printed(&world, "asked").await;
        until_printed(&world, "worker stopped").await;
        world.end().await;
    }
}

async fn a_task_of_a_crashed_launcher_stops_in_the_same_order() {
    require!(Cgroups);
    let mut world = start(Choice::Auto, server(BELOW_TWO_SHELLS)).await;
    let launcher = world.launcher_pid();
    world.kill_launcher();
    until_gone(launcher).await;
    // The end of this task shows that the next launcher has taken over.
    world.outcome(shell("next", "true")).await;
    assert_worker_stops_last(world).await;
}
