//! The store is replaced with an older copy while instances keep running.

use crate::world::{World, path};
use durable_core::RESTORED_KEY;
use marathon_lite_core::{app::Timestamp, health::ProbeResult, scheduler::Input};
use proto_types::problem::ProblemKind;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn report(world: &World) -> Option<String> {
    let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
    problems.into_iter().find(|problem| problem.kind == ProblemKind::Restored).map(|problem| problem.reason)
}

fn restart(world: &mut World) {
    world.crash();
    world.pass(5);
}

#[test]
fn tasks_that_the_backup_lacks_are_killed_and_reported_until_an_operator_confirms() {
    for is_marked in [true, false] {
        let mut world = World::new(&[("a1", "cpus:4;mem:800;ports:[31000-31100]")]);
        world.create(json!({"id": "/old", "cmd": "old", "cpus": 1, "mem": 10}));
        world.pass(5);
        restart(&mut world);
        assert_eq!(report(&world), None, "a restart is no restore");
        let mut backup = world.store.clone();
        backup.extend(is_marked.then(|| (RESTORED_KEY.to_owned(), b"1".to_vec())));
        world.create(json!({"id": "/new", "cmd": "new", "cpus": 1, "mem": 10}));
        world.pass(5);
        assert_eq!(world.running(), ["new", "old"]);
        world.store = backup;
        restart(&mut world);
        assert_eq!(world.running(), ["old"]);
        let reason = report(&world).unwrap();
        assert!(reason.contains("stops 1 task that its state lacks: new."), "{reason}");
        world.input(Input::ConfirmRestore);
        world.settle();
        assert_eq!(report(&world), None);
        restart(&mut world);
        assert_eq!(report(&world), None);
    }
}

/// Runs an app, takes a backup, updates the app, and restores the backup.
fn restored_after_an_update(cpus: u32, app: Value) -> World {
    let mut world = World::new(&[("a1", &format!("cpus:{cpus};mem:800;ports:[31000-31100]"))]);
    world.create(app);
    world.pass(5);
    world.answer_health(|_| ProbeResult::Passed);
    let backup = marked_backup(&world);
    world.update("/web", json!({"cmd": "new"}));
    for _ in 0..30 {
        world.pass(1);
        world.answer_health(|_| ProbeResult::Passed);
    }
    assert!(world.deployments() == 0 && world.running().iter().all(|command| command == "new"));
    world.store = backup;
    world.crash();
    world
}

fn marked_backup(world: &World) -> BTreeMap<String, Vec<u8>> {
    let mut backup = world.store.clone();
    backup.insert(RESTORED_KEY.to_owned(), (world.now.wall.0 + 1).to_string().into_bytes());
    backup
}

fn web(instances: u32) -> Value {
    json!({"id": "/web", "cmd": "old", "cpus": 1, "mem": 10, "instances": instances, "healthChecks": [{"protocol": "TCP"}]})
}

#[test]
fn instances_that_were_replaced_since_the_backup_count_as_no_failures_while_the_master_is_away() {
    let mut world = restored_after_an_update(8, web(3));
    world.crash_without_master();
    world.settle();
    for _ in 0..5 {
        world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    }
    assert!(world.instances().iter().all(|instance| instance.goal_stopped));
    world.subscribe();
    world.pass(5);
    assert!(!world.view().restarts.contains_key(&path("/web")));
}

#[test]
fn instances_that_the_backup_lacks_serve_until_their_replacements_do() {
    let mut world = restored_after_an_update(4, web(2));
    assert!(world.view().restore.holds_balancers());
    world.pass(30);
    assert!(report(&world).unwrap().contains("stops 2 tasks"));
    world.input(Input::ConfirmRestore);
    world.pass(10);
    assert_eq!(world.running(), ["new", "new", "old", "old"]);
    assert!(world.view().restore.holds_balancers());
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(5);
    assert!(!world.view().restore.holds_balancers());
    assert_eq!(world.running().len(), 4, "the load balancers need time to follow");
    world.pass(10);
    assert_eq!(world.running(), ["old", "old"]);
    assert_eq!(report(&world), None, "the operator has confirmed this");
}

#[test]
fn on_a_full_cluster_one_unknown_instance_makes_room_first() {
    let mut world = restored_after_an_update(3, web(3));
    world.pass(20);
    assert_eq!(world.running(), ["new", "new", "old"]);
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(25);
    assert_eq!(world.running(), ["old"; 3]);
}

#[test]
fn load_balancers_do_not_wait_for_ever_for_an_app_that_stays_unhealthy() {
    let mut world = restored_after_an_update(4, web(1));
    world.pass(135);
    assert!(!world.view().restore.holds_balancers());
    assert_eq!(world.running(), ["old"]);
}

#[test]
fn a_run_once_app_of_the_backup_waits_for_the_release() {
    let mut world = World::new(&[]);
    world.create(json!({"id": "/migrate", "cmd": "migrate", "cpus": 1, "mem": 10, "runOnce": true}));
    world.pass(1);
    world.store = marked_backup(&world);
    world.cluster.add_agent("a1", "cpus:4;mem:800;ports:[31000-31100]");
    world.crash();
    world.pass(900);
    assert!(world.running().is_empty());
    let explained = world.view().explain(&path("/migrate"), Timestamp::from_millis(world.now.wall.0)).unwrap();
    assert!(explained.summary.contains("proffer backup release"), "{}", explained.summary);
    world.input(Input::ConfirmRestore);
    world.pass(2);
    assert_eq!(world.running(), ["migrate"]);
}

#[test]
fn a_new_leader_finishes_the_restore_grace_also_after_the_release() {
    let mut world = restored_after_an_update(4, web(2));
    world.pass(5);
    world.input(Input::ConfirmRestore);
    world.settle();
    restart(&mut world);
    assert_eq!(world.running(), ["new", "new", "old", "old"]);
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(30);
    assert_eq!((world.running().join(" ").as_str(), report(&world)), ("old old", None));
    world.crash();
    assert!(!world.view().restore.holds_balancers());
}

#[test]
fn other_apps_keep_their_instances_while_the_load_balancers_wait() {
    let mut world = restored_after_an_update(8, web(1));
    world.create(json!({"id": "/other", "cmd": "one", "cpus": 1, "mem": 10}));
    world.pass(5);
    world.update("/other", json!({"cmd": "two"}));
    world.pass(20);
    assert_eq!(world.running(), ["new", "old", "one", "two"]);
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(15);
    assert_eq!(world.running(), ["old", "two"]);
}
