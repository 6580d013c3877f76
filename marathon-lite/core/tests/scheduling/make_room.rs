//! Updates where the old instances hold all the room that there is.

use crate::world::{World, path};
use marathon_lite_core::{
    health::ProbeResult,
    scheduler::{Command, Edit, Input},
};
use proto_types::{FrameworkId, SchedulerEvent, TaskState};
use serde_json::{Value, json};

const AGENTS: [(&str, &str); 3] = [
    ("a1", "cpus:4;mem:400;ports:[80-80,31000-31100]"),
    ("a2", "cpus:4;mem:400;ports:[80-80,31000-31100]"),
    ("a3", "cpus:4;mem:400;ports:[80-80,31000-31100]"),
];

fn app(instances: u32, more: Value) -> Value {
    let mut body = json!({"id": "/web", "cmd": "one", "cpus": 1, "mem": 10, "instances": instances});
    merge(&mut body, more);
    body
}

fn merge(body: &mut Value, more: Value) {
    if let (Some(body), Value::Object(more)) = (body.as_object_mut(), more) {
        body.extend(more);
    }
}

/// Updates an app that runs on these agents. Returns the tasks that run after a minute, and the number of deployments
/// left.
fn updated(agents: &[(&str, &str)], body: Value, change: Value) -> (String, usize) {
    let mut world = World::new(agents);
    world.create(body);
    world.pass(10);
    let mut body = json!({"cmd": "two"});
    merge(&mut body, change);
    world.update("/web", body);
    world.pass(60);
    (world.running().join(" "), world.deployments())
}

#[test]
fn an_app_on_every_agent_is_updated_one_by_one() {
    let unique = json!({"constraints": [["hostname", "UNIQUE"]]});
    assert_eq!(updated(&AGENTS, app(3, unique.clone()), json!({})), ("two two two".to_owned(), 0));
    let strategy = json!({"upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": 0}});
    assert_eq!(updated(&AGENTS, app(3, unique), strategy), ("two two two".to_owned(), 0));
}

#[test]
fn never_more_than_one_is_missing() {
    let mut world = World::new(&AGENTS);
    world.create(app(3, json!({"constraints": [["hostname", "UNIQUE"]]})));
    world.pass(5);
    world.watch = Some(|world| match world.running().len() {
        0..2 => Err(format!("only {:?}", world.running())),
        _ => Ok(()),
    });
    world.update("/web", json!({"cmd": "two"}));
    world.pass(30);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two two two", 0));
}

#[test]
fn whatever_the_old_ones_hold_is_given_to_the_new_ones() {
    let none = || json!({});
    // At most one a host, which all are; with groups that have to be even; all in one place.
    for constraint in [json!(["hostname", "MAX_PER", "1"]), json!(["hostname", "GROUP_BY", "3"])] {
        let body = app(3, json!({"cpus": 4, "constraints": [constraint]}));
        assert_eq!(updated(&AGENTS, body.clone(), none()), ("two two two".to_owned(), 0), "{body}");
    }
    let body = app(4, json!({"constraints": [["hostname", "CLUSTER", "a1"]]}));
    assert_eq!(updated(&AGENTS, body, none()), ("two two two two".to_owned(), 0));
    let body = app(4, json!({"constraints": [["hostname", "CLUSTER"]]}));
    assert_eq!(updated(&AGENTS, body, none()), ("two two two two".to_owned(), 0));
    // A port that each agent has once.
    let body = app(3, json!({"requirePorts": true, "portDefinitions": [{"port": 80}]}));
    assert_eq!(updated(&AGENTS, body, none()), ("two two two".to_owned(), 0));
    // All cpus, or all memory.
    assert_eq!(updated(&AGENTS, app(3, json!({"cpus": 4})), none()), ("two two two".to_owned(), 0));
    assert_eq!(updated(&AGENTS, app(3, json!({"mem": 300})), none()), ("two two two".to_owned(), 0));
}

#[test]
fn as_many_end_as_a_larger_one_needs() {
    let body = app(6, json!({"cpus": 2}));
    let (running, deployments) = updated(&AGENTS, body, json!({"cpus": 4, "instances": 3}));
    assert_eq!((running.as_str(), deployments), ("two two two", 0));
}

#[test]
fn what_agents_have_in_common_is_given_up_elsewhere() {
    // The host of the old instance is too small for the new one; another one in the same rack is not.
    let mut world = World::new(&[]);
    world.cluster.add_agent_with("a1", "cpus:1;mem:400;ports:[31000-31100]", "rack:r1");
    world.create(app(1, json!({"constraints": [["rack", "UNIQUE"]]})));
    world.pass(5);
    world.cluster.add_agent_with("a2", "cpus:4;mem:400;ports:[31000-31100]", "rack:r1");
    world.update("/web", json!({"cmd": "two", "cpus": 3}));
    world.pass(30);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two", 0));
}

#[test]
fn old_ones_stay_if_their_end_would_not_help() {
    let unique = json!({"constraints": [["hostname", "UNIQUE"]]});
    assert_eq!(updated(&AGENTS, app(3, unique), json!({"cpus": 5})), ("one one one".to_owned(), 1));
    let elsewhere = json!({"constraints": [["hostname", "LIKE", "b.*"]]});
    assert_eq!(updated(&AGENTS, app(3, json!({})), elsewhere), ("one one one".to_owned(), 1));
    let missing = json!({"env": {"KEY": {"secret": "key"}}, "secrets": {"key": {"source": "file:none"}}});
    // Nothing is left that could be offered, so no offer shows that the secret is missing.
    let agents = [("a1", "cpus:4;mem:400")];
    let all = json!({"cpus": 4, "mem": 400, "portDefinitions": []});
    assert_eq!(updated(&agents, app(1, all.clone()), missing), ("one".to_owned(), 1));
    assert_eq!(updated(&agents, app(1, all), json!({})), ("two".to_owned(), 0));
}

#[test]
fn room_that_somebody_else_takes_is_made_only_once() {
    let mut world = World::new(&AGENTS);
    world.create(app(3, json!({"cpus": 4})));
    world.pass(5);
    world.update("/web", json!({"cmd": "two"}));
    world.cluster.takes_what_is_free = true;
    world.pass(120);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("one one", 1));
    world.cluster.takes_what_is_free = false;
    world.pass(120);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two two two", 0));
}

#[test]
fn a_bad_version_takes_the_place_of_one_instance_only() {
    let mut world = World::new(&AGENTS);
    world.create(app(3, json!({"constraints": [["hostname", "UNIQUE"]]})));
    world.pass(5);
    world.cluster.ends.push(("bad".to_owned(), TaskState::Failed));
    let id = world.update("/web", json!({"cmd": "bad"}));
    world.pass(120);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("one one", 1));
    world.command(Command::EndDeployment { id, revert: true }).expect("it is there");
    world.pass(30);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("one one one", 0));
}

#[test]
fn leaders_that_die_on_the_way_make_no_more_room() {
    for after in 0..60 {
        let mut world = World::new(&AGENTS);
        world.create(app(3, json!({"constraints": [["hostname", "UNIQUE"]]})));
        world.pass(5);
        world.left_by_kills = 2;
        world.update("/web", json!({"cmd": "two"}));
        world.crash_after = Some(after);
        world.pass(60);
        assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two two two", 0), "after {after}");
    }
}

#[test]
fn pods_are_updated_on_full_agents_too() {
    let mut world = World::new(&AGENTS);
    let pod = |command: &str| {
        let container =
            json!({"name": "c", "exec": {"command": {"shell": command}}, "resources": {"cpus": 3, "mem": 32}});
        json!({"id": "/p", "containers": [container], "scaling": {"kind": "fixed", "instances": 3}})
    };
    world.deploy(Edit::CreatePod(pod("one")));
    world.pass(5);
    world.deploy(Edit::UpdatePod { id: path("/p"), body: pod("two") });
    world.pass(30);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two two two", 0));
}

#[test]
fn without_a_master_no_room_is_made() {
    let mut world = World::new(&AGENTS);
    world.create(app(1, json!({})));
    world.pass(20);
    world.cluster.takes_what_is_free = true;
    world.input(Input::Scheduler(SchedulerEvent::Disconnected { message: String::new() }));
    world.update("/web", json!({"cmd": "two"}));
    world.pass(30);
    let framework = FrameworkId::new("f1").expect("an id");
    world.input(Input::Scheduler(SchedulerEvent::Subscribed { framework, resumed: false }));
    // Agents come back to a new master one after the other.
    world.pass(5);
    assert!(world.instances().iter().all(|one| !one.goal_stopped), "{:?}", world.instances());
    world.left_by_kills = 1;
    world.cluster.takes_what_is_free = false;
    world.pass(5);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two", 0));
}

#[test]
fn an_app_that_waited_after_failures_first_looks_for_room() {
    let mut world = World::new(&AGENTS);
    // Without checks a new instance would take over as soon as it runs.
    world.create(app(1, json!({"healthChecks": [{"protocol": "TCP"}]})));
    world.pass(20);
    world.answer_health(|_| ProbeResult::Passed);
    world.cluster.ends.push(("bad".to_owned(), TaskState::Failed));
    world.update("/web", json!({"cmd": "bad", "backoffSeconds": 10}));
    world.pass(2);
    world.cluster.takes_what_is_free = true;
    world.pass(10);
    assert_eq!(world.view().queue[&path("/web")].delayed_until, None, "the delay is over");
    assert_eq!(world.running(), ["one"]);
}

#[test]
fn no_room_is_made_while_another_framework_only_holds_the_offers() {
    let mut world = World::new(&AGENTS);
    world.create(app(3, json!({})));
    world.pass(20);
    world.left_by_kills = 3;
    world.cluster.takes_what_is_free = true;
    world.update("/web", json!({"cmd": "two"}));
    world.pass(90);
    assert_eq!(world.running(), ["one"; 3]);
    world.cluster.takes_what_is_free = false;
    world.pass(10);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two two two", 0));
}

#[test]
fn an_agent_that_restarts_is_waited_for() {
    let mut world = World::new(&AGENTS[..2]);
    world.create(app(1, json!({"cpus": 4})));
    world.pass(20);
    let other = if world.instances()[0].host == "a1" { "a2" } else { "a1" };
    world.left_by_kills = 1;
    world.cluster.reach(other, false, world.now.wall);
    world.update("/web", json!({"cmd": "two"}));
    world.pass(20);
    world.cluster.reach(other, true, world.now.wall);
    world.pass(10);
    assert_eq!((world.running().join(" ").as_str(), world.deployments()), ("two", 0));
}

#[test]
fn room_is_made_later_if_the_master_does_not_say_what_is_free() {
    let mut world = World::new(&AGENTS[..1]);
    world.create(app(1, json!({"cpus": 4})));
    world.pass(20);
    world.cluster.hides_free_resources = true;
    world.update("/web", json!({"cmd": "two"}));
    world.pass(30);
    assert_eq!(world.running(), ["one"]);
    world.pass(15);
    assert_eq!(world.running(), ["two"]);
}
