//! The number of instances follows the load.

use super::{SIZE, apply, caller, change, instances, refusal, serve, web, why};
use crate::world::{World, path};
use access::Kind;
use marathon_lite_core::scheduler::{Answer, Command, Edit, Refused, Traffic};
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
    let apps = [(path("/web"), Traffic { requests_per_second, connections })].into();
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
        "CPU use: 100% in total, which needs 4 instances at 25% each; some instances are not measured yet"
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
