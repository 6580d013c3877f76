//! Short elements of arrays wait on their agents.

use crate::world::World;
use batch_api::{
    JobId,
    listing::{Selection, State},
};
use batch_core::Command;
use proto_types::TaskState;

const ARRAY: &str = r#"{"command": ["x"], "mem": 1, "array": "1-200"}"#;

/// A world with two cpus in which some elements of this job have ended immediately.
fn after_short_elements(spec: &str) -> (World, JobId) {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    let job = world.submit("ann", spec);
    assert!(world.waiting().is_empty(), "nothing is known about the job yet");
    (0..12).for_each(|_| world.finish_all());
    (world, job)
}

/// Ends everything, and returns how many tasks have run.
fn finish(world: &mut World) -> usize {
    while !world.running().is_empty() {
        assert!(world.running().len() <= 2);
        world.finish_all();
    }
    world.tasks.values().filter(|task| task.state == TaskState::Finished).count()
}

#[test]
fn short_elements_get_successors_and_run_once() {
    let (mut world, job) = after_short_elements(ARRAY);
    assert!(!world.waiting().is_empty());
    let listing = world.view().list(&batch_core::Caller::Unknown, &Selection::default(), &[], world.now).unwrap();
    assert_eq!(listing.rows.iter().filter(|row| row.state == State::Running).count(), 2);
    assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"));
}

#[test]
fn no_chain_takes_the_rest_of_an_array_while_another_cpu_runs_out_of_work() {
    for elements in (100..400).step_by(23) {
        let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
        let job = world.submit("ann", &ARRAY.replace("200", &elements.to_string()));
        let mut steps = 0;
        while world.outcome(job).is_empty() {
            world.finish_all();
            steps += 1;
        }
        assert!(steps <= elements / 2 + 1, "{steps} steps for {elements} elements");
    }
}

#[test]
fn a_slow_round_trip_does_not_make_a_process_count_as_long() {
    for (spec, has_successors) in [(ARRAY.to_owned(), true), (ARRAY.replace('{', r#"{"docker": "debian", "#), false)] {
        let mut world = World::new(&[("a", "cpus:1;mem:4000")]);
        world.submit("ann", &spec);
        world.end("1_1.1.0", TaskState::Finished, None);
        world.now.wall.0 += 150;
        world.settle();
        assert_eq!(!world.waiting().is_empty(), has_successors, "{spec}");
    }
}

#[test]
fn jobs_with_a_limit_or_without_requeue_get_none() {
    for spec in [ARRAY.replace("1-200", "1-200%50"), ARRAY.replace('{', r#"{"requeue": false, "#)] {
        let (world, _) = after_short_elements(&spec);
        assert!(world.tasks.values().all(|task| task.info.successor_of().is_none()), "{spec}");
    }
}

#[test]
fn a_chain_counts_as_one_running_element() {
    for crash_after in (0..400).step_by(13).map(Some).chain([None]) {
        let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
        let job = world.submit("ann", ARRAY);
        (0..12).for_each(|_| world.finish_all());
        assert!(!world.waiting().is_empty());
        assert_eq!(world.view().show(&world.job(job), world.now).elements.active, 2);
        world.crash_after = crash_after;
        assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"), "crash after {crash_after:?}");
    }
}

#[test]
fn the_limit_holds_when_successors_are_dropped_behind_a_long_element() {
    let (mut world, job) = after_short_elements(&ARRAY.replace("1-200", "1-200%1"));
    let running = world.running().concat();
    world.waiting().iter().for_each(|task| world.end(task, TaskState::Dropped, None));
    world.pass(2);
    assert_eq!((world.running().concat(), world.waiting().len()), (running, 0));
    assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"));
}

#[test]
fn dropped_successors_return_to_the_queue_without_a_restart() {
    let (mut world, job) = after_short_elements(ARRAY);
    world.pass(1);
    world.waiting().iter().for_each(|task| world.end(task, TaskState::Dropped, None));
    world.settle();
    assert_eq!(world.job(job).tally.active, 2);
    world.finish_all();
    assert!(world.waiting().is_empty(), "the last elements were long");
    assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"));
    assert!(world.job(job).elements.values().all(|element| element.restarts() == 0));
}

#[test]
fn a_job_with_a_higher_priority_starts_when_the_chains_have_ended() {
    let (mut world, _) = after_short_elements(ARRAY);
    world.gathers = true;
    let longest = world.waiting().len() + 1;
    let urgent = world.submit("ben", r#"{"command": ["x"], "mem": 1, "cpus": 2, "priority": 9}"#);
    (0..=longest).for_each(|_| world.finish_all());
    assert_eq!(world.outcome(urgent), "COMPLETED");
}

#[test]
fn cancelling_ends_successors_too() {
    let (mut world, job) = after_short_elements(ARRAY);
    let index = *world.job(job).elements.keys().next_back().unwrap();
    world.ask(Command::Cancel { job, elements: Some(index.to_string().parse().unwrap()) }).unwrap();
    assert_eq!(world.job(job).elements[&index].ranks, [], "it never started on its agent");
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    assert_eq!((world.outcome(job), world.waiting().len(), world.running().len()), ("CANCELLED", 0, 0));
}

#[test]
fn an_array_completes_with_a_master_that_refuses_successors() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    world.has_successors = false;
    let job = world.submit("ann", ARRAY);
    assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"));
    let refused: u32 = world.job(job).elements.values().map(|element| element.unstarted).sum();
    assert!((1..=2).contains(&refused), "only the first round asks: {refused}");
}

#[test]
fn a_new_leader_goes_on_with_waiting_successors() {
    for crash_after in (0..120).step_by(7) {
        let (mut world, job) = after_short_elements(ARRAY);
        world.crash_after = Some(crash_after);
        assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"), "crash after {crash_after}");
    }
}

#[test]
fn a_job_that_starts_after_an_element_does_not_start_while_that_waits() {
    let (mut world, _) = after_short_elements(&ARRAY.replace(r#""mem": 1"#, r#""mem": 2"#));
    let waiting = world.waiting().remove(0);
    world.join("b", "cpus:1;mem:1");
    let element = waiting.split('.').next().unwrap();
    let job = world.submit("ann", &format!(r#"{{"command": ["x"], "mem": 1, "dependency": "after:{element}"}}"#));
    while world.waiting().contains(&waiting) {
        assert_eq!(world.job(job).begun_ms, None);
        world.finish_all();
    }
    assert!(world.job(job).begun_ms.is_some());
}

#[test]
fn waiting_successors_do_not_count_for_the_fair_share() {
    let (mut world, _) = after_short_elements(ARRAY);
    while world.waiting().len() < 8 {
        world.finish_all();
    }
    let other = world.submit("ben", &ARRAY.replace("1-200", "1-200%99"));
    world.join("b", "cpus:4;mem:4000");
    assert_eq!(world.job(other).tally.active, 3, "each user has three of six cpus");
}

#[test]
fn a_hold_is_repeated_if_the_agent_has_missed_it() {
    let (mut world, job) = after_short_elements(ARRAY);
    world.loses_controls = true;
    world.ask(Command::Hold(job)).unwrap();
    assert!(!world.waiting().is_empty());
    world.loses_controls = false;
    world.pass(11);
    assert!(world.waiting().is_empty());
}

#[test]
fn a_hold_stops_waiting_successors_and_interrupts_none_that_has_started() {
    let (mut world, job) = after_short_elements(ARRAY);
    world.gathers = true;
    world.finish_all();
    let running = world.running().concat();
    assert!(!world.waiting().is_empty());
    world.ask(Command::Hold(job)).unwrap();
    assert_eq!((world.running().concat(), world.waiting().len()), (running, 0));
    world.finish_all();
    assert!(world.running().is_empty());
    world.ask(Command::Release(job)).unwrap();
    world.pass(2);
    assert_eq!((finish(&mut world), world.outcome(job)), (200, "COMPLETED"));
    assert!(world.job(job).elements.values().all(|element| element.restarts() == 0));
}
