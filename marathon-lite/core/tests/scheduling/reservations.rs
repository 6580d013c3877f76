//! Resident instances run on their reservations.

use crate::world::{World, path};
use marathon_lite_core::{
    capabilities::Capabilities,
    launch::Settings,
    scheduler::{Command, Config, Edit, Force},
};
use proto_types::TaskState;
use serde_json::{Value, json};

/// The settings of a server that can reserve disk space.
pub(crate) fn config() -> Config {
    let capabilities = Capabilities { persistent_volumes: true, role: "web".into(), ..Capabilities::default() };
    let launch = Settings { role: "web".into(), ..Settings::default() };
    Config { capabilities, launch, ..Config::default() }
}

pub(crate) fn world(agents: &[(&str, &str)]) -> World {
    World::with(config(), agents)
}

pub(crate) fn database(instances: u32) -> Value {
    json!({
        "id": "/db", "cmd": "serve", "cpus": 1, "mem": 100, "instances": instances,
        "constraints": [["hostname", "UNIQUE"]],
        "container": {"type": "MESOS", "volumes": [
            {"containerPath": "data", "mode": "RW", "persistent": {"size": 50}},
            {"containerPath": "log", "mode": "RW", "persistent": {"size": 5}}
        ]}
    })
}

/// Where the app's tasks run, and with which volumes.
pub(crate) fn resident_hosts(world: &World) -> Vec<(String, Vec<(String, String)>)> {
    let mut resident_hosts: Vec<_> =
        world.cluster.alive().map(|(_, task)| (task.agent.to_string(), task.volumes.clone())).collect();
    resident_hosts.sort();
    resident_hosts
}

pub(crate) const AGENTS: [(&str, &str); 3] = [
    ("a1", "cpus:2;mem:1000;disk:100;ports:[1000-1009]"),
    ("a2", "cpus:2;mem:1000;disk:100;ports:[1000-1009]"),
    ("a3", "cpus:2;mem:1000;disk:100;ports:[1000-1009]"),
];

#[test]
fn an_instance_that_ends_is_followed_by_one_with_its_data() {
    let mut world = world(&AGENTS);
    world.create(database(2));
    world.pass(5);
    let before = resident_hosts(&world);
    assert_eq!(before.len(), 2);
    assert_ne!(before[0].0, before[1].0, "constraints hold for reservations");
    let paths: Vec<&str> = before[0].1.iter().map(|(path, _)| path.as_str()).collect();
    assert_eq!(paths, ["data", "log"]);
    let task = world.cluster.alive().next().map(|(id, _)| id.clone()).unwrap();
    world.cluster.update(&task, TaskState::Failed, world.now.wall);
    world.pass(30);
    assert_eq!(resident_hosts(&world), before);
    assert_eq!(world.cluster.reservations().len(), 2);
}

#[test]
fn an_instance_keeps_the_ports_of_the_one_before() {
    let mut world = world(&AGENTS);
    let mut app = database(1);
    app["portDefinitions"] = json!([{"port": 0}, {"port": 0}]);
    world.create(app);
    world.pass(5);
    let ports = |world: &World| world.instances()[0].host_ports.clone();
    let before = ports(&world);
    assert_eq!(before.len(), 2);
    world.deploy(Edit::RestartApp(path("/db")));
    world.pass(60);
    assert_eq!((ports(&world), world.deployments()), (before.clone(), 0));
    // They are not given to others while no instance uses it.
    world.update("/db", json!({"instances": 0}));
    world.pass(5);
    let others =
        json!({"id": "/other", "cmd": "x", "cpus": 0.1, "mem": 1, "instances": 20, "portDefinitions": [{"port": 0}]});
    world.create(others);
    world.pass(10);
    world.update("/db", json!({"instances": 1}));
    world.pass(60);
    let db = world.instances().into_iter().find(|one| one.app == path("/db")).expect("it is back");
    assert_eq!(db.host_ports, before);
    // One port more is another reservation with the same data.
    let data = |world: &World| resident_hosts(world).into_iter().find(|(_, volumes)| !volumes.is_empty());
    let kept = data(&world);
    world.update("/db", json!({"portDefinitions": [{"port": 0}, {"port": 0}, {"port": 0}]}));
    world.pass(60);
    let db = world.instances().into_iter().find(|one| one.app == path("/db")).expect("it is back");
    assert_eq!((db.host_ports.len(), &db.host_ports[..2]), (3, &before[..]));
    assert_eq!(data(&world), kept);
}

#[test]
fn a_reservation_of_an_earlier_release_gets_ports() {
    let mut world = world(&AGENTS);
    world.create(database(1));
    world.pass(5);
    let before = resident_hosts(&world);
    // That release did not store ports with reservations, nor reserve them.
    for (key, value) in &mut world.store {
        if key.starts_with("homes/") {
            let mut reservation: Value = serde_json::from_slice(value).unwrap();
            reservation.as_object_mut().unwrap().remove("hostPorts").expect("it has ports now");
            reservation.as_object_mut().unwrap().remove("reservation");
            *value = reservation.to_string().into_bytes();
        }
    }
    world.crash();
    world.pass(5);
    for _ in 0..2 {
        world.deploy(Edit::RestartApp(path("/db")));
        world.pass(60);
        assert_eq!((resident_hosts(&world), world.deployments()), (before.clone(), 0));
    }
    assert_eq!(world.instances()[0].host_ports.len(), 1);
}

#[test]
fn a_new_version_gets_its_data_and_what_it_needs_now() {
    let mut world = world(&AGENTS);
    world.create(database(1));
    world.pass(5);
    let before = resident_hosts(&world);
    world.update("/db", json!({"cpus": 2, "cmd": "serve better"}));
    world.pass(60);
    assert_eq!(resident_hosts(&world), before);
    let task = world.cluster.alive().next().unwrap().1.clone();
    assert!(task.command.contains("better") && task.resources.to_string().contains("cpus(web, "), "{task:?}");
    assert!(task.resources.to_string().contains("):2;"), "{}", task.resources);
}

#[test]
fn whoever_wipes_an_instance_gets_another_without_data() {
    let mut world = world(&AGENTS);
    world.create(database(1));
    world.pass(5);
    let before = resident_hosts(&world);
    let instances = world.instances().iter().map(|one| one.id.clone()).collect();
    world.command(Command::KillInstances { instances, scale: false, wipe: true, force: false }).unwrap();
    world.pass(5);
    assert_eq!(world.cluster.reservations().len(), 1);
    assert_ne!(resident_hosts(&world)[0].1, before[0].1);
}

#[test]
fn a_spare_reservation_out_of_reach_is_in_nobodys_way() {
    for lost in 0..2 {
        let mut world = world(&AGENTS);
        world.create(database(3));
        world.pass(5);
        world.update("/db", json!({"instances": 1}));
        world.pass(5);
        let kept = resident_hosts(&world)[0].0.clone();
        let lost = AGENTS.iter().map(|(name, _)| *name).filter(|name| *name != kept).nth(lost).unwrap();
        world.cluster.reach(lost, false, world.now.wall);
        world.update("/db", json!({"instances": 2}));
        world.pass(5);
        assert_eq!(resident_hosts(&world).len(), 2, "{lost} is lost");
    }
}

#[test]
fn an_app_that_is_created_again_gets_its_data() {
    let mut world = world(&AGENTS[..1]);
    world.create(database(1));
    world.pass(5);
    let before = resident_hosts(&world);
    world.ask(Command::Edit { edit: Edit::DeleteApp(path("/db")), force: Force::Always, dry_run: false });
    world.ask(Command::Edit { edit: Edit::CreateApp(database(1)), force: Force::Always, dry_run: false });
    world.pass(90);
    assert_eq!(resident_hosts(&world)[0].1, before[0].1);
    assert_eq!(world.cluster.reservations().len(), 1);
}

#[test]
fn data_out_of_reach_is_waited_for_unless_it_is_given_up() {
    let mut world = world(&AGENTS);
    world.create(database(1));
    world.pass(5);
    let lost = resident_hosts(&world)[0].0.clone();
    let instances: Vec<_> = world.instances().iter().map(|one| one.id.clone()).collect();
    world.cluster.reach(&lost, false, world.now.wall);
    let kill = |wipe| Command::KillInstances { instances: instances.clone(), scale: false, wipe, force: false };
    world.command(kill(false)).unwrap();
    world.pass(1000);
    assert_eq!(world.instances().len(), 1, "it may have its data again");
    world.command(kill(true)).unwrap();
    world.pass(5);
    assert!(resident_hosts(&world).iter().any(|(agent, _)| *agent != lost));
    world.cluster.reach(&lost, true, world.now.wall);
    world.pass(90);
    assert_eq!((resident_hosts(&world).len(), world.cluster.reservations().len()), (1, 1));
}

#[test]
fn a_deletion_that_is_taken_back_has_deleted_no_data() {
    let mut world = world(&AGENTS);
    world.create(database(2));
    world.pass(5);
    let before = resident_hosts(&world);
    world.cluster.reach(&before[0].0, false, world.now.wall);
    let id = world.deploy(Edit::DeleteApp(path("/db")));
    world.pass(120);
    assert_eq!((world.deployments(), world.cluster.reservations().len()), (1, 2), "one of them cannot be ended yet");
    world.command(Command::EndDeployment { id, revert: true }).unwrap();
    world.cluster.reach(&before[0].0, true, world.now.wall);
    world.pass(120);
    assert_eq!(resident_hosts(&world), before);
}

#[test]
fn reservations_on_one_agent_are_made_one_after_the_other() {
    let mut world = world(&AGENTS[..1]);
    let mut app = database(2);
    app["constraints"] = json!([]);
    app["cpus"] = json!(0.5);
    app["container"]["volumes"][0]["persistent"]["size"] = json!(20);
    world.create(json!({"id": "/web", "cmd": "serve", "cpus": 0.1, "mem": 10, "instances": 3}));
    world.create(app);
    world.pass(10);
    assert_eq!((world.cluster.reservations().len(), world.running().len()), (2, 5));
}

#[test]
fn a_reservation_that_cannot_grow_is_in_nobodys_way() {
    for lost in 0..2 {
        let mut world = world(&AGENTS[..2]);
        world.create(database(2));
        world.pass(5);
        let agents: Vec<String> = resident_hosts(&world).into_iter().map(|(agent, _)| agent).collect();
        world.update("/db", json!({"instances": 0}));
        world.pass(5);
        world.cluster.reach(&agents[lost], false, world.now.wall);
        world.update("/db", json!({"instances": 1, "cpus": 2}));
        world.pass(10);
        assert_eq!(resident_hosts(&world).len(), 1, "without {}", agents[lost]);
    }
}

#[test]
fn data_that_was_given_up_is_not_waited_for_when_its_agent_is_cut_off_later() {
    let mut world = world(&AGENTS);
    world.create(database(1));
    world.pass(5);
    let lost = resident_hosts(&world)[0].0.clone();
    let instances: Vec<_> = world.instances().iter().map(|one| one.id.clone()).collect();
    world.cluster.kills_are_lost = true;
    world.command(Command::KillInstances { instances, scale: false, wipe: true, force: false }).unwrap();
    world.cluster.reach(&lost, false, world.now.wall);
    world.pass(10);
    assert!(resident_hosts(&world).iter().any(|(agent, _)| *agent != lost));
}

#[test]
fn an_option_of_docker_may_say_where_a_volume_is() {
    let mut world = world(&AGENTS);
    let mut app = database(1);
    let docker = json!({"image": "i", "parameters": [{"key": "volume", "value": "data:/var/lib/db"}]});
    app["container"]["type"] = json!("DOCKER");
    app["container"]["docker"] = docker;
    world.create(app);
    world.pass(5);
    let volumes = resident_hosts(&world).remove(0).1;
    let at = |path: &str| volumes.iter().find(|(own, _)| own == path).map(|(_, volume)| volume.clone());
    assert!(at("data").is_some() && at("data") == at("/var/lib/db"), "{volumes:?}");
}

#[test]
fn a_leader_that_dies_anywhere_makes_no_reservation_twice_and_loses_none() {
    let mut crashes = 0;
    for after in 0..40 {
        let mut world = world(&AGENTS);
        world.create(database(2));
        world.crash_after = Some(after);
        world.pass(30);
        assert_eq!((resident_hosts(&world).len(), world.cluster.reservations().len()), (2, 2), "after {after}");
        world.crash_after = Some(after);
        let delete = || Command::Edit { edit: Edit::DeleteApp(path("/db")), force: Force::Always, dry_run: false };
        world.ask(delete());
        world.pass(30);
        // Who died before it was stored did not say so either.
        world.crash_after = None;
        let _: Result<_, _> = world.command(delete());
        world.pass(30);
        assert_eq!((resident_hosts(&world).len(), world.cluster.reservations().len()), (0, 2), "after {after}");
        assert!(world.view().volumes_of(&path("/db")).iter().all(|row| row.state == "kept"), "after {after}");
        crashes += world.crashes;
    }
    assert!(crashes > 20, "{crashes} crashes are few");
}
