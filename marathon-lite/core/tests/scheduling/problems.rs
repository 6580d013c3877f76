//! Problems appear, stay while their cause lasts, and go away. Deployments leave entries for the history.

use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    health::ProbeResult,
    scheduler::{Command, Edit, Force},
    scope::Scope,
};
use proto_types::{
    TaskState,
    problem::{Problem, ProblemKind, Severity},
    status::Reason,
    subject::SubjectKind,
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, sync::Arc};

fn app(cmd: &str, instances: u32) -> Value {
    json!({"id": "/web", "cmd": cmd, "cpus": 1, "mem": 10, "instances": instances})
}

fn world() -> World {
    World::new(&[("a1", "cpus:4;mem:800;ports:[31000-31100]")])
}

fn problems(world: &World) -> Vec<Problem> {
    world.view().problems(Timestamp::from_millis(world.now.wall.0))
}

fn only(world: &World) -> Problem {
    let mut all = problems(world);
    assert_eq!(all.len(), 1, "{all:?}");
    all.remove(0)
}

/// The next instance runs for 3 s and fails. The list of problems has this length all the time.
fn fail_once(world: &mut World, expected: usize) {
    let now = |world: &World| Timestamp::from_millis(world.now.wall.0);
    let is_due = |world: &World, started| now(world).since(started).as_secs() >= 3;
    while !world.instances().iter().any(|one| one.started_at.is_some_and(|started| is_due(world, started))) {
        world.pass(1);
        assert_eq!(problems(world).len(), expected, "{:?}", problems(world));
    }
    let task = world.instances()[0].id.clone();
    world.cluster.update(&task, TaskState::Failed, world.now.wall);
    world.settle();
}

#[test]
fn a_crash_loop_stays_through_long_delays_and_ends_when_an_instance_stays_up() {
    let mut world = world();
    let mut body = app("one", 1);
    body["backoffFactor"] = json!(3);
    world.create(body);
    (0..3).for_each(|_| fail_once(&mut world, 0));
    let first = only(&world);
    assert_eq!((first.kind, first.title.as_str()), (ProblemKind::CrashLoop, "/web keeps failing"));
    assert!(first.reason.starts_with("3 restarts in "), "{}", first.reason);
    assert!(first.reason.contains(", all on a1. Each instance ends after about 3 s. "), "{}", first.reason);
    assert_eq!(first.remedy, "proffer history /web");
    world.crash();
    world.settle();
    assert_eq!(only(&world), first, "the next leader knows");
    (0..5).for_each(|_| fail_once(&mut world, 1));
    assert!(only(&world).reason.starts_with("8 restarts in ") && only(&world).since == first.since);
    world.pass(300 + 25);
    assert_eq!((world.running().len(), problems(&world).len()), (1, 1));
    world.pass(10);
    assert_eq!(problems(&world), []);
}

#[test]
fn dropped_launches_are_a_problem_until_one_starts_or_none_is_wanted() {
    for instances in [1, 0] {
        let mut world = world();
        let is_shown = |world: &World| problems(world).iter().any(|one| one.title == "Launches of /web are dropped");
        world.cluster.ends = vec![("one".to_owned(), TaskState::Dropped)];
        world.create(app("one", 1));
        world.pass(5);
        assert_eq!(problems(&world), []);
        world.pass(10);
        assert_eq!(only(&world).severity, Severity::Critical);
        for second in 0..200 {
            world.pass(1);
            assert!(is_shown(&world), "after {second} s");
        }
        world.crash();
        world.pass(60);
        assert!(is_shown(&world), "the next leader finds it too");
        if instances == 0 {
            let edit = Edit::Apply(json!({"apps": [app("one", 0)]}));
            world.command(Command::Edit { edit, force: Force::Always, dry_run: false }).unwrap();
        }
        world.cluster.ends.clear();
        world.pass(100);
        assert_eq!((world.running().len(), problems(&world)), (instances, Vec::new()));
    }
}

#[test]
fn instances_that_fail_together_once_are_no_loop() {
    let mut world = world();
    world.create(app("one", 4));
    for expected in [0, 1] {
        world.pass(5);
        for instance in world.instances() {
            world.cluster.update(&instance.id, TaskState::Failed, world.now.wall);
        }
        world.settle();
        assert_eq!(problems(&world).len(), expected);
    }
}

#[test]
fn reboots_are_no_crash_loop() {
    let mut world = world();
    world.create(app("one", 2));
    for _ in 0..3 {
        world.pass(40);
        assert_eq!(world.running().len(), 2);
        for instance in world.instances() {
            world.cluster.update_because(&instance.id, TaskState::Failed, Some(Reason::AgentRestarted), world.now.wall);
        }
        world.settle();
        assert_eq!(problems(&world), []);
    }
    assert_eq!(world.view().restarts[&path("/web")].count, 6);
}

#[test]
fn a_crash_loop_on_one_agent_does_not_blame_a_lost_one() {
    let mut world = world();
    world.create(app("one", 1));
    (0..3).for_each(|_| fail_once(&mut world, 0));
    let names_an_agent = |problem: &Problem| problem.subjects.iter().any(|one| one.kind == SubjectKind::Agent);
    assert!(names_an_agent(&only(&world)));
    let mut view = world.view();
    view.restarts.get_mut(&path("/web")).expect("its restarts").last.host = "lost".to_owned();
    assert!(!names_an_agent(&view.problems(Timestamp::from_millis(world.now.wall.0))[0]));
}

#[test]
fn an_ended_deployment_shows_its_actions_and_principal_only_within_a_scope() {
    let mut world = world();
    let id = world.create(app("one", 1));
    world.pass(3);
    let mut view = world.view();
    let ended = Arc::make_mut(view.ended.get_mut(&id).expect("it has ended"));
    ended.group = path("/");
    ended.outline.as_mut().expect("its outline").principal = Some("user:ann".to_owned());
    let seen = |scope: &str| {
        let outline = view.within(&Scope::from_iter([path(scope)])).ended[&id].outline.clone().expect("its outline");
        (outline.actions.len(), outline.principal.is_some())
    };
    assert_eq!([seen("/"), seen("/web"), seen("/shop")], [(2, true), (2, true), (0, false)]);
}

#[test]
fn a_crash_loop_names_its_change_and_the_remedy_ends_it() {
    let mut world = world();
    world.create(app("one", 1));
    world.pass(3);
    let good = world.view().root.app(&path("/web")).expect("the app").version;
    world.update("/web", json!({"env": {"DB_HOST": "secret-host"}}));
    world.pass(3);
    (0..3).for_each(|_| fail_once(&mut world, 0));
    let problem = only(&world);
    assert!(problem.reason.ends_with(" after a change to env.DB_HOST."), "{}", problem.reason);
    assert_eq!(problem.remedy, format!("proffer app rollback /web {good}"));
    world.update("/web", json!({"version": good.to_string()}));
    assert_eq!(problems(&world), []);
}

#[test]
fn instances_without_a_place_stall_their_deployment_and_then_their_app() {
    let mut world = world();
    let id = world.create(app("one", 6));
    world.pass(5);
    assert_eq!(problems(&world), []);
    world.pass(10);
    let stuck = only(&world);
    assert_eq!(
        (stuck.kind, &stuck.remedy),
        (ProblemKind::DeploymentStuck, &format!("proffer deployment rollback {id}"))
    );
    let start = "Step 2 of 2 makes no progress: start 6 instances of /web. There is no room for 2 instances: ";
    assert!(stuck.reason.starts_with(start), "{}", stuck.reason);
    world.command(Command::EndDeployment { id, revert: false }).expect("it is cancelled");
    let waiting = only(&world);
    assert_eq!((waiting.title.as_str(), waiting.severity), ("/web cannot start 2 instances", Severity::Warning));
    assert!(waiting.reason.ends_with("Instances in service: 4 of 6."), "{}", waiting.reason);
    world.update("/web", json!({"instances": 4}));
    assert_eq!(problems(&world), []);
}

#[test]
fn instances_that_stay_unhealthy_are_a_problem() {
    let mut world = world();
    let mut body = app("one", 1);
    body["healthChecks"] = json!([{"protocol": "HTTP", "gracePeriodSeconds": 0, "maxConsecutiveFailures": 0}]);
    world.create(body);
    world.pass(3);
    world.answer_health(|_| ProbeResult::Passed);
    world.pass(60);
    world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    assert_eq!(problems(&world), [], "one failed check is no problem");
    world.answer_health(|_| ProbeResult::Failed("refused".to_owned()));
    let problem = only(&world);
    assert_eq!((problem.title.as_str(), problem.severity), ("/web has 1 unhealthy instance", Severity::Critical));
    assert_eq!(problem.reason, "On a1, 2 health checks failed in a row: “refused”. Instances in service: 0 of 1.");
    world.answer_health(|_| ProbeResult::Passed);
    assert_eq!(problems(&world), []);
}

#[test]
fn a_new_leader_records_deployments_with_the_same_ids_and_without_values() {
    let mut world = world();
    world.create(app("one", 1));
    world.pass(3);
    let id = world.update("/web", json!({"cpus": 9, "env": {"TOKEN": "hunter2"}}));
    world.command(Command::EndDeployment { id: id.clone(), revert: true }).expect("it is rolled back");
    world.pass(3);
    world.deploy(Edit::RestartApp(path("/web")));
    let records = std::mem::take(&mut world.records);
    let kinds: Vec<&str> = records.iter().map(|record| record.kind.trim_start_matches("deployment_")).collect();
    assert_eq!(kinds, ["started", "finished", "started", "rolled_back", "started", "finished", "started"]);
    assert_eq!(records[2].summary, format!("Deployment {} started: change cpus, env.TOKEN of /web", id.short()));
    assert!(records[6].summary.ends_with(" started: restart /web"), "{}", records[6].summary);
    assert!(!format!("{records:?}").contains("hunter2"));
    world.crash();
    world.settle();
    assert!(records.iter().all(|record| world.records.contains(record)), "{:#?}", world.records);
    let ids: BTreeSet<&String> = world.records.iter().map(|record| &record.id).collect();
    assert_eq!(ids.len(), records.len());
}

#[test]
fn only_running_apps_with_haproxy_labels_miss_a_load_balancer() {
    let mut world = world();
    let unrouted = |world: &World, since| world.view().unrouted(since, Timestamp::from_millis(world.now.wall.0));
    let labels = json!({"HAPROXY_0_VHOST": "shop.test"});
    world.create(app("one", 1));
    world.create(json!({"id": "/stopped", "cmd": "x", "instances": 0, "labels": labels}));
    world.pass(40);
    world.create(json!({"id": "/shop", "cmd": "x", "cpus": 1, "mem": 10, "labels": labels}));
    world.pass(20);
    assert_eq!(unrouted(&world, Timestamp::default()), None);
    world.pass(20);
    let problem = unrouted(&world, Timestamp::default()).unwrap();
    assert_eq!((&*problem.title, problem.subjects.len()), ("No load balancer serves /shop", 1));
    assert_eq!(unrouted(&world, Timestamp::from_millis(world.now.wall.0 - 5000)), None, "the leader is new");
}

#[test]
fn only_apps_with_a_stable_address_miss_a_proxy() {
    let mut world = world();
    let problem =
        |world: &World| world.view().without_vip_proxy(Timestamp::default(), Timestamp::from_millis(world.now.wall.0));
    world.create(app("one", 1));
    world.pass(40);
    assert_eq!(problem(&world), None);
    world.create(json!({"id": "/db", "cmd": "x", "cpus": 1, "mem": 10, "labels": {"VIP_0": "/db:5432"}}));
    world.pass(40);
    assert_eq!(problem(&world).unwrap().title, "No proxy serves the stable address of /db");
}

#[test]
fn an_app_that_lost_its_place_names_the_agent() {
    let mut world = world();
    world.create(app("one", 1));
    world.pass(5);
    world.cluster.reach("a1", false, world.now.wall);
    world.pass(400);
    let problem = only(&world);
    assert!(problem.subjects.iter().any(|one| one.kind == SubjectKind::Agent && one.id == "a1"), "{problem:?}");
}

#[test]
fn a_stopped_release_is_a_problem_although_the_old_instances_serve() {
    let mut world = world();
    world.create(app("one", 1));
    world.pass(700);
    let id = world.update("/web", json!({"cpus": 100}));
    world.pass(5);
    world.command(Command::EndDeployment { id, revert: false }).unwrap();
    world.pass(30);
    let problem = only(&world);
    assert_eq!((problem.kind, &*problem.remedy), (ProblemKind::ReleaseFailed, "proffer app rollback /web"));
    world.update("/web", json!({"cpus": 2}));
    world.pass(30);
    assert_eq!(problems(&world), []);
}
