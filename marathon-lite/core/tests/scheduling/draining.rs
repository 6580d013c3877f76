//! Instances that load balancers take out of use before they are ended.

use crate::world::{World, path};
use marathon_lite_core::scheduler::{Answer, Command, Force, Refused};
use proto_types::{KillPolicy, TaskId, TaskState};
use serde_json::{Value, json};

fn app(cmd: &str, instances: u32) -> Value {
    let labels = json!({"PROFFER_DRAIN_SECONDS": "60"});
    json!({"id": "/web", "cmd": cmd, "cpus": 1, "mem": 10, "instances": instances, "labels": labels})
}

/// A world in which this app runs.
fn world(app: Value) -> World {
    let agent = "cpus:8;mem:800;ports:[31000-31100]";
    let mut world = World::new(&[("a1", agent), ("a2", agent)]);
    world.create(app);
    world.pass(5);
    assert_eq!(world.deployments(), 0);
    world
}

/// Those that are being killed and still serve.
fn draining(world: &World) -> Vec<TaskId> {
    let instances = world.instances();
    let draining = instances.iter().filter(|one| one.condition.task_state() == "TASK_KILLING");
    draining.map(|one| one.id.clone()).collect()
}

fn taken_out(world: &mut World, task: &TaskId) -> Result<Answer, Refused> {
    world.command(Command::TakenOut { task: task.clone(), balancer: String::new(), balancers: 1 })
}

fn kill(task: &TaskId, force: bool) -> Command {
    Command::KillInstances { instances: vec![task.clone()], scale: false, wipe: false, force }
}

/// Never fewer than two run that nobody kills.
fn at_least_two(world: &World) -> Result<(), String> {
    let running = world.running();
    if running.len() < 2 { Err(format!("only {running:?}")) } else { Ok(()) }
}

#[test]
fn the_old_are_drained_when_the_new_serve() {
    let mut world = world(app("one", 2));
    world.watch = Some(at_least_two);
    let strategy = json!({"progressDeadlineSeconds": 10});
    world.update("/web", json!({"cmd": "two", "upgradeStrategy": strategy}));
    world.pass(30);
    assert_eq!((world.running(), draining(&world).len()), (vec!["two".to_owned(); 2], 2));
    assert_eq!((world.deployments(), world.count("deployment_failed")), (1, 0), "nothing moves, and nothing is wrong");
    let reported = |kind: &str, key: &str, value: &str| {
        let field = format!("\"{key}\":\"{value}\"");
        world.events.iter().filter(|event| event.kind == kind && event.json.contains(&field)).count()
    };
    assert_eq!(reported("instance_changed_event", "condition", "Killing"), 2);
    assert_eq!(reported("status_update_event", "taskStatus", "TASK_KILLING"), 2);
    for task in draining(&world) {
        assert_eq!(taken_out(&mut world, &task), Ok(Answer::Done));
    }
    world.pass(1);
    assert_eq!((world.instances().len(), world.deployments()), (2, 0));
}

#[test]
fn another_takes_the_place_of_one_that_is_drained() {
    let mut world = world(app("one", 2));
    let first = world.instances()[0].id.clone();
    world.command(kill(&first, false)).expect("it is there");
    // So it is when somebody else kills one, such as whoever drains its agent.
    let second = world.instances().iter().map(|one| one.id.clone()).find(|id| *id != first).expect("another one");
    let wall = world.now.wall;
    world.cluster.kill(&second, KillPolicy::default(), wall);
    world.pass(5);
    assert_eq!((world.running().len(), draining(&world).len()), (2, 2));
    world.command(kill(&first, true)).expect("it is there");
    assert_eq!(draining(&world), std::slice::from_ref(&second), "who forces it does not wait");
    assert_eq!(taken_out(&mut world, &second), Ok(Answer::Done));
    world.pass(5);
    assert_eq!((world.running().len(), world.instances().len()), (2, 2));
}

#[test]
fn where_two_do_harm_the_end_is_waited_for() {
    let mut body = app("one", 1);
    body["labels"]["MARATHON_SINGLE_INSTANCE_APP"] = json!("true");
    body["upgradeStrategy"] = json!({"minimumHealthCapacity": 0, "maximumOverCapacity": 0});
    let mut world = world(body);
    let only = world.instances()[0].id.clone();
    world.command(kill(&only, false)).expect("it is there");
    world.pass(5);
    assert_eq!((world.running().len(), draining(&world)), (0, vec![only.clone()]));
    assert_eq!(taken_out(&mut world, &only), Ok(Answer::Done));
    world.pass(5);
    assert_eq!(world.running().len(), 1);
}

#[test]
fn a_new_leader_goes_on_with_it() {
    let mut world = world(app("one", 1));
    let first = world.instances()[0].id.clone();
    world.command(kill(&first, false)).expect("it is there");
    world.crash();
    world.pass(5);
    assert_eq!(draining(&world), std::slice::from_ref(&first));
    assert_eq!(taken_out(&mut world, &first), Ok(Answer::Done));
    assert_eq!(world.cluster.tasks[&first].state, TaskState::Killed);
}

#[test]
fn only_who_is_being_killed_is_taken_out() {
    let mut world = world(app("one", 1));
    let first = world.instances()[0].id.clone();
    let refused = taken_out(&mut world, &first);
    assert_eq!(refused, Err(Refused::Conflict(format!("Task '{first}' is not being killed"))));
    let nobody = TaskId::new("web.none").expect("an id");
    assert!(matches!(taken_out(&mut world, &nobody), Err(Refused::NotFound(_))));
    assert_eq!(world.running().len(), 1);
}

#[test]
fn a_drain_that_is_no_time_is_refused_where_it_stands() {
    let mut world = World::new(&[]);
    let edit = |body| Command::Edit {
        edit: marathon_lite_core::scheduler::Edit::UpdateApp { id: path("/web"), body, partial: true, create: true },
        force: Force::Never,
        dry_run: false,
    };
    for wrong in ["a minute", "-1", "1.5", "", "86401"] {
        let mut body = app("one", 1);
        body["labels"]["PROFFER_DRAIN_SECONDS"] = json!(wrong);
        let Err(Refused::Request(refusal)) = world.command(edit(body)) else { panic!("{wrong:?} is taken") };
        let [detail] = refusal.details() else { panic!("{refusal}") };
        assert_eq!((refusal.status(), detail.path.as_str()), (422, "/labels/PROFFER_DRAIN_SECONDS"));
        let why = format!("must be a whole number of seconds from 0 to 86400, but is '{wrong}'");
        assert_eq!(detail.errors, [why]);
    }
}

#[test]
fn an_instance_with_a_stable_address_gets_its_whole_drain_time() {
    let mut app = app("one", 1);
    app["labels"]["VIP_0"] = "/web:80".into();
    let mut world = world(app);
    world.update("/web", json!({"instances": 0}));
    world.pass(5);
    let task = draining(&world).remove(0);
    assert_eq!(taken_out(&mut world, &task), Ok(Answer::Done));
    world.pass(50);
    assert_eq!(draining(&world), [task]);
}

#[test]
fn the_default_drain_also_covers_stable_addresses_unless_the_replacement_has_to_wait() {
    let with = |labels: Value, over: u32| {
        let mut world = World::new(&[("a1", "cpus:8;mem:800;ports:[31000-31100]")]);
        world.config.capabilities.drain = Some(std::time::Duration::from_secs(60));
        world.crash();
        let strategy = json!({"minimumHealthCapacity": 0, "maximumOverCapacity": over});
        world.create(
            json!({"id": "/web", "cmd": "one", "cpus": 1, "mem": 10, "labels": labels, "upgradeStrategy": strategy}),
        );
        world.pass(5);
        world.command(kill(&world.instances()[0].id, false)).unwrap();
        world.pass(10);
        draining(&world).len()
    };
    assert_eq!(with(json!({}), 1), 0);
    assert_eq!(with(json!({"VIP_0": "/web:80"}), 1), 1);
    assert_eq!(with(json!({"VIP_0": "/web:80"}), 0), 0);
    assert_eq!(with(json!({"VIP_0": "/web:80", "MARATHON_SINGLE_INSTANCE_APP": "true"}), 0), 0);
}

#[test]
fn an_app_that_allows_no_additional_instance_waits_for_a_drained_one() {
    let mut app = app("one", 1);
    app["upgradeStrategy"] = json!({"minimumHealthCapacity": 0, "maximumOverCapacity": 0});
    let mut world = world(app);
    world.command(kill(&world.instances()[0].id, false)).unwrap();
    world.pass(10);
    assert_eq!((draining(&world).len(), world.instances().len()), (1, 1));
}

#[test]
fn the_default_drain_is_left_out_if_the_successor_has_to_wait_for_it() {
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 5}}]);
    let database = json!({"container": {"type": "MESOS", "volumes": volumes}});
    let fixed_port = json!({"requirePorts": true, "portDefinitions": [{"port": 31_000}]});
    let stops_first = json!({"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0}});
    for (fields, is_drained) in [(database, false), (fixed_port, false), (stops_first, false), (json!({}), true)] {
        let mut config = crate::reservations::world(&[]).config;
        config.capabilities.drain = Some(std::time::Duration::from_secs(30));
        let mut world = World::with(config, &[("a1", "cpus:8;mem:800;disk:10;ports:[31000-31100]")]);
        let mut app =
            json!({"id": "/web", "cmd": "old", "labels": {"HAPROXY_0_VHOST": "web.test", "VIP_0": "/web:80"}});
        app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        world.create(app);
        world.pass(5);
        world.update("/web", json!({"cmd": "new"}));
        world.pass(20);
        assert_eq!((world.running(), draining(&world).len()), (vec!["new".to_owned()], is_drained.into()), "{fields}");
    }
}
