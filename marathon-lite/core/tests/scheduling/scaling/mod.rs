//! The scheduler keeps apps in shape by itself.

mod autoscale;
mod every_agent;
mod rebalance;
mod responses;

use crate::world::{World, path};
use access::{Identity, Kind};
use marathon_lite_core::{
    app::Timestamp,
    health::ProbeResult,
    scheduler::{Edit, Refused},
};
use proto_types::{TaskState, problem::Problem};
use serde_json::{Value, json};

const SIZE: &str = "cpus:32;mem:800;ports:[31000-31100]";

/// `/web` with a health check, and these fields.
fn web(fields: Value) -> Value {
    let checks = json!([{"protocol": "HTTP", "path": "/"}]);
    let mut app = json!({"id": "/web", "cmd": "one", "cpus": 1, "mem": 10, "healthChecks": checks});
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    app
}

/// Time passes, and all health checks succeed.
fn serve(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.pass(1);
        world.answer_health(|_| ProbeResult::Passed);
    }
}

/// The agents of the running tasks, sorted.
fn hosts(world: &World) -> String {
    let running = world.cluster.alive().filter(|(_, task)| task.state == TaskState::Running);
    let mut hosts: Vec<&str> = running.map(|(_, task)| task.agent.as_str()).collect();
    hosts.sort_unstable();
    hosts.join(" ")
}

fn instances(world: &World) -> u32 {
    world.view().root.app(&path("/web")).unwrap().instances
}

fn why(world: &World) -> Vec<String> {
    world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).unwrap().scaling
}

fn problems(world: &World) -> Vec<Problem> {
    world.view().problems(Timestamp::from_millis(world.now.wall.0))
}

fn apply(world: &mut World, app: &Value) {
    world.deploy(Edit::Apply(json!({"apps": [app]})));
}

fn change(body: Value) -> Edit {
    Edit::UpdateApp { id: path("/web"), body, partial: true, create: false }
}

fn refusal(world: &mut World, edit: Edit) -> String {
    match world.edit(edit) {
        Err(Refused::Request(refusal)) => refusal.to_string(),
        other => panic!("not refused: {other:?}"),
    }
}

fn caller(kind: Kind, permissions: &str) -> Option<Identity> {
    Some(Identity { permissions: permissions.parse().unwrap(), ..Identity::new(kind, "somebody") })
}

#[test]
fn contradictions_are_refused_by_name() {
    let mut world = World::new(&[("a", SIZE)]);
    let valid = json!({"maxInstances": 3, "connections": 5});
    for (fields, expected) in [
        (json!({"autoscale": {"minInstances": 5, "maxInstances": 2, "cpuPercent": 50}}), "5 is more than 2"),
        (json!({"autoscale": {"minInstances": 0, "maxInstances": 2, "cpuPercent": 50}}), "/autoscale/minInstances"),
        (json!({"autoscale": {"maxInstances": 2, "cpuPercent": 0}}), "/autoscale/cpuPercent"),
        (json!({"autoscale": {"maxInstances": 2}}), "needs at least one target"),
        (json!({"autoscale": {"cpuPercent": 50}}), "/autoscale/maxInstances"),
        (json!({"autoscale": valid, "everyAgent": true}), "cannot be combined with everyAgent"),
        (json!({"autoscale": valid, "runOnce": true}), "not allowed for apps with runOnce"),
        (json!({"everyAgent": true, "runOnce": true}), "not allowed for apps with runOnce"),
        (json!({"everyAgent": true, "constraints": [["rack", "UNIQUE"]]}), "/constraints(0)"),
        (json!({"labels": {"PROFFER_AUTOSCALE": "yes"}}), "/labels/PROFFER_AUTOSCALE"),
        (json!({"labels": {"PROFFER_AUTOSCALE": "{\"maxInstances\": -1}"}}), "/labels/PROFFER_AUTOSCALE/maxInstances"),
        (json!({"labels": {"PROFFER_EVERY_AGENT": "1"}}), "must be true or false"),
    ] {
        let text = refusal(&mut world, Edit::CreateApp(web(fields)));
        assert!(text.contains(expected), "{text}");
    }
    assert_eq!(world.view().root.apps_len(), 0);
}

#[test]
fn a_pod_cannot_ask_for_them() {
    let container = json!({"name": "c", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "x"}}});
    for (field, value) in [("everyAgent", json!(true)), ("labels", json!({"PROFFER_AUTOSCALE": "{}"}))] {
        let pod = json!({"id": "/pod", "containers": [container], field: value});
        let refusal = marathon_lite_core::pods::define(&pod, None, &Default::default()).unwrap_err();
        assert!(refusal.to_string().contains("only apps can have"), "{refusal}");
    }
}

#[test]
fn fields_are_shown_as_labels_that_mean_the_same() {
    let autoscale = json!({"maxInstances": 4, "requestsPerSecond": 0.5, "scaleDownDelaySeconds": 7});
    for (fields, label) in
        [(json!({"autoscale": autoscale}), "PROFFER_AUTOSCALE"), (json!({"everyAgent": true}), "PROFFER_EVERY_AGENT")]
    {
        let mut world = World::new(&[("a", SIZE)]);
        world.create(web(fields));
        serve(&mut world, 5);
        let before = world.view().root.app(&path("/web")).unwrap().clone();
        let labels = before.render()["labels"].clone();
        assert!(labels[label].is_string(), "{labels}");
        apply(&mut world, &web(json!({"labels": labels})));
        assert_eq!(world.view().root.app(&path("/web")), Some(&before));
    }
}
