use super::world::{World, framework, id, status, task};
use crate::ConnectionId;
use proto_types::{TaskInfo, TaskState, control::TaskControl, link::ToAgent, old_forms::parse_control};
use std::sync::Arc;

const ALL: &str = "cpus:4;ports:[31000-31000]";

fn successor(name: &str) -> Arc<TaskInfo> {
    let mut successor = task(name, ALL);
    Arc::make_mut(&mut successor).follow(&id("a"));
    successor
}

/// Launches the task `a`, which takes all cpus, and its successors `b` and `c`.
fn with_chain() -> (World, ConnectionId) {
    let mut world = World::new();
    world.launch(&[task("a", ALL), successor("b"), successor("c")]);
    let connection = world.attach("built-in", &[], vec![]);
    assert_eq!(world.done(), ["machine: start built-in", "executor: subscribed", "executor: launch a"]);
    (world, connection)
}

/// Returns the launches and the messages to the master since the last call.
fn launches_and_updates(world: &mut World) -> Vec<String> {
    world.done().into_iter().filter(|line| line.starts_with("master") || line.contains("launch")).collect()
}

#[test]
fn successors_run_in_order_and_their_updates_leave_together() {
    let (mut world, connection) = with_chain();
    world.report(connection, 1, status("a", TaskState::Failed));
    assert_eq!(launches_and_updates(&mut world), ["executor: launch b"]);
    world.report(connection, 1, status("b", TaskState::Finished));
    assert_eq!(launches_and_updates(&mut world), ["executor: launch c"]);
    world.report(connection, 1, status("c", TaskState::Finished));
    assert_eq!(launches_and_updates(&mut world), ["master: a#1 FAILED, b#1 FINISHED, c#1 FINISHED"]);
}

#[test]
fn successors_of_a_long_task_are_dropped() {
    let (mut world, connection) = with_chain();
    world.report(connection, 1, status("a", TaskState::Running));
    world.wait(1);
    let told = ["master: a#1 RUNNING", "master: b#1 DROPPED ResourcesUnknown", "master: c#1 DROPPED ResourcesUnknown"];
    assert_eq!(launches_and_updates(&mut world), told);
    world.report(connection, 2, status("a", TaskState::Finished));
    assert_eq!(launches_and_updates(&mut world), ["master: a#2 FINISHED"]);
}

#[test]
fn a_killed_successor_is_skipped() {
    let (mut world, connection) = with_chain();
    world.kill("b");
    assert_eq!(launches_and_updates(&mut world), ["master: b#1 KILLED TaskKilledDuringLaunch"]);
    world.report(connection, 1, status("a", TaskState::Finished));
    assert_eq!(launches_and_updates(&mut world), ["executor: launch c"]);
}

/// When the agent registers again, the master drops the waiting successors, and may offer their resources to others. So
/// the agent must not start them.
#[test]
fn successors_are_forgotten_with_the_link() {
    let (mut world, connection) = with_chain();
    world.open_link();
    world.register();
    world.done();
    world.report(connection, 1, status("a", TaskState::Finished));
    world.wait(2);
    assert_eq!(launches_and_updates(&mut world), ["master: a#1 FINISHED"]);
}

#[test]
fn a_later_part_of_a_launch_joins_its_chain_or_starts_at_once() {
    let (mut world, connection) = with_chain();
    world.launch(&[successor("c"), successor("d")]);
    for (over, next) in [("a", "b"), ("b", "c"), ("c", "d")] {
        world.report(connection, 1, status(over, TaskState::Finished));
        assert_eq!(launches_and_updates(&mut world), [format!("executor: launch {next}")]);
    }
    world.report(connection, 1, status("d", TaskState::Finished));
    world.done();
    world.launch(&[successor("e"), successor("f")]);
    assert_eq!(launches_and_updates(&mut world), ["executor: launch e"]);
}

#[test]
fn a_control_drops_only_the_successors_that_still_wait() {
    let (mut world, connection) = with_chain();
    world.report(connection, 1, status("a", TaskState::Finished));
    assert_eq!(launches_and_updates(&mut world), ["executor: launch b"]);
    let control = TaskControl { drops_successors: true, ..parse_control(b"control a 0").unwrap() };
    world.master(ToAgent::ControlTask(framework(), control));
    assert!(launches_and_updates(&mut world).concat().contains("c#1 DROPPED"));
    world.report(connection, 1, status("b", TaskState::Finished));
    let after = launches_and_updates(&mut world).concat();
    assert!(after.contains("b#1 FINISHED") && !after.contains("launch"), "{after}");
}
