use super::harness::World;
use crate::{Body, OperatorCall};
use proto_types::{
    TaskState,
    link::FromAgent,
    reconcile::Answer,
    registry::Fact,
    weight::{BATCH_MAX, Weigh as _},
};
use std::time::Duration;

fn state(answer: &Answer) -> TaskState {
    match answer {
        Answer::Status(status) => status.state,
        Answer::Recovering { task, .. } => panic!("{task} is recovering"),
    }
}

#[test]
fn explicit_reconciliation_answers_by_the_state_of_task_and_agent() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    assert_eq!(state(&world.reconcile(&scheduler, "t", None)), TaskState::Running);
    assert_eq!(state(&world.reconcile(&scheduler, "x", Some(&agent.id))), TaskState::Gone);
    assert_eq!(state(&world.reconcile(&scheduler, "x", None)), TaskState::Unknown);
    world.fail_over();
    let info = super::harness::framework("f", &["*"]);
    let info = proto_types::FrameworkInfo { id: Some(scheduler.id), ..info };
    let scheduler = world.subscribe(info, 1, Default::default(), None);
    world.advance(Duration::from_secs(601));
    assert_eq!(state(&world.reconcile(&scheduler, "t", Some(&agent.id))), TaskState::Unreachable);
    assert!(matches!(world.reconcile(&scheduler, "t", None), Answer::Recovering { .. }));
}

#[test]
fn an_empty_reconciliation_returns_all_tasks() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.run(&scheduler, "a", "cpus:1");
    world.run(&scheduler, "b", "cpus:1");
    let (answers, more) = world.reconcile_all(&scheduler, None);
    assert!(!more);
    assert_eq!(answers.iter().map(state).collect::<Vec<_>>(), [TaskState::Staging, TaskState::Staging]);
}

#[test]
fn a_large_answer_is_split_into_several_messages() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let names: Vec<String> = (0..8).map(|number| format!("t{number}")).collect();
    for name in &names {
        let key = world.run(&scheduler, name, "cpus:0.1");
        let mut status = world.status(name, TaskState::Running, 1);
        status.data = vec![0; BATCH_MAX / 3];
        world.say(&agent, FromAgent::Updates(vec![(key.framework, status)]));
    }
    let mut told = Vec::new();
    let mut after = None;
    loop {
        let (answers, more) = world.reconcile_all(&scheduler, after.as_deref());
        assert!(answers.iter().map(Answer::weight).sum::<usize>() < 2 * BATCH_MAX);
        told.extend(answers.iter().map(|answer| answer.task().to_string()));
        after = told.last().cloned();
        if !more {
            break;
        }
    }
    assert_eq!(told, names);
}

/// A replaced leader may not know that it was replaced, but its writes to the log fail. By waiting for the write, it
/// never reports a loss that the real leader does not know.
#[test]
fn the_loss_of_an_agent_is_only_reported_after_it_is_stored() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    world.operate(OperatorCall::MarkAgentGone(agent.id)).unwrap();
    let gone = world.effects.iter().rev().find_map(|effect| match &effect.body {
        Body::Append(index, change) if matches!(change.fact, Fact::AgentMarkedGone { .. }) => Some(*index),
        _ => None,
    });
    assert_eq!(state(&world.reconcile(&scheduler, "t", None)), TaskState::GoneByOperator);
    let told = world.effects.iter().rev().find(|effect| matches!(effect.body, Body::Reply(..))).unwrap();
    assert!(gone.is_some() && told.after >= gone, "{told:?}");
}

#[test]
fn after_a_full_reconciliation_a_scheduler_learns_of_tasks_on_late_agents() {
    for has_asked in [true, false] {
        let mut world = World::new();
        let scheduler = world.scheduler("f", &["*"]);
        let agent = world.agent("cpus:4");
        let key = world.run(&scheduler, "t", "cpus:1");
        world.fail_over();
        let info = proto_types::FrameworkInfo { id: Some(scheduler.id), ..super::harness::framework("f", &["*"]) };
        let scheduler = world.subscribe(info, 1, Default::default(), None);
        if has_asked {
            assert_eq!(world.reconcile_all(&scheduler, None), (Vec::new(), false));
        }
        // The agent registers twice. The second time, the master already knows the task, and must send no update.
        for _ in 0..2 {
            let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
            world.register(Some(&agent.id), "cpus:4", vec![held]);
        }
        let told: Vec<TaskState> = world.updates(&scheduler).into_iter().map(|(state, _)| state).collect();
        assert_eq!(told, Vec::from_iter(has_asked.then_some(TaskState::Running)));
    }
}
