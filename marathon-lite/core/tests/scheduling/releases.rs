//! The working release replaces instances until a newer one succeeds, and rollbacks return to it.

use crate::{
    reservations,
    world::{World, path},
};
use marathon_lite_core::{
    app::Timestamp,
    deployment::DeploymentId,
    health::ProbeResult,
    run_spec::RunSpec,
    scheduler::{Answer, Command, Config, Edit, Force, Refused},
};
use proto_types::{TaskId, TaskState, agent::Drain};
use serde_json::{Value, json};

pub(crate) const SIZE: &str = "cpus:16;mem:800;disk:1000;ports:[31000-31100]";

fn app(cmd: &str, fields: &Value) -> Value {
    let checks = json!([{"protocol": "TCP", "gracePeriodSeconds": 10_000}]);
    let mut app = json!({"id": "/web", "cmd": cmd, "cpus": 1, "mem": 10, "instances": 4, "healthChecks": checks});
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    app
}

/// `/web` runs `good`. The command `crash` fails at once, `unstartable` never runs, and `hang` never becomes healthy.
pub(crate) fn start(mut world: World, fields: &Value) -> World {
    world.cluster.ends.extend(["crash", "unstartable"].map(|cmd| (cmd.to_owned(), TaskState::Failed)));
    world.create(app("good", fields));
    serve(&mut world, 8);
    assert_eq!(world.deployments(), 0);
    world
}

fn world(fields: &Value) -> World {
    start(World::with(Config { versions_kept: 3, ..Config::default() }, &[("a1", SIZE)]), fields)
}

pub(crate) fn serve(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.pass(1);
        let hanging = tasks(world, "hang");
        world.answer_health(|one| match hanging.contains(&one.id) {
            true => ProbeResult::Failed("no".into()),
            false => ProbeResult::Passed,
        });
    }
}

pub(crate) fn tasks(world: &World, cmd: &str) -> Vec<TaskId> {
    world.cluster.alive().filter(|(_, task)| task.command.starts_with(cmd)).map(|(id, _)| id.clone()).collect()
}

/// All tasks end, and then time passes.
pub(crate) fn reboot(world: &mut World) {
    tasks(world, "").iter().for_each(|id| world.cluster.update(id, TaskState::Failed, world.now.wall));
    serve(world, 10);
}

pub(crate) fn force(world: &mut World, body: Value) -> DeploymentId {
    let edit = Edit::UpdateApp { id: path("/web"), body, partial: true, create: false };
    let answer = world.command(Command::Edit { edit, force: Force::Always, dry_run: false });
    let Ok(Answer::Deployed { deployment, .. }) = answer else { panic!("{answer:?}") };
    serve(world, 8);
    deployment
}

fn roll_back(world: &mut World) -> Result<Answer, Refused> {
    let answer = world.edit(Edit::RollBack { id: path("/web"), version: None });
    serve(world, 8);
    answer
}

fn has_failed(world: &World) -> bool {
    let view = world.view();
    view.failed_release(&RunSpec::find(&view.root, &path("/web")).unwrap()).is_some()
}

fn strategy(minimum: f64, over: f64) -> Value {
    json!({"upgradeStrategy": {"minimumHealthCapacity": minimum, "maximumOverCapacity": over}})
}

#[test]
fn old_instances_return_after_a_reboot_during_a_bad_release() {
    for (minimum, over, kept) in [(1.0, 1.0, 4), (1.0, 0.0, 4), (0.5, 0.0, 2), (0.75, 0.25, 3)] {
        for bad in [json!({"cmd": "crash"}), json!({"cmd": "hang"}), json!({"cmd": "large", "cpus": 100})] {
            let mut world = world(&strategy(minimum, over));
            force(&mut world, bad.clone());
            world.crash();
            reboot(&mut world);
            let returned = tasks(&world, "good");
            assert_eq!(returned.len(), kept, "{minimum} {over} {bad}");
            serve(&mut world, 20);
            assert_eq!(tasks(&world, "good"), returned);
            force(&mut world, json!({"cmd": "fixed", "cpus": 1}));
            assert_eq!(world.running(), ["fixed"; 4]);
        }
    }
}

#[test]
fn the_last_good_version_outlives_forced_releases_and_both_rollbacks_keep_its_instances() {
    for is_by_deployment in [false, true] {
        let mut world = world(&json!({}));
        let ids =
            ["crash 1", "hang 2", "crash 3", "hang 4", "hang 5"].map(|cmd| force(&mut world, json!({"cmd": cmd})));
        world.crash();
        reboot(&mut world);
        let good = tasks(&world, "good");
        assert_eq!(good.len(), 4);
        match is_by_deployment {
            true => world.command(Command::EndDeployment { id: ids[4].clone(), revert: true }).unwrap(),
            false => roll_back(&mut world).unwrap(),
        };
        serve(&mut world, 3);
        assert_eq!((tasks(&world, ""), world.deployments()), (good, 0));
    }
}

#[test]
fn drains_and_scaling_use_the_last_good_version() {
    for bad in [json!({"cmd": "crash"}), json!({"cmd": "hang"}), json!({"cmd": "large", "cpus": 100})] {
        for over in [0.0, 1.0] {
            let mut world = world(&strategy(1.0, over));
            force(&mut world, bad.clone());
            world.cluster.add_agent("a2", SIZE);
            world.watch = Some(|world| {
                let serving = world.instances().iter().filter(|one| one.serves()).count();
                if serving < 4 { Err(format!("only {serving} instances serve")) } else { Ok(()) }
            });
            world.cluster.drain("a1", Some(Drain::default()));
            serve(&mut world, 15);
            assert!(world.cluster.alive().all(|(_, task)| task.agent.as_str() == "a2"), "{bad} {over}");
            force(&mut world, json!({"instances": 6}));
            assert_eq!(tasks(&world, "good").len(), 6, "{bad} {over}");
        }
    }
}

#[test]
fn a_canary_does_not_grow_when_old_instances_die() {
    let mut world = world(&json!({"upgradeStrategy": {"canarySteps": [{"instances": 1, "waitForPromotion": true}]}}));
    force(&mut world, json!({"cmd": "new"}));
    reboot(&mut world);
    serve(&mut world, 10);
    assert_eq!(world.running(), ["good", "good", "good", "new"]);
}

#[test]
fn a_last_good_version_that_no_longer_works_does_not_block_its_fix() {
    for is_unplaced in [false, true] {
        let mut fields = strategy(1.0, 0.0);
        fields["constraints"] = json!([["hostname", "IS", "a1"]]);
        let mut world = world(&fields);
        serve(&mut world, 10);
        world.cluster.add_agent("a2", SIZE);
        match is_unplaced {
            true => world.cluster.remove_agent("a1", world.now.wall),
            false => world.cluster.ends.push(("good".to_owned(), TaskState::Failed)),
        }
        reboot(&mut world);
        force(&mut world, json!({"cmd": "fixed", "constraints": []}));
        assert_eq!(world.running(), ["fixed"; 4], "{is_unplaced}");
    }
}

#[test]
fn a_stopped_release_stays_failed_until_it_is_applied_again() {
    let mut world = world(&json!({}));
    let id = force(&mut world, json!({"cmd": "crash"}));
    world.command(Command::EndDeployment { id, revert: false }).unwrap();
    world.crash();
    force(&mut world, json!({"instances": 5}));
    reboot(&mut world);
    serve(&mut world, 60);
    assert_eq!(world.running(), ["good"; 5]);
    let summary = world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).unwrap().summary;
    assert!(summary.contains("its release has failed") && summary.contains("proffer app rollback /web"), "{summary}");
    world.cluster.ends.clear();
    world.deploy(Edit::Apply(json!({"apps": [app("crash", &json!({"instances": 5}))]})));
    serve(&mut world, 15);
    reboot(&mut world);
    assert_eq!(world.running(), ["crash"; 5]);
    assert!(!has_failed(&world));
}

#[test]
fn a_release_that_keeps_failing_right_after_its_deployment_is_given_up() {
    for (has_run, expected) in [(0, vec!["good"; 4]), (600, Vec::new())] {
        let mut world = world(&json!({"healthChecks": []}));
        force(&mut world, json!({"cmd": "new"}));
        serve(&mut world, has_run);
        world.cluster.ends.push(("new".to_owned(), TaskState::Failed));
        reboot(&mut world);
        serve(&mut world, 20);
        assert_eq!(world.running(), expected);
        assert_eq!(has_failed(&world), has_run == 0);
    }
}

#[test]
fn instances_with_volumes_return_except_those_that_the_release_has_stopped() {
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 5}}]);
    let mut world =
        start(reservations::world(&[("a1", SIZE)]), &json!({"container": {"type": "MESOS", "volumes": volumes}}));
    let before = reservations::resident_hosts(&world);
    force(&mut world, json!({"cmd": "hang"}));
    world.crash();
    reboot(&mut world);
    assert_eq!(world.running(), ["good", "good", "hang", "hang"]);
    roll_back(&mut world).unwrap();
    assert_eq!((tasks(&world, "good").len(), reservations::resident_hosts(&world)), (4, before));
}

#[test]
fn an_only_instance_that_had_to_stop_first_returns_unless_the_release_may_have_changed_its_data() {
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 5}}]);
    let with_volume = json!({"instances": 1, "container": {"type": "MESOS", "volumes": volumes}});
    let with_port = json!({"instances": 1, "requirePorts": true, "portDefinitions": [{"port": 31_000}]});
    for (fields, releases, returns) in [
        (&with_port, &["crash"][..], true),
        (&strategy(0.0, 0.0), &["crash"], true),
        (&with_volume, &["unstartable"], true),
        (&with_volume, &["unstartable", "unstartable again"], true),
        (&with_volume, &["crash"], false),
        (&with_volume, &["crash", "unstartable"], false),
    ] {
        let mut world = start(reservations::world(&[("a1", SIZE)]), fields);
        let before = world.running();
        for cmd in releases {
            force(&mut world, json!({"cmd": cmd}));
        }
        world.crash();
        serve(&mut world, 60);
        let failure = world.view().given_up(&path("/web")).map(|failure| failure.reason.clone());
        assert_eq!(world.running(), if returns { before } else { Vec::new() }, "{fields} {releases:?}");
        assert_eq!(failure.is_some_and(|why| why.contains("it was down")), returns, "{fields} {releases:?}");
    }
}

#[test]
fn a_crash_loop_of_both_versions_does_not_end_the_release() {
    let mut world = world(&json!({}));
    world.cluster.ends.push(("good".to_owned(), TaskState::Failed));
    force(&mut world, json!({"cmd": "crash"}));
    reboot(&mut world);
    serve(&mut world, 120);
    assert_eq!((world.deployments(), has_failed(&world)), (1, false));
}

#[test]
fn pods_have_a_last_good_version() {
    let pod = |cmd: &str, cpus: u32| {
        let container =
            json!({"name": "c", "exec": {"command": {"shell": cmd}}, "resources": {"cpus": cpus, "mem": 32}});
        json!({"id": "/web", "containers": [container]})
    };
    let mut world = World::new(&[("a1", SIZE)]);
    world.deploy(Edit::CreatePod(pod("good", 1)));
    world.pass(2);
    world.deploy(Edit::UpdatePod { id: path("/web"), body: pod("large", 100) });
    world.crash();
    reboot(&mut world);
    assert_eq!(world.running(), ["good"]);
    roll_back(&mut world).unwrap();
    assert_eq!((world.cluster.ever_launched.len(), world.deployments()), (2, 0));
}

#[test]
fn state_without_releases_gets_its_last_good_version_from_the_instances() {
    for is_stopped in [false, true] {
        let mut world = world(&json!({}));
        let [_, id] = ["crash 1", "crash 2"].map(|cmd| force(&mut world, json!({"cmd": cmd})));
        if is_stopped {
            world.command(Command::EndDeployment { id, revert: false }).unwrap();
        }
        world.store.retain(|key, _| !key.starts_with("releases/") && !key.starts_with("ended-deployments/"));
        world.crash();
        reboot(&mut world);
        assert_eq!((tasks(&world, "good").len(), has_failed(&world)), (4, is_stopped));
    }
}

#[test]
fn each_rollback_undoes_one_release_and_keeps_the_number_of_instances() {
    let mut world = start(World::new(&[("a1", SIZE)]), &json!({"instances": 1}));
    let first = world.view().root.version();
    for body in [json!({"cmd": "two"}), json!({"cmd": "crash"}), json!({"cmd": "three"}), json!({"instances": 6})] {
        force(&mut world, body);
    }
    for expected in ["two", "good"] {
        world.crash();
        roll_back(&mut world).unwrap();
        assert_eq!(world.running(), [expected; 6]);
    }
    assert!(matches!(roll_back(&mut world), Err(Refused::Conflict(_))));
    force(&mut world, json!({"cmd": "four"}));
    world.deploy(Edit::RollBack { id: path("/"), version: Some(first) });
    serve(&mut world, 5);
    assert_eq!(world.running(), ["good"; 6]);
    force(&mut world, json!({"version": first.to_string()}));
    assert_eq!(world.running(), ["good"], "Marathon's call also restores the number");
}

#[test]
fn state_without_releases_does_not_fall_back_from_a_finished_release() {
    let mut world = world(&json!({}));
    force(&mut world, json!({"cmd": "new"}));
    serve(&mut world, 10);
    world.cluster.ends.push(("new".to_owned(), TaskState::Failed));
    reboot(&mut world);
    world.store.retain(|key, _| !key.starts_with("releases/"));
    world.crash();
    serve(&mut world, 30);
    assert_eq!((tasks(&world, "good").len(), has_failed(&world)), (0, false));
    roll_back(&mut world).unwrap();
    assert_eq!(world.running(), ["good"; 4]);
}
