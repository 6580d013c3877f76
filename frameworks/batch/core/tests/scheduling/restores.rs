//! The store is replaced with an older copy while the cluster keeps running.

use crate::world::World;
use batch_api::JobId;
use batch_core::{Answer, Command, EndedJobs, Evidence, Input, RestoreCheck, SeenTask};
use durable_core::RESTORED_KEY;
use proto_types::{AgentId, TaskState, TaskStatus, status::Source, time::Wall};
use std::{collections::BTreeMap, sync::Arc};

const ONE: &str = r#"{"command": ["x"], "mem": 1}"#;
const ARRAY: &str = r#"{"command": ["x"], "mem": 1, "array": "1-8%2"}"#;

fn world() -> World {
    World::new(&[("a", "cpus:4;mem:4000")])
}

/// A new leader begins as the shell starts it, with a backup or with the present store.
fn start(world: &mut World, backup: Option<BTreeMap<String, Vec<u8>>>) {
    world.pass(1);
    if let Some(backup) = backup {
        world.store = backup;
    }
    world.crash();
    world.input(Input::RestoreCheck(RestoreCheck::Begin));
    world.settle();
}

fn restart(world: &mut World) {
    start(world, None);
}

/// All tasks that the cluster has ever had.
fn evidence(world: &World) -> Evidence {
    let seen = world.tasks.iter().map(|(id, task)| {
        let mut status = TaskStatus::new(id.clone(), task.state, Source::Executor, world.now.wall);
        status.agent = AgentId::new(&task.agent).ok();
        SeenTask { status, host: task.agent.clone() }
    });
    Evidence { tasks: seen.collect(), ..Evidence::default() }
}

fn tell(world: &mut World, evidence: Evidence) {
    world.input(Input::RestoreCheck(RestoreCheck::Evidence(evidence)));
    world.settle();
}

fn tell_all(world: &mut World) {
    let evidence = evidence(world);
    tell(world, evidence);
}

fn report(world: &World) -> String {
    world.view().restore_problem().map(|problem| problem.reason).unwrap_or_default()
}

fn release(world: &mut World) {
    assert_eq!(world.ask(Command::ReleaseQueue), Ok(Answer::Done(1)));
}

fn finish(world: &mut World) {
    while !world.running().is_empty() {
        world.finish_all();
        world.pass(1);
    }
}

#[test]
fn elements_that_ran_since_the_backup_do_not_run_again() {
    let mut world = world();
    let array = world.submit("ann", ARRAY);
    let backup = world.store.clone();
    for _ in 0..2 {
        world.pass(1);
        world.finish_all();
    }
    assert_eq!(world.running(), ["1_5.1.0", "1_6.1.0"]);
    start(&mut world, Some(backup));
    tell_all(&mut world);
    assert_eq!((world.job(array).tally.completed, world.running()), (4, vec!["1_5.1.0", "1_6.1.0"]));
    assert!(report(&world).contains("starts 2 waiting elements"), "{}", report(&world));

    world.finish_all();
    restart(&mut world);
    tell_all(&mut world);
    world.pass(5);
    assert!(world.running().is_empty(), "the queue stays held over a restart");
    assert!(world.view().why(array, world.now).unwrap().contains("proffer backup release"));
    release(&mut world);
    finish(&mut world);
    assert_eq!((world.outcome(array), world.tasks.len()), ("COMPLETED", 8));
    assert!(world.job(array).elements.values().all(|element| element.restarts() == 0));

    restart(&mut world);
    tell_all(&mut world);
    assert_eq!((report(&world), world.ask(Command::ReleaseQueue)), (String::new(), Ok(Answer::Done(0))));
}

#[test]
fn an_element_that_ends_while_the_evidence_is_on_its_way_is_completed() {
    let mut world = world();
    let array = world.submit("ann", ARRAY);
    let backup = world.store.clone();
    world.pass(1);
    world.finish_all();
    start(&mut world, Some(backup));
    let outdated = evidence(&world);
    world.finish_all();
    tell(&mut world, outdated);
    assert_eq!(world.job(array).tally.completed, 4);
}

#[test]
fn lost_jobs_are_killed_and_reported_and_no_number_repeats() {
    let mut world = world();
    world.submit("ann", ONE);
    let backup = world.store.clone();
    let mut lost = world.submit("ann", ONE);
    // The same backup is restored twice.
    for _ in 0..2 {
        let task = world.running().into_iter().find(|task| *task != "1.1.0").unwrap().to_owned();
        start(&mut world, Some(backup.clone()));
        tell_all(&mut world);
        assert_eq!(world.running(), ["1.1.0"]);
        assert!(report(&world).contains(&format!("lacks them: task {task}.")), "{}", report(&world));
        let new = world.submit("ann", ONE);
        assert!(new > lost, "{new} after {lost}");
        release(&mut world);
        lost = new;
    }
}

#[test]
fn without_evidence_the_operator_is_warned_and_task_ids_do_not_repeat() {
    let mut world = world();
    let array = world.submit("ann", ARRAY);
    let once = world.submit("ann", r#"{"command": ["x"], "mem": 1, "requeue": false}"#);
    let mut backup = world.store.clone();
    backup.insert(RESTORED_KEY.to_owned(), b"1".to_vec());
    finish(&mut world);
    start(&mut world, Some(backup));
    tell(&mut world, Evidence::default());
    assert!(report(&world).contains("unknown result: job 1_1, job 1_2, job 2."), "{}", report(&world));
    assert!(report(&world).contains("starts 8 waiting elements"), "{}", report(&world));
    assert!(world.running().is_empty());
    release(&mut world);
    // The world fails if a task id is launched twice.
    finish(&mut world);
    assert_eq!([world.outcome(array), world.outcome(once)], ["COMPLETED", "NODE_FAIL"]);
    assert!(!world.store.contains_key(RESTORED_KEY));
}

#[test]
fn a_gang_is_taken_over_only_with_all_its_tasks() {
    for is_whole in [true, false] {
        let mut world = world();
        let gang = world.submit("ann", r#"{"command": ["x"], "mem": 1, "tasks": 3, "starts": "all", "held": true}"#);
        let backup = world.store.clone();
        world.ask(Command::Release(gang)).unwrap();
        start(&mut world, Some(backup));
        let mut seen = evidence(&world);
        seen.tasks.truncate(if is_whole { 3 } else { 2 });
        tell(&mut world, seen);
        assert_eq!(world.job(gang).tally.active, u32::from(is_whole));
        assert_eq!(report(&world).contains("unknown result: job 1."), !is_whole, "{}", report(&world));
    }
}

#[test]
fn the_history_and_a_restored_registry_reveal_a_restore_too() {
    let restored = Evidence { registry_restored: Some(Wall(5)), ..Evidence::default() };
    for seen in [Evidence { last_job: Some(JobId(70_000)), ..Evidence::default() }, restored] {
        let mut world = world();
        restart(&mut world);
        tell(&mut world, seen.clone());
        assert!(Some(world.submit("ann", ONE)) > seen.last_job.max(Some(JobId(1))));
        assert!(world.running().is_empty());
        release(&mut world);
        restart(&mut world);
        tell(&mut world, seen);
        assert_eq!(report(&world), "");
    }
}

#[test]
fn a_restart_is_no_restore() {
    let mut world = world();
    let array = world.submit("ann", ARRAY);
    // The registry alone is restored while the framework runs.
    let registry_restored = Some(world.now.wall);
    tell(&mut world, Evidence { registry_restored, ..Evidence::default() });
    world.end("1_1.1.0", TaskState::Killed, None);
    while world.outcome(array).is_empty() {
        restart(&mut world);
        let running = world.running().len();
        world.pass(5);
        assert_eq!(world.running().len(), running, "nothing starts before the check");
        let seen = Evidence { last_job: Some(array), registry_restored, ..evidence(&world) };
        tell(&mut world, seen);
        assert_eq!(report(&world), "");
        world.finish_all();
    }
    assert_eq!((world.outcome(array), world.submit("ann", ONE)), ("COMPLETED", JobId(2)));
}

#[test]
fn the_report_does_not_count_held_elements() {
    let mut world = world();
    let array = world.submit("ann", ARRAY);
    let backup = world.store.clone();
    world.submit("ann", ONE);
    start(&mut world, Some(backup));
    tell_all(&mut world);
    assert!(report(&world).contains("starts 6 waiting elements"), "{}", report(&world));
    world.ask(Command::Hold(array)).unwrap();
    assert!(!report(&world).contains("The release starts"), "{}", report(&world));
}

#[test]
fn an_archived_job_that_the_backup_lacks_is_not_requeued_with_secrets() {
    let mut world = world();
    world.submit("ann", ONE);
    let backup = world.store.clone();
    let job = world.submit("ann", r#"{"command": ["x"], "mem": 1, "secret_environment": {"PW": "secret:/pw@4"}}"#);
    let values = batch_core::SecretValues([("secret:/pw@4".parse().unwrap(), Arc::from(&b"old"[..]))].into());
    world.input(Input::Secrets { job, values: Ok(values) });
    world.pass(10);
    finish(&mut world);
    let ended = EndedJobs { jobs: vec![world.job(job)], ..EndedJobs::default() };
    start(&mut world, Some(backup));
    tell_all(&mut world);
    release(&mut world);
    let requeue = Box::new(Command::Requeue { job, elements: None });
    let refusal = world.ask(Command::With { ended: Box::new(ended), command: requeue }).unwrap_err();
    assert!(refusal.to_string().contains("newer than the restored backup"), "{refusal}");
}

#[test]
fn a_new_leader_withdraws_no_demand_while_it_checks_for_a_restore() {
    let mut world = world();
    world.occupy("a", "cpus:4");
    world.submit("ann", ONE);
    restart(&mut world);
    world.pass(2);
    assert_eq!(world.demands.len(), 1);
    tell_all(&mut world);
    world.pass(1);
    assert_eq!(world.demands[0].id, "a job like 1");
}
