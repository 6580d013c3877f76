//! Custom executors that end while tasks arrive.

use super::world::{World, custom, framework, id, status, task};
use crate::{ConnectionId, Input};
use proto_types::{
    TaskState::{Dropped, Finished, Running},
    link::ToAgent,
};

fn launch(world: &mut World, executor_needs: &str, name: &str) {
    world.launch_on(Some(custom("mine", executor_needs)), &[task(name, "cpus:1")], false);
}

/// A custom executor that has finished its only task.
fn idle() -> (World, ConnectionId) {
    let mut world = World::new();
    launch(&mut world, "cpus:1", "first");
    let connection = world.attach("mine", &[], vec![]);
    world.report(connection, 1, status("first", Finished));
    world.acknowledge("first", 1);
    world.done();
    (world, connection)
}

fn exit(world: &mut World, connection: ConnectionId, code: i32) -> Vec<String> {
    world.done();
    world.give(Input::ExecutorClosed { connection });
    world.exit_with("mine", code);
    world.done()
}

#[test]
fn a_task_that_a_stopping_executor_has_missed_is_dropped() {
    for (code, expected) in
        [(0, "master: a#1 DROPPED ExecutorTerminated"), (1, "master: a#1 FAILED ExecutorTerminated")]
    {
        let (mut world, connection) = idle();
        launch(&mut world, "cpus:1", "a");
        assert_eq!(exit(&mut world, connection, code), [expected, "master: executor mine exited"]);
    }
}

#[test]
fn a_task_that_was_to_be_killed_is_not_dropped() {
    let (mut world, connection) = idle();
    launch(&mut world, "cpus:1", "a");
    world.kill("a");
    assert_eq!(exit(&mut world, connection, 0)[0], "master: a#1 KILLED ExecutorTerminated");
}

#[test]
fn an_executor_that_never_serves_a_task_makes_it_fail() {
    let mut world = World::new();
    launch(&mut world, "cpus:1", "a");
    let connection = world.attach("mine", &[], vec![]);
    assert_eq!(exit(&mut world, connection, 0)[0], "master: a#1 FAILED ExecutorTerminated");
}

#[test]
fn a_task_that_waits_for_a_lost_connection_is_dropped_after_a_crash_too() {
    let (mut world, connection) = idle();
    world.give(Input::ExecutorClosed { connection });
    launch(&mut world, "cpus:1", "a");
    assert_eq!(exit(&mut world, connection, 1)[0], "master: a#1 DROPPED ExecutorTerminated");
}

#[test]
fn a_task_that_has_run_is_never_dropped() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", Running));
    world.done();
    world.report(connection, 2, status("a", Dropped));
    assert_eq!(world.done()[0], "master: a#2 FAILED");
}

#[test]
fn a_failed_sandbox_is_a_condition_only_if_the_machine_is_at_fault() {
    for is_machine_fault in [false, true] {
        let (mut world, connection) = idle();
        launch(&mut world, "cpus:1", "a");
        let tasks = vec![id("a")];
        let message = "no space left".to_owned();
        world.give(Input::SandboxesFailed { connection, tasks, message, is_machine_fault });
        assert!(world.done().iter().any(|line| line.starts_with("master: a#1 FAILED ContainerLaunchFailed")));
        assert_eq!(world.agent.conditions.list().len(), usize::from(is_machine_fault));
    }
}

#[test]
fn an_idle_executor_with_another_description_is_replaced() {
    let (mut world, connection) = idle();
    launch(&mut world, "cpus:2", "a");
    launch(&mut world, "cpus:2", "b");
    assert_eq!(world.done(), ["executor: shutdown"]);
    world.kill("b");
    assert_eq!(world.done(), ["master: b#1 KILLED TaskKilledDuringLaunch"]);
    assert_eq!(exit(&mut world, connection, 0), ["master: executor mine exited", "machine: start mine"]);
    world.attach("mine", &[], vec![]);
    assert_eq!(world.done(), ["executor: subscribed", "executor: launch a"]);
}

#[test]
fn a_held_launch_starts_nothing_after_its_link_or_its_framework_has_ended() {
    let ends: [fn(&mut World); 2] = [World::close_link, |world| world.master(ToAgent::ShutdownFramework(framework()))];
    for end in ends {
        let (mut world, connection) = idle();
        launch(&mut world, "cpus:2", "a");
        end(&mut world);
        exit(&mut world, connection, 0);
        assert!(world.agent.is_idle());
    }
}

#[test]
fn an_executor_that_ignores_its_shutdown_is_killed_with_its_tasks() {
    let (mut world, connection) = idle();
    launch(&mut world, "cpus:1", "a");
    world.report(connection, 1, status("a", Running));
    world.acknowledge("a", 1);
    world.master(ToAgent::ShutdownExecutor(framework(), "mine".parse().unwrap()));
    launch(&mut world, "cpus:1", "next");
    world.wait(10);
    assert!(world.done().contains(&"machine: kill mine".to_owned()));
    let expected = ["master: a#2 KILLED ExecutorTerminated", "master: executor mine exited", "machine: start mine"];
    assert_eq!(exit(&mut world, connection, 1), expected);
}
