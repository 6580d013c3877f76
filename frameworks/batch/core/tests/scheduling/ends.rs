//! What becomes of jobs.

use crate::world::World;
use batch_core::{Answer, Command, Refused};
use proto_types::{TaskId, TaskState, status::Reason};

const AGENTS: [(&str, &str); 2] = [("a", "cpus:4;mem:4000"), ("b", "cpus:4;mem:4000")];

#[test]
fn jobs_follow_each_other() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"]}"#);
    let well = world.submit("ann", r#"{"command": ["x"], "dependency": "afterok:1"}"#);
    let badly = world.submit("ann", r#"{"command": ["x"], "dependency": "afternotok:1"}"#);
    let anyway = world.submit("ann", r#"{"command": ["x"], "dependency": "afterany:1:3"}"#);
    let begun = world.submit("ann", r#"{"command": ["x"], "dependency": "after:1"}"#);
    assert_eq!(world.running(), ["1.1.0", "5.1.0"]);
    assert_eq!(world.view().why(well, world.now).unwrap(), "waiting until job 1 has succeeded");
    world.finish_all();
    assert_eq!((world.outcome(first), world.outcome(badly)), ("COMPLETED", "CANCELLED"));
    let why = "afternotok:1 can never be met, because job 1 ended as COMPLETED";
    assert_eq!(world.view().show(&world.job(badly), world.now).why.as_deref(), Some(why));
    assert_eq!(world.view().why(first, world.now), None);
    assert_eq!(world.running(), ["2.1.0", "4.1.0"]);
    world.finish_all();
    assert_eq!([well, anyway, begun].map(|id| world.outcome(id)), ["COMPLETED"; 3]);
    let unknown = world.ask(Command::Submit {
        user: "ann".to_owned(),
        spec: Box::new(serde_json::from_str(r#"{"command": ["x"], "dependency": "afterok:99"}"#).unwrap()),
    });
    assert!(matches!(unknown, Err(Refused::Invalid { field, .. }) if field == "dependency"));
}

#[test]
fn a_job_with_a_kill_for_memory_has_not_succeeded() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"]}"#);
    let second = world.submit("ann", r#"{"command": ["x"], "dependency": "afterok:1"}"#);
    world.end("1.1.0", TaskState::Finished, Some(Reason::ContainerLimitationMemory));
    world.settle();
    assert_eq!((world.outcome(first), world.outcome(second)), ("OUT_OF_MEMORY", "CANCELLED"));
}

#[test]
fn arrays_follow_each_other_one_by_one() {
    let mut world = World::new(&AGENTS);
    world.submit("ann", r#"{"command": ["x"], "array": "1-3"}"#);
    let second = world.submit("ann", r#"{"command": ["x"], "array": "1-3", "dependency": "aftercorr:1"}"#);
    world.end("1_2.1.0", TaskState::Finished, None);
    world.end("1_1.1.0", TaskState::Failed, None);
    world.settle();
    assert_eq!(world.running(), ["1_3.1.0", "2_2.1.0"]);
    world.finish_all();
    world.finish_all();
    let tally = world.job(second).tally;
    assert_eq!((tally.completed, tally.cancelled), (2, 1));
}

#[test]
fn arrays_follow_also_what_ended_before_or_never_began() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"], "array": "1-3%1"}"#);
    world.end("1_1.1.0", TaskState::Failed, None);
    world.settle();
    let second = world.submit("ann", r#"{"command": ["x"], "array": "1-9", "dependency": "aftercorr:1"}"#);
    assert_eq!(world.job(second).tally.cancelled, 7, "one failed, and six have no counterpart");
    world.ask(Command::Cancel { job: first, elements: None }).unwrap();
    assert_eq!(world.outcome(second), "CANCELLED");
    let why = "aftercorr:1 can never be met, because 1_1 did not succeed";
    assert_eq!(world.view().why(second, world.now).as_deref(), Some(why));
    assert_eq!(world.view().why(first, world.now), None, "one of it failed");
}

#[test]
fn a_requeued_element_that_never_started_waits_for_its_counterpart_again() {
    for array in ["1", "1-2"] {
        let mut world = World::new(&AGENTS);
        let first = world.submit("ann", &format!(r#"{{"command": ["x"], "array": "{array}"}}"#));
        let second =
            world.submit("ann", &format!(r#"{{"command": ["x"], "array": "{array}", "dependency": "aftercorr:1"}}"#));
        world.end("1_1.1.0", TaskState::Failed, None);
        world.settle();
        let requeue = |job| Command::Requeue { job, elements: Some(1.into()) };
        let refusal = world.ask(requeue(second)).unwrap_err().to_string();
        assert!(refusal.contains("1_1 did not succeed"), "{refusal}");
        for job in [first, second] {
            world.ask(requeue(job)).unwrap();
        }
        for _ in 0..2 {
            world.pass(1);
            assert!(world.running().iter().all(|task| task.starts_with("1_")), "{:?}", world.running());
            world.crash();
        }
        world.finish_all();
        world.finish_all();
        assert_eq!(world.outcome(second), "COMPLETED");
    }
}

#[test]
fn a_requeued_element_no_longer_shows_why_it_was_cancelled() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"], "array": "1-2"}"#);
    let second = world.submit("ann", r#"{"command": ["x"], "array": "1-2", "dependency": "aftercorr:1"}"#);
    world.end("1_1.1.0", TaskState::Failed, None);
    world.settle();
    world.ask(Command::Cancel { job: second, elements: Some(2.into()) }).unwrap();
    assert_eq!(world.outcome(second), "CANCELLED");
    world.ask(Command::Requeue { job: first, elements: Some(1.into()) }).unwrap();
    world.ask(Command::Requeue { job: second, elements: None }).unwrap();
    for _leader in 0..2 {
        for index in [1, 2] {
            let run = world.job(second).run(index).unwrap();
            assert_eq!((run.state.as_str(), run.end), ("PENDING", None));
        }
        let why = world.view().why(second, world.now).unwrap();
        assert!(why.starts_with("waiting until the corresponding elements"), "{why}");
        world.crash();
        world.pass(1);
    }
}

#[test]
fn aftercorr_means_afterok_unless_both_jobs_are_arrays() {
    let plain = r#""command": ["x"]"#;
    let array = r#""command": ["x"], "array": "0-1""#;
    for (first, second) in [(plain, array), (array, plain)] {
        let mut world = World::new(&AGENTS);
        world.submit("ann", &format!("{{{first}}}"));
        let second = world.submit("ann", &format!(r#"{{{second}, "dependency": "aftercorr:1"}}"#));
        assert_eq!(world.job(second).spec.dependency.to_string(), "afterok:1");
        world.finish_all();
        world.finish_all();
        assert_eq!(world.outcome(second), "COMPLETED");
    }
}

#[test]
fn what_a_job_waited_for_may_be_run_again() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"]}"#);
    let second = world.submit("ann", r#"{"command": ["x"], "dependency": "afternotok:1"}"#);
    world.end("1.1.0", TaskState::Failed, None);
    world.settle();
    assert_eq!(world.running(), ["2.1.0"]);
    world.ask(Command::Requeue { job: first, elements: None }).unwrap();
    world.end("1.2.0", TaskState::Finished, None);
    world.settle();
    assert_eq!(world.running(), ["2.1.0"]);
    world.finish_all();
    assert_eq!([first, second].map(|id| world.outcome(id)), ["COMPLETED"; 2]);
}

#[test]
fn long_chains_end_with_their_first_job() {
    let mut world = World::new(&AGENTS);
    let first = world.submit("ann", r#"{"command": ["x"], "held": true}"#);
    let last = (1..5000)
        .map(|before| world.submit("ann", &format!(r#"{{"command": ["x"], "dependency": "afterok:{before}"}}"#)));
    let last = last.last().unwrap();
    world.ask(Command::Cancel { job: first, elements: None }).unwrap();
    assert_eq!(world.outcome(last), "CANCELLED");
}

#[test]
fn jobs_of_a_name_run_one_after_the_other() {
    let mut world = World::new(&AGENTS);
    for _ in 0..3 {
        world.submit("ann", r#"{"command": ["x"], "dependency": "singleton"}"#);
    }
    world.submit("ben", r#"{"command": ["x"], "dependency": "singleton"}"#);
    assert_eq!(world.running(), ["1.1.0", "4.1.0"]);
    world.finish_all();
    assert_eq!(world.running(), ["2.1.0"]);
}

#[test]
fn what_failed_is_tried_again_later_and_later() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"], "retries": 2, "retry_delay_seconds": 10}"#);
    for (attempt, wait) in [(1, 10), (2, 20)] {
        world.end(&format!("1.{attempt}.0"), TaskState::Failed, None);
        world.settle();
        world.pass(wait - 1);
        assert!(world.running().is_empty());
        world.pass(1);
        assert_eq!(world.running(), [format!("1.{}.0", attempt + 1)]);
        let shown = world.view().show(&world.job(id), world.now);
        let times = if attempt == 1 { "once" } else { "2 times" };
        let restarts = shown.restarts().unwrap();
        assert_eq!(restarts, format!("{times}, last failure: exit code 3"));
        assert_eq!((shown.state.as_str(), shown.why), ("RUNNING", None));
    }
    world.end("1.3.0", TaskState::Failed, None);
    world.settle();
    let job = world.job(id);
    let end = job.elements[&0].end.as_ref().unwrap();
    assert_eq!((world.outcome(id), end.exit_code), ("FAILED", Some(3)));
    assert_eq!(world.view().show(&job, world.now).restarts(), None, "it is over");
}

#[test]
fn a_gang_ends_with_its_first_failure() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"], "tasks": 5}"#);
    world.end("1.1.2", TaskState::Finished, None);
    world.settle();
    assert_eq!(world.running().len(), 4);
    world.end("1.1.1", TaskState::Failed, None);
    world.settle();
    assert!(world.running().is_empty());
    assert_eq!(world.outcome(id), "FAILED");
}

#[test]
fn those_that_serve_a_script_end_with_it() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000;ports:[1-9]"), ("b", "cpus:2;mem:4000;ports:[1-9]")]);
    let id = world.submit("ann", r##"{"script": "#!/bin/sh", "tasks": 4}"##);
    assert_eq!(world.running(), ["1.1.0", "1.1.1"], "one task for each agent");
    assert_eq!(world.tasks["1.1.1"].info.resources.to_string(), "cpus:2;mem:1024;ports:[2-2]");
    world.end("1.1.0", TaskState::Finished, None);
    world.settle();
    assert_eq!((world.running().len(), world.outcome(id)), (0, "COMPLETED"));
    let failing = world.submit("ann", r##"{"script": "#!/bin/sh", "tasks": 4}"##);
    world.end("2.1.1", TaskState::Failed, None);
    world.settle();
    assert_eq!((world.running().len(), world.outcome(failing)), (0, "FAILED"));
}

#[test]
fn what_was_lost_runs_again() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"]}"#);
    let once = world.submit("ann", r#"{"command": ["x"], "requeue": false}"#);
    for task in ["1.1.0", "2.1.0"] {
        world.end(task, TaskState::Failed, Some(Reason::AgentRestarted));
    }
    world.settle();
    assert_eq!((world.running(), world.outcome(once)), (vec!["1.2.0"], "NODE_FAIL"));
    // Its agent is cut off, and comes back after its job was begun elsewhere.
    let task = TaskId::new("1.2.0").unwrap();
    world.update(&task, TaskState::Unreachable, None);
    world.pass(299);
    assert_eq!(world.running(), ["1.2.0"]);
    world.pass(2);
    assert_eq!(world.running(), ["1.2.0", "1.3.0"]);
    world.update(&task, TaskState::Running, None);
    world.settle();
    assert_eq!(world.running(), ["1.3.0"]);
    world.finish_all();
    assert_eq!(world.outcome(id), "COMPLETED");
}

#[test]
fn what_is_cancelled_ends() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"], "array": "0-99%3"}"#);
    let some = Command::Cancel { job: id, elements: Some("1,50".parse().unwrap()) };
    assert_eq!(world.ask(some.clone()), Ok(Answer::Done(2)));
    assert_eq!(world.ask(some), Ok(Answer::Done(0)));
    assert_eq!(world.running(), ["1_0.1.0", "1_2.1.0", "1_3.1.0"]);
    assert_eq!(world.ask(Command::Cancel { job: id, elements: None }), Ok(Answer::Done(98)));
    assert_eq!((world.running().len(), world.outcome(id)), (0, "CANCELLED"));
    let again = Command::Cancel { job: id, elements: Some("70".parse().unwrap()) };
    assert_eq!((world.ask(again), world.job(id).tally.over()), (Ok(Answer::Done(0)), 100));
    let other = Command::Cancel { job: id, elements: Some("100".parse().unwrap()) };
    assert!(world.ask(other).unwrap_err().to_string().contains("indices 0-99%3, not 100"));
}

#[test]
fn a_job_is_run_again_on_request() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"], "array": "1-2"}"#);
    world.end("1_1.1.0", TaskState::Finished, None);
    world.settle();
    assert_eq!(world.ask(Command::Requeue { job: id, elements: None }), Ok(Answer::Done(2)));
    assert_eq!(world.running(), ["1_1.2.0", "1_2.2.0"]);
    world.finish_all();
    assert_eq!(world.outcome(id), "COMPLETED");
}

#[test]
fn old_jobs_are_forgotten() {
    let mut world = World::new(&AGENTS);
    let id = world.submit("ann", r#"{"command": ["x"]}"#);
    world.finish_all();
    world.pass(100);
    assert!(world.view().jobs.contains_key(&id));
    world.now.wall.0 += 8 * 86_400_000;
    world.now.monotonic = world.now.monotonic + std::time::Duration::from_secs(61);
    world.pass(1);
    assert!(!world.view().jobs.contains_key(&id));
    assert_eq!(world.submit("ann", r#"{"command": ["x"]}"#).0, 2, "no number comes twice");
}

#[test]
fn a_singleton_waits_for_all_earlier_jobs_of_its_name_also_after_a_failover() {
    let mut world = World::new(&AGENTS);
    world.submit("ann", r#"{"command": ["x"]}"#);
    let [second, third] = [(); 2].map(|()| world.submit("ann", r#"{"command": ["x"], "dependency": "singleton"}"#));
    world.crash_after = Some(1);
    world.ask(Command::Cancel { job: second, elements: None }).unwrap();
    assert_eq!(world.running(), ["1.1.0"]);
    assert_eq!(world.view().why(third, world.now).unwrap(), "waiting until job 1 has ended");
    world.finish_all();
    assert_eq!(world.running(), ["3.1.0"]);
}

#[test]
fn a_dependency_that_was_met_opens_again_when_its_job_is_requeued() {
    let mut world = World::new(&AGENTS);
    let [first, _] = [(); 2].map(|()| world.submit("ann", r#"{"command": ["x"]}"#));
    world.submit("ann", r#"{"command": ["x"], "dependency": "afterok:1:2:2"}"#);
    world.end("1.1.0", TaskState::Finished, None);
    world.settle();
    world.ask(Command::Requeue { job: first, elements: None }).unwrap();
    world.end("2.1.0", TaskState::Finished, None);
    world.settle();
    assert_eq!(world.running(), ["1.2.0"]);
    world.finish_all();
    assert_eq!(world.running(), ["3.1.0"]);
}
