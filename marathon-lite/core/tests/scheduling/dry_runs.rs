//! Dry runs say what would happen.

use crate::{reservations, world::World};
use durable_core::dry_run::{Scenario, TaskOutcome};
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Answer, Command, DryRun, Edit, Force},
};
use proto_types::{ResourceName, Role, Scalar};
use serde_json::{Value, json};

const SIZE: &str = "cpus:4;mem:1000;ports:[1000-1009]";

fn app(id: &str, cpus: f64, instances: u32) -> Value {
    json!({"id": id, "cmd": "serve", "cpus": cpus, "mem": 1, "instances": instances})
}

fn with(mut app: Value, field: &str, value: Value) -> Value {
    app[field] = value;
    app
}

/// The sorted outcomes for the tasks on an agent.
pub(crate) fn drain(world: &World, agent: &str) -> Vec<String> {
    let rehearsal = DryRun { view: &world.view(), config: &world.config, now: Timestamp::default() };
    let line = |(task, task_outcome): (proto_types::TaskId, TaskOutcome)| {
        let app = task.as_str().split('.').next().unwrap();
        match task_outcome {
            TaskOutcome::Moves(agent, resources) => format!("{app} -> {agent} with {}", resources.quantities()),
            TaskOutcome::Restarts(agent, _) => format!("{app} stops, then -> {agent}"),
            TaskOutcome::Unplaceable(reason) => format!("{app}: {reason}"),
            TaskOutcome::Unneeded => format!("{app} ends"),
        }
    };
    let mut lines: Vec<String> = rehearsal.drain(world.cluster.scenario(&[agent])).into_iter().map(line).collect();
    lines.sort();
    lines
}

fn apply_in(world: &mut World, scenario: Scenario, body: Value) -> Vec<String> {
    let answer = world.command(Command::Edit { edit: Edit::Apply(body), force: Force::Never, dry_run: true });
    let Ok(Answer::Planned(plan)) = answer else { panic!("not planned: {answer:?}") };
    let rehearsal = DryRun { view: &world.view(), config: &world.config, now: Timestamp::default() };
    let mut lines = Vec::new();
    for placement in rehearsal.deploy(&plan, scenario) {
        lines.extend(placement.agents.values().map(|(host, count)| format!("{} {count} on {host}", placement.id)));
        if placement.unplaced > 0 {
            lines.push(format!("{} {} nowhere: {}", placement.id, placement.unplaced, placement.reason));
        }
    }
    lines
}

/// The placements of new instances.
fn apply(world: &mut World, apps: Value) -> Vec<String> {
    let scenario = world.cluster.scenario(&[]);
    apply_in(world, scenario, json!({"apps": apps}))
}

#[test]
fn a_drain_respects_constraints_and_fixed_ports_and_moves_pods_whole() {
    let mut world = World::new(&[("a1", SIZE)]);
    let container =
        |name, cpus| json!({"name": name, "exec": {"command": {"shell": "x"}}, "resources": {"cpus": cpus, "mem": 10}});
    let pod = json!({"id": "/pod", "containers": [container("a", 0.5), container("b", 0.25)]});
    let unique = with(app("/unique", 0.1, 2), "constraints", json!([["hostname", "UNIQUE"]]));
    let fixed =
        with(with(app("/fixed", 0.1, 2), "portDefinitions", json!([{"port": 1000}])), "requirePorts", json!(true));
    world.deploy(Edit::Apply(json!({"apps": [unique, fixed], "pods": [pod]})));
    world.pass(1);
    assert_eq!(drain(&world, "a1")[0], "fixed: no other agent is active");
    world.cluster.add_agent("a2", SIZE);
    world.pass(1);
    let task_outcomes = drain(&world, "a1");
    assert_eq!(task_outcomes[0], "fixed: each instance needs port 1000, which is in use on 1 of 1 agent");
    assert!(
        task_outcomes[1].starts_with("pod -> a2 with cpus:") && task_outcomes[2].starts_with("pod -> a2"),
        "{task_outcomes:?}"
    );
    assert_eq!(task_outcomes[3..], ["unique: constraint [hostname, UNIQUE] is not met on 1 of 1 agent (a2)"]);
}

#[test]
fn two_roles_do_not_get_the_same_room() {
    let mut world = World::new(&[("a1", SIZE)]);
    world.create(app("/a", 2.0, 1));
    world.create(with(app("/dev/b", 2.0, 1), "role", json!("dev")));
    world.pass(300);
    world.cluster.add_agent("a2", "cpus:3;mem:1000;ports:[1000-1009]");
    let lacking =
        "dev_b: each instance needs 2 cpus, but the largest free amount is 1, on a2 (1 of 1 agent lacks cpus)";
    assert_eq!(drain(&world, "a1"), ["a -> a2 with cpus:2;mem:1", lacking]);
}

#[test]
fn instances_with_data_get_reservations_keep_them_and_cannot_move() {
    let mut world = reservations::world(&reservations::AGENTS[..2]);
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 40}});
    let database =
        |cpus, instances| with(app("/db", cpus, instances), "container", json!({"type": "MESOS", "volumes": [volume]}));
    let placed = apply(&mut world, json!([database(0.5, 5)]));
    assert_eq!(placed[..2], ["/db 2 on a1", "/db 2 on a2"]);
    assert!(
        placed[2].starts_with("/db 1 nowhere: each instance needs 40 MiB of disk, but the largest free amount is 20"),
        "{placed:?}"
    );
    world.create(database(0.5, 1));
    world.pass(1);
    let host = reservations::resident_hosts(&world).remove(0).0;
    assert_eq!(drain(&world, &host), [format!("db: its persistent volume is on {host}")]);
    assert_eq!(apply(&mut world, json!([database(2.0, 1)])), [format!("/db 1 on {host}")]);
}

#[test]
fn a_dry_run_that_makes_one_reservation_per_round_is_cut_short() {
    let mut world = reservations::world(&[("a1", "cpus:40;mem:1000;disk:1000;ports:[1000-1999]")]);
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 1}});
    let database = with(app("/db", 0.1, 300), "container", json!({"type": "MESOS", "volumes": [volume]}));
    assert_eq!(
        apply(&mut world, json!([database])),
        ["/db 100 on a1", "/db 200 nowhere: a dry run stops after 200 rounds of offers"]
    );
}

#[test]
fn a_deployment_uses_the_room_of_the_instances_that_it_ends() {
    let mut world = World::new(&[("a1", SIZE), ("a2", SIZE)]);
    assert_eq!(apply(&mut world, json!([app("/web", 2.0, 4)])), ["/web 2 on a1", "/web 2 on a2"]);
    world.pass(1);
    assert_eq!(world.running().len(), 0);
    world.create(app("/web", 2.0, 4));
    world.pass(1);
    let full = "/web 1 nowhere: each instance needs 2 cpus, and none is free (2 of 2 agents)";
    assert_eq!(apply(&mut world, json!([app("/web", 2.0, 5)])), [full]);
    assert_eq!(apply(&mut world, json!([app("/web", 4.0, 2)])), ["/web 1 on a1", "/web 1 on a2"]);
    let placed = apply(&mut world, json!([app("/new", 2.0, 2), app("/web", 2.0, 3)]));
    assert!(placed[0].starts_with("/new 1 on a") && placed[1].starts_with("/new 1 nowhere"), "{placed:?}");
}

#[test]
fn a_limit_bounds_all_agents_together() {
    let mut world = World::new(&[("a1", SIZE), ("a2", SIZE)]);
    let mut scenario = world.cluster.scenario(&[]);
    scenario.headrooms.insert(Role::any(), [(ResourceName::Cpus, Scalar::from_units(3))].into_iter().collect());
    let refused = "/web 1 nowhere: each instance needs 2 cpus and 1 MiB of memory, but limits and guarantees \
                   leave role * only 1 cpu";
    assert_eq!(apply_in(&mut world, scenario, json!({"apps": [app("/web", 2.0, 2)]})), ["/web 1 on a1", refused]);
}

#[test]
fn ten_thousand_instances_are_placed_on_a_thousand_agents() {
    let mut world = World::new(&[]);
    (0..1000).for_each(|agent| world.cluster.add_agent(&format!("a{agent}"), "cpus:10;mem:1000;ports:[1000-1099]"));
    let placed = apply(&mut world, json!([app("/web", 1.0, 10_001)]));
    assert!(placed[..1000].iter().all(|line| line.starts_with("/web 10 on ")));
    assert!(
        placed[1000].starts_with("/web 1 nowhere: it fits on none of 1000 agents; in a sample"),
        "{}",
        placed[1000]
    );
}
