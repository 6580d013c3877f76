//! The operator decides how long a job may run after SIGTERM.

use crate::{
    usage_limits::{apply, submit},
    world::World,
};
use batch_api::JobId;
use batch_core::Command;
use serde_json::{Value, json};
use std::time::Duration;

const MONTH: u64 = 30 * 86_400;

fn kill(job: JobId, update: Value) -> Command {
    Command::Update { job, update: serde_json::from_value(update).unwrap() }
}

#[test]
fn a_grace_period_is_shortened_at_the_launch_and_at_a_cancellation() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    let job = submit(&mut world, "ann", json!({"kill_grace_seconds": MONTH}));
    assert_eq!(world.tasks["1.1.0"].info.kill_policy.grace, Some(Duration::from_secs(30)));
    assert!(world.view().shortened_grace(&world.job(job).spec).unwrap().ends_with("00:00:30"));
    apply(&mut world, json!({"max_kill_grace": "10s"}));
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    assert_eq!(world.graces, [Some(10)]);
}

#[test]
fn a_preemption_waits_no_longer_than_the_policy_allows() {
    let mut world = World::new(&[("a", "cpus:1;mem:4000")]);
    apply(&mut world, json!({"qos": {"high": {"preempts": ["normal"]}}}));
    submit(&mut world, "ann", json!({"kill_grace_seconds": MONTH}));
    submit(&mut world, "ben", json!({"qos": "high"}));
    world.pass(4);
    assert_eq!((&world.graces[..], world.running()), (&[Some(30)][..], vec!["2.1.0"]));
}

#[test]
fn sigkill_ends_a_grace_period_that_has_begun() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    apply(&mut world, json!({"max_kill_grace": "1h"}));
    let job = submit(&mut world, "ann", json!({"kill_grace_seconds": MONTH}));
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    assert_eq!(world.outcome(job), "");
    world.ask(kill(job, json!({"kill": true}))).unwrap();
    assert_eq!((&world.graces[..], world.outcome(job)), (&[Some(3600), Some(0)][..], "CANCELLED"));
}

#[test]
fn sigkill_only_hits_the_named_elements() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    let job = submit(&mut world, "ann", json!({"array": "1-3"}));
    assert!(world.ask(kill(job, json!({"kill": true, "elements": "1,9"}))).is_err());
    world.ask(kill(job, json!({"kill": true, "elements": "2-3"}))).unwrap();
    assert_eq!((&world.graces[..], world.running().len(), world.job(job).tally.cancelled), (&[Some(0)][..], 1, 2));
}
