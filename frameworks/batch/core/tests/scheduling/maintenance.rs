//! Jobs start only where they can end before maintenance.

use crate::world::World;
use batch_api::{
    JobId,
    listing::{Reason, Selection},
};
use batch_core::Caller;
use proto_types::{
    agent::{Drain, Unavailability},
    time::Wall,
};

const SIZE: &str = "cpus:2;mem:4096";

/// Maintenance of ten minutes that starts in so many seconds.
fn plan(world: &mut World, agent: &str, seconds: u64) {
    let start = world.now.wall.0 + seconds * 1000;
    world.plan(agent, Some(Unavailability { start: Wall(start), end: Some(Wall(start + 600_000)) }), None);
}

fn submit(world: &mut World, fields: &str) -> JobId {
    world.submit("ann", &format!(r#"{{"command": ["x"], {fields}}}"#))
}

fn hosts(world: &World) -> Vec<&str> {
    world.running().into_iter().map(|task| world.tasks[task].agent.as_str()).collect()
}

fn reason(world: &World, job: JobId) -> Reason {
    let agents: Vec<_> = world.agents().map(|(info, _)| &**info).collect();
    let listing = world.view().list(&Caller::Unknown, &Selection::default(), &agents, world.now).unwrap();
    listing.rows.iter().find(|row| row.job == job).unwrap().reason
}

#[test]
fn a_long_job_waits_for_the_end_of_maintenance_and_a_short_one_passes_it() {
    let mut world = World::new(&[("a", SIZE)]);
    plan(&mut world, "a", 100);
    let long = submit(&mut world, r#""cpus": 2, "time_limit_seconds": 36000"#);
    let unlimited = submit(&mut world, r#""cpus": 1"#);
    let why = |job| world.view().why(job, world.now).unwrap();
    let expected = "a has maintenance in 100 s, too soon for the job's time limit of 10 hours; the maintenance ends in";
    assert!(why(long).starts_with(expected), "{}", why(long));
    assert!(why(unlimited).contains("needs a time limit"), "{}", why(unlimited));
    assert_eq!(reason(&world, long).text(), "ReqNodeNotAvail, Reserved for maintenance");
    let short = submit(&mut world, r#""cpus": 2, "time_limit_seconds": 60"#);
    assert_eq!((world.job(short).tally.active, hosts(&world).len()), (1, 1));
    world.finish_all();
    world.plan("a", None, None);
    assert_eq!(world.job(long).tally.active, 1);
}

#[test]
fn an_array_stops_starting_elements_in_time() {
    let mut world = World::new(&[("a", SIZE)]);
    plan(&mut world, "a", 100);
    submit(&mut world, r#""cpus": 2, "time_limit_seconds": 30, "array": "1-10""#);
    world.pass(99);
    assert_eq!((world.tasks.len(), hosts(&world).len()), (3, 0));
}

#[test]
fn a_gang_avoids_the_agent_and_a_busy_cluster_is_still_the_reason_to_wait() {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE), ("c", SIZE)]);
    plan(&mut world, "a", 100);
    let gang = r#""cpus": 2, "tasks": 2, "time_limit_seconds": 500"#;
    submit(&mut world, gang);
    assert_eq!(hosts(&world), ["b", "c"]);
    let second = submit(&mut world, gang);
    let all = submit(&mut world, r#""cpus": 2, "tasks": 3, "time_limit_seconds": 500"#);
    assert_eq!((reason(&world, second), reason(&world, all)), (Reason::Resources, Reason::ReqNodeNotAvail));
    world.plan("b", None, Some(Drain::default()));
    assert_eq!(reason(&world, second), Reason::ReqNodeNotAvail);
}

#[test]
fn no_room_is_reserved_where_the_job_could_not_start() {
    for is_drain in [false, true] {
        let mut world = World::new(&[("a", SIZE)]);
        submit(&mut world, r#""cpus": 2, "time_limit_seconds": 100"#);
        world.join("b", SIZE);
        submit(&mut world, r#""cpus": 1, "time_limit_seconds": 300"#);
        if is_drain {
            world.plan("a", None, Some(Drain::default()));
        } else {
            // The large job would fit before it now, but not after the running one.
            plan(&mut world, "a", 250);
        }
        let large = submit(&mut world, r#""cpus": 2, "time_limit_seconds": 200"#);
        assert_eq!(world.view().expected(large), Some(world.now.wall.0 + 300_000));
        let later = submit(&mut world, r#""cpus": 1, "time_limit_seconds": 1000"#);
        assert_eq!(world.job(later).tally.active, 0, "it would delay the large job");
    }
}

#[test]
fn held_offers_are_returned_when_a_drain_starts() {
    let mut world = World::new(&[("a", SIZE)]);
    world.input(batch_core::Input::Scheduler(proto_types::SchedulerEvent::DemandsUnsupported));
    submit(&mut world, r#""cpus": 1, "time_limit_seconds": 300"#);
    submit(&mut world, r#""cpus": 2, "time_limit_seconds": 300"#);
    world.join("small", "cpus:1;mem:4096");
    let is_held = |world: &World| world.agents().next().unwrap().1.is_empty();
    world.pass(2);
    assert!(is_held(&world));
    world.plan("small", None, Some(Drain::default()));
    for _ in 0..5 {
        world.pass(1);
        assert!(!is_held(&world));
    }
}
