//! Tests that the detector reports tasks and schedulers that make no progress.

use super::{
    harness::{AgentHandle, Scheduler, launch, task},
    problems::Monitored,
};
use crate::{Input, OperatorCall};
use proto_types::{KillPolicy, TaskInfo, TaskKey, TaskOptions, TaskState, problem::ProblemKind, scheduling::Call};
use std::{sync::Arc, time::Duration};

fn with_task() -> (Monitored, AgentHandle, Scheduler, TaskKey) {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("f", &["*"]);
    let key = monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
    (monitored, agent, scheduler, key)
}

#[test]
fn a_task_that_does_not_start_is_a_problem_unless_its_agent_is_away() {
    let (mut monitored, agent, scheduler, key) = with_task();
    monitored.skip(30);
    monitored.world.update(&agent, &key, TaskState::Starting, 1);
    monitored.world.acknowledge(&scheduler, "t", 1);
    monitored.skip(29);
    assert_eq!(monitored.problems(), []);
    monitored.skip(1);
    let problem = monitored.only();
    assert_eq!((&*problem.title, problem.remedy), ("Task t of f does not start", format!("proffer why {key}")));
    monitored.world.give(Input::AgentLinkClosed { link: agent.link });
    monitored.skip(10);
    assert_eq!(monitored.only().kind, ProblemKind::AgentUnreachable);
}

#[test]
fn a_successor_may_wait_for_its_turn() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("f", &["*"]);
    monitored.world.allocate();
    let options = TaskOptions { successor_of: Some("t".to_owned()), ..TaskOptions::default() };
    let tasks =
        [task("t", "cpus:1;mem:64"), Arc::new(TaskInfo { options, ..TaskInfo::clone(&task("next", "cpus:1;mem:64")) })];
    let offers = monitored.world.offers(&scheduler);
    monitored.world.accept(&scheduler, &offers, vec![launch(&tasks)]);
    let key = TaskKey { framework: scheduler.id.clone(), task: tasks[0].id.clone() };
    for (sequence, state, titles) in
        [(1, TaskState::Running, &[][..]), (2, TaskState::Finished, &["Task next of f does not start"])]
    {
        monitored.world.update(&agent, &key, state, sequence);
        monitored.world.acknowledge(&scheduler, "t", sequence);
        assert_eq!(monitored.problems(), []);
        monitored.skip(600);
        assert_eq!(monitored.titles(), titles);
    }
}

#[test]
fn a_killed_task_is_a_problem_a_minute_after_its_time_is_up() {
    // The task may also stay RUNNING, because a hanging executor does not report KILLING.
    for reported in [TaskState::Running, TaskState::Killing] {
        let (mut monitored, agent, scheduler, key) = with_task();
        monitored.world.update(&agent, &key, reported, 1);
        monitored.world.acknowledge(&scheduler, "t", 1);
        let policy = KillPolicy { drain: Some(Duration::from_secs(100)), grace: Some(Duration::from_secs(20)) };
        for seconds in [100, 79] {
            monitored
                .world
                .operate(OperatorCall::KillTask { framework: None, task: key.task.clone(), policy })
                .unwrap();
            monitored.skip(seconds);
            assert_eq!(monitored.problems(), []);
        }
        monitored.skip(1);
        assert_eq!(monitored.titles(), ["Task t of f does not stop"]);
        monitored.world.update(&agent, &key, TaskState::Killed, 2);
        assert_eq!(monitored.problems(), []);
    }
}

#[test]
fn a_connected_scheduler_that_does_not_acknowledge_is_a_problem() {
    let (mut monitored, agent, scheduler, key) = with_task();
    monitored.world.update(&agent, &key, TaskState::Running, 1);
    monitored.skip(14);
    monitored.world.update(&agent, &key, TaskState::Failed, 2);
    assert_eq!(monitored.problems(), []);
    monitored.skip(1);
    assert_eq!(monitored.titles(), ["The scheduler of f does not answer"]);
    monitored.world.acknowledge(&scheduler, "t", 2);
    monitored.skip(60);
    assert_eq!(monitored.problems(), []);
}

#[test]
fn a_scheduler_that_keeps_ignoring_offers_is_a_problem_until_it_answers() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("f", &["*"]);
    for problems in [0, 1] {
        monitored.world.allocate();
        monitored.world.advance_alive(Duration::from_secs(40), &[&agent]);
        assert_eq!(monitored.problems().len(), problems);
    }
    monitored.world.call(&scheduler, Call::Suppress(Vec::new())).unwrap();
    assert_eq!(monitored.problems(), []);
}
