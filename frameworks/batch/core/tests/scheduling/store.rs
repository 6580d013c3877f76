//! The store's budget, shared scripts and environments, and the archive.

use crate::world::World;
use batch_api::JobId;
use batch_core::{Answer, Command, EndedJobs, Input, Job, PackedJob, Refused};
use serde_json::json;
use std::sync::Arc;

const PLAIN: &str = r#"{"command": ["x"]}"#;

fn world(store_bytes: u64) -> World {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    world.config.store_bytes = store_bytes;
    world.config.archives = true;
    world.crash();
    world
}

/// A held job with 10 KB of this letter in a variable, and as much in its script.
fn large(letter: &str) -> String {
    let text = letter.repeat(10_000);
    json!({"script": format!("#!/bin/sh\n# {text}"), "environment": {"V": text}, "held": true}).to_string()
}

fn submit(user: &str, spec: &str) -> Command {
    Command::Submit { user: user.to_owned(), spec: serde_json::from_str(spec).unwrap() }
}

fn stored_bytes(world: &World) -> usize {
    world.store.values().map(Vec::len).sum()
}

/// Moves the chosen jobs as the shell does, and returns them as it would read them again.
fn archive(world: &mut World) -> Vec<Arc<Job>> {
    let chosen: Vec<_> = world.view().to_archive().cloned().collect();
    world.input(Input::Archived(chosen.clone()));
    world.settle();
    chosen.iter().map(|job| Arc::new(PackedJob::of(job).unpack(job.id).unwrap())).collect()
}

fn with(jobs: &[Arc<Job>], command: Command) -> Command {
    Command::With {
        ended: Box::new(EndedJobs { jobs: jobs.to_vec(), ..EndedJobs::default() }),
        command: Box::new(command),
    }
}

#[test]
fn an_archived_job_is_as_it_was_and_only_returns_if_it_is_needed() {
    let mut world = world(1 << 20);
    let once = || Command::Once {
        id: "id".to_owned(),
        command: Box::new(submit("ann", r#"{"command": ["x"], "array": "1-2"}"#)),
    };
    let job = JobId(1);
    let first = world.ask(once());
    world.finish_all();
    let before = world.view().detail(&batch_core::Caller::Unknown, job, world.now).unwrap();
    world.pass(2);
    assert!(archive(&mut world).is_empty());
    world.pass(3600);
    let archived = archive(&mut world);
    let mut view = world.view();
    view.add_archived(Job::clone(&archived[0]));
    assert_eq!(json!(view.detail(&batch_core::Caller::Unknown, job, world.now).unwrap()), json!(before));

    assert_eq!(world.ask(with(&archived, once())), first);
    assert_eq!(world.ask(with(&archived, Command::Cancel { job, elements: None })), Ok(Answer::Done(0)));
    assert!(
        world.view().jobs.is_empty()
            && !world.store.keys().any(|key| key.starts_with("jobs/") || key.starts_with("elements/"))
    );

    world
        .ask(with(&archived, submit("ann", r#"{"command": ["x"], "dependency": "afterok:1", "held": true}"#)))
        .unwrap();
    world.crash();
    world.pass(2);
    assert!(archive(&mut world).is_empty(), "a job waits for it");
    world.ask(Command::Release(JobId(2))).unwrap();
    world.finish_all();
    assert_eq!(world.outcome(JobId(2)), "COMPLETED");
}

#[test]
fn an_archived_job_is_requeued_with_its_script_and_its_dependencies() {
    let mut world = world(1 << 20);
    world.submit("ann", PLAIN);
    let script = format!("#!/bin/sh\n#{}", "x".repeat(130_000));
    let job = world.submit("ann", &json!({"script": script, "dependency": "afterok:1"}).to_string());
    world.finish_all();
    world.finish_all();
    world.pass(3602);
    let archived = archive(&mut world);
    let mut view = world.view();
    let requeue = Command::Requeue { job, elements: None };
    view.add_archived(Job::clone(&archived[1]));
    assert_eq!(requeue.jobs_named(&view), [job, JobId(1)]);
    assert_eq!(world.ask(with(&archived, requeue)), Ok(Answer::Done(1)));
    world.crash();
    world.pass(2);
    assert_eq!((world.running(), world.job(job).spec.script.as_deref()), (vec!["2.2.0"], Some(&*script)));
}

#[test]
fn a_job_that_is_requeued_while_it_moves_stays() {
    let mut world = world(1 << 20);
    let job = world.submit("ann", PLAIN);
    world.finish_all();
    world.pass(3602);
    let chosen = world.view().to_archive().cloned().collect();
    world.ask(Command::Requeue { job, elements: None }).unwrap();
    world.finish_all();
    world.input(Input::Archived(chosen));
    assert_eq!(world.job(job).elements[&0].attempt, 2);
}

#[test]
fn ended_jobs_never_fill_the_store() {
    let mut world = world(400_000);
    let run = |world: &mut World| {
        let Answer::Submitted(job) = world.ask(submit("ann", &large("a")))? else { unreachable!() };
        world.ask(Command::Cancel { job, elements: None })
    };
    for _ in 0..100 {
        run(&mut world).unwrap();
        world.pass(1);
        archive(&mut world);
        assert!(stored_bytes(&world) < 60_000, "{:?}", world.store.keys());
    }
    let refusal = std::iter::repeat_with(|| run(&mut world)).find_map(Result::err);
    assert!(matches!(refusal, Some(Refused::Busy(_))) && stored_bytes(&world) < 300_000, "{refusal:?}");
}

#[test]
fn dependencies_on_archived_jobs_do_not_use_up_the_share_of_their_owner() {
    let mut world = world(400_000);
    let mut archived = Vec::new();
    for _ in 0..20 {
        let job = world.submit("bob", &large("b"));
        world.ask(Command::Cancel { job, elements: None }).unwrap();
        world.pass(3602);
        archived.extend(archive(&mut world));
    }
    let refusal = archived.chunks(1).find_map(|one| {
        let spec = json!({"command": ["x"], "dependency": format!("afterany:{}", one[0].id), "held": true});
        world.ask(with(one, submit("ann", &spec.to_string()))).err()
    });
    assert!(refusal.is_some_and(|why| why.to_string().contains("other owners wait for too many jobs of bob")));
    assert!(stored_bytes(&world) < 60_000);
    let live = world.submit("bob", &large("b"));
    let after = json!({"command": ["x"], "dependency": format!("afterany:{live}")}).to_string();
    world.submit("bob", &after);
    assert!(world.ask(submit("ann", &after)).is_err(), "it would stay after its end too");
}

#[test]
fn the_largest_owner_is_refused_first_and_can_still_cancel() {
    let mut world = world(400_000);
    let refusal = ('a'..='z').find_map(|letter| world.ask(submit("ann", &large(&letter.to_string()))).err()).unwrap();
    assert!(refusal.to_string().contains("of 390 KiB are used, 2") && stored_bytes(&world) < 300_000, "{refusal}");
    assert_eq!(world.view().store_problem().unwrap().remedy, "proffer job list --user ann");
    assert!(world.ask(submit("bob", r#"{"command": ["x"], "array": "1-1000"}"#)).is_err(), "elements count in advance");
    world.submit("bob", &large("b"));
    let used = world.view().store_usage.total();
    world.crash();
    assert_eq!(world.view().store_usage.total(), used);
    for job in world.view().jobs.keys().copied() {
        world.ask(Command::Cancel { job, elements: None }).unwrap();
    }
    world.pass(2);
    archive(&mut world);
    assert_eq!((world.view().store_usage.total(), world.view().store_problem()), (0, None));
    assert!(stored_bytes(&world) < 1000, "{:?}", world.store.keys());
}

#[test]
fn equal_parts_of_one_owner_are_stored_once_while_the_store_is_short_of_room() {
    let mut world = world(400_000);
    let jobs: Vec<_> = (0..50).map(|number| world.submit(["ann", "bob"][number % 2], &large("a"))).collect();
    let shared = |world: &World| world.store.keys().filter(|key| key.starts_with("shared/")).count();
    let first = world.job(jobs[0]).spec.clone();
    assert!(shared(&world) == 4 && stored_bytes(&world) < 130_000);
    for (budget, parts) in [(400_000, 4), (1 << 30, 0)] {
        world.config.store_bytes = budget;
        world.crash();
        world.pass(1);
        world.crash();
        assert_eq!((shared(&world), world.view().shared_parts), (parts, parts));
        let has_parts = |job: &JobId| {
            world.job(*job).spec.script == first.script && world.job(*job).spec.environment == first.environment
        };
        assert!(jobs.iter().all(has_parts));
    }
}

#[test]
fn a_store_that_was_filled_without_a_budget_opens_and_shrinks() {
    let mut world = world(1 << 30);
    for letter in 'a'..='z' {
        let job = world.submit("ann", &large(&letter.to_string()));
        world.ask(Command::Cancel { job, elements: None }).unwrap();
    }
    world.config.store_bytes = 400_000;
    world.crash();
    assert!(stored_bytes(&world) > 500_000);
    world.pass(1);
    assert!(archive(&mut world).len() > 20 && stored_bytes(&world) < 60_000);
    world.submit("ann", &large("a"));
}
