//! An unreachable instance stays until a replacement serves.

use crate::world::World;
use marathon_lite_core::health::ProbeResult;
use serde_json::json;

const SIZE: &str = "cpus:2;mem:800;ports:[31000-31100]";

/// Two healthy instances on an agent that has been silent for two minutes.
fn silent() -> World {
    let mut world = World::new(&[("a1", SIZE)]);
    world.create(json!({"id": "/web", "cmd": "serve", "instances": 2, "healthChecks": [{"protocol": "TCP"}]}));
    world.pass(2);
    world.answer_health(|_| ProbeResult::Passed);
    world.cluster.reach("a1", false, world.now.wall);
    world.pass(60);
    world.crash();
    world.pass(60);
    world
}

fn unreachable(world: &World) -> usize {
    world.instances().iter().filter(|one| one.is_unreachable()).count()
}

#[test]
fn without_replacements_they_go_on_when_their_agent_returns() {
    let mut world = silent();
    assert_eq!(unreachable(&world), 2);
    world.cluster.reach("a1", true, world.now.wall);
    world.pass(5);
    assert_eq!((world.running().len(), world.cluster.ever_launched.len()), (2, 2));
}

#[test]
fn each_is_forgotten_when_a_replacement_serves_or_it_is_not_needed() {
    let mut world = silent();
    world.cluster.add_agent("a2", "cpus:1;mem:800;ports:[31000-31100]");
    world.pass(5);
    assert_eq!((world.instances().len(), unreachable(&world)), (3, 2));
    world.answer_health(|_| ProbeResult::Passed);
    assert_eq!(unreachable(&world), 1);
    world.update("/web", json!({"instances": 1}));
    assert_eq!(unreachable(&world), 0);
}
