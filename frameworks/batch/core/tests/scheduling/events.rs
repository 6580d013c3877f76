//! What the history is told about jobs.

use crate::world::World;
use batch_core::Command;
use proto_types::TaskState;

fn summaries(world: &World) -> Vec<&str> {
    world.events.iter().map(|event| event.summary.as_str()).collect()
}

#[test]
fn a_job_is_followed_from_its_submission_to_its_end() {
    let mut world = World::new(&[("a", "cpus:1;mem:512")]);
    let job = world.submit("ann", r#"{"command": ["train"], "retries": 1, "retry_delay_seconds": 2}"#);
    assert_eq!(world.tasks["1.1.0"].info.job_id(), Some(1));
    assert_eq!(world.job(job).requested.cpus_milli, 1000);
    world.end("1.1.0", TaskState::Failed, None);
    world.settle();
    world.pass(10);
    world.end("1.2.0", TaskState::Failed, None);
    world.settle();
    let wanted = [
        "Job 1 (train) was submitted by ann",
        "Job 1 (train) started on a after waiting 0 s",
        "Job 1 (train) ended as FAILED and is retried in 2 s: exit code 3",
        "Job 1 (train) started again on a",
        "Job 1 (train) ended as FAILED after 8 s: exit code 3",
    ];
    assert_eq!(summaries(&world), wanted);
    assert!(world.events[..3].is_sorted_by_key(|event| &event.id), "ids order the events of one millisecond");
    let end = &world.events[4];
    assert_eq!((end.kind, end.is_failure, end.owner.as_str()), ("job_ended", true, "user:ann"));
    assert_eq!((world.job(job).requested.cpus_milli, world.view().unended().count()), (0, 0));
    world.ask(Command::Requeue { job, elements: None }).unwrap();
    assert_eq!((world.events[5].kind, world.view().unended().count()), ("job_requeued", 1));
}

#[test]
fn the_wait_for_a_retry_is_no_run_time() {
    let mut world = World::new(&[("a", "cpus:1;mem:512")]);
    let job = world.submit("ann", r#"{"command": ["train"], "retries": 1}"#);
    world.ask(Command::Hold(job)).unwrap();
    world.end("1.1.0", TaskState::Failed, None);
    world.pass(20);
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.settle();
    let end = summaries(&world).pop().unwrap();
    assert!(end.starts_with("Job 1 (train) ended as CANCELLED: "), "{end}");
}

#[test]
fn an_array_has_as_few_events_as_one_job() {
    let mut world = World::new(&[("a", "cpus:50;mem:50000")]);
    world.submit("ann", r#"{"command": ["x"], "array": "1-50", "retries": 1, "retry_delay_seconds": 0}"#);
    (1..=50).for_each(|index| world.end(&format!("1_{index}.1.0"), TaskState::Failed, None));
    world.pass(10);
    world.end("1_7.2.0", TaskState::Failed, None);
    world.finish_all();
    let kinds: Vec<&str> = world.events.iter().map(|event| event.kind).collect();
    assert_eq!(kinds, ["job_submitted", "job_started", "job_retried", "job_ended"]);
    let end = summaries(&world)[3];
    assert!(end.ends_with("1 of 50 elements did not complete, such as element 7: exit code 3"), "{end}");
}

#[test]
fn a_new_leader_adds_no_event_with_a_new_id() {
    let mut world = World::new(&[("a", "cpus:1;mem:512")]);
    world.submit("ann", r#"{"command": ["x"]}"#);
    world.finish_all();
    world.submit("ann", r#"{"command": ["x"]}"#);
    let before = std::mem::take(&mut world.events);
    world.crash();
    world.pass(2);
    assert_eq!(summaries(&world), ["Job 2 (x) started on a after waiting 0 s"]);
    assert_eq!(world.events[0].id, before.last().unwrap().id);
    assert_eq!(world.view().unended().count(), 1);
}
