//! The kernel kills workers of an instance for lack of memory, and its main process lives on.

use crate::world::{World, path};
use marathon_lite_core::{app::Timestamp, health::ProbeResult, run_spec::RunSpec};
use proto_types::{TaskState, status::Reason};
use serde_json::{Value, json};

const KILLED: &str = "the kernel killed 2 of its processes because it used more than its 64 MiB of memory";

fn world(checks: &Value) -> World {
    let mut world = World::new(&[("a", "cpus:4;mem:4096;ports:[31000-31100]")]);
    world.create(json!({"id": "/web", "cmd": "serve", "mem": 64, "healthChecks": checks}));
    world.pass(2);
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(2);
    world
}

fn report(world: &mut World, reason: Reason, message: &str, healthy: Option<bool>) {
    let task = world.instances()[0].id.clone();
    world.cluster.update_with(&task, TaskState::Running, world.now.wall, |status| {
        status.reason = Some(reason);
        message.clone_into(&mut status.message);
        status.healthy = healthy;
    });
    world.pass(1);
}

fn fail_check(world: &mut World) {
    world.answer_health(|_| ProbeResult::Failed("no answer".to_owned()));
}

fn now(world: &World) -> Timestamp {
    Timestamp::from_millis(world.now.wall.0)
}

fn why(world: &World) -> String {
    world.view().explain(&path("/web"), now(world)).unwrap().summary
}

#[test]
fn a_failing_check_names_the_kill() {
    let mut world = world(&json!([{"protocol": "HTTP", "maxConsecutiveFailures": 2}]));
    report(&mut world, Reason::ContainerLimitationMemory, KILLED, None);
    world.crash();
    world.pass(1);
    fail_check(&mut world);
    fail_check(&mut world);
    assert!(why(&world).contains(KILLED) && why(&world).contains("no answer"), "{}", why(&world));
    world.pass(40);
    let problems = world.view().problems(now(&world));
    assert!(problems[0].reason.contains(KILLED), "{problems:?}");
    fail_check(&mut world);
    let failure = world.view().restarts[&path("/web")].last.message.clone();
    assert!(failure.contains(KILLED), "{failure}");
}

#[test]
fn a_failing_check_of_the_executor_names_the_kill() {
    let mut world = world(&json!([{"protocol": "MESOS_HTTP"}]));
    report(&mut world, Reason::ContainerLimitationMemory, KILLED, Some(true));
    report(&mut world, Reason::TaskHealthCheckStatusUpdated, "unhealthy: no answer", Some(false));
    assert!(why(&world).contains(KILLED), "{}", why(&world));
}

#[test]
fn a_kill_does_not_explain_failures_after_a_passed_check() {
    let mut world = world(&json!([{"protocol": "HTTP"}]));
    report(&mut world, Reason::ContainerLimitationMemory, KILLED, None);
    world.answer_health(|_| ProbeResult::Passed);
    fail_check(&mut world);
    assert!(why(&world).ends_with("last failure: no answer"), "{}", why(&world));
}

#[test]
fn an_app_without_checks_gets_a_warning() {
    let mut world = world(&json!([]));
    report(&mut world, Reason::ContainerLimitationMemory, KILLED, None);
    let view = world.view();
    let warnings = view.warnings(&RunSpec::find(&view.root, &path("/web")).unwrap(), now(&world));
    assert_eq!(warnings, [format!("{} lost a process 1 s ago: {KILLED}", world.instances()[0].id)]);
}
