//! What fails, and what becomes of it.

use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    health::ProbeResult,
    scheduler::{Command, Explanation},
};
use proto_types::TaskState;
use serde_json::{Value, json};

fn app(id: &str, cmd: &str, instances: u32) -> Value {
    json!({"id": id, "cmd": cmd, "cpus": 1, "mem": 10, "instances": instances})
}

fn world() -> World {
    World::new(&[("a1", "cpus:8;mem:800;ports:[31000-31100]"), ("a2", "cpus:8;mem:800;ports:[31000-31100]")])
}

#[test]
fn what_fails_is_launched_again_later_and_later() {
    let mut world = world();
    world.cluster.ends.push(("bad".to_owned(), TaskState::Failed));
    let mut body = app("/web", "bad", 1);
    body["backoffSeconds"] = json!(4);
    body["backoffFactor"] = json!(2);
    world.create(body);
    world.pass(2);
    assert_eq!(world.cluster.ever_launched.len(), 1);
    assert_eq!(world.view().failures[&path("/web")].state, TaskState::Failed);
    assert_eq!(world.view().queue[&path("/web")].count, 1);
    world.pass(4);
    assert_eq!(world.cluster.ever_launched.len(), 2);
    world.pass(5);
    assert_eq!(world.cluster.ever_launched.len(), 2, "8 seconds now");
    world.pass(3);
    assert_eq!(world.cluster.ever_launched.len(), 3);
    world.command(Command::ResetDelay(path("/web"))).expect("it is there");
    world.pass(1);
    assert_eq!(world.cluster.ever_launched.len(), 4);
    assert!(world.command(Command::ResetDelay(path("/x"))).is_err());
}

#[test]
fn it_is_said_how_an_app_does_and_why() {
    let mut world = world();
    let why = |world: &World| {
        let now = marathon_lite_core::app::Timestamp::from_millis(world.now.wall.0);
        world.view().explain(&path("/web"), now).expect("it is there")
    };
    let mut body = app("/web", "one", 2);
    body["healthChecks"] = json!([{"protocol": "HTTP", "gracePeriodSeconds": 0, "maxConsecutiveFailures": 3}]);
    world.create(body);
    world.pass(3);
    assert!(
        why(&world)
            .summary
            .starts_with("0 of 2 instances are in service: 2 started but did not pass the health checks yet")
    );
    world.answer_health(|_| ProbeResult::Passed);
    let well = why(&world);
    assert_eq!(
        (well.summary.as_str(), well.reasons.len(), well.deployments.len()),
        ("all 2 instances are running", 0, 0)
    );
    world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    let Explanation { summary, reasons, .. } = why(&world);
    assert!(summary.starts_with("0 of 2 instances are in service: web."), "{summary}");
    assert!(reasons[1].ends_with("is unhealthy: 1 check failed in a row, last failure: refused"), "{reasons:?}");
    world.answer_health(|_| ProbeResult::Passed);
    world.update("/web", json!({"cpus": 16}));
    world.pass(3);
    let Explanation { summary, deployments, .. } = why(&world);
    let expected = "2 new instances are waiting, while 2 old ones are in service: each instance needs 16 cpus, but the largest free amount is 7, on a1 (2 of 2 agents lack cpus)";
    assert_eq!(summary, expected);
    assert!(deployments[0].ends_with("is in progress, step 1 of 1"), "{deployments:?}");
}

#[test]
fn a_crash_loop_is_not_well() {
    for (end, how) in [(TaskState::Failed, "failed"), (TaskState::Finished, "exited")] {
        let mut world = world();
        let explained = |world: &World| {
            world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).expect("it is there")
        };
        world.create(app("/web", "one", 1));
        world.pass(3);
        assert_eq!((explained(&world).summary.as_str(), explained(&world).restarts), ("its instance is running", None));
        for times in ["restarted once", "restarted 2 times"] {
            let task = world.instances()[0].id.clone();
            world.cluster.update(&task, end, world.now.wall);
            world.pass(3);
            assert_eq!(world.running(), ["one"]);
            assert!(explained(&world).summary.contains(times), "{}", explained(&world).summary);
        }
        let Explanation { summary, reasons, restarts, .. } = explained(&world);
        let start = "its instance keeps exiting: restarted 2 times; web.";
        assert!(summary.starts_with(start) && summary.contains(how) && reasons.len() == 1, "{summary}");
        assert_eq!(restarts.map(|restarts| (restarts.count, restarts.last.state)), Some((2, end)));
        world.crash();
        world.settle();
        assert_eq!(explained(&world).restarts.map(|restarts| restarts.count), Some(2), "the next leader knows");
        // It was repaired, or runs on long enough.
        world.pass(600);
        assert!(explained(&world).summary.starts_with("its instance is running; restarted 2 times"));
        world.update("/web", json!({"cmd": "two"}));
        world.pass(10);
        assert_eq!((explained(&world).summary.as_str(), explained(&world).restarts), ("its instance is running", None));
    }
}

#[test]
fn instances_that_are_killed_for_their_health_count_as_restarts() {
    let mut world = world();
    let mut body = app("/web", "one", 1);
    body["healthChecks"] = json!([{"protocol": "HTTP", "gracePeriodSeconds": 0, "maxConsecutiveFailures": 1}]);
    world.create(body);
    for _ in 0..6 {
        world.pass(3);
        world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    }
    let restarts = world.view().restarts[&path("/web")].clone();
    assert_eq!((restarts.count, restarts.last.state), (3, TaskState::Killed));
    assert_eq!(restarts.last.message, "killed because its health check failed 2 times in a row, last failure: refused");
}

#[test]
fn checks_that_fail_during_the_grace_period_are_shown_and_kill_nobody() {
    let mut world = world();
    let mut body = app("/web", "one", 1);
    body["healthChecks"] = json!([{"protocol": "HTTP", "gracePeriodSeconds": 300, "maxConsecutiveFailures": 1}]);
    world.create(body);
    world.pass(3);
    let first = world.instances()[0].id.clone();
    for _ in 0..5 {
        world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
        world.pass(5);
    }
    let instance = world.instances()[0].clone();
    assert_eq!((&instance.id, instance.is_unhealthy(), instance.health[0].consecutive_failures), (&first, true, 0));
    assert_eq!((world.count("failed_health_check_event"), world.count("instance_health_changed_event")), (0, 1));
    let now = Timestamp::from_millis(world.now.wall.0);
    let why = world.view().explain(&path("/web"), now).expect("it is there").summary;
    let expected =
        "its instance is not in service: 1 started but did not pass the health checks yet, last failure: refused";
    assert_eq!(why, expected);
}

#[test]
fn what_ends_by_itself_is_replaced() {
    let mut world = world();
    world.create(app("/web", "one", 2));
    world.pass(5);
    let task = world.instances()[0].id.clone();
    let wall = world.now.wall;
    world.cluster.update(&task, TaskState::Failed, wall);
    world.pass(5);
    assert_eq!(world.running().len(), 2);
    assert_eq!(world.cluster.ever_launched.len(), 3);
}

#[test]
fn the_unhealthy_are_killed_and_replaced() {
    let mut world = world();
    let mut body = app("/web", "one", 1);
    body["healthChecks"] = json!([{"protocol": "HTTP", "gracePeriodSeconds": 0, "maxConsecutiveFailures": 2}]);
    world.create(body);
    world.pass(3);
    world.answer_health(|_| ProbeResult::Passed);
    assert_eq!(world.deployments(), 0);
    let first = world.instances()[0].id.clone();
    for failures in 1..=3 {
        assert_eq!(world.instances()[0].id, first, "{failures}");
        world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    }
    assert_eq!(world.count("unhealthy_instance_kill_event"), 1);
    world.pass(5);
    assert!(world.instances().len() == 1 && world.instances()[0].id != first);
}

#[test]
fn the_cut_off_are_replaced_and_killed_when_they_return() {
    let mut world = world();
    world.create(app("/web", "one", 4));
    world.pass(5);
    let agent = world.instances()[0].agent.clone();
    let wall = world.now.wall;
    world.cluster.reach(agent.as_str(), false, wall);
    world.pass(5);
    assert_eq!(world.running().len(), 4);
    assert!(world.instances().len() == 4 && world.instances().iter().all(|instance| instance.agent != agent));
    let wall = world.now.wall;
    world.cluster.reach(agent.as_str(), true, wall);
    world.pass(5);
    assert_eq!(world.running().len(), 4);
}

#[test]
fn an_app_is_well_once_its_unreachable_instance_is_replaced() {
    let mut world = world();
    let mut web = app("/web", "one", 1);
    web["unreachableStrategy"] = json!({"inactiveAfterSeconds": 20, "expungeAfterSeconds": 600});
    world.create(web);
    world.pass(5);
    let agent = world.instances()[0].agent.clone();
    let wall = world.now.wall;
    world.cluster.reach(agent.as_str(), false, wall);
    for (seconds, is_well) in [(5, false), (60, true)] {
        world.pass(seconds);
        let why = world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).expect("it is there");
        assert_eq!(why.reasons.is_empty(), is_well, "{why:?}");
    }
    assert_eq!(world.instances().len(), 2);
}

#[test]
fn apps_with_a_timeout_wait_for_unreachable_instances() {
    let mut world = world();
    let mut body = app("/web", "one", 4);
    body["unreachableStrategy"] = json!({"inactiveAfterSeconds": 10, "expungeAfterSeconds": 100});
    world.create(body);
    world.pass(5);
    let agent = world.instances()[0].agent.clone();
    let wall = world.now.wall;
    let launched = world.cluster.ever_launched.len();
    world.cluster.reach(agent.as_str(), false, wall);
    world.pass(8);
    assert_eq!(world.cluster.ever_launched.len(), launched, "not yet");
    world.pass(10);
    assert_eq!(world.running().len(), 4);
    let wall = world.now.wall;
    world.cluster.reach(agent.as_str(), true, wall);
    world.pass(5);
    assert_eq!((world.running().len(), world.instances().len()), (4, 4), "one too many goes");
}

#[test]
fn what_runs_once_is_not_started_again() {
    let mut world = world();
    world.cluster.ends.push(("job".to_owned(), TaskState::Finished));
    world.cluster.ends.push(("bad".to_owned(), TaskState::Failed));
    let mut body = app("/job", "job", 3);
    body["runOnce"] = json!(true);
    world.create(body);
    world.pass(20);
    assert_eq!((world.cluster.ever_launched.len(), world.deployments()), (3, 0));
    world.crash();
    world.pass(20);
    assert_eq!(world.cluster.ever_launched.len(), 3);
    let mut body = app("/bad", "bad", 1);
    body["runOnce"] = json!(true);
    body["runOncePolicy"] = json!({"maxAttempts": 2});
    world.create(body);
    world.pass(60);
    assert_eq!(world.cluster.ever_launched.len(), 5);
    let explained = |id| world.view().explain(&path(id), Timestamp::default()).expect("an app");
    let job = explained("/job");
    let bad = explained("/bad");
    assert_eq!((job.summary.as_str(), job.reasons, job.runs), ("it has completed", Vec::new(), Some((3, 0))));
    assert!(bad.summary.starts_with("it has ended: 1 of 1 run failed"), "{}", bad.summary);
    assert_eq!(bad.runs, Some((0, 1)));
}

#[test]
fn tasks_that_nobody_knows_are_killed() {
    let mut world = world();
    world.create(app("/web", "one", 1));
    world.pass(5);
    let key = world.store.keys().find(|key| key.starts_with("instances/")).cloned().expect("an instance");
    world.store.remove(&key);
    world.crash();
    world.pass(5);
    assert_eq!((world.running().len(), world.instances().len()), (1, 1));
}

#[test]
fn health_outlives_leaders() {
    let mut world = world();
    let mut body = app("/web", "one", 2);
    body["healthChecks"] = json!([{"protocol": "HTTP"}]);
    world.create(body);
    world.pass(3);
    world.answer_health(|_| ProbeResult::Passed);
    let probes = world.probes.clone();
    world.crash();
    assert!(world.instances().iter().all(|instance| instance.is_healthy(1)), "known at once");
    world.settle();
    assert_eq!(world.probes, probes, "and asked again");
    assert_eq!(world.cluster.ever_launched.len(), 2);
}

#[test]
fn secrets_are_put_in_when_a_task_is_made() {
    use marathon_lite_core::scheduler::{Config, SecretStore, Unavailable};
    let secrets =
        SecretStore::new(|source| (source == "here").then(|| "value".as_bytes().into()).ok_or(Unavailable::NotFound));
    let agents = [("a1", "cpus:8;mem:800;ports:[31000-31100]")];
    let mut world = World::with(Config { secrets, ..Config::default() }, &agents);
    for (id, source) in [("/known", "here"), ("/unknown", "elsewhere")] {
        let mut body = app(id, id, 1);
        body["env"] = json!({"PASSWORD": {"secret": "password"}});
        body["secrets"] = json!({"password": {"source": source}});
        world.create(body);
    }
    world.pass(5);
    assert_eq!(world.running(), ["/known"]);
    let blocked = world.view().queue[&path("/unknown")].blocked.clone();
    assert!(blocked.is_some_and(|why| why.contains("was not found at its source 'elsewhere'")));
}
