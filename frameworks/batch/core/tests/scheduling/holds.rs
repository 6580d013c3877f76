//! Owners cannot release the holds of administrators.

use crate::{
    permissions::{ask, user},
    usage_limits::{reason, runs, submit},
    world::World,
};
use batch_api::JobId;
use batch_core::{Command, Refused};
use serde_json::{Value, json};

fn update(job: JobId, update: Value) -> Command {
    Command::Update { job, update: serde_json::from_value(update).unwrap() }
}

fn with_held_array() -> (World, JobId) {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let job = submit(&mut world, "ann", json!({"array": "1-3", "held": true}));
    (world, job)
}

#[test]
fn only_an_administrator_releases_the_hold_of_one() {
    let (mut world, job) = with_held_array();
    let ann = user("ann", "jobs");
    let operator = user("op", "operator");
    ask(&mut world, &operator, Command::Hold(job)).unwrap();
    // The owner's own holds do not replace it.
    ask(&mut world, &ann, Command::Hold(job)).unwrap();
    ask(&mut world, &ann, update(job, json!({"user_hold": true}))).unwrap();
    world.crash();
    world.settle();
    for release in [Command::Release(job), update(job, json!({"release": "2"}))] {
        assert!(matches!(ask(&mut world, &ann, release), Err(Refused::Forbidden(_))));
    }
    assert_eq!(reason(&world, job).0, "JobHeldAdmin");
    ask(&mut world, &operator, update(job, json!({"release": "2"}))).unwrap();
    assert!(ask(&mut world, &ann, update(job, json!({"release": "3"}))).is_err());
    ask(&mut world, &operator, update(job, json!({"user_hold": true}))).unwrap();
    assert_eq!(runs(&world, job), 1);
    ask(&mut world, &ann, Command::Release(job)).unwrap();
    assert_eq!(runs(&world, job), 3);
}

#[test]
fn the_owner_releases_the_elements_that_no_administrator_holds() {
    let (mut world, job) = with_held_array();
    let ann = user("ann", "jobs");
    ask(&mut world, &user("op", "operator"), update(job, json!({"hold": "3"}))).unwrap();
    world.crash();
    world.settle();
    assert!(ask(&mut world, &ann, Command::Release(job)).is_err());
    ask(&mut world, &ann, update(job, json!({"release": "1-2"}))).unwrap();
    assert_eq!((runs(&world, job), reason(&world, job).0.as_str()), (2, "JobHeldAdmin"));
}
