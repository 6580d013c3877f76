//! What the framework tells the master that it waits for.

use crate::{
    nodes::set,
    usage_limits::{apply, submit},
    world::World,
};
use batch_api::{WantedState, policy::UtcTime};
use batch_core::{Command, Input, ProblemChecker};
use proto_types::{AgentId, SchedulerEvent, demand::Demand, scheduling::Refusal};
use serde_json::json;

const SIZE: &str = "cpus:4;mem:4000";

/// Other frameworks fill all agents, so none is offered.
fn full() -> World {
    let names = ["a.lab", "b.lab", "c.lab"];
    let mut world = World::new(&names.map(|name| (name, SIZE)));
    names.iter().for_each(|name| world.occupy(name, SIZE));
    world.list_agents();
    world
}

fn admitted(world: &World, demand: &Demand) -> String {
    let agents = world.agents().filter(|(info, _)| demand.admits(&AgentId::new(&info.hostname).unwrap(), info));
    agents.map(|(info, _)| &info.hostname[..1]).collect()
}

#[test]
fn a_demand_has_the_size_layout_and_agents_of_its_job() {
    let cases = [
        (json!({"cpus": 4}), ("cpus:4;mem:1", 1, None, "abc")),
        (json!({"tasks": 6, "tasks_per_node": 2}), ("cpus:1;mem:1", 6, Some(2), "abc")),
        (json!({"tasks": 5, "nodes": 2}), ("cpus:3;mem:3", 2, Some(1), "abc")),
        (json!({"tasks": 8, "exclusive": true}), ("cpus:4;mem:4", 2, Some(1), "abc")),
        (json!({"constraints": ["hostname!=b"]}), ("cpus:1;mem:1", 1, None, "ac")),
        (json!({"partition": "p"}), ("cpus:1;mem:1", 1, None, "c")),
    ];
    for (job, expected) in cases {
        let mut world = full();
        apply(&mut world, json!({"partitions": {"all": {"agents": "ALL", "default": true}, "p": {"agents": "c"}}}));
        submit(&mut world, "ann", job.clone());
        world.pass(1);
        let one = &world.demands[0];
        assert_eq!((&*one.resources.to_string(), one.count, one.per_agent, &*admitted(&world, one)), expected, "{job}");
        assert_eq!((one.all_at_once, one.whole_agents), (one.count > 1, job["exclusive"] == true), "{job}");
    }
}

#[test]
fn equal_jobs_share_a_demand_within_their_limits() {
    let mut world = full();
    let jobs = [json!({}), json!({"array": "1-50%7"}), json!({"cpus": 2, "priority": 1}), json!({"cpus": 5})];
    let [first, array, ..] = jobs.map(|job| submit(&mut world, "ann", job));
    let counts = |world: &mut World| {
        world.pass(1);
        world.demands.iter().map(|one| format!("{}: {}", one.id, one.count)).collect::<Vec<_>>()
    };
    assert_eq!(counts(&mut world)[1..], ["a job like 1: 8"]);
    world.ask(Command::Cancel { job: first, elements: None }).unwrap();
    assert_eq!(counts(&mut world)[1..], ["a job like 1: 7"]);
    assert_eq!(world.view().demand_of(&world.job(array)), Some("a job like 1"));
    apply(&mut world, json!({"per_user": {"cpus": 5}}));
    assert!(counts(&mut world)[1].ends_with(": 3"));
}

#[test]
fn the_master_knows_the_preemptor_before_the_victim_gets_its_signal() {
    let mut world = World::new(&[("a", SIZE), ("b", SIZE)]);
    let low = json!({"preemption": {"signal": "USR1", "grace_time": "60s"}});
    apply(&mut world, json!({"qos": {"high": {"preempts": ["low"]}, "low": low}}));
    submit(&mut world, "ann", json!({"qos": "low", "array": "1-8"}));
    submit(&mut world, "ben", json!({"qos": "high", "array": "1-2"}));
    world.pass(5);
    let [demand] = &world.demands[..] else { panic!("{:?}", world.demands) };
    assert_eq!((demand.count, demand.replaces.len(), &*admitted(&world, demand)), (2, 2, "b"));
    assert!(!world.controls.is_empty() && world.unreplaced.is_empty());
}

#[test]
fn reservations_and_nodes_that_are_down_bind_other_frameworks() {
    let mut world = full();
    let [start, end] = [10_000, 20_000].map(|after| UtcTime(world.now.wall.0 + after).to_string());
    apply(
        &mut world,
        json!({"reservations": {"course": {"start": start, "end": end, "agents": "a", "users": ["ann"]}}}),
    );
    assert_eq!(world.demands.len(), 1, "the reservation does not wait for a tick");
    set(&mut world, "b", WantedState::Down);
    assert_eq!(world.demands.len(), 2);
    set(&mut world, "c", WantedState::Drain);
    let after = |world: &mut World, seconds| {
        world.pass(seconds);
        world.demands.iter().filter(|one| one.period.is_some()).map(|one| admitted(world, one)).collect::<String>()
    };
    assert_eq!(after(&mut world, 1), "ba");
    world.crash();
    assert_eq!(after(&mut world, 1), "ba");
    world.list_agents();
    assert_eq!([after(&mut world, 1), after(&mut world, 25)], ["ba", "b"]);
}

#[test]
fn only_a_refused_permission_drops_the_periods_and_that_is_a_problem() {
    let invalid = Refusal::Invalid { field: String::new(), message: String::new() };
    for (refusal, demands, problems) in [(invalid, 2, 0), (Refusal::Unauthorized("no".to_owned()), 1, 1)] {
        let mut world = full();
        let listed = |world: &World| ProblemChecker::default().stuck(&world.view(), world.now).len();
        set(&mut world, "b", WantedState::Down);
        submit(&mut world, "ann", json!({}));
        world.pass(1);
        world.input(Input::Scheduler(SchedulerEvent::Refused { call: "SetDemands", refusal }));
        world.pass(1);
        assert_eq!((world.demands.len(), listed(&world)), (demands, problems));
        set(&mut world, "b", WantedState::Resume);
        world.pass(1);
        assert_eq!(listed(&world), 0);
    }
}

#[test]
fn a_reservation_binds_agents_that_join_later_under_any_of_their_names() {
    let mut world = full();
    let [start, end] = [0, 20_000].map(|after| UtcTime(world.now.wall.0 + after).to_string());
    let course = json!({"start": start, "end": end, "agents": "A,n[1-2]", "users": ["ann"]});
    apply(&mut world, json!({"reservations": {"course": course}}));
    world.pass(1);
    for name in ["N2.lab", "n3.lab"] {
        world.join(name, SIZE);
    }
    assert_eq!(admitted(&world, &world.demands[0]), "Na");
}

#[test]
fn an_uneven_gang_demands_what_it_needs_on_each_agent() {
    let cases = [
        (json!({"memory": {"per_node": 3000}}), ["cpus:4;mem:3000", "cpus:1;mem:3000"]),
        (json!({"memory": "all"}), ["cpus:4;mem:4000", "cpus:1;mem:3000"]),
        (json!({"memory": "share"}), ["cpus:4;mem:4000", "cpus:1;mem:3000"]),
    ];
    for (slurm, expected) in cases {
        let agents = [("a", SIZE), ("b", "cpus:1;mem:3000")];
        let mut world = World::new(&agents);
        agents.iter().for_each(|(name, size)| world.occupy(name, size));
        world.list_agents();
        world.submit("ann", &json!({"script": "#!/bin/sh", "mem": 0, "tasks": 5, "slurm": slurm}).to_string());
        world.pass(1);
        let one = &world.demands[0];
        let sizes = agents.map(|(name, _)| one.resources_on(&AgentId::new(name).unwrap()).to_string());
        assert_eq!(sizes, expected, "{slurm}");
        assert_eq!((one.count, one.per_agent, one.all_at_once), (2, Some(1), true));
    }
}

#[test]
fn an_uneven_gang_only_leaves_its_agents_for_services() {
    let agents = [("a", SIZE), ("b", "cpus:1;mem:3000"), ("c", "cpus:1;mem:3000")];
    let mut world = World::new(&agents);
    agents.iter().for_each(|(name, size)| world.occupy(name, size));
    world.list_agents();
    submit(&mut world, "ann", json!({"tasks": 5, "nodes": 2}));
    let next = |world: &mut World| {
        world.pass(10);
        admitted(world, &world.demands[0])
    };
    assert!((0..60).all(|_| next(&mut world) == "ab"));
    world.mark_service("b", "cpus:0.5", false);
    world.list_agents();
    assert_eq!(next(&mut world), "ac");
}

#[test]
fn a_whole_agent_is_what_apps_on_every_agent_leave() {
    let all_memory = json!({"script": "#!/bin/sh", "mem": 0, "slurm": {"memory": "all"}});
    for job in [json!({"command": ["x"], "mem": 1, "exclusive": true}), all_memory] {
        for on_every_agent in [true, false] {
            let mut world = World::new(&[("a", "cpus:4;mem:4000;ports:[1-9]")]);
            world.occupy("a", "cpus:0.1;mem:16");
            world.mark_service("a", "cpus:0.1;mem:16", on_every_agent);
            world.list_agents();
            world.submit("ann", &job.to_string());
            world.pass(10);
            assert_eq!(world.running().len(), usize::from(on_every_agent), "{job}");
        }
    }
}
