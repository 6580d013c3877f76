//! The fault of a machine is not the result of a job.

use crate::world::World;
use batch_api::{JobId, slurm::StepReport};
use batch_core::Command;
use proto_types::{
    AgentCondition, ConditionKind, TaskId, TaskState, TaskStatus,
    status::{Reason, Source},
};
use std::sync::Arc;

const SIZE: &str = "cpus:4;mem:4000;ports:[1000-1009]";
const AGENTS: [(&str, &str); 2] = [("a", SIZE), ("b", SIZE)];
const SCRIPT: &str = r##"{"script": "#!/bin/sh", "slurm": {}}"##;

fn running_on(world: &World) -> Vec<String> {
    world.running().into_iter().map(|task| world.tasks[task].agent.clone()).collect()
}

fn with_keys(agents: &[(&str, &str)]) -> World {
    let mut world = World::new(agents);
    world.config.key = Arc::new(|| "key".to_owned());
    world.crash();
    world.list_agents();
    world
}

/// The supervisor of the only running job fails.
fn fail(world: &mut World, job: JobId, unstarted: bool) {
    let report =
        StepReport { key: "key".to_owned(), steps: Vec::new(), failure: Some("no /home/ann".to_owned()), unstarted };
    world.ask(Command::RecordSteps { job, report }).unwrap();
    let task = world.running()[0].to_owned();
    world.end(&task, TaskState::Failed, None);
    world.pass(1);
}

#[test]
fn the_loss_of_a_second_machine_outranks_the_exit_of_the_script() {
    for exit in [TaskState::Finished, TaskState::Failed] {
        let mut world = World::new(&AGENTS);
        let job = world.submit("ann", r##"{"script": "#!/bin/sh", "tasks": 8}"##);
        let next = world.submit("ann", r#"{"command": ["x"], "dependency": "afterok:1"}"#);
        world.end("1.1.0", exit, None);
        world.end("1.1.1", TaskState::Failed, Some(Reason::AgentRestarted));
        world.pass(1);
        assert_eq!((world.running(), world.outcome(job), world.outcome(next)), (vec!["1.2.0", "1.2.1"], "", ""));
    }
}

#[test]
fn only_a_job_that_would_run_again_stops_without_its_agent() {
    let mut world = World::new(&AGENTS);
    world.submit("ann", r#"{"command": ["x"]}"#);
    world.submit("ann", r#"{"command": ["x"], "requeue": false}"#);
    let limits = ["1.1.0", "2.1.0"].map(|task| world.tasks[task].info.options.stop_without_agent);
    assert_eq!(limits, [Some(world.config.lost_after), None]);
}

#[test]
fn a_dropped_launch_uses_up_no_retry() {
    let mut world = World::new(&AGENTS);
    let job = world.submit("ann", r#"{"command": ["x"], "requeue": false}"#);
    for _ in 0..20 {
        let task = world.running()[0].to_owned();
        world.end(&task, TaskState::Dropped, Some(Reason::ContainerLaunchFailed));
        world.pass(1);
    }
    world.finish_all();
    assert_eq!(world.outcome(job), "COMPLETED");
}

#[test]
fn a_condition_keeps_away_only_the_jobs_that_it_affects() {
    let mut world = World::new(&AGENTS[..1]);
    world.set_conditions("a", vec![AgentCondition::new(ConditionKind::NoEngine, "", "")]);
    world.submit("ann", r#"{"command": ["x"], "docker": "image"}"#);
    world.submit("ann", r#"{"command": ["x"]}"#);
    world.pass(10);
    assert_eq!(world.running(), ["2.1.0"]);
    world.set_conditions("a", Vec::new());
    world.pass(10);
    assert_eq!(world.running(), ["1.1.0", "2.1.0"]);
}

#[test]
fn a_script_that_cannot_start_tries_another_agent_and_the_first_returns_after_a_minute() {
    let mut world = with_keys(&AGENTS);
    let job = world.submit("ann", SCRIPT);
    let first = running_on(&world);
    fail(&mut world, job, true);
    assert!(running_on(&world).len() == 1 && running_on(&world) != first);
    let retry = world.events.iter().find(|event| event.is_failure).unwrap();
    assert!(retry.summary.contains("ended as FAILED"), "a wrong directory is no failure of a node: {retry:?}");
    world.pass(5);
    assert_eq!(world.view().start_problems(world.now.wall).len(), 1);
    world.pass(55);
    assert_eq!(world.view().start_problems(world.now.wall), []);
    world.finish_all();
    assert_eq!(world.outcome(job), "COMPLETED");
}

#[test]
fn a_wrong_directory_fails_after_three_agents_and_takes_none_out_of_service() {
    for (count, attempts) in [(1, 1), (2, 2), (5, 3)] {
        let mut world = with_keys(&["a", "b", "c", "d", "e"].map(|name| (name, SIZE))[..count]);
        let job = world.submit("ann", SCRIPT);
        (0..attempts).for_each(|_| fail(&mut world, job, true));
        world.pass(5);
        assert_eq!((world.outcome(job), world.view().start_problems(world.now.wall)), ("FAILED", Vec::new()));
    }
}

#[test]
fn the_last_update_says_why_a_script_could_not_start() {
    let mut world = with_keys(&AGENTS);
    let job = world.submit("ann", SCRIPT);
    for attempt in 1..=2 {
        let task = TaskId::new(format!("1.{attempt}.0")).unwrap();
        let mut status = TaskStatus::new(task, TaskState::Failed, Source::Executor, world.now.wall);
        status.data = br#"{"failure": {"message": "no /home/ann", "is_unstarted": true}}"#.to_vec();
        world.deliver(status);
        world.pass(1);
    }
    let end = world.job(job).elements[&0].end.clone().unwrap();
    assert_eq!((end.outcome.name(), end.message.as_str()), ("FAILED", "no /home/ann"));
}

#[test]
fn a_script_that_has_run_is_not_tried_elsewhere() {
    let mut world = with_keys(&AGENTS);
    let job = world.submit("ann", SCRIPT);
    fail(&mut world, job, false);
    assert_eq!(world.outcome(job), "FAILED");
}

#[test]
fn no_room_is_kept_for_a_job_that_needs_an_unfit_agent() {
    let mut world = World::new(&AGENTS);
    world.set_conditions("b", vec![AgentCondition::new(ConditionKind::NoEngine, "", "")]);
    let wide = world.submit("ann", r#"{"command": ["x"], "docker": "image", "tasks": 8}"#);
    world.submit("bob", r#"{"command": ["x"]}"#);
    world.pass(10);
    assert_eq!(world.running(), ["2.1.0"]);
    assert!(world.view().why(wide, world.now).unwrap().ends_with("; b cannot reach its Docker engine"));
}
