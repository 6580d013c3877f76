//! The responses that load balancers report become charts, and a problem if most are errors.

use super::{SIZE, apply, problems, serve, web};
use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Command, Edit, Traffic},
};
use serde_json::json;
use std::time::Duration;

fn world() -> World {
    let mut world = World::new(&[("a", SIZE)]);
    apply(&mut world, &web(json!({})));
    serve(&mut world, 10);
    world
}

/// Each load balancer reports its numbers of responses and errors, once per period.
fn report(world: &mut World, balancers: &[(u64, u64)], period: u64, times: u64) {
    for _ in 0..times {
        for (index, &(responses, errors)) in balancers.iter().enumerate() {
            let requests_per_second = responses as f64 / period as f64;
            let period = Duration::from_secs(period);
            let response_ms = 100.0 * index as f64;
            let traffic = Traffic { requests_per_second, connections: 0.0, period, responses, errors, response_ms };
            let apps = [(path("/web"), traffic)].into();
            world.command(Command::ReportTraffic { balancer: index.to_string(), apps }).unwrap();
        }
        serve(world, period);
    }
}

#[test]
fn errors_of_all_load_balancers_together_are_one_problem() {
    let mut world = world();
    report(&mut world, &[(100, 0), (10, 10)], 2, 30);
    assert_eq!(problems(&world), []);
    report(&mut world, &[(100, 100), (10, 0)], 2, 12);
    let [problem] = problems(&world).try_into().unwrap();
    assert!(problem.title == "Most requests for /web fail" && problem.reason.contains("90%"), "{problem:?}");
    report(&mut world, &[(100, 45), (10, 0)], 2, 30);
    assert_eq!(problems(&world)[0].since, problem.since, "it does not flap near a half");
    report(&mut world, &[(1, 0)], 2, 3);
    assert_eq!(problems(&world), []);
}

#[test]
fn a_quiet_app_needs_five_errors_and_a_short_burst_does_not_count() {
    let mut world = world();
    report(&mut world, &[(500, 500)], 2, 1);
    for _ in 0..20 {
        report(&mut world, &[(1, 0)], 2, 1);
        assert_eq!(problems(&world), []);
    }
    report(&mut world, &[(1, 1)], 60, 4);
    assert_eq!(problems(&world), []);
    report(&mut world, &[(1, 1)], 60, 1);
    serve(&mut world, 300);
    assert_eq!(problems(&world).len(), 1, "silence is no success");
    serve(&mut world, 300);
    assert_eq!(problems(&world), []);
}

#[test]
fn errors_of_replaced_instances_and_suspended_apps_do_not_count() {
    let mut world = world();
    report(&mut world, &[(10, 10)], 2, 10);
    assert_eq!(problems(&world).len(), 1);
    world.update("/web", json!({"cmd": "two"}));
    serve(&mut world, 5);
    assert_eq!(problems(&world), []);
    world.update("/web", json!({"instances": 0}));
    report(&mut world, &[(10, 10)], 2, 10);
    world.update("/web", json!({"instances": 1}));
    serve(&mut world, 20);
    assert_eq!(problems(&world), []);
}

#[test]
fn a_steady_load_on_two_load_balancers_gives_flat_lines_until_the_app_is_removed() {
    let mut world = world();
    report(&mut world, &[(90, 0), (30, 12)], 3, 30);
    serve(&mut world, 30);
    let points = world.view().traffic[&path("/web")].series.points(Timestamp::from_millis(world.now.wall.0));
    for point in &points[1..8] {
        let values = [point.requests_per_second, point.error_share.unwrap() * 100.0, point.response_ms.unwrap()];
        assert_eq!(values.map(f64::round), [40.0, 10.0, 25.0]);
    }
    assert_eq!(points.last().map(|idle| (idle.requests_per_second, idle.error_share)), Some((0.0, None)));
    world.deploy(Edit::DeleteApp(path("/web")));
    serve(&mut world, 2);
    assert!(world.view().traffic.is_empty());
}
