//! Events and stored objects stay small when deployments and apps are large.

use crate::world::{World, path};
use marathon_lite_core::scheduler::Edit;
use proto_types::{TaskId, TaskState};
use serde_json::{Value, json};

const AGENT: [(&str, &str); 1] = [("a1", "cpus:1000;mem:100000;ports:[1000-1999]")];

/// Deploys a chain of apps. Returns the number of steps in the plan of each event.
fn steps_in_events(apps: usize) -> Vec<usize> {
    let app = |number| json!({"id": format!("/a{number}"), "cmd": "x", "dependencies": [format!("/a{}", number - 1)]});
    let mut world = World::new(&AGENT);
    world.deploy(Edit::Apply(json!({"apps": (1..=apps).map(app).collect::<Value>()})));
    world.pass(60);
    assert_eq!((world.running().len(), world.view().locks.len()), (apps, 0));
    let events = world.events.iter().map(|event| serde_json::from_str::<Value>(&event.json).unwrap());
    let steps = |event: Value| {
        let steps = event["plan"]["steps"].as_array()?;
        assert!(event.get("currentStep").is_none_or(|current| steps.contains(current)));
        Some(steps.len())
    };
    events.filter_map(steps).collect()
}

#[test]
fn only_long_deployments_leave_other_steps_out_of_their_events() {
    assert_eq!(steps_in_events(31), [32; 65]);
    assert_eq!(steps_in_events(32), [&[33, 33][..], &[1; 64], &[33]].concat());
}

#[test]
fn attempts_of_many_runs_survive_leader_changes_in_small_objects() {
    let mut world = World::new(&AGENT);
    world.create(json!({
        "id": "/job", "cmd": "x", "instances": 80, "backoffFactor": 1,
        "runOnce": true, "runOncePolicy": {"maxAttempts": 2}
    }));
    for _ in 0..2 {
        world.pass(10);
        assert!(world.store["runs/job"].len() < 2000);
        world.crash();
        let tasks: Vec<TaskId> = world.cluster.alive().map(|(id, _)| id.clone()).collect();
        tasks.iter().for_each(|task| world.cluster.update(task, TaskState::Failed, world.now.wall));
        world.settle();
        assert!(!world.store.keys().any(|key| key.starts_with("attempts/")));
        world.crash();
    }
    world.pass(10);
    assert_eq!((world.view().runs[&path("/job")].given_up, world.cluster.ever_launched.len()), (80, 160));
}
