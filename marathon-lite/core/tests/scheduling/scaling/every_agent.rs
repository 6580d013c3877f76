//! One instance runs on every agent.

use super::{SIZE, apply, change, hosts, instances, refusal, serve, web, why};
use crate::{dry_runs, world::World};
use marathon_lite_core::{app::Timestamp, health::ProbeResult, scheduler::Input};
use proto_types::agent::Drain;
use serde_json::{Value, json};

/// The app runs on the agents a, b and c, which have the attribute `kind:web`.
fn world(fields: Value) -> World {
    let mut world = World::new(&[]);
    ["a", "b", "c"].iter().for_each(|name| world.cluster.add_agent_with(name, SIZE, "kind:web"));
    let mut app = web(fields);
    app["everyAgent"] = true.into();
    world.create(app);
    world.pass(15);
    assert_eq!((hosts(&world).as_str(), world.deployments()), ("a b c", 1), "it waits until all are healthy");
    serve(&mut world, 1);
    assert_eq!(world.deployments(), 0);
    world
}

fn each_agent_is_served(world: &World) -> Result<(), String> {
    let is_served = |agent: &&str| world.instances().iter().any(|one| one.agent.as_str() == *agent && one.serves());
    ["a", "b", "c"]
        .into_iter()
        .find(|agent| !is_served(agent))
        .map_or(Ok(()), |agent| Err(format!("{agent} has a gap")))
}

#[test]
fn future_agents_get_an_instance_if_they_have_the_attribute() {
    let fields = json!({"everyAgent": true, "instances": 1, "constraints": [["kind", "IS", "web"]]});
    let mut world = world(fields.clone());
    world.cluster.add_agent_with("d", SIZE, "kind:web");
    world.cluster.add_agent_with("e", SIZE, "kind:db");
    serve(&mut world, 8);
    assert_eq!(hosts(&world), "a b c d");
    assert_eq!(why(&world), ["it runs on every agent that its constraints admit: 4 of 5 active agents"]);
    apply(&mut world, &web(fields));
    assert!(refusal(&mut world, change(json!({"instances": 9}))).contains("/web runs on every agent"));
    world.crash();
    serve(&mut world, 10);
    assert_eq!((instances(&world), world.cluster.ever_launched.len()), (4, 4));
    world.update("/web", json!({"constraints": [["kind", "IS", "db"]]}));
    serve(&mut world, 10);
    assert_eq!((hosts(&world).as_str(), world.deployments()), ("e", 0));
}

#[test]
fn a_full_agent_is_waited_for_and_no_other_gets_two() {
    let mut world = world(json!({}));
    world.cluster.add_agent("small", "cpus:0.5;mem:800;ports:[31000-31100]");
    serve(&mut world, 30);
    assert_eq!((hosts(&world).as_str(), instances(&world)), ("a b c", 4));
    let now = marathon_lite_core::app::Timestamp::from_millis(world.now.wall.0);
    let summary = world.view().explain(&crate::world::path("/web"), now).unwrap().summary;
    assert!(summary.starts_with("1 of 4 instances is waiting") && summary.contains("0.5"), "{summary}");
}

#[test]
fn a_drained_agent_loses_its_instance_and_gets_one_again() {
    let mut world = world(json!({}));
    assert_eq!(dry_runs::drain(&world, "b"), ["web ends"]);
    world.cluster.drain("b", Some(Drain::default()));
    world.settle();
    assert_eq!((hosts(&world).as_str(), instances(&world)), ("a c", 2));
    serve(&mut world, 10);
    assert!(world.view().queue.is_empty());
    world.cluster.drain("b", None);
    serve(&mut world, 8);
    assert_eq!(hosts(&world), "a b c");
}

#[test]
fn an_agent_that_is_lost_or_returns_disturbs_no_other() {
    let strategy = json!({"inactiveAfterSeconds": 20, "expungeAfterSeconds": 600});
    let mut world = world(json!({"unreachableStrategy": strategy}));
    world.cluster.reach("a", false, world.now.wall);
    serve(&mut world, 40);
    assert_eq!((hosts(&world).as_str(), instances(&world)), ("b c", 2));
    world.cluster.reach("a", true, world.now.wall);
    serve(&mut world, 10);
    assert_eq!((hosts(&world).as_str(), world.cluster.ever_launched.len()), ("a b c", 3));
    world.cluster.remove_agent("c", world.now.wall);
    serve(&mut world, 8);
    assert_eq!((hosts(&world).as_str(), instances(&world)), ("a b", 2));
    assert!(world.view().queue.is_empty());
}

#[test]
fn an_update_leaves_no_agent_without_an_instance() {
    for first in ["a", "b", "c"] {
        let mut world = world(json!({}));
        world.watch = Some(each_agent_is_served);
        world.update("/web", json!({"cmd": "two"}));
        world.pass(5);
        assert_eq!(hosts(&world), "a a b b c c");
        let new = world.instances().into_iter().find(|one| one.agent.as_str() == first && !one.serves()).unwrap();
        let instance = new.id.clone();
        let result = ProbeResult::Passed;
        world.input(marathon_lite_core::scheduler::Input::Health { instance, check: 0, result });
        world.settle();
        assert_eq!(world.running(), ["one", "one", "two", "two", "two"]);
        serve(&mut world, 3);
        assert_eq!((hosts(&world).as_str(), world.deployments()), ("a b c", 0));
    }
}

#[test]
fn an_update_with_a_fixed_port_ends_although_agents_and_leaders_change() {
    let mut world = world(json!({"requirePorts": true, "portDefinitions": [{"port": 31_000}]}));
    world.update("/web", json!({"cmd": "two"}));
    world.pass(8);
    assert_eq!(world.running(), ["one", "one", "two"], "one agent at a time");
    world.cluster.remove_agent("c", world.now.wall);
    world.pass(6);
    world.crash();
    world.cluster.add_agent("d", SIZE);
    world.cluster.add_agent("e", SIZE);
    serve(&mut world, 90);
    assert_eq!((hosts(&world).as_str(), world.deployments()), ("a b d e", 0));
    assert_eq!(world.running(), ["two"; 4]);
}

#[test]
fn agents_are_counted_although_the_master_answers_late() {
    let mut world = world(json!({}));
    world.cluster.hides_free_resources = true;
    world.cluster.add_agent_with("d", SIZE, "kind:web");
    serve(&mut world, 20);
    assert_eq!(instances(&world), 3);
    // One question was sent in these seconds, and another one after them.
    for millis_ago in (6000..16_000).step_by(500) {
        let asked = Timestamp::from_millis(world.now.wall.0 - millis_ago);
        world.input(Input::FreeResources { asked, scenario: Box::new(world.cluster.vacancies()) });
    }
    serve(&mut world, 1);
    assert_eq!(instances(&world), 4);
}
