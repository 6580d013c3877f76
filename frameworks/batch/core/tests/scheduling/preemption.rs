//! Which jobs make room for which, and what becomes of them.

use crate::world::World;
use batch_api::{JobId, NodeUpdate, Outcome, WantedState, policy::PolicyChange};
use batch_core::{Command, NodeChange};
use proto_types::TaskState;
use serde_json::{Value, json};

/// Agents with four cpus each. The QOS `high` preempts `low`, whose jobs have a minute, and `scrap`, whose jobs end.
fn cluster(agents: &[&str]) -> World {
    let mut world = World::new(&agents.iter().map(|name| (*name, "cpus:4;mem:4000")).collect::<Vec<_>>());
    let qos = json!({
        "high": {"preempts": ["low", "scrap"], "per_user": {"running_jobs": 3}},
        "low": {"priority": 1, "preemption": {"signal": "USR1", "grace_time": "60s"}},
        "scrap": {"preemption": {"mode": "cancel"}},
    });
    apply(&mut world, json!({"qos": qos}));
    world
}

pub(crate) fn apply(world: &mut World, policy: Value) {
    let change = PolicyChange { version: None, policy: serde_json::from_value(policy).unwrap(), dry_run: false };
    world.ask(Command::ApplyPolicy(Box::new(change))).unwrap();
}

fn submit(world: &mut World, qos: &str, cpus: u32, mut spec: Value) -> JobId {
    spec["command"] = json!(["a"]);
    spec["mem"] = 1.into();
    spec["qos"] = qos.into();
    spec["cpus"] = cpus.into();
    let id = world.submit("ann", &spec.to_string());
    world.pass(3);
    id
}

/// The tasks that were told to make room.
fn signalled(world: &World) -> Vec<&str> {
    let told = world.controls.iter().filter(|control| control.preemption.is_some());
    let mut tasks: Vec<&str> = told.map(|control| control.task.as_str()).collect();
    tasks.sort_unstable();
    tasks.dedup();
    tasks
}

fn stop(world: &mut World, task: &str) {
    world.end(task, TaskState::Killed, None);
    world.pass(1);
}

#[test]
fn a_preempted_job_gets_its_signal_and_runs_again_later() {
    let mut world = cluster(&["a"]);
    let low = submit(&mut world, "low", 4, json!({}));
    submit(&mut world, "high", 4, json!({}));
    let told = world.controls[0].preemption.unwrap();
    assert_eq!((told.signal, told.grace_seconds, world.running()), (10, 60, vec!["1.1.0"]));
    stop(&mut world, "1.1.0");
    assert_eq!(world.running(), ["2.1.0"], "although the other has the higher priority");
    let end = world.job(low).elements[&0].end.clone().unwrap();
    assert_eq!((end.outcome, end.message.as_str()), (Outcome::Preempted, "preempted by job 2"));
    world.finish_all();
    assert_eq!(world.running(), ["1.2.0"]);
    world.finish_all();
    assert_eq!((world.outcome(low), world.job(low).elements[&0].failures), ("COMPLETED", 0));
}

#[test]
fn a_victim_ends_if_the_policy_or_the_job_says_so() {
    for (qos, spec) in [("scrap", json!({})), ("low", json!({"requeue": false}))] {
        let mut world = cluster(&["a"]);
        let victim = submit(&mut world, qos, 4, spec);
        submit(&mut world, "high", 1, json!({}));
        stop(&mut world, "1.1.0");
        assert_eq!((world.outcome(victim), world.running()), ("PREEMPTED", vec!["2.1.0"]), "{qos}");
    }
}

#[test]
fn a_victim_that_finishes_first_or_is_cancelled_does_not_run_again() {
    for outcome in ["COMPLETED", "CANCELLED"] {
        let mut world = cluster(&["a"]);
        let low = submit(&mut world, "low", 4, json!({}));
        submit(&mut world, "high", 4, json!({}));
        if outcome == "CANCELLED" {
            world.ask(Command::Cancel { job: low, elements: None }).unwrap();
        } else {
            world.finish_all();
        }
        assert_eq!((world.outcome(low), world.running()), (outcome, vec!["2.1.0"]));
    }
}

#[test]
fn only_as_many_are_preempted_as_needed_and_the_youngest_first() {
    let mut world = cluster(&["a"]);
    for _ in 0..3 {
        submit(&mut world, "low", 1, json!({}));
    }
    submit(&mut world, "high", 3, json!({}));
    world.pass(30);
    assert_eq!(signalled(&world), ["2.1.0", "3.1.0"], "one cpu was free");
}

#[test]
fn a_small_job_is_spared_if_a_large_one_has_to_go_anyway() {
    let mut world = cluster(&["a"]);
    submit(&mut world, "low", 3, json!({}));
    submit(&mut world, "scrap", 1, json!({}));
    submit(&mut world, "high", 3, json!({}));
    assert_eq!(signalled(&world), ["1.1.0"]);
}

#[test]
fn nobody_is_preempted_in_vain() {
    let mut world = cluster(&["a"]);
    world.occupy("a", "cpus:1");
    submit(&mut world, "normal", 1, json!({}));
    submit(&mut world, "low", 2, json!({}));
    submit(&mut world, "high", 3, json!({}));
    submit(&mut world, "high", 1, json!({"constraints": ["hostname=b"]}));
    submit(&mut world, "normal", 1, json!({}));
    world.pass(100);
    assert_eq!(signalled(&world), [""; 0]);
}

#[test]
fn an_array_preempts_for_as_many_elements_as_its_limits_allow() {
    let mut world = cluster(&["a", "b"]);
    submit(&mut world, "scrap", 1, json!({"array": "0-7"}));
    submit(&mut world, "high", 1, json!({"array": "0-7"}));
    world.pass(30);
    assert_eq!((world.job(JobId(1)).tally.preempted, world.job(JobId(2)).tally.active), (3, 3));
}

#[test]
fn nobody_else_gets_the_room_while_a_gang_waits_for_its_last_victim() {
    let mut world = cluster(&["a", "b"]);
    submit(&mut world, "low", 4, json!({"array": "0-9%3", "time_limit_seconds": 30}));
    submit(&mut world, "high", 4, json!({"nodes": 2}));
    stop(&mut world, "1_0.1.0");
    world.pass(20);
    assert_eq!(world.running(), ["1_1.1.0"]);
    stop(&mut world, "1_1.1.0");
    assert_eq!(world.running(), ["2.1.0", "2.1.1"]);
}

#[test]
fn a_new_leader_goes_on_with_a_preemption_and_can_begin_one() {
    let mut world = cluster(&["a"]);
    submit(&mut world, "low", 2, json!({"array": "0-1"}));
    let fail_over = |world: &mut World| {
        world.crash();
        world.controls.clear();
        world.plan("a", None, None);
        world.pass(12);
    };
    fail_over(&mut world);
    submit(&mut world, "high", 2, json!({}));
    fail_over(&mut world);
    assert_eq!(signalled(&world), ["1_1.1.0"]);
    stop(&mut world, "1_1.1.0");
    assert_eq!(world.running(), ["1_0.1.0", "2.1.0"]);
}

#[test]
fn a_partition_yields_only_to_more_important_ones_and_only_if_it_says_so() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    let partitions = json!({
        "spare": {"agents": "ALL", "preemption": {}},
        "usual": {"agents": "ALL"},
        "owners": {"agents": "ALL", "priority": 5},
    });
    apply(&mut world, json!({"partitions": partitions}));
    for partition in ["spare", "usual", "usual", "spare"] {
        submit(&mut world, "", 1, json!({"partition": partition}));
    }
    assert_eq!(world.running(), ["1.1.0", "2.1.0"]);
    submit(&mut world, "", 1, json!({"partition": "owners", "array": "0-1"}));
    assert_eq!(world.running(), ["2.1.0", "5_0.1.0"]);
}

/// Agents `a` and `b` each have a partition for their owners, and guests may use both.
fn lent_cluster() -> World {
    let mut world = World::new(&[("a", "cpus:1;mem:4000"), ("b", "cpus:1;mem:4000")]);
    let partitions = json!({
        "guests": {"agents": "ALL", "preemption": {}},
        "a": {"agents": "a", "priority": 9},
        "b": {"agents": "b", "priority": 5},
    });
    apply(&mut world, json!({"partitions": partitions}));
    submit(&mut world, "", 1, json!({"partition": "a"}));
    submit(&mut world, "", 1, json!({"partition": "guests"}));
    world
}

#[test]
fn a_long_array_without_a_place_does_not_keep_others_from_preempting() {
    let mut world = lent_cluster();
    submit(&mut world, "", 1, json!({"partition": "a", "array": "1-1000"}));
    let owner = submit(&mut world, "", 1, json!({"partition": "b"}));
    assert_eq!((signalled(&world), world.job(owner).tally.active), (vec!["2.1.0"], 1));
}

#[test]
fn a_job_with_several_partitions_preempts_in_any_of_them() {
    let mut world = lent_cluster();
    submit(&mut world, "", 1, json!({"partition": "a,b"}));
    assert_eq!(world.running(), ["1.1.0", "3.1.0"]);
}

#[test]
fn a_full_agent_that_returns_to_service_has_victims_again() {
    let mut world = cluster(&["a"]);
    world.submit("ann", r#"{"command": ["a"], "cpus": 4, "mem": 4000, "qos": "low"}"#);
    set_state(&mut world, "a", WantedState::Drain);
    submit(&mut world, "high", 4, json!({}));
    assert_eq!(signalled(&world), [""; 0]);
    set_state(&mut world, "a", WantedState::Resume);
    world.pass(3);
    assert_eq!(signalled(&world), ["1.1.0"]);
}

#[test]
fn a_new_leader_keeps_no_room_on_a_drained_agent() {
    let mut world = cluster(&["a"]);
    submit(&mut world, "normal", 4, json!({"time_limit_seconds": 100}));
    world.join("b", "cpus:4;mem:4000");
    submit(&mut world, "normal", 3, json!({"time_limit_seconds": 200}));
    set_state(&mut world, "a", WantedState::Drain);
    world.crash();
    world.plan("a", None, None);
    submit(&mut world, "normal", 4, json!({}));
    let later = submit(&mut world, "normal", 1, json!({}));
    assert_eq!(world.job(later).tally.active, 0, "it would delay the wide job on b");
}

fn set_state(world: &mut World, host: &str, state: WantedState) {
    let update = NodeUpdate { nodes: host.to_owned(), state: Some(state), reason: Some("repair".to_owned()) };
    let change = NodeChange { update, agents: [(host.to_owned(), host.to_owned())].into(), user: "root".to_owned() };
    world.ask(Command::UpdateNodes(Box::new(change))).unwrap();
}

#[test]
fn nobody_is_preempted_if_another_framework_has_taken_the_rest_of_the_room() {
    for is_taken in [false, true] {
        let mut world = cluster(&["a"]);
        submit(&mut world, "low", 2, json!({}));
        if is_taken {
            world.occupy("a", "cpus:2;mem:3999");
        }
        submit(&mut world, "high", 4, json!({}));
        world.pass(3);
        assert_eq!(signalled(&world).is_empty(), is_taken);
    }
}

#[test]
fn nobody_is_preempted_if_another_framework_has_taken_the_room_of_a_job_that_has_just_ended() {
    for is_taken in [false, true] {
        let mut world = cluster(&["a"]);
        submit(&mut world, "low", 1, json!({}));
        submit(&mut world, "low", 2, json!({}));
        world.occupy("a", "cpus:1;mem:3998");
        world.submit("ann", &json!({"command": ["a"], "mem": 1, "qos": "high", "cpus": 3}).to_string());
        world.pass(1);
        assert_eq!(signalled(&world).len(), 0);
        world.end("1.1.0", TaskState::Finished, None);
        if is_taken {
            world.occupy("a", "cpus:1;mem:1");
        }
        world.pass(4);
        assert_eq!(signalled(&world), if is_taken { &[][..] } else { &["2.1.0"] });
    }
}
