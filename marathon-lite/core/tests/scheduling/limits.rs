//! Requests that can never work are refused, and the answer names the limit.

use crate::{
    reservations::world,
    world::{World, path},
};
use marathon_lite_core::scheduler::{Edit, Refused};
use serde_json::{Value, json};

fn with(mut body: Value, fields: &Value) -> Value {
    body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    body
}

fn app(fields: &Value) -> Value {
    with(json!({"id": "/g/a", "cmd": "x"}), fields)
}

#[track_caller]
fn assert_refused(world: &mut World, edit: Edit, words: &str) {
    let Err(Refused::Request(refusal)) = world.edit(edit) else { panic!("not refused: {words}") };
    assert!(refusal.status() == 422 && refusal.to_string().contains(words), "{refusal}");
}

#[test]
fn apps_that_can_never_run_are_refused_by_every_route() {
    let long = "x".repeat(131_072);
    let large = "x".repeat(1_000_000);
    let docker = |key: &str, value: &str| {
        let parameters = json!([{"key": key, "value": format!("A={value}")}]);
        json!({"container": {"type": "DOCKER", "docker": {"image": "i", "parameters": parameters}}})
    };
    let mut world = world(&[]);
    for (fields, words) in [
        (json!({"labels": {"a": large}}), "limit is 524288"),
        (docker("label", &large), "limit is 524288"),
        (json!({"cmd": null, "args": vec![&long[..100_000]; 6]}), "limit is 524288"),
        (json!({"cmd": long}), "/cmd: a command or argument of /g/a has 131072 bytes, and Linux's limit is 131071"),
        (json!({"cmd": null, "args": ["x", long]}), "/args: a command"),
        (json!({"cmd": "a\0"}), "NUL"),
        (json!({"env": {"A": long[2..]}}), "/env: the variable A of /g/a has 131072 bytes"),
        (docker("env", &long), "limit is 131071"),
        (json!({"healthChecks": [{"protocol": "COMMAND", "command": {"value": long}}]}), "/healthChecks: a command"),
        (json!({"instances": 2_000_000_000}), "limit is 100000"),
    ] {
        let body = app(&fields);
        for edit in [
            Edit::UpdateApps { body: json!([body]), partial: false, create: true },
            Edit::CreateGroup { id: path("/g"), body: json!({"apps": [body]}) },
            Edit::Apply(json!({"apps": [body]})),
            Edit::UpdateApp { id: path("/g/a"), body: body.clone(), partial: true, create: true },
            Edit::CreateApp(body),
        ] {
            assert_refused(&mut world, edit, words);
        }
    }
    world.create(app(&json!({"cmd": long[1..], "env": {"A": long[3..]}, "instances": 100_000})));
    let scale = Edit::UpdateGroup { id: path("/g"), body: json!({"scaleBy": 2}) };
    assert_refused(&mut world, scale, "/g/a would have 200000 instances");
}

#[test]
fn pods_that_can_never_run_are_refused() {
    let containers = |count: usize, bytes: usize| -> Value {
        let exec = json!({"command": {"shell": "x".repeat(bytes)}});
        (0..count).map(|number| json!({"name": format!("container{number}"), "resources": {}, "exec": exec})).collect()
    };
    let mut world = world(&[]);
    for (fields, words) in [
        (json!({"labels": {"a": "x".repeat(1_000_000)}}), "limit is 524288"),
        (json!({"environment": {"A": "x".repeat(200_000)}}), "limit is 131071"),
        (json!({"containers": containers(1, 200_000)}), "/containers(0)/exec: a command"),
        (json!({"containers": containers(16, 100_000)}), "limit is 1572864"),
        (json!({"containers": containers(257, 1)}), "limit is 256"),
        (json!({"scaling": {"kind": "fixed", "instances": 100_001}}), "limit is 100000"),
        (json!({"id": "/pods".repeat(43)}), "use shorter names"),
    ] {
        let body = with(json!({"id": "/p", "containers": containers(1, 1)}), &fields);
        assert_refused(&mut world, Edit::Apply(json!({"pods": [body]})), words);
        assert_refused(&mut world, Edit::CreatePod(body), words);
    }
    world.deploy(Edit::CreatePod(json!({"id": "/p", "containers": containers(256, 1)})));
}

#[test]
fn a_stored_app_above_the_limits_opens_and_can_be_scaled_down() {
    let mut world = world(&[]);
    world.create(app(&json!({"cmd": "SCRIPT", "instances": 0})));
    for value in world.store.values_mut() {
        let text = String::from_utf8_lossy(value).replace("SCRIPT", &"x".repeat(200_000));
        *value = text.replace(r#""instances":0"#, r#""instances":2000000000"#).into_bytes();
    }
    world.crash();
    world.update("/g/a", json!({"instances": 200_000}));
    let app = world.view().root.app(&path("/g/a")).cloned().unwrap();
    assert_eq!((app.instances, app.cmd.as_ref().map(String::len)), (200_000, Some(200_000)));
}
