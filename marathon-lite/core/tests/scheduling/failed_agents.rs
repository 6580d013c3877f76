//! An agent on which a release has failed comes last.

use crate::{cluster::MasterEvent, world::World};
use marathon_lite_core::scheduler::Input;
use proto_types::{
    SchedulerEvent, TaskId, TaskState,
    demand::{KeptFor, KeptRoom, OfferDetails},
};
use serde_json::{Value, json};

const SIZE: &str = "cpus:4;mem:4096";

/// Two instances, one on each of the agents `a` and `b`.
fn world(fields: &Value) -> World {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE)]);
    let mut app = json!({"id": "/web", "cmd": "run", "cpus": 1, "mem": 32, "instances": 2, "portDefinitions": []});
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    world.create(app);
    world.pass(2);
    assert_eq!(hosts(&world), "a b");
    world
}

fn hosts(world: &World) -> String {
    let mut hosts: Vec<&str> = world.cluster.alive().map(|(_, task)| task.agent.as_str()).collect();
    hosts.sort_unstable();
    hosts.join(" ")
}

fn fail_on(world: &mut World, agent: &str) -> TaskId {
    let task = world.cluster.alive().find(|(_, task)| task.agent.as_str() == agent).unwrap().0.clone();
    world.cluster.update(&task, TaskState::Failed, world.now.wall);
    world.settle();
    task
}

#[test]
fn a_replacement_avoids_the_agent_of_an_early_failure() {
    let preferences = json!({"constraints": [["prefer:hostname", "UNIQUE"]]});
    for fields in [json!({}), json!({"placementStrategy": "spread"}), preferences] {
        let mut world = world(&fields);
        fail_on(&mut world, "b");
        world.crash();
        world.pass(4);
        assert_eq!(hosts(&world), "a a", "{fields}");
    }
}

#[test]
fn an_instance_that_has_worked_is_replaced_on_its_agent() {
    let mut world = world(&json!({}));
    world.pass(60);
    fail_on(&mut world, "b");
    world.pass(3);
    assert_eq!(hosts(&world), "a b");
}

#[test]
fn a_replacement_waits_briefly_for_the_offer_of_another_agent() {
    for (held_for, expected) in [(6, "a a"), (8, "a b")] {
        let mut world = world(&json!({"backoffSeconds": 5}));
        world.cluster.held = Some("a");
        fail_on(&mut world, "b");
        world.pass(held_for);
        world.cluster.held = None;
        world.pass(1);
        assert_eq!(hosts(&world), expected);
    }
}

#[test]
fn the_kept_place_is_only_used_if_no_other_agent_has_room() {
    for (cpus, is_held, expected) in [(1, false, "a a"), (1, true, "a"), (3, false, "a b")] {
        let mut world = world(&json!({"cpus": cpus}));
        world.cluster.takes_what_is_free = true;
        let task = fail_on(&mut world, "b");
        world.pass(1);
        world.cluster.takes_what_is_free = false;
        world.cluster.held = is_held.then_some("a");
        world.cluster.revive();
        world.cluster.offer(world.now.monotonic);
        let Some(MasterEvent::Offers(offers)) = world.cluster.reported().pop() else { panic!("nothing is free") };
        let mut details = OfferDetails::new(offers.last().unwrap().id.clone());
        let size = world.cluster.tasks[&task].resources.quantities();
        details.kept.push(KeptRoom::new(KeptFor::PlaceOf(task), size));
        world.input(Input::Scheduler(SchedulerEvent::OfferDetails(vec![details])));
        world.input(Input::Scheduler(SchedulerEvent::Offers(offers)));
        world.settle();
        assert_eq!(hosts(&world), expected, "{cpus} cpus");
    }
}

#[test]
fn a_release_that_fails_everywhere_tries_the_agents_in_turn() {
    let mut world = world(&json!({"backoffFactor": 1}));
    world.cluster.ends.push(("run".to_owned(), TaskState::Failed));
    fail_on(&mut world, "b");
    world.pass(20);
    let failures_on = |agent: &str| {
        let on_agent = world.cluster.tasks.values().filter(|task| task.agent.as_str() == agent);
        on_agent.filter(|task| task.state == TaskState::Failed).count()
    };
    assert!(failures_on("a") > 5 && failures_on("b") > 5, "{} and {}", failures_on("a"), failures_on("b"));
}

#[test]
fn a_new_release_tries_the_agent_again() {
    let mut world = world(&json!({}));
    fail_on(&mut world, "b");
    world.pass(3);
    assert_eq!(hosts(&world), "a a");
    world.update("/web", json!({"cmd": "repaired"}));
    world.pass(5);
    assert_eq!(hosts(&world), "a b");
}

#[test]
fn an_instance_that_serves_there_brings_the_agent_back() {
    let mut world = world(&json!({}));
    world.cluster.held = Some("a");
    fail_on(&mut world, "b");
    world.pass(5);
    assert_eq!(hosts(&world), "a b");
    world.cluster.held = None;
    world.crash();
    world.update("/web", json!({"instances": 4}));
    world.pass(3);
    assert_eq!(hosts(&world), "a a b b");
}

#[test]
fn a_replacement_asks_for_its_declined_offer_when_the_list_of_agents_arrives() {
    let mut world = World::new(&[("a", SIZE)]);
    world.create(json!({"id": "/web", "cmd": "run", "cpus": 1, "mem": 32, "backoffSeconds": 0, "portDefinitions": []}));
    world.pass(2);
    world.cluster.hides_free_resources = true;
    fail_on(&mut world, "a");
    world.cluster.offer(world.now.monotonic);
    world.settle();
    assert_eq!(hosts(&world), "");
    let revivals = world.cluster.revivals;
    let scenario = Box::new(world.cluster.vacancies());
    world.input(Input::FreeResources { asked: Default::default(), scenario });
    world.settle();
    assert_eq!(world.cluster.revivals, revivals + 1);
    world.cluster.offer(world.now.monotonic);
    world.settle();
    assert_eq!(hosts(&world), "a");
}
