//! Tasks and schedulers that make no progress are problems.

use super::{
    harness::{AgentHandle, Scheduler, launch, task},
    problems::Surveyed,
};
use crate::{Input, OperatorCall};
use proto_types::{
    KillPolicy, TaskInfo, TaskKey, TaskState, problem::ProblemKind, scheduling::Call, succession::SUCCESSOR_OF,
};
use std::{sync::Arc, time::Duration};

fn with_task() -> (Surveyed, AgentHandle, Scheduler, TaskKey) {
    let mut surveyed = Surveyed::new();
    let (agent, scheduler) = (surveyed.world.agent("cpus:1;mem:64"), surveyed.world.scheduler("f", &["*"]));
    let key = surveyed.world.run(&scheduler, "t", "cpus:1;mem:64");
    (surveyed, agent, scheduler, key)
}

#[test]
fn a_task_that_does_not_start_is_a_problem_unless_its_agent_is_away() {
    let (mut surveyed, agent, scheduler, key) = with_task();
    surveyed.skip(30);
    surveyed.world.update(&agent, &key, TaskState::Starting, 1);
    surveyed.world.acknowledge(&scheduler, "t", 1);
    surveyed.skip(29);
    assert_eq!(surveyed.problems(), []);
    surveyed.skip(1);
    let problem = surveyed.only();
    assert_eq!((&*problem.title, problem.remedy), ("Task t of f does not start", format!("proffer why {key}")));
    surveyed.world.give(Input::AgentLinkClosed { link: agent.link });
    surveyed.skip(10);
    assert_eq!(surveyed.only().kind, ProblemKind::AgentUnreachable);
}

#[test]
fn a_successor_may_wait_for_its_turn() {
    let mut surveyed = Surveyed::new();
    let (agent, scheduler) = (surveyed.world.agent("cpus:1;mem:64"), surveyed.world.scheduler("f", &["*"]));
    surveyed.world.allocate();
    let labels = [(SUCCESSOR_OF.to_owned(), "t".to_owned())].into();
    let tasks =
        [task("t", "cpus:1;mem:64"), Arc::new(TaskInfo { labels, ..TaskInfo::clone(&task("next", "cpus:1;mem:64")) })];
    let offers = surveyed.world.offers(&scheduler);
    surveyed.world.accept(&scheduler, &offers, vec![launch(&tasks)]);
    let key = TaskKey { framework: scheduler.id.clone(), task: tasks[0].id.clone() };
    for (sequence, state, titles) in
        [(1, TaskState::Running, &[][..]), (2, TaskState::Finished, &["Task next of f does not start"])]
    {
        surveyed.world.update(&agent, &key, state, sequence);
        surveyed.world.acknowledge(&scheduler, "t", sequence);
        assert_eq!(surveyed.problems(), []);
        surveyed.skip(600);
        assert_eq!(surveyed.titles(), titles);
    }
}

#[test]
fn a_killed_task_is_a_problem_a_minute_after_its_time_is_up() {
    // An executor that hangs does not even report the kill.
    for reported in [TaskState::Running, TaskState::Killing] {
        let (mut surveyed, agent, scheduler, key) = with_task();
        surveyed.world.update(&agent, &key, reported, 1);
        surveyed.world.acknowledge(&scheduler, "t", 1);
        let policy = KillPolicy { drain: Some(Duration::from_secs(100)), grace: Some(Duration::from_secs(20)) };
        for seconds in [100, 79] {
            surveyed.world.operate(OperatorCall::KillTask { framework: None, task: key.task.clone(), policy }).unwrap();
            surveyed.skip(seconds);
            assert_eq!(surveyed.problems(), []);
        }
        surveyed.skip(1);
        assert_eq!(surveyed.titles(), ["Task t of f does not stop"]);
        surveyed.world.update(&agent, &key, TaskState::Killed, 2);
        assert_eq!(surveyed.problems(), []);
    }
}

#[test]
fn a_connected_scheduler_that_does_not_acknowledge_is_a_problem() {
    let (mut surveyed, agent, scheduler, key) = with_task();
    surveyed.world.update(&agent, &key, TaskState::Running, 1);
    surveyed.skip(14);
    surveyed.world.update(&agent, &key, TaskState::Failed, 2);
    assert_eq!(surveyed.problems(), []);
    surveyed.skip(1);
    assert_eq!(surveyed.titles(), ["The scheduler of f does not answer"]);
    surveyed.world.acknowledge(&scheduler, "t", 2);
    surveyed.skip(60);
    assert_eq!(surveyed.problems(), []);
}

#[test]
fn a_scheduler_that_keeps_ignoring_offers_is_a_problem_until_it_answers() {
    let mut surveyed = Surveyed::new();
    let (agent, scheduler) = (surveyed.world.agent("cpus:1;mem:64"), surveyed.world.scheduler("f", &["*"]));
    for problems in [0, 1] {
        surveyed.world.allocate();
        surveyed.world.advance_alive(Duration::from_secs(40), &[&agent]);
        assert_eq!(surveyed.problems().len(), problems);
    }
    surveyed.world.call(&scheduler, Call::Suppress(Vec::new())).unwrap();
    assert_eq!(surveyed.problems(), []);
}
