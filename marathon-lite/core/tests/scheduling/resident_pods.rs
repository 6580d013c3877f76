//! Pods with persistent volumes.

use crate::{
    reservations::{AGENTS, resident_hosts, world},
    world::{World, path},
};
use marathon_lite_core::scheduler::{Command, Edit, Refused};
use serde_json::{Value, json};

fn pod() -> Value {
    let container = |name: &str, mounts: Value| {
        json!({
            "name": name, "exec": {"command": {"shell": name}}, "resources": {"cpus": 0.5, "mem": 32, "disk": 1},
            "endpoints": [{"name": name, "hostPort": 0}], "volumeMounts": mounts
        })
    };
    json!({
        "id": "/db",
        "volumes": [{"name": "log", "persistent": {"size": 5}}, {"name": "data", "persistent": {"size": 50}}],
        "containers": [
            container("first", json!([{"name": "data", "mountPath": "one"}])),
            container("second", json!([{"name": "data", "mountPath": "two"}, {"name": "log", "mountPath": "log"}]))
        ]
    })
}

fn running() -> World {
    let mut world = world(&AGENTS);
    world.deploy(Edit::CreatePod(pod()));
    world.pass(5);
    assert_eq!(world.running(), ["first", "second"]);
    world
}

fn kill(world: &mut World, wipe: bool) {
    let instances = vec![world.instances()[0].id.clone()];
    world.command(Command::KillInstances { instances, scale: false, wipe, force: false }).unwrap();
    world.pass(30);
}

#[test]
fn the_first_container_holds_the_volumes_and_all_mount_them() {
    let world = running();
    let tasks: Vec<_> = world.cluster.alive().map(|(_, task)| task).collect();
    let held = tasks.iter().map(|task| task.resources.iter().filter(|one| one.kind.volume.is_some()).count());
    assert_eq!(held.collect::<Vec<_>>(), [2, 0]);
    assert_eq!(tasks[0].volumes[0].1, tasks[1].volumes[0].1);
    assert_ne!(tasks[1].volumes[0].1, tasks[1].volumes[1].1);
    assert!(tasks.iter().flat_map(|task| task.resources.iter()).all(|one| one.kind.reservation.is_some()));
}

#[test]
fn a_pod_keeps_its_agent_data_and_ports() {
    let mut world = running();
    let place = |world: &World| (resident_hosts(world), world.instances()[0].host_ports.clone());
    let before = place(&world);
    world.crash();
    kill(&mut world, false);
    assert_eq!((place(&world), world.cluster.ever_launched.len()), (before.clone(), 4));
    let mut body = pod();
    body["containers"][1]["resources"]["cpus"] = json!(1);
    body["volumes"].as_array_mut().unwrap().reverse();
    world.deploy(Edit::UpdatePod { id: path("/db"), body });
    world.pass(60);
    assert_eq!((place(&world), world.cluster.ever_launched.len(), world.deployments()), (before, 6, 0));
}

#[test]
fn wiping_an_instance_removes_the_data_and_removing_the_pod_keeps_it() {
    let mut world = running();
    let before = world.cluster.reservations()[0].1.clone();
    kill(&mut world, true);
    assert_eq!((world.running().len(), world.cluster.reservations().len()), (2, 1));
    assert_ne!(*world.cluster.reservations()[0].1, before);
    world.deploy(Edit::DeletePod(path("/db")));
    world.pass(5);
    assert_eq!((world.cluster.reservations().len(), world.view().volumes_of(&path("/db"))[0].state), (1, "kept"));
}

#[test]
fn by_default_a_pod_waits_for_its_data() {
    let mut world = running();
    let shown = world.view().root.pod(&path("/db")).unwrap().render();
    assert_eq!(
        shown["volumes"][0],
        json!({"name": "log", "persistent": {"type": "root", "size": 5, "constraints": []}})
    );
    assert_eq!(shown["scheduling"]["upgrade"], json!({"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0}));
    assert_eq!(shown["scheduling"]["unreachableStrategy"], "disabled");
    let agent = world.instances()[0].agent.clone();
    world.cluster.reach(agent.as_str(), false, world.now.wall);
    world.pass(120);
    assert_eq!(world.cluster.ever_launched.len(), 2);
}

#[test]
fn settings_that_do_not_go_with_persistent_volumes_are_refused() {
    let refused_at = |world: &mut World, edit| match world.edit(edit) {
        Err(Refused::Request(refusal)) => refusal.details()[0].path.clone(),
        other => panic!("{other:?}"),
    };
    let volumes = |log: Value| json!([log, pod()["volumes"][1]]);
    let mut world = running();
    for (field, value, at) in [
        ("scheduling", json!({"upgrade": {"maximumOverCapacity": 1}}), "/scheduling/upgrade/maximumOverCapacity"),
        ("scheduling", json!({"unreachableStrategy": {}}), "/scheduling/unreachableStrategy"),
        ("volumes", volumes(json!({"name": "log", "persistent": {"size": 6}})), "/volumes"),
        ("volumes", volumes(json!({"name": "log"})), "/volumes"),
        ("volumes", volumes(json!({"name": "log", "host": "/a", "persistent": {"size": 5}})), "/volumes(0)"),
        (
            "volumes",
            volumes(json!({"name": "log", "persistent": {"size": 5, "type": "mount"}})),
            "/volumes(0)/persistent/type",
        ),
    ] {
        let mut body = pod();
        body[field] = value;
        assert_eq!(refused_at(&mut world, Edit::UpdatePod { id: path("/db"), body }), at);
    }
    let mut without_role = World::new(&AGENTS);
    assert_eq!(refused_at(&mut without_role, Edit::CreatePod(pod())), "/volumes(0)/persistent");
}

#[test]
fn a_pod_returns_with_its_ports_although_its_reservation_is_offered_in_parts() {
    let mut world = running();
    let ports = world.instances()[0].host_ports.clone();
    let second = world.cluster.alive().last().map(|(_, task)| task.resources.clone());
    world.cluster.withheld = second;
    kill(&mut world, false);
    assert_eq!((&world.cluster.withheld, world.cluster.ever_launched.len()), (&None, 4));
    assert_eq!(world.instances()[0].host_ports, ports);
}
