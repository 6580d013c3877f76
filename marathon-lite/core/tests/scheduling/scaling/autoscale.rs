//! The number of instances follows the load.

use super::{SIZE, apply, caller, change, instances, problems, refusal, serve, web, why};
use crate::world::{World, path};
use access::Kind;
use marathon_lite_core::{
    app::Timestamp,
    health::ProbeResult,
    scheduler::{Answer, Command, Edit, Input, Refused, Traffic},
};
use serde_json::{Value, json};

fn app() -> Value {
    web(json!({"instances": 2, "autoscale": {"minInstances": 2, "maxInstances": 12, "requestsPerSecond": 10}}))
}

fn world(app: &Value) -> World {
    let mut world = World::new(&[("a", SIZE)]);
    apply(&mut world, app);
    serve(&mut world, 3);
    assert_eq!(world.deployments(), 0);
    world
}

fn report(balancer: &str, requests_per_second: f64, connections: f64) -> Command {
    let apps = [(path("/web"), Traffic { requests_per_second, connections, ..Traffic::default() })].into();
    Command::ReportTraffic { balancer: balancer.to_owned(), apps }
}

/// One load balancer reports this many requests per second for a while.
fn load(world: &mut World, requests: f64, seconds: u64) {
    for _ in 0..seconds {
        world.command(report("lb", requests, 0.0)).unwrap();
        serve(world, 1);
    }
}

#[test]
fn it_grows_at_once_and_shrinks_after_the_delay_within_its_bounds() {
    let mut world = world(&app());
    load(&mut world, 20.0, 15);
    load(&mut world, 95.0, 3);
    assert_eq!(world.running().len(), 10);
    assert_eq!(
        why(&world),
        [
            "autoscaling between 2 and 12: 10 instances",
            "requests per second: 95 in total, which needs 10 instances at 10 each",
            "scaled from 2 to 10 2 s ago"
        ]
    );
    load(&mut world, 500.0, 3);
    assert_eq!(why(&world)[0], "autoscaling between 2 and 12: 12 instances, but the load needs 50");
    load(&mut world, 0.0, 295);
    assert_eq!(world.running().len(), 12);
    assert_eq!(
        why(&world)[0],
        "autoscaling between 2 and 12: 12 instances, going down to 2 in 6 s if the load stays low"
    );
    load(&mut world, 0.0, 8);
    assert_eq!(world.running().len(), 2);
    assert_eq!(world.view().app_versions[&path("/web")].len(), 1, "it adds no versions");
    let scaled = world.records.iter().filter(|record| record.kind == "app_scaled").map(|record| &*record.summary);
    assert_eq!(
        scaled.collect::<Vec<_>>(),
        [
            "/web was scaled from 2 to 10 (requests per second: 95 in total, which needs 10 instances at 10 each)",
            "/web was scaled from 10 to 12 (requests per second: 500 in total, which needs 50 instances at 10 each)",
            "/web was scaled from 12 to 2 (requests per second: 0 in total, which needs 0 instances at 10 each)",
        ]
    );
}

#[test]
fn it_is_only_scaling_up_while_its_minimum_serves_and_nothing_fails() {
    let is_scaling_up = |world: &World| {
        world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).unwrap().is_scaling_up
    };
    let with_minimum = |minimum: u32| {
        let autoscale = json!({"minInstances": minimum, "maxInstances": 9, "requestsPerSecond": 10});
        let mut world = World::new(&[("a", SIZE)]);
        apply(&mut world, &web(json!({"instances": minimum, "cpus": 10, "autoscale": autoscale})));
        serve(&mut world, 3);
        assert!(!is_scaling_up(&world));
        load(&mut world, 95.0, 3);
        assert_eq!(world.running().len(), 3, "the agent is full");
        world
    };
    assert!(!is_scaling_up(&with_minimum(4)));
    let mut world = with_minimum(2);
    assert!(is_scaling_up(&world));
    world.pass(60);
    world.answer_health(|_| ProbeResult::Failed("status 500".to_owned()));
    assert!(!is_scaling_up(&world));
}

#[test]
fn a_load_that_swings_does_not_make_it_flap() {
    let mut world = world(&app());
    load(&mut world, 21.9, 10);
    assert_eq!(instances(&world), 2, "within the tolerance");
    for _ in 0..4 {
        load(&mut world, 60.0, 5);
        load(&mut world, 5.0, 200);
    }
    assert_eq!((world.running().len(), world.cluster.ever_launched.len()), (6, 6));
    load(&mut world, 35.0, 5);
    load(&mut world, 5.0, 100);
    assert_eq!(instances(&world), 4, "the most that it needed during the delay");
}

#[test]
fn load_balancers_add_up_and_silence_changes_nothing() {
    let mut world =
        world(&web(json!({"autoscale": {"maxInstances": 9, "connections": 10, "scaleDownDelaySeconds": 20}})));
    world.command(report("one", 0.0, 25.0)).unwrap();
    world.command(report("other", 0.0, 25.0)).unwrap();
    serve(&mut world, 100);
    assert_eq!(world.running().len(), 5);
    assert_eq!(why(&world)[1], "connections: unknown, because no load balancer reports this app");
}

#[test]
fn cpu_use_counts_after_the_start_and_old_measurements_add_nothing() {
    let autoscale = json!({"maxInstances": 20, "cpuPercent": 25, "scaleDownDelaySeconds": 5});
    let mut world = world(&web(json!({"cpus": 0.5, "autoscale": autoscale})));
    world.cluster.cpu_milli = Some(500);
    serve(&mut world, 14);
    assert_eq!(instances(&world), 1, "it is still warming up");
    serve(&mut world, 15);
    assert_eq!(instances(&world), 4, "the new instances are busy too, but do not count yet");
    assert_eq!(
        why(&world)[1],
        "CPU use: 100% in total, which needs 4 instances at 25% each; some instances are unhealthy or not measured yet"
    );
    world.cluster.cpu_milli = None;
    serve(&mut world, 60);
    assert_eq!(instances(&world), 4, "nothing is measured");
    world.cluster.cpu_milli = Some(50);
    serve(&mut world, 10);
    assert_eq!(world.running().len(), 2);
}

#[test]
fn it_pauses_during_a_deployment_and_never_blocks_one() {
    let mut world = world(&app());
    world.command(report("lb", 40.0, 0.0)).unwrap();
    world.pass(2);
    assert_eq!((instances(&world), world.deployments()), (4, 0), "its new instances are not healthy yet");
    world.update("/web", json!({"cmd": "two"}));
    for _ in 0..20 {
        world.command(report("lb", 80.0, 0.0)).unwrap();
        world.pass(1);
    }
    assert_eq!(instances(&world), 4);
    assert_eq!(why(&world)[0], "autoscaling between 2 and 12: paused until the deployment has ended");
    load(&mut world, 80.0, 10);
    assert_eq!(world.running(), ["two"; 8]);
}

#[test]
fn the_number_survives_the_same_file_new_bounds_a_rollback_and_a_new_leader() {
    let mut world = world(&app());
    load(&mut world, 70.0, 3);
    let first = world.view().root.app(&path("/web")).unwrap().clone();
    apply(&mut world, &app());
    assert_eq!(world.view().root.app(&path("/web")), Some(&first));
    world.update("/web", json!({"autoscale": {"maxInstances": 6, "requestsPerSecond": 10}}));
    serve(&mut world, 3);
    assert_eq!((world.running().len(), world.cluster.ever_launched.len()), (6, 7), "nothing is restarted");
    world.update("/web", json!({"version": first.version.to_string()}));
    assert_eq!(instances(&world), 6);
    load(&mut world, 90.0, 3);
    world.crash();
    serve(&mut world, 400);
    assert_eq!((world.running().len(), world.cluster.ever_launched.len()), (9, 10));
}

#[test]
fn by_hand_it_can_only_be_suspended_and_resumed() {
    let mut world = world(&app());
    assert!(refusal(&mut world, change(json!({"instances": 5}))).contains("/web scales automatically"));
    let instances_to_kill = vec![world.instances()[0].id.clone()];
    let kill = Command::KillInstances { instances: instances_to_kill, scale: true, wipe: false, force: false };
    assert!(matches!(world.command(kill), Err(Refused::Request(why)) if why.to_string().contains("automatically")));
    world.update("/web", json!({"instances": 0}));
    load(&mut world, 100.0, 5);
    assert!(world.running().is_empty() && why(&world)[0].contains("suspended"));
    world.update("/web", json!({"instances": 1}));
    assert_eq!(instances(&world), 2);
    serve(&mut world, 3);
    world.update("/web", json!({"autoscale": "disabled", "instances": 3}));
    load(&mut world, 100.0, 5);
    assert_eq!((world.running().len(), why(&world).len()), (3, 0));
    world.deploy(Edit::DeleteApp(path("/web")));
}

#[test]
fn only_services_and_operators_report_traffic() {
    let mut world = world(&app());
    for permissions in ["view", "deploy:/"] {
        world.caller = caller(Kind::User, permissions);
        assert!(matches!(world.command(report("lb", 100.0, 0.0)), Err(Refused::Forbidden(_))));
    }
    serve(&mut world, 2);
    assert_eq!(instances(&world), 2);
    world.caller = caller(Kind::Service, "view");
    assert_eq!(world.command(report("lb", 100.0, 0.0)), Ok(Answer::Done));
}

#[test]
fn an_instance_that_fails_its_health_check_makes_it_grow_but_never_shrink() {
    let autoscale = json!({"maxInstances": 3, "cpuPercent": 50, "scaleDownDelaySeconds": 5});
    let checks = json!([{"protocol": "HTTP", "path": "/", "maxConsecutiveFailures": 0, "gracePeriodSeconds": 0}]);
    let mut world = world(&web(json!({"autoscale": autoscale, "healthChecks": checks})));
    for (cpu_milli, expected) in [(None, 1), (Some(1500), 3), (Some(0), 3)] {
        world.cluster.cpu_milli = cpu_milli;
        for _ in 0..70 {
            world.pass(1);
            world.answer_health(|_| ProbeResult::Failed("timeout".to_owned()));
        }
        assert!(!world.instances().iter().any(|one| one.serves()));
        assert_eq!(instances(&world), expected);
    }
}

#[test]
fn an_instance_without_a_measurement_counts_like_the_others() {
    let mut world = world(&web(json!({"instances": 2, "autoscale": {"maxInstances": 9, "cpuPercent": 50}})));
    serve(&mut world, 30);
    let measured = [(world.instances()[0].id.clone(), 1000)].into();
    world.input(Input::CpuUsage(measured));
    world.settle();
    assert_eq!(instances(&world), 4);
}

#[test]
fn a_silent_load_balancer_neither_shrinks_it_nor_stops_its_growth() {
    let autoscale = json!({"maxInstances": 12, "requestsPerSecond": 10, "scaleDownDelaySeconds": 1});
    let mut world = world(&web(json!({"autoscale": autoscale})));
    world.command(report("silent", 30.0, 0.0)).unwrap();
    for (requests, seconds, expected) in [(30.0, 60, 6), (50.0, 5, 8), (30.0, 60, 8), (30.0, 3600, 3)] {
        load(&mut world, requests, seconds);
        assert_eq!(instances(&world), expected, "{requests} for {seconds} s");
    }
    world.crash();
    load(&mut world, 10.0, 10);
    for (are_missing, expected) in [(true, 3), (false, 1)] {
        world.input(Input::Balancers([("silent".to_owned(), !are_missing)].into()));
        load(&mut world, 10.0, 60);
        assert_eq!(instances(&world), expected, "a new leader learns it from the master");
    }
}

#[test]
fn it_shrinks_once_all_missing_load_balancers_are_removed() {
    let autoscale = json!({"maxInstances": 12, "requestsPerSecond": 10, "scaleDownDelaySeconds": 1});
    let mut world = world(&web(json!({"autoscale": autoscale})));
    world.command(report("a", 30.0, 0.0)).unwrap();
    world.command(report("b", 30.0, 0.0)).unwrap();
    for (missing, expected) in [(vec!["a", "b"], 9), (vec!["b"], 9), (vec![], 3)] {
        world.input(Input::Balancers(missing.iter().map(|&name| (name.to_owned(), false)).collect()));
        load(&mut world, 30.0, 30);
        assert_eq!(instances(&world), expected, "{missing:?}");
    }
    world.command(report("c", 30.0, 0.0)).unwrap();
    load(&mut world, 30.0, 60);
    assert_eq!(instances(&world), 6, "one that falls silent later still counts");
}

#[test]
fn it_goes_on_while_its_deployment_is_stuck_at_another_app() {
    let too_large = json!({"id": "/other", "cmd": "other", "cpus": 100});
    let migration = json!({"id": "/other", "cmd": "other", "mem": 10, "runOnce": true});
    for (other, dependencies, running) in
        [(&too_large, json!([]), "two"), (&too_large, json!(["/other"]), "one"), (&migration, json!(["/other"]), "one")]
    {
        let mut world = world(&app());
        let mut next = app();
        next["cmd"] = json!("two");
        next["dependencies"] = dependencies;
        world.deploy(Edit::Apply(json!({"apps": [other, next]})));
        serve(&mut world, 10);
        load(&mut world, 50.0, 5);
        world.crash();
        serve(&mut world, 30);
        let own: Vec<String> = world.running().into_iter().filter(|command| command != "other").collect();
        assert_eq!(own, [running; 5], "{other}");
        assert_eq!(world.deployments(), 1);
    }
}

#[test]
fn a_lasting_load_above_the_maximum_is_a_problem_until_its_remedy_is_applied() {
    let mut world = world(&app());
    load(&mut world, 120.0, 60);
    load(&mut world, 200.0, 25);
    assert_eq!(problems(&world), []);
    load(&mut world, 200.0, 10);
    let [problem] = problems(&world).try_into().unwrap();
    assert_eq!(problem.title, "/web needs more than its maximum of 12 instances");
    let raised = problem.remedy.strip_prefix("proffer app update /web 'autoscale=").unwrap().trim_end_matches('\'');
    world.update("/web", json!({"autoscale": raised.parse::<Value>().unwrap()}));
    load(&mut world, 200.0, 5);
    assert_eq!((instances(&world), problems(&world)), (20, Vec::new()));
}
