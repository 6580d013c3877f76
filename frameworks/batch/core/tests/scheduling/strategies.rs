//! Placement strategies of jobs.

use crate::{
    usage_limits::{apply, submit},
    world::World,
};
use batch_api::Spec;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Agents of four cpus, of which `a` has 3 free, `b` 4 and `c` 2.
fn world() -> World {
    let mut world = World::new(&["a", "b", "c"].map(|name| (name, "cpus:4;mem:4000;ports:[1-9]")));
    world.occupy("a", "cpus:1");
    world.occupy("c", "cpus:2");
    world
}

/// Submits a job, and returns the hosts of its tasks in the order of elements and ranks.
fn hosts(world: &mut World, fields: Value) -> String {
    let id = submit(world, "ann", fields);
    world.job(id).elements.values().flat_map(|element| &element.ranks).map(|rank| rank.host.clone()).collect()
}

#[test]
fn elements_of_an_array_are_placed_one_by_one() {
    for (strategy, expected) in [(json!(null), "ccaa"), (json!("binpack"), "ccaa"), (json!("spread"), "babc")] {
        assert_eq!(hosts(&mut world(), json!({"array": "1-4", "strategy": strategy})), expected, "{strategy}");
    }
    assert_eq!(hosts(&mut world(), json!({"array": "1-9", "strategy": "random"})).len(), 9);
}

#[test]
fn binpack_prefers_a_used_agent_to_a_small_whole_one() {
    for (strategy, expected) in [(json!(null), "small"), (json!("binpack"), "large")] {
        let mut world = World::new(&[("small", "cpus:2;mem:4000"), ("large", "cpus:8;mem:4000")]);
        world.occupy("large", "cpus:4");
        assert_eq!(hosts(&mut world, json!({"strategy": strategy})), expected);
    }
}

#[test]
fn tasks_that_start_together_follow_the_strategy() {
    for (fields, expected) in [
        (json!({"tasks": 2, "strategy": "spread"}), "ba"),
        (json!({"tasks": 8, "strategy": "spread"}), "bbbaaacc"),
        (json!({"tasks": 3, "strategy": "binpack"}), "aaa"),
        (json!({"tasks": 4, "nodes": 2, "strategy": "binpack"}), "ccaa"),
        (json!({"tasks": 4, "nodes": 2, "strategy": "spread"}), "bbaa"),
        (json!({"tasks": 7, "nodes": 2, "strategy": "binpack"}), "aaabbbb"),
        (json!({"exclusive": true, "strategy": "binpack"}), "b"),
    ] {
        assert_eq!(hosts(&mut world(), fields.clone()), expected, "{fields}");
    }
}

#[test]
fn a_job_is_not_spread_beyond_a_limit() {
    let mut world = World::new(&["a", "b"].map(|name| (name, "cpus:4;mem:4000")));
    apply(&mut world, json!({"users": {"ann": {"limits": {"cpus": 4}}}}));
    assert_eq!(hosts(&mut world, json!({"tasks": 2, "exclusive": true, "strategy": "spread"})), "aa");
}

#[test]
fn random_reaches_every_agent() {
    let mut world = world();
    let mut seen = BTreeSet::new();
    for _ in 0..30 {
        seen.insert(hosts(&mut world, json!({"strategy": "random"})));
        world.finish_all();
    }
    assert_eq!(Vec::from_iter(seen), ["a", "b", "c"]);
}

#[test]
fn the_strategy_is_checked_and_stored() {
    let error = serde_json::from_str::<Spec>(r#"{"strategy": "tight"}"#).unwrap_err().to_string();
    assert!(error.starts_with("the strategy must be spread, binpack or random, but is 'tight'"), "{error}");
    let mut world = world();
    let id = submit(&mut world, "ann", json!({"strategy": "spread", "held": true}));
    world.crash();
    assert_eq!(serde_json::to_value(&*world.job(id).spec).unwrap()["strategy"], "spread");
}
