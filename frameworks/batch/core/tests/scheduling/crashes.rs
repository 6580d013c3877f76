//! The leader dies at any moment, and nothing is lost or run twice.

use crate::world::World;
use batch_core::{Body, Command, Input};
use durable_core::{Effect, Machine};
use proto_types::{SchedulerEvent, TaskId, TaskState, TaskStatus, status::Source};
use std::collections::BTreeMap;

/// Arrays, a gang, dependencies, a failure and a cancellation; the leader dies after so many effects. Whether it did.
fn live(crash_after: u32) -> bool {
    let mut world = World::new(&[("a", "cpus:3;mem:4000"), ("b", "cpus:3;mem:4000")]);
    let array = world.submit("ann", r#"{"command": ["x"], "mem": 1, "array": "1-4"}"#);
    world.crash_after = Some(crash_after);
    let gang = r#"{"command": ["x"], "mem": 1, "tasks": 5, "dependency": "afterok:1", "retries": 1, "name": "gang"}"#;
    let mut ids = vec![array, world.submit("ben", gang)];
    ids.push(world.submit("ben", r#"{"command": ["x"], "mem": 1, "dependency": "afterany:2"}"#));
    let doomed = world.submit("ann", r#"{"command": ["x"], "mem": 1, "array": "1-9"}"#);
    world.ask(Command::Cancel { job: doomed, elements: None }).unwrap();
    let mut failed = false;
    for _ in 0..200 {
        check(&world);
        let running: Vec<String> = world.running().into_iter().map(str::to_owned).collect();
        for (position, id) in running.iter().enumerate() {
            // One task of the first gang fails.
            let fails = !failed && position == 1 && world.tasks[id.as_str()].info.name == "gang";
            failed |= fails;
            world.end(id, if fails { TaskState::Failed } else { TaskState::Finished }, None);
            world.settle();
        }
        world.pass(5);
    }
    for job in world.view().jobs.values() {
        let wanted = if job.id == doomed { "CANCELLED" } else { "COMPLETED" };
        let outcome = job.outcome().map(|outcome| outcome.name());
        assert_eq!(outcome, Some(wanted), "crash after {crash_after}: job {}: {:?}", job.id, job.elements);
    }
    assert!(failed && world.running().is_empty());
    world.crash_after.is_none()
}

/// No element has tasks of two attempts at once.
fn check(world: &World) {
    let mut attempts: BTreeMap<&str, &str> = BTreeMap::new();
    for task in world.running() {
        let (attempt, _) = task.rsplit_once('.').unwrap();
        let (element, _) = attempt.rsplit_once('.').unwrap();
        let other = attempts.insert(element, attempt);
        assert!(other.is_none_or(|other| other == attempt), "{element} runs twice: {other:?} and {attempt}");
    }
}

#[test]
fn a_new_leader_goes_on_where_the_one_before_was() {
    let crashes = (0..).take_while(|after| live(*after)).count();
    assert!(crashes > 50, "the leader died only {crashes} times");
}

#[test]
fn the_end_of_a_gangs_task_is_acknowledged_only_when_it_is_stored() {
    let mut world = World::new(&[("a", "cpus:3;mem:4000")]);
    world.submit("ann", r#"{"command": ["x"], "mem": 1, "tasks": 2}"#);
    world.pass(1);
    assert_eq!(world.running(), ["1.1.0", "1.1.1"]);
    let mut finish = |task: &str, sequence| {
        let mut status =
            TaskStatus::new(TaskId::new(task).unwrap(), TaskState::Finished, Source::Executor, world.now.wall);
        status.sequence = sequence;
        let mut effects = Vec::new();
        world.batch.handle(world.now, Input::Scheduler(SchedulerEvent::Update(status)), &mut effects);
        effects.iter().filter(|effect| matches!(effect, Effect::Do { action: Body::Acknowledge(_), .. })).count()
    };
    // The answer to a reconciliation overtakes the first task's update.
    assert_eq!([finish("1.1.0", 0), finish("1.1.0", 9), finish("1.1.1", 9)], [0, 0, 2]);
}
