//! The policy's reservations keep agents for certain users.

use crate::{
    usage_limits::{apply, reason, runs, submit},
    world::World,
};
use batch_api::policy::UtcTime;
use serde_json::json;

/// Ann has the agent `a` from 100 to 230 seconds after now.
fn reserved(agents: &[(&str, &str)]) -> World {
    let mut world = World::new(agents);
    let [start, end] = [100_000, 230_000].map(|after| UtcTime(world.now.wall.0 + after).to_string());
    apply(
        &mut world,
        json!({"reservations": {"course": {"start": start, "end": end, "agents": "a", "users": ["ann"]}}}),
    );
    world
}

#[test]
fn other_jobs_end_before_a_reservation_or_start_after_it() {
    let mut world = reserved(&[("a", "cpus:2;mem:4000")]);
    let long = submit(&mut world, "ann", json!({"cpus": 2, "time_limit_seconds": 200}));
    let short = submit(&mut world, "ben", json!({"time_limit_seconds": 90}));
    let (code, why) = reason(&world, long);
    assert_eq!((code.as_str(), runs(&world, short)), ("ReqNodeNotAvail, May be reserved for other job", 1));
    assert!(why.starts_with("the reservation course takes a in "), "{why}");
    world.pass(229);
    assert_eq!(runs(&world, long), 0);
    world.pass(1);
    assert_eq!(runs(&world, long), 1);
}

#[test]
fn its_own_jobs_start_only_during_a_reservation_and_on_its_agents() {
    let mut world = reserved(&[("a", "cpus:2;mem:4000"), ("b", "cpus:1;mem:4000")]);
    let job = submit(&mut world, "ann", json!({"reservation": "course", "array": "1-3"}));
    world.pass(99);
    assert_eq!((reason(&world, job).0.as_str(), world.suppressed), ("Reservation", true));
    world.pass(1);
    assert_eq!(runs(&world, job), 2);
    assert!(world.tasks.values().all(|task| task.agent == "a"));
    world.pass(130);
    world.finish_all();
    assert_eq!((runs(&world, job), reason(&world, job).0.as_str(), world.suppressed), (0, "ReservationDeleted", true));
}

#[test]
fn the_last_successors_leave_time_for_their_wait_on_the_agent() {
    let mut world = reserved(&[("a", "cpus:1;mem:4000")]);
    world.pass(88);
    let job = submit(&mut world, "ben", json!({"array": "1-999", "time_limit_seconds": 10}));
    (0..12).for_each(|_| world.finish_all());
    assert!(!world.waiting().is_empty());
    world.pass(1);
    let launched = world.tasks.len();
    while !world.running().is_empty() {
        world.finish_all();
    }
    assert_eq!((world.tasks.len(), world.outcome(job)), (launched, ""));
}

#[test]
fn maintenance_may_overlap_a_reservation_and_goes_first() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let [start, middle, end] = [0, 50_000, 500_000].map(|after| UtcTime(world.now.wall.0 + after).to_string());
    let course = json!({"start": start, "end": end, "agents": "a", "users": ["ann"]});
    let repair = json!({"start": start, "end": middle, "agents": "ALL", "users": ["ben"], "maintenance": true});
    apply(&mut world, json!({"reservations": {"course": course, "repair": repair}}));
    let student = submit(&mut world, "ann", json!({"reservation": "course"}));
    let technician = submit(&mut world, "ben", json!({"reservation": "repair"}));
    assert_eq!([runs(&world, student), runs(&world, technician)], [0, 1]);
    world.pass(50);
    assert_eq!(runs(&world, student), 1);
}
