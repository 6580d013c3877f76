use super::world::{World, status, task};
use crate::{Body, Fact, Input};
use proto_types::{
    TaskState::{Failed, Finished, Running, Staging, Starting},
    TaskStatus,
    executor_messages::{FromExecutor, NumberedStatus},
    link::FromAgent,
    reported_output::TaskOutput,
    weight::Weigh,
};
use std::sync::Arc;

#[test]
fn an_update_is_journalled_then_sent_then_acknowledged() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.done();
    world.report(connection, 1, status("a", Starting));
    assert_eq!(world.all_done(), ["journal: update a#1 STARTING (1)", "master: a#1 STARTING", "executor: safe a:1"]);
    world.report(connection, 2, status("a", Running));
    assert_eq!(world.done(), ["master: a#2 RUNNING", "executor: safe a:2"]);
    world.report(connection, 2, status("a", Running));
    assert_eq!(world.done(), ["executor: safe a:2"]);
    world.report(connection, 3, status("a", Finished));
    world.done();
    world.acknowledge("a", 2);
    assert_eq!(world.all_done(), ["journal: acknowledged a#2"]);
    world.acknowledge("a", 2);
    assert_eq!(world.all_done(), Vec::<String>::new());
    world.acknowledge("a", 3);
    assert_eq!(world.all_done(), ["journal: acknowledged a#3", "forgot a"]);
}

#[test]
fn nothing_follows_a_terminal_update() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", Failed));
    world.done();
    world.report(connection, 2, status("a", Finished));
    assert_eq!(world.all_done(), ["executor: safe a:2"]);
}

#[test]
fn invalid_updates_of_an_executor_are_acknowledged_and_ignored() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", Running));
    world.done();
    world.report(connection, 2, status("a", Starting));
    world.report(connection, 3, status("a", Staging));
    world.report(connection, 1, status("unknown", Running));
    assert_eq!(world.all_done(), ["executor: safe a:2", "executor: safe a:3", "executor: safe unknown:1"]);
}

#[test]
fn unacknowledged_updates_are_sent_again_with_backoff() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", Running));
    world.done();
    world.wait(9);
    assert_eq!(world.done(), Vec::<String>::new());
    world.wait(1);
    assert_eq!(world.done(), ["master: a#1 RUNNING"]);
    for _ in 0..19 {
        world.wait(1);
        world.master(proto_types::link::ToAgent::Ping(1));
    }
    assert!(!world.done().contains(&"master: a#1 RUNNING".to_owned()));
    world.wait(1);
    assert_eq!(world.done(), ["master: a#1 RUNNING"]);
}

#[test]
fn unacknowledged_updates_go_into_the_registration() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", Starting));
    world.acknowledge("a", 1);
    world.close_link();
    world.done();
    world.report(connection, 2, status("a", Running));
    world.report(connection, 3, status("a", Finished));
    assert_eq!(world.done(), ["executor: safe a:2", "executor: safe a:3"]);
    world.open_link();
    assert_eq!(world.done(), ["master: register agent-1 epoch 1 a=FINISHED [2 3]"]);
    world.register();
    world.acknowledge("a", 3);
    assert_eq!(world.done(), ["forgot a"]);
}

#[test]
fn the_oldest_updates_are_dropped_if_too_many_are_unacknowledged() {
    let mut world = World::new();
    world.launch(&[task("a", "cpus:1"), task("b", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.close_link();
    for number in 1..=100 {
        world.report(connection, number, status("a", Running));
    }
    world.report(connection, 101, status("a", Finished));
    // Updates with data may carry results, so they have higher limits.
    for number in 1..=4 {
        world.report(connection, number, TaskStatus { data: vec![0; 1 << 20], ..status("b", Running) });
    }
    let tail: Vec<String> = (67..=101).map(|sequence| sequence.to_string()).collect();
    let expected = format!("master: register agent-1 epoch 1 a=FINISHED [{}] b=RUNNING [4]", tail.join(" "));
    world.done();
    for _ in 0..2 {
        world.open_link();
        assert_eq!(world.done().pop(), Some(expected.clone()));
        world.restart(false);
    }
    world.open_link();
    world.register();
    world.acknowledge("a", 101);
    assert_eq!(world.done().pop(), Some("forgot a".to_owned()));
}

#[test]
fn a_large_registration_keeps_all_updates() {
    let mut world = World::new();
    let names: Vec<String> = (0..80).map(|number| format!("t{number}")).collect();
    world.launch(&names.iter().map(|name| task(name, "cpus:0.01")).collect::<Vec<_>>());
    let connection = world.attach("built-in", &[], vec![]);
    // Bypass `World`, because its checks after each input are too slow for this much data.
    let agent = &mut world.agent;
    let now = world.now;
    let mut effects = Vec::new();
    for number in [1, 2] {
        let report = |name: &String| NumberedStatus {
            number,
            status: TaskStatus { data: vec![0; 120_000], ..status(name, Running) },
        };
        let message = FromExecutor::Updates(names.iter().map(report).collect());
        agent.handle(now, Input::FromExecutor { connection, message }, &mut effects);
    }
    effects.clear();
    agent.handle(now, Input::LinkOpened { link: crate::LinkId(9) }, &mut effects);
    let registration = effects.iter().find_map(|effect| match &effect.body {
        Body::ToMaster(_, FromAgent::Register(registration)) => Some(registration),
        _ => None,
    });
    let tails = registration.unwrap().tasks.iter().map(|task| &task.unacknowledged);
    assert!(tails.clone().all(|tail| tail.len() == 2));
    assert!(tails.flatten().map(Weigh::weight).sum::<usize>() > 16 << 20);
}

#[test]
fn a_requested_output_is_passed_on_and_not_kept() {
    let mut world = World::new();
    let mut requesting = task("a", "cpus:1");
    Arc::make_mut(&mut requesting).set_report_output(true);
    world.launch(&[requesting, task("b", "cpus:1")]);
    let connection = world.attach("built-in", &[], vec![]);
    let output = TaskOutput::new(b"out".to_vec(), b"err".to_vec());
    let updates = [(1, "a", Running), (2, "a", Finished), (1, "b", Finished)].map(|(number, name, state)| {
        let mut status = status(name, state);
        status.set_output(&output);
        NumberedStatus { number, status }
    });
    let message = FromExecutor::Updates(updates.into());
    let mut effects = Vec::new();
    world.agent.handle(world.now, Input::FromExecutor { connection, message }, &mut effects);
    let mut sent = Vec::new();
    let mut kept = world.agent.snapshot();
    for effect in effects {
        match effect.body {
            Body::ToMaster(_, FromAgent::Updates(updates)) => {
                sent.extend(updates.iter().map(|(_, status)| status.output()))
            }
            Body::Append(_, fact) => kept.push(fact),
            _ => {}
        }
    }
    assert_eq!(sent, [None, Some(output), None]);
    assert!(!kept.iter().any(|fact| matches!(fact, Fact::UpdateMade(record) if record.status.output().is_some())));
}
