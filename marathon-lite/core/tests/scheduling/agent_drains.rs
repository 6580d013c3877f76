//! Instances move off draining agents.

use crate::{dry_runs, reservations, world::World};
use marathon_lite_core::{
    health::ProbeResult,
    scheduler::{Edit, Input},
};
use proto_types::{TaskState, agent::Drain, time::Wall};
use serde_json::{Value, json};

const SIZE: &str = "cpus:8;mem:800;ports:[31000-31100]";

/// An app with a health check, and these fields.
fn app(instances: u32, fields: Value) -> Value {
    let checks = json!([{"protocol": "HTTP", "path": "/"}]);
    let mut app =
        json!({"id": "/web", "cmd": "one", "cpus": 1, "mem": 10, "instances": instances, "healthChecks": checks});
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    app
}

/// The app runs on the first agents, and the others have joined since.
fn world(app: Value, first: &[&str], others: &[&str]) -> World {
    let mut world = World::new(&[]);
    first.iter().for_each(|name| world.cluster.add_agent_with(name, SIZE, "rack:r1"));
    world.create(app);
    serve(&mut world, 15);
    assert_eq!(world.deployments(), 0);
    others.iter().for_each(|name| world.cluster.add_agent_with(name, SIZE, "rack:r1"));
    world
}

/// Time passes, and all health checks succeed.
fn serve(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.pass(1);
        world.answer_health(|_| ProbeResult::Passed);
    }
}

fn drain(world: &mut World, agent: &str) {
    world.cluster.drain(agent, Some(Drain::default()));
    world.settle();
}

/// The agents of the running tasks, sorted.
fn hosts(world: &World) -> Vec<&str> {
    let running = world.cluster.alive().filter(|(_, task)| task.state == TaskState::Running);
    let mut hosts: Vec<&str> = running.map(|(_, task)| task.agent.as_str()).collect();
    hosts.sort_unstable();
    hosts
}

fn serving<const LEAST: usize>(world: &World) -> Result<(), String> {
    let serving = world.instances().iter().filter(|one| one.serves()).count();
    if serving < LEAST { Err(format!("only {serving} instances serve")) } else { Ok(()) }
}

#[test]
fn instances_of_several_agents_stop_when_their_replacements_are_healthy() {
    let unique = json!({"constraints": [["hostname", "UNIQUE"]], "labels": {"PROFFER_DRAIN_SECONDS": "60"}});
    let mut world = world(app(2, unique), &["a1", "a2"], &["b1", "b2"]);
    world.watch = Some(serving::<2>);
    drain(&mut world, "a1");
    drain(&mut world, "a2");
    world.pass(40);
    assert_eq!(hosts(&world), ["a1", "a2", "b1", "b2"], "the replacements are not healthy yet");
    serve(&mut world, 1);
    assert_eq!(hosts(&world), ["b1", "b2"]);
    assert_eq!(world.cluster.alive().filter(|(_, task)| task.state == TaskState::Killing).count(), 2);
}

#[test]
fn a_replacement_has_to_be_ready() {
    let mut world = World::new(&[("a1", SIZE)]);
    let ports = json!([{"port": 0, "name": "http-api"}]);
    world.create(app(1, json!({"healthChecks": [], "portDefinitions": ports, "readinessChecks": [{}]})));
    let answer = |world: &mut World| {
        world.pass(10);
        let before = hosts(world).join(" ");
        for instance in world.instances() {
            let response = Ok((200, String::new(), String::new()));
            world.input(Input::Readiness { instance: instance.id.clone(), response });
        }
        world.settle();
        before
    };
    answer(&mut world);
    world.cluster.add_agent("b1", SIZE);
    drain(&mut world, "a1");
    assert_eq!((answer(&mut world).as_str(), hosts(&world)), ("a1 b1", vec!["b1"]));
}

#[test]
fn a_pod_moves_as_a_whole() {
    let mut world = World::new(&[("a1", SIZE)]);
    let container =
        |name| json!({"name": name, "exec": {"command": {"shell": "x"}}, "resources": {"cpus": 1, "mem": 10}});
    world.deploy(Edit::CreatePod(json!({"id": "/pod", "containers": [container("a"), container("b")]})));
    world.pass(2);
    world.cluster.add_agent("b1", SIZE);
    world.watch = Some(serving::<1>);
    drain(&mut world, "a1");
    world.pass(2);
    assert_eq!(hosts(&world), ["b1", "b1"]);
}

#[test]
fn the_leader_may_die_at_any_moment() {
    for effects in 0..60 {
        let mut world = world(app(2, json!({})), &["a1"], &["b1"]);
        world.watch = Some(serving::<2>);
        world.crash_after = Some(effects);
        drain(&mut world, "a1");
        serve(&mut world, 5);
        assert_eq!(hosts(&world), ["b1", "b1"], "after {effects} effects");
        assert_eq!(world.cluster.ever_launched.len(), 4, "after {effects} effects");
    }
}

#[test]
fn a_cancelled_drain_stops_the_replacement_that_does_not_serve() {
    let mut world = world(app(1, json!({"killSelection": "OLDEST_FIRST"})), &["a1"], &["b1"]);
    world.watch = Some(serving::<1>);
    drain(&mut world, "a1");
    world.pass(2);
    assert_eq!(hosts(&world), ["a1", "b1"]);
    world.cluster.drain("a1", None);
    world.pass(2);
    assert_eq!(hosts(&world), ["a1"]);
}

#[test]
fn a_drain_during_a_deployment_keeps_the_capacity() {
    for change in [json!({"cmd": "two"}), json!({"instances": 3})] {
        let mut world = world(app(2, json!({})), &["a1"], &[]);
        world.watch = Some(serving::<2>);
        world.update("/web", change);
        world.pass(2);
        world.cluster.add_agent("b1", SIZE);
        drain(&mut world, "a1");
        world.pass(30);
        serve(&mut world, 5);
        assert!(hosts(&world).iter().all(|host| *host == "b1"), "{:?}", hosts(&world));
        assert_eq!(world.deployments(), 0);
    }
}

#[test]
fn without_over_capacity_instances_stop_first_down_to_the_minimum() {
    let strategy = json!({"upgradeStrategy": {"minimumHealthCapacity": 0.75, "maximumOverCapacity": 0}});
    let mut world = world(app(4, strategy), &["a1"], &["b1"]);
    assert_eq!(dry_runs::drain(&world, "a1"), ["web stops, then -> b1"; 4]);
    world.watch = Some(|world| if hosts(world).len() > 4 { Err("too many".to_owned()) } else { serving::<3>(world) });
    drain(&mut world, "a1");
    serve(&mut world, 10);
    assert_eq!(hosts(&world), ["b1"; 4]);
}

#[test]
fn without_room_instances_stop_as_the_dry_run_says() {
    let mut world = world(app(3, json!({})), &["a1"], &[]);
    assert_eq!(dry_runs::drain(&world, "a1"), ["web: no other agent is active"; 3]);
    drain(&mut world, "a1");
    serve(&mut world, 4);
    assert_eq!(hosts(&world).len(), 3);
    serve(&mut world, 8);
    assert_eq!(hosts(&world).len(), 0);
}

#[test]
fn offers_that_another_framework_holds_for_a_while_are_waited_for() {
    let mut world = world(app(1, json!({"constraints": [["hostname", "UNIQUE"]]})), &["a1", "a2"], &[]);
    let host = hosts(&world)[0].to_owned();
    world.watch = Some(serving::<1>);
    world.cluster.takes_what_is_free = true;
    drain(&mut world, &host);
    serve(&mut world, 90);
    world.cluster.takes_what_is_free = false;
    serve(&mut world, 5);
    assert!(hosts(&world).len() == 1 && hosts(&world)[0] != host);
}

#[test]
fn instances_that_are_in_the_way_of_their_replacements_stop_one_at_a_time() {
    let mut world = world(app(3, json!({"constraints": [["rack", "MAX_PER", "3"]]})), &["a1"], &["b1"]);
    assert_eq!(dry_runs::drain(&world, "a1"), ["web stops, then -> b1"; 3]);
    world.watch = Some(serving::<2>);
    drain(&mut world, "a1");
    serve(&mut world, 30);
    assert_eq!(hosts(&world), ["b1"; 3]);
}

#[test]
fn an_instance_whose_replacement_is_broken_serves_until_the_deadline_is_near() {
    let mut world = world(app(1, json!({})), &["a1"], &["b1"]);
    world.cluster.ends.push(("one".to_owned(), TaskState::Failed));
    let mut drain = Drain::default();
    drain.deadline = Some(Wall(world.now.wall.0 + 100_000));
    world.cluster.drain("a1", Some(drain));
    serve(&mut world, 88);
    assert_eq!(hosts(&world), ["a1"]);
    serve(&mut world, 4);
    assert_eq!(hosts(&world).len(), 0);
}

#[test]
fn an_instance_with_data_stops_and_returns_to_it() {
    let mut world = reservations::world(&reservations::AGENTS[..2]);
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 40}});
    world.create(
        json!({"id": "/db", "cmd": "x", "cpus": 0.5, "mem": 1, "container": {"type": "MESOS", "volumes": [volume]}}),
    );
    world.pass(2);
    let host = hosts(&world)[0].to_owned();
    drain(&mut world, &host);
    world.pass(2);
    assert_eq!(hosts(&world).len(), 0);
    world.cluster.drain(&host, None);
    world.pass(10);
    assert_eq!(hosts(&world), [host]);
}

#[test]
fn a_run_finishes_if_jobs_may_and_otherwise_starts_again_without_using_an_attempt() {
    let mut world = world(app(1, json!({"runOnce": true, "healthChecks": []})), &["a1"], &["b1"]);
    world.watch = Some(|world| if hosts(world).len() > 1 { Err("it runs twice".to_owned()) } else { Ok(()) });
    let mut patient = Drain::default();
    patient.let_jobs_finish = true;
    world.cluster.drain("a1", Some(patient));
    world.pass(60);
    assert_eq!(hosts(&world), ["a1"]);
    drain(&mut world, "a1");
    world.pass(2);
    assert_eq!(hosts(&world), ["b1"]);
}
