//! What happens after days.

use crate::world::{World, container};
use docker_front_core::Placement;
use std::time::Duration;

fn skip_hours(world: &mut World, hours: u64) {
    world.pass(10);
    world.now.monotonic = world.now.monotonic + Duration::from_secs(hours * 3600);
    world.now.wall.0 += hours * 3_600_000;
    world.pass(10);
}

#[test]
fn a_container_keeps_its_claim_for_months_and_a_build_for_a_day() {
    let mut world = World::new();
    let db = world.run(container("db", 100));
    let build = world.place(Placement { is_build: true, ..container("build", 100) }).unwrap().container;
    skip_hours(&mut world, 23);
    assert!(world.claim(&build).is_some());
    skip_hours(&mut world, 2);
    assert_eq!(world.claim(&build), None);
    skip_hours(&mut world, 90 * 24);
    assert!(world.claim(&db).is_some());
}

#[test]
fn containers_are_lost_after_a_week_without_their_agent_and_return_with_it() {
    let mut world = World::new();
    let db = world.run(container("db", 100));
    world.agents[0].is_connected = false;
    let executor = world.agents[0].executor.take();
    world.agents[0].break_tunnel();
    skip_hours(&mut world, 6 * 24);
    assert!(world.view().container("ann", "db").is_ok());
    skip_hours(&mut world, 24);
    assert_eq!(world.recorded(), ["container_lost"]);

    world.agents[0].is_connected = true;
    world.agents[0].executor = executor;
    world.pass(400);
    assert!(world.view().container("ann", "db").unwrap().state.runs());
    assert!(world.claim(&db).is_some());
}
