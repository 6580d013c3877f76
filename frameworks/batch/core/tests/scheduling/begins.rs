//! What begins when.

use crate::world::World;
use batch_api::JobId;
use batch_core::Command;

fn jobs(world: &World) -> Vec<&str> {
    world.running().into_iter().map(|task| task.split(['.', '_']).next().unwrap()).collect()
}

#[test]
fn an_array_runs_as_many_at_once_as_it_says() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let id = world.submit("ann", r#"{"command": ["x"], "array": "1-5%2"}"#);
    assert_eq!(world.running(), ["1_1.1.0", "1_2.1.0"]);
    world.finish_all();
    world.finish_all();
    assert_eq!(world.running(), ["1_5.1.0"]);
    assert_eq!(world.job(id).tally.completed, 4);
    world.finish_all();
    assert_eq!(world.outcome(id), "COMPLETED");
}

#[test]
fn all_tasks_of_a_gang_start_or_none() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000"), ("b", "cpus:2;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1}"#);
    let gang = world.submit("ben", r#"{"command": ["x"], "mem": 1, "tasks": 4}"#);
    assert_eq!(jobs(&world), ["1"]);
    let why = world.view().why(gang, world.now).unwrap();
    assert_eq!(why, "waiting for 4 sets of 1 cpu and 1 MiB of memory, all at once");
    world.finish_all();
    assert_eq!(world.running(), ["2.1.0", "2.1.1", "2.1.2", "2.1.3"]);
    let hosts: Vec<String> = world.job(gang).elements[&0].ranks.iter().map(|rank| rank.host.clone()).collect();
    assert_eq!(hosts, ["a", "a", "b", "b"]);
}

#[test]
fn a_gang_starts_as_soon_as_enough_agents_have_joined() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1, "tasks": 2, "nodes": 2}"#);
    assert!(world.running().is_empty());
    world.join("b", "cpus:2;mem:4000");
    assert_eq!(world.running(), ["1.1.0", "1.1.1"]);
}

#[test]
fn whoever_used_less_goes_first() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "array": "1-9"}"#);
    assert_eq!(jobs(&world), ["1"; 4]);
    world.submit("ben", r#"{"command": ["x"], "array": "1-9"}"#);
    world.finish_all();
    assert_eq!(jobs(&world), ["1", "1", "2", "2"]);
    let urgent = world.submit("ann", r#"{"command": ["x"], "priority": 1}"#);
    world.finish_all();
    assert_eq!(jobs(&world).iter().filter(|job| **job == urgent.to_string()).count(), 1);
}

#[test]
fn nobody_is_delayed_by_those_who_go_before() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1, "cpus": 3, "time_limit_seconds": 100}"#);
    let large = world.submit("ann", r#"{"command": ["x"], "mem": 1, "cpus": 4}"#);
    // It would run on when the large one could begin.
    let long = world.submit("ann", r#"{"command": ["x"], "mem": 1, "time_limit_seconds": 200}"#);
    assert_eq!(world.running(), ["1.1.0"]);
    let short = world.submit("ann", r#"{"command": ["x"], "mem": 1, "time_limit_seconds": 90}"#);
    assert_eq!(world.running(), ["1.1.0", "4.1.0"]);
    world.pass(1);
    let why = |world: &World| world.view().why(large, world.now).unwrap();
    assert_eq!(why(&world), "waiting for an agent with 4 cpus and 1 MiB of memory free", "only the master promises");
    let start = proto_types::time::Wall(world.now.wall.0 + 99_000);
    world.input(batch_core::Input::Starts([(format!("a job like {large}"), start)].into()));
    assert!(why(&world).ends_with("; it will start in 99 s at the latest, based on the time limits of running tasks"));
    world.pass(99);
    assert_eq!((world.outcome(JobId(1)), world.outcome(short)), ("TIMEOUT", "TIMEOUT"));
    assert_eq!(jobs(&world), [large.to_string()]);
    world.finish_all();
    assert_eq!(jobs(&world), [long.to_string()]);
}

#[test]
fn a_large_job_is_not_starved_by_small_ones_without_a_limit() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1, "array": "1-4"}"#);
    let large = world.submit("ann", r#"{"command": ["x"], "mem": 1, "cpus": 4}"#);
    world.submit("ben", r#"{"command": ["x"], "mem": 1, "array": "1-99", "priority": -1}"#);
    for index in 1..=4 {
        world.end(&format!("1_{index}.1.0"), proto_types::TaskState::Finished, None);
        world.settle();
    }
    assert_eq!(jobs(&world), [large.to_string()]);
}

#[test]
fn what_has_no_place_keeps_nobody_else_from_one() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    for _ in 0..1000 {
        world.submit("ann", r#"{"command": ["x"], "gpus": 1}"#);
    }
    world.submit("ben", r#"{"command": ["x"]}"#);
    assert_eq!(jobs(&world), ["1001"]);
}

#[test]
fn small_gangs_fill_an_agent_at_once() {
    let mut world = World::new(&[("a", "cpus:8;mem:4000"), ("b", "cpus:8;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1, "tasks": 2, "array": "1-99"}"#);
    assert_eq!(world.running().len(), 16);
}

#[test]
fn what_is_held_or_has_a_time_waits() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let held = world.submit("ann", r#"{"command": ["x"], "held": true}"#);
    let begin = world.now.wall.0 + 5000;
    world.submit("ann", &format!(r#"{{"command": ["x"], "begin_ms": {begin}}}"#));
    world.pass(4);
    assert!(world.running().is_empty());
    world.pass(1);
    assert_eq!(world.running(), ["2.1.0"]);
    world.ask(Command::Release(held)).unwrap();
    assert_eq!(world.running(), ["1.1.0", "2.1.0"]);
}

#[test]
fn an_exclusive_job_has_its_agents_for_itself() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000"), ("b", "cpus:4;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"]}"#);
    world.submit("ann", r#"{"command": ["x"], "exclusive": true}"#);
    world.submit("ann", r#"{"command": ["x"], "array": "1-9"}"#);
    assert_eq!(world.tasks["2.1.0"].info.resources.to_string(), "cpus:4;mem:4000");
    assert_eq!(jobs(&world), ["1", "2", "3", "3", "3"]);
}

#[test]
fn agents_are_chosen_as_asked() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000"), ("b", "cpus:4;mem:4000"), ("c", "cpus:1;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "constraints": ["hostname=b"]}"#);
    world.submit("ann", r#"{"command": ["x"]}"#);
    let hosts: Vec<&str> = world.tasks.values().map(|task| task.agent.as_str()).collect();
    assert_eq!(hosts, ["b", "c"], "the small one leaves the large agents whole");
    let spread = world.submit("ann", r#"{"command": ["x"], "nodes": 2}"#);
    let hosts: Vec<String> = world.job(spread).elements[&0].ranks.iter().map(|rank| rank.host.clone()).collect();
    assert_eq!(hosts, ["b", "a"]);
}

#[test]
fn a_gang_waits_for_what_others_have() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000"), ("b", "cpus:2;mem:4000")]);
    world.occupy("b", "cpus:2");
    let gang = world.submit("ann", r#"{"command": ["x"], "mem": 1, "tasks": 4}"#);
    // Longer than offers are held at once.
    world.pass(40);
    assert!(world.running().is_empty());
    world.vacate("b", "cpus:2");
    world.pass(2);
    assert_eq!((world.running().len(), jobs(&world)[0]), (4, &*gang.to_string()));
}

#[test]
fn a_waiting_job_names_its_constraints() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let id = world.submit("ann", r#"{"command": ["x"], "mem": 1, "constraints": ["rack=r9", "!ssd"]}"#);
    world.pass(1);
    let why = world.view().why(id, world.now).unwrap();
    assert!(
        why.starts_with("waiting for an agent with 1 cpu and 1 MiB of memory free, where rack=r9 and !ssd"),
        "{why}"
    );
}

#[test]
fn a_job_is_run_at_its_times() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let id = world.submit("ann", r#"{"command": ["x"], "schedule": "*/5 * * * *"}"#);
    let why = world.view().why(id, world.now).unwrap();
    assert!(why.starts_with("it runs again in 3 minutes, at ") && why.ends_with(" UTC"), "{why}");
    world.pass(200);
    assert_eq!(world.running(), ["2.1.0"]);
    world.pass(300);
    assert_eq!(world.running(), ["2.1.0"], "a time is left out while the run before goes on");
    world.finish_all();
    // The leader dies when the time comes, and the next one makes up for it.
    world.crash_after = Some(0);
    world.pass(301);
    assert_eq!(world.running(), ["3.1.0"]);
    world.ask(Command::Cancel { job: id, elements: None }).unwrap();
    world.finish_all();
    world.pass(600);
    assert_eq!((world.running().len(), world.outcome(id)), (0, "CANCELLED"));
}
