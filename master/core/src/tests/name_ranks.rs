//! Owners are ranked by how long they have used a framework's name.

use super::harness::{Scheduler, World, framework, principal};
use crate::OperatorCall;
use proto_types::scheduling::Call;

fn start(world: &mut World, owner: &str, name: &str) -> Scheduler {
    world.subscriber = principal(owner);
    world.scheduler(name, &["a"])
}

/// The owners of the frameworks named `cache`, the earliest first.
fn owners(world: &World) -> Vec<String> {
    let frameworks = world.master.frameworks.by_name_rank().into_iter().map(|(_, framework)| framework);
    let named = frameworks.filter(|framework| framework.info.name == "cache");
    named.map(|framework| framework.principal.name().to_owned()).collect()
}

fn assert_lasting_order(mut world: World, expected: &[&str]) {
    assert_eq!(owners(&world), expected);
    world.fail_over();
    assert_eq!(owners(&world), expected, "after a replay of the log");
    world.registry = world.master.snapshot();
    world.fail_over();
    assert_eq!(owners(&world), expected, "after a snapshot");
}

#[test]
fn an_older_framework_that_takes_a_name_comes_last() {
    let mut world = World::new();
    let old = start(&mut world, "user:bob", "other");
    start(&mut world, "user:ann", "cache");
    world.subscriber = principal("user:bob");
    let mut renamed = framework("cache", &["a"]);
    renamed.id = Some(old.id);
    world.subscribe(renamed, 2, Default::default(), None);
    assert_lasting_order(world, &["ann", "bob"]);
}

#[test]
fn a_restart_with_a_new_id_keeps_the_owners_rank() {
    let mut world = World::new();
    let first = start(&mut world, "user:ann", "cache");
    start(&mut world, "user:bob", "cache");
    start(&mut world, "user:ann", "cache");
    world.call(&first, Call::Teardown).unwrap();
    assert_lasting_order(world, &["ann", "bob"]);
}

#[test]
fn a_rank_ends_with_the_owners_last_framework() {
    let mut world = World::new();
    let first = start(&mut world, "user:ann", "cache");
    start(&mut world, "user:bob", "cache");
    world.call(&first, Call::Teardown).unwrap();
    start(&mut world, "user:ann", "cache");
    assert_lasting_order(world, &["bob", "ann"]);
}

#[test]
fn a_rank_is_handed_over_with_the_owners_last_framework() {
    for (handed_over, expected) in [(1, ["ann", "bob", "eve"]), (2, ["eve", "eve", "bob"])] {
        let mut world = World::new();
        let first = start(&mut world, "user:ann", "cache");
        start(&mut world, "user:bob", "cache");
        let second = start(&mut world, "user:ann", "cache");
        for scheduler in [first, second].into_iter().take(handed_over) {
            world.operate(OperatorCall::HandOverFramework(scheduler.id, principal("user:eve"))).unwrap();
        }
        assert_lasting_order(world, &expected);
    }
}
