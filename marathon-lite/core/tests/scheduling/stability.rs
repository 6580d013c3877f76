//! A release replaces working instances only when its first instances have stayed healthy.

use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    deployment::DeploymentId,
    health::ProbeResult,
    run_spec::RunSpec,
    scheduler::{Command, Config, Edit, Force, Objection, Traffic},
};
use proto_types::TaskState;
use serde_json::{Value, json};

const SIZE: &str = "cpus:300;mem:8000;ports:[31000-31300]";

/// `/web` has run `good` for a while.
fn world(fields: &Value) -> World {
    let mut world = World::with_exact(Config::default(), &[("a1", SIZE)]);
    let mut app = json!({"id": "/web", "cmd": "good", "cpus": 1, "mem": 10, "instances": 4});
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    world.create(app);
    run(&mut world, 2);
    assert_eq!(world.deployments(), 0, "creating does not wait");
    run(&mut world, 10);
    world
}

/// Lets time pass. The command `crash N` fails after N seconds, and `hang` never passes a check.
fn run(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.pass(1);
        let tasks = world.cluster.tasks.clone();
        let is_hanging = |id| tasks.get(id).is_some_and(|task| task.command.starts_with("hang"));
        let hanging: Vec<_> = tasks.keys().filter(|id| is_hanging(*id)).collect();
        world.answer_health(|one| {
            if hanging.contains(&&one.id) { ProbeResult::Failed("no".into()) } else { ProbeResult::Passed }
        });
        for one in world.instances() {
            let life =
                tasks.get(&one.id).and_then(|task| task.command.trim().strip_prefix("crash ")?.parse::<u64>().ok());
            if life.zip(one.started_at).is_some_and(|(life, start)| world.now.wall.0 >= start.millis() + life * 1000) {
                world.cluster.update(&one.id, TaskState::Failed, world.now.wall);
            }
        }
        world.settle();
    }
}

fn count(world: &World, cmd: &str) -> usize {
    world.running().iter().filter(|own| *own == cmd).count()
}

fn seconds_until_done(world: &mut World) -> usize {
    let is_done = |_: &usize| {
        run(world, 1);
        world.deployments() == 0
    };
    (1..300).find(is_done).expect("the deployment ends")
}

fn has_failed(world: &World) -> bool {
    let view = world.view();
    view.failed_release(&RunSpec::find(&view.root, &path("/web")).unwrap()).is_some()
}

fn is_failing(world: &World, id: &DeploymentId) -> bool {
    world.view().is_failing(id, Timestamp::from_millis(world.now.wall.0))
}

fn strategy(minimum: f64, over: f64) -> Value {
    json!({"upgradeStrategy": {"minimumHealthCapacity": minimum, "maximumOverCapacity": over}})
}

#[test]
fn a_release_that_crashes_within_the_time_stops_no_further_instance() {
    for (minimum, over, kept) in [(1.0, 1.0, 4), (1.0, 0.0, 4), (0.5, 0.0, 2)] {
        for life in [0, 4, 9] {
            let mut world = world(&strategy(minimum, over));
            world.update("/web", json!({"cmd": format!("crash {life}")}));
            run(&mut world, 1);
            world.left_by_kills = usize::MAX;
            run(&mut world, 120);
            assert_eq!((count(&world, "good"), world.deployments()), (kept, 1), "{minimum} {over} {life}");
        }
    }
}

#[test]
fn an_update_waits_once_whatever_its_size_and_scaling_never_does() {
    for over in [1.0, 0.1] {
        let took = |seconds: u64| {
            let mut world = world(&json!({"instances": 100}));
            let strategy = json!({"maximumOverCapacity": over, "minHealthySeconds": seconds});
            world.update("/web", json!({"cmd": "new", "upgradeStrategy": strategy}));
            let took = seconds_until_done(&mut world);
            world.update("/web", json!({"instances": 101}));
            assert_eq!(seconds_until_done(&mut world), 1);
            took
        };
        assert_eq!(took(30) - took(0), 30, "{over}");
    }
}

#[test]
fn a_failed_check_begins_the_time_again() {
    let mut world = world(&json!({"healthChecks": [{"protocol": "TCP"}], "instances": 1}));
    let old = world.instances()[0].id.clone();
    world.update("/web", json!({"cmd": "new"}));
    run(&mut world, 8);
    world.answer_health(|one| if one.id == old { ProbeResult::Passed } else { ProbeResult::Failed("no".into()) });
    assert_eq!(seconds_until_done(&mut world), 11);
}

#[test]
fn a_new_leader_neither_waits_again_for_a_stable_release_nor_trusts_another() {
    let mut world = world(&json!({"instances": 30, "upgradeStrategy": {"maximumOverCapacity": 0}}));
    world.update("/web", json!({"cmd": "new"}));
    run(&mut world, 8);
    world.crash();
    run(&mut world, 8);
    assert_eq!(count(&world, "good"), 30);
    run(&mut world, 5);
    let left = count(&world, "good");
    world.crash();
    run(&mut world, 3);
    assert!((1..30).contains(&left) && count(&world, "good") < left, "{left} {:?}", world.running());
}

#[test]
fn the_time_does_not_count_for_the_progress_deadline_until_an_instance_fails() {
    for (cmd, runs) in [("new", "new"), ("crash 4", "good")] {
        let mut world = world(&json!({"upgradeStrategy": {"progressDeadlineSeconds": 3, "rollbackOnFailure": true}}));
        world.update("/web", json!({"cmd": cmd}));
        run(&mut world, 15);
        assert_eq!((world.running(), world.deployments()), (vec![runs.to_owned(); 4], 0));
    }
}

#[test]
fn the_previous_version_returns_if_a_release_crashes_in_its_first_minutes() {
    for (life, returns) in [(15, true), (200, true), (400, false)] {
        let mut world = world(&json!({}));
        world.update("/web", json!({"cmd": format!("crash {life}")}));
        assert_eq!(seconds_until_done(&mut world), 11);
        world.crash();
        run(&mut world, 3 * life + 30);
        assert_eq!((count(&world, "good"), has_failed(&world)), (if returns { 4 } else { 0 }, returns), "{life}");
        world.deploy(Edit::RollBack { id: path("/web"), version: None });
        run(&mut world, 15);
        assert_eq!(world.running(), ["good"; 4]);
    }
}

/// All instances fail soon after their start, whatever their version.
fn lose_database(world: &mut World, seconds: u64) {
    for _ in 0..seconds / 2 {
        run(world, 2);
        for one in world.instances().into_iter().filter(|one| one.app == path("/web")) {
            world.cluster.update(&one.id, TaskState::Failed, world.now.wall);
        }
    }
    run(world, 120);
}

#[test]
fn a_broken_release_does_not_return_when_the_previous_version_fails_later() {
    let mut world = world(&json!({}));
    world.update("/web", json!({"cmd": "crash 15"}));
    run(&mut world, 150);
    world.crash();
    lose_database(&mut world, 40);
    assert_eq!((world.running(), has_failed(&world)), (vec!["good".to_owned(); 4], true));
}

#[test]
fn a_release_is_not_blamed_while_its_dependency_is_down() {
    let mut world = world(&json!({}));
    world.create(json!({"id": "/db", "cmd": "db", "instances": 0}));
    world.update("/web", json!({"cmd": "crash 15", "dependencies": ["/db"]}));
    run(&mut world, 100);
    assert_eq!((count(&world, "good"), has_failed(&world)), (0, false));
}

#[test]
fn the_last_good_version_follows_the_load_after_a_release_was_given_up() {
    let mut fields = strategy(0.0, 0.0);
    fields["autoscale"] = json!({"minInstances": 4, "maxInstances": 12, "requestsPerSecond": 10});
    let mut world = world(&fields);
    world.update("/web", json!({"cmd": "crash 0"}));
    run(&mut world, 60);
    for _ in 0..30 {
        let apps = [(path("/web"), Traffic { requests_per_second: 75.0, ..Traffic::default() })].into();
        world.command(Command::ReportTraffic { balancer: "lb".to_owned(), apps }).unwrap();
        run(&mut world, 1);
    }
    assert_eq!((count(&world, "good"), world.deployments()), (8, 1));
}

#[test]
fn a_deployment_that_left_its_app_down_stays_open_while_the_last_good_version_serves() {
    let mut world = world(&strategy(0.0, 0.0));
    let broken = json!({"cmd": "crash 0"});
    let id = world.update("/web", broken.clone());
    for _ in 0..2 {
        run(&mut world, 60);
        assert_eq!((count(&world, "good"), world.deployments(), is_failing(&world, &id)), (4, 1, true));
        world.crash();
    }
    let put = |body| Edit::UpdateApp { id: path("/web"), body, partial: true, create: true };
    world
        .command(Command::Edit { edit: put(json!({"instances": 5})), force: Force::IfFailing, dry_run: false })
        .unwrap();
    run(&mut world, 3);
    assert_eq!((count(&world, "good"), world.deployments()), (5, 0), "scaling tries nothing again");
    world.deploy(put(broken));
    run(&mut world, 60);
    assert_eq!((count(&world, "good"), world.deployments()), (5, 1), "the same request is no success");
}

#[test]
fn a_rollout_stops_when_its_stable_release_begins_to_crash() {
    let mut world = world(&json!({"instances": 100, "upgradeStrategy": {"maximumOverCapacity": 0}}));
    world.update("/web", json!({"cmd": "crash 15"}));
    run(&mut world, 200);
    assert_eq!((count(&world, "good"), world.deployments()), (100, 1));
}

#[test]
fn one_instance_that_keeps_failing_beside_working_ones_withdraws_nothing() {
    let mut world = world(&json!({}));
    world.update("/web", json!({"cmd": "new"}));
    seconds_until_done(&mut world);
    for _ in 0..10 {
        let youngest = world.instances().into_iter().max_by_key(|one| one.staged_at).unwrap();
        world.cluster.update(&youngest.id, TaskState::Failed, world.now.wall);
        run(&mut world, 6);
    }
    assert_eq!((world.running(), has_failed(&world)), (vec!["new".to_owned(); 4], false));
}

#[test]
fn only_a_deployment_whose_release_does_not_work_counts_as_failing() {
    let slow = json!({"cmd": "new", "upgradeStrategy": {"minHealthySeconds": 600}});
    for (change, expected) in [
        (json!({"cmd": "crash 4"}), true),
        (json!({"cmd": "hang"}), true),
        (json!({"cpus": 1000}), true),
        (slow, false),
        (json!({"instances": 1000}), false),
    ] {
        let mut world = world(&json!({"healthChecks": [{"protocol": "TCP"}]}));
        let id = world.update("/web", change.clone());
        run(&mut world, 2);
        assert!(!is_failing(&world, &id), "{change}");
        run(&mut world, 20);
        assert_eq!((is_failing(&world, &id), world.deployments()), (expected, 1), "{change}");
        let edit = Edit::UpdateApp { id: path("/web"), body: json!({"cmd": "fix"}), partial: true, create: false };
        let answer = world.command(Command::Edit { edit, force: Force::IfFailing, dry_run: false });
        assert_eq!(answer.is_ok(), expected, "{change}");
    }
}

#[test]
fn a_release_waits_while_a_load_balancer_repeats_its_objection() {
    let mut world = world(&json!({}));
    let object = |world: &mut World, version| {
        let apps = [(path("/web"), Objection { version, reason: "no file".to_owned() })].into();
        world.command(Command::ReportObjections { balancer: "lb".to_owned(), apps }).unwrap();
    };
    let id = world.update("/web", json!({"cmd": "new"}));
    let version = world.view().root.version();
    for _ in 0..12 {
        object(&mut world, version);
        run(&mut world, 5);
    }
    let reasons = world.view().explain(&path("/web"), Timestamp::default()).unwrap().reasons;
    assert_eq!(reasons, ["the load balancer lb could not serve the new version: no file"]);
    assert_eq!((count(&world, "good"), is_failing(&world, &id)), (4, true));
    assert_eq!(seconds_until_done(&mut world), 7 + 10);

    world.update("/web", json!({"cmd": "newer"}));
    object(&mut world, version);
    assert_eq!(seconds_until_done(&mut world), 11, "the objection is about another version");

    world.update("/web", json!({"cmd": "newest"}));
    let version = world.view().root.version();
    object(&mut world, version);
    world.deploy(Edit::RollBack { id: path("/web"), version: None });
    run(&mut world, 2);
    assert_eq!(world.view().explain(&path("/web"), Timestamp::default()).unwrap().reasons, [""; 0]);
}

#[test]
fn the_failure_of_a_replaced_release_does_not_explain_the_next_one() {
    let mut world = world(&json!({}));
    world.update("/web", json!({"cmd": "crash 0"}));
    run(&mut world, 5);
    world.deploy(Edit::RollBack { id: path("/web"), version: None });
    run(&mut world, 5);
    world.update("/web", json!({"cpus": 1000}));
    run(&mut world, 5);
    let reasons = world.view().explain(&path("/web"), Timestamp::default()).unwrap().reasons.join("\n");
    assert!(reasons.contains("1000 cpus") && !reasons.contains("failed"), "{reasons}");
}

#[test]
fn a_pod_sets_the_time_with_the_label() {
    let pod = |cmd: &str, seconds: &str| {
        let container = json!({"name": "c", "exec": {"command": {"shell": cmd}}, "resources": {"cpus": 1, "mem": 32}});
        json!({"id": "/pod", "containers": [container], "labels": {"PROFFER_MIN_HEALTHY_SECONDS": seconds}})
    };
    let mut world = World::with_exact(Config::default(), &[("a1", SIZE)]);
    assert!(format!("{:?}", world.edit(Edit::CreatePod(pod("one", "soon")))).contains("whole number of seconds"));
    world.deploy(Edit::CreatePod(pod("one", "3")));
    run(&mut world, 5);
    world.deploy(Edit::UpdatePod { id: path("/pod"), body: pod("two", "20") });
    assert_eq!(seconds_until_done(&mut world), 21);
}

#[test]
fn a_release_that_was_rolled_back_never_returns_by_itself() {
    let mut world = world(&json!({"cmd": "crash 60"}));
    world.update("/web", json!({"cmd": "wrong"}));
    seconds_until_done(&mut world);
    world.deploy(Edit::RollBack { id: path("/web"), version: None });
    run(&mut world, 300);
    assert_eq!(count(&world, "wrong"), 0);
}

#[test]
fn a_large_release_becomes_stable_although_a_few_of_its_instances_fail() {
    let mut world = world(&json!({"instances": 100}));
    world.update("/web", json!({"cmd": "new"}));
    for _ in 0..8 {
        run(&mut world, 2);
        let youngest = world.instances().into_iter().max_by_key(|one| one.staged_at).unwrap();
        world.cluster.update(&youngest.id, TaskState::Failed, world.now.wall);
    }
    assert_eq!(count(&world, "good"), 0);
}

#[test]
fn the_routes_of_the_last_good_version_stay_taken_while_it_serves() {
    let mut world = world(&json!({"labels": {"HAPROXY_0_VHOST": "shop.org"}, "portDefinitions": [{"port": 10_000}]}));
    world.update("/web", json!({"cmd": "crash 0", "labels": {}, "portDefinitions": []}));
    run(&mut world, 5);
    let other = |labels: Value, port: u16| json!({"id": "/blog/web", "cmd": "blog", "labels": labels, "portDefinitions": [{"port": port}]});
    for app in [other(json!({"HAPROXY_0_VHOST": "shop.org"}), 0), other(json!({}), 10_000)] {
        assert!(format!("{:?}", world.edit(Edit::CreateApp(app))).contains("belongs to"));
    }
    world.create(other(json!({}), 0));
    assert_eq!(world.view().root.app(&path("/blog/web")).unwrap().service_ports(), [10_001]);
}

#[test]
fn a_worker_that_ends_itself_regularly_keeps_its_release() {
    let mut world = world(&json!({}));
    world.update("/web", json!({"cmd": "new"}));
    for _ in 0..5 {
        run(&mut world, 20);
        assert_eq!((count(&world, "good"), has_failed(&world)), (0, false));
        for one in world.instances() {
            world.cluster.update(&one.id, TaskState::Finished, world.now.wall);
        }
    }
}

/// `/web` and an app `/shop` that depends on it.
fn with_dependent(web: &str, shop: &str) -> Edit {
    let shop = json!({"id": "/shop", "cmd": shop, "dependencies": ["/web"]});
    Edit::Apply(json!({"apps": [{"id": "/web", "cmd": web, "cpus": 1, "mem": 10, "instances": 4}, shop]}))
}

fn replace_failed(edit: Edit) -> Command {
    Command::Edit { edit, force: Force::IfFailing, dry_run: false }
}

#[test]
fn a_corrected_deployment_still_starts_a_new_app_after_its_dependency() {
    let mut world = world(&json!({}));
    world.deploy(with_dependent("crash 0", "shop"));
    run(&mut world, 30);
    world.command(replace_failed(with_dependent("new", "shop"))).unwrap();
    run(&mut world, 3);
    assert_eq!(count(&world, "shop"), 0);
    seconds_until_done(&mut world);
    assert_eq!((count(&world, "new"), count(&world, "shop")), (4, 1));
}

#[test]
fn a_rollback_of_one_app_does_not_start_the_releases_that_wait_for_it() {
    let mut world = world(&json!({}));
    world.deploy(with_dependent("crash 0", "shop"));
    run(&mut world, 30);
    world.command(replace_failed(Edit::RollBack { id: path("/web"), version: None })).unwrap_err();
    run(&mut world, 30);
    assert_eq!(count(&world, "shop"), 0);
}

#[test]
fn a_repeated_request_gets_its_open_deployment() {
    let mut world = world(&json!({}));
    let put = || Edit::UpdateApp { id: path("/web"), body: json!({"cmd": "crash 0"}), partial: true, create: true };
    let first = world.deploy(put());
    run(&mut world, 5);
    assert_eq!(world.deploy(put()), first);
}
