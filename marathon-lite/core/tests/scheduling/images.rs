//! All instances of one version run the same images.

use crate::world::{World, path};
use marathon_lite_core::{
    scheduler::{Command, Config, Edit, Force, SecretChange},
    secrets::{Content, Kind, Name},
};
use serde_json::{Value, json};

fn world(builds: [u32; 2]) -> World {
    let mut world = World::with_exact(Config::default(), &[("a", "cpus:4;mem:4096"), ("b", "cpus:4;mem:4096")]);
    rebuild(&mut world, builds);
    world
}

fn rebuild(world: &mut World, [a, b]: [u32; 2]) {
    world.cluster.builds = [("a".to_owned(), a), ("b".to_owned(), b)].into();
}

fn app(instances: u32, cpus: u32) -> Value {
    json!({"id": "/web", "instances": instances, "cpus": cpus, "mem": 32, "portDefinitions": [],
        "container": {"type": "DOCKER", "docker": {"image": "web"}}})
}

/// The sorted images of the tasks, once the deployments have ended.
fn images(world: &mut World) -> Vec<String> {
    world.pass(30);
    assert_eq!(world.deployments(), 0);
    let mut ids: Vec<_> = world.cluster.alive().map(|(_, task)| task.image.clone().unwrap().id).collect();
    ids.sort();
    ids
}

#[test]
fn a_version_keeps_its_image_until_a_restart() {
    let mut world = world([1, 1]);
    world.create(app(1, 1));
    assert_eq!(images(&mut world), ["web1"]);
    world.update("/web", json!({"instances": 0}));
    assert!(images(&mut world).is_empty());
    rebuild(&mut world, [2, 2]);
    world.crash();
    world.update("/web", json!({"instances": 2}));
    assert_eq!(images(&mut world), ["web1", "web1"]);
    world.deploy(Edit::RestartApp(path("/web")));
    assert_eq!(images(&mut world), ["web2", "web2"]);
    world.deploy(Edit::DeleteApp(path("/web")));
    assert!(images(&mut world).is_empty() && !world.store.contains_key("images/web"));
}

#[test]
fn instances_that_start_together_agree_on_one_image() {
    let mut world = world([1, 2]);
    world.create(app(2, 3));
    let images = images(&mut world);
    assert_eq!((&images[0], world.cluster.ever_launched.len()), (&images[1], 3));
}

#[test]
fn each_container_of_a_pod_has_its_own_image() {
    let mut world = world([1, 2]);
    let container = |name: &str| json!({"name": name, "image": {"kind": "DOCKER", "id": name}, "resources": {"cpus": 1.5, "mem": 32}});
    world.deploy(Edit::CreatePod(json!({"id": "/pod", "scaling": {"kind": "fixed", "instances": 2},
        "containers": [container("db"), container("web")]})));
    let images = images(&mut world);
    assert!(images == ["db1", "db1", "web1", "web1"] || images == ["db2", "db2", "web2", "web2"], "{images:?}");
}

fn set_secret(world: &mut World, value: &str) {
    let change = SecretChange::Set(Content(value.as_bytes().into()));
    world
        .command(Command::Secret { name: Name::new(Kind::Secret, "/pw").unwrap(), change, force: Force::Never })
        .unwrap();
}

#[test]
fn a_rollback_undoes_a_restart_that_followed_a_moved_tag() {
    for later_value in ["first", "second"] {
        let mut world = world([1, 1]);
        let mut web = app(1, 1);
        web["secrets"] = json!({"pw": {"source": "secret:/pw"}});
        web["env"] = json!({"PW": {"secret": "pw"}});
        set_secret(&mut world, "first");
        world.create(web);
        assert_eq!(images(&mut world), ["web1"]);
        for build in [2, 3, 3] {
            rebuild(&mut world, [build; 2]);
            world.deploy(Edit::RestartApp(path("/web")));
            assert_eq!(images(&mut world), [format!("web{build}")]);
        }
        set_secret(&mut world, later_value);
        assert_eq!(images(&mut world), ["web3"]);
        for expected in ["web2", "web1"] {
            world.deploy(Edit::RollBack { id: path("/web"), version: None });
            world.crash();
            assert_eq!(images(&mut world), [expected]);
            assert!(world.cluster.alive().all(|(_, task)| task.environment["PW"] == later_value));
        }
    }
}

#[test]
fn a_failed_release_gets_the_repaired_image_when_it_is_applied_again() {
    let mut world = world([1, 1]);
    world.create(app(1, 1));
    assert_eq!(images(&mut world), ["web1"]);
    rebuild(&mut world, [2, 2]);
    let mut next = app(1, 1);
    next["healthChecks"] = json!([{"protocol": "TCP", "port": 80, "gracePeriodSeconds": 10_000}]);
    let id = world.deploy(Edit::Apply(json!({"apps": [next]})));
    world.pass(5);
    world.command(Command::EndDeployment { id, revert: false }).unwrap();
    world.pass(5);
    rebuild(&mut world, [3, 3]);
    world.deploy(Edit::Apply(json!({"apps": [next]})));
    world.pass(5);
    world.answer_health(|_| marathon_lite_core::health::ProbeResult::Passed);
    assert_eq!(images(&mut world), ["web3"]);
}

/// The rollback from `web2` to `web1` was cancelled before an instance started.
fn after_a_failed_rollback() -> World {
    let mut world = world([1, 1]);
    world.create(app(1, 1));
    assert_eq!(images(&mut world), ["web1"]);
    rebuild(&mut world, [2, 2]);
    world.deploy(Edit::RestartApp(path("/web")));
    assert_eq!(images(&mut world), ["web2"]);
    world.cluster.takes_what_is_free = true;
    let id = world.deploy(Edit::RollBack { id: path("/web"), version: None });
    world.command(Command::EndDeployment { id, revert: false }).unwrap();
    world.cluster.takes_what_is_free = false;
    world
}

#[test]
fn a_repeated_rollback_keeps_the_image_that_worked() {
    let mut world = after_a_failed_rollback();
    world.deploy(Edit::RollBack { id: path("/web"), version: None });
    assert_eq!(images(&mut world), ["web1"]);
}

#[test]
fn a_change_after_a_failed_rollback_does_not_take_the_undone_image() {
    let mut world = after_a_failed_rollback();
    world.update("/web", json!({"mem": 64}));
    assert_eq!(images(&mut world), ["web1"]);
}

#[test]
fn the_image_changes_only_when_the_user_asks_for_it() {
    for pulls in [false, true] {
        let mut world = world([1, 1]);
        let mut web = app(1, 1);
        web["secrets"] = json!({"pw": {"source": "secret:/pw"}});
        web["env"] = json!({"PW": {"secret": "pw"}});
        web["container"]["docker"]["forcePullImage"] = json!(pulls);
        set_secret(&mut world, "first");
        world.create(web);
        assert_eq!(images(&mut world), ["web1"]);
        rebuild(&mut world, [2, 2]);
        world.deploy(Edit::RestartApp(path("/web")));
        assert_eq!(images(&mut world), ["web2"]);
        world.deploy(Edit::RollBack { id: path("/web"), version: None });
        assert_eq!(images(&mut world), ["web1"]);
        set_secret(&mut world, "second");
        world.crash();
        assert_eq!(images(&mut world), ["web1"]);
        world.update("/web", json!({"mem": 64}));
        assert_eq!(images(&mut world), [if pulls { "web2" } else { "web1" }]);
        world.update("/web", json!({"container": {"type": "DOCKER", "docker": {"image": "other"}}}));
        assert_eq!(images(&mut world), ["other2"]);
    }
}

#[test]
fn the_fix_of_a_failed_restart_does_not_return_to_the_old_image() {
    let mut world = world([1, 1]);
    world.create(app(1, 1));
    assert_eq!(images(&mut world), ["web1"]);
    world.pass(20);
    rebuild(&mut world, [2, 2]);
    let restart = world.deploy(Edit::RestartApp(path("/web")));
    world.pass(2);
    world.command(Command::EndDeployment { id: restart, revert: false }).unwrap();
    world.update("/web", json!({"env": {"NEEDED": "yes"}}));
    assert_eq!(images(&mut world), ["web2"]);
}
