//! Whether a container starts again when a drain meets its owner's stop, or when news arrive out of order.

use crate::world::{World, container};
use docker_front_core::{Command, Container, ContainerState, Placement};
use proto_types::{SchedulerEvent, TaskState, TaskStatus, status::Reason};
use std::sync::Arc;

fn with_db() -> (World, Arc<Container>) {
    let mut world = World::new();
    let db = world.run(Placement { has_restart_policy: true, ..container("db", 100) });
    (world, db)
}

fn killing(world: &mut World, db: &Container, reason: Reason) -> TaskStatus {
    let agent = world.agent_of(db);
    let status = agent.status(&agent.tasks[&db.key.0].info.id, TaskState::Killing);
    status.because(reason, "")
}

fn deliver(world: &mut World, update: TaskStatus) {
    world.events.push_back(SchedulerEvent::Update(update));
    world.settle();
}

fn report(world: &mut World, db: &Container, state: ContainerState, is_interrupted: bool) {
    world.agent_of(db).containers.get_mut(&db.key.0).unwrap().is_interrupted = Some(is_interrupted);
    world.set_state(db, state);
}

/// A drain stops the container. The front gets the engine's report, but not the update, which is returned.
fn drain(world: &mut World, db: &Container) -> TaskStatus {
    let agent = world.agent_of(db);
    agent.is_connected = false;
    agent.containers.get_mut(&db.key.0).unwrap().is_interrupted = Some(true);
    let task = agent.tasks[&db.key.0].info.id.clone();
    agent.kill(&task);
    let mut update = agent.updates.pop_back().unwrap();
    update.mark_drained();
    world.rescind(0);
    world.settle();
    update
}

/// Delivers the drain's last update, and puts the agent back into service.
fn runs_after(world: &mut World, db: &Container, update: TaskStatus) -> bool {
    deliver(world, update);
    world.agent_of(db).is_connected = true;
    world.pass(30);
    world.view().containers[&db.key].state.runs()
}

fn stop_as_owner(world: &mut World, db: &Container) {
    world.ask(Command::StayStopped(db.key.clone())).unwrap();
}

#[test]
fn a_drain_does_not_undo_a_slow_stop() {
    for restarts_front in [false, true] {
        let (mut world, db) = with_db();
        stop_as_owner(&mut world, &db);
        if restarts_front {
            world.restart_front();
        }
        world.pass(100);
        assert_eq!(world.claim(&db), Some(TaskState::Running));
        let first = killing(&mut world, &db, Reason::AgentDraining);
        deliver(&mut world, first);
        let last = drain(&mut world, &db);
        assert!(!runs_after(&mut world, &db, last), "{restarts_front}");
    }
}

#[test]
fn a_stop_during_the_grace_of_a_drain_is_obeyed_and_not_cut_short() {
    let (mut world, db) = with_db();
    report(&mut world, &db, ContainerState::Running, true);
    stop_as_owner(&mut world, &db);
    world.pass(20);
    assert_eq!(world.claim(&db), Some(TaskState::Running));
    let update = drain(&mut world, &db);
    assert!(!runs_after(&mut world, &db, update));
}

#[test]
fn a_restart_or_a_failure_takes_a_stop_back() {
    for command in [Command::Start, Command::StopFailed] {
        let (mut world, db) = with_db();
        stop_as_owner(&mut world, &db);
        world.ask(command(db.key.clone())).unwrap();
        world.restart_front();
        world.pass(1);
        let update = drain(&mut world, &db);
        assert!(runs_after(&mut world, &db, update));
    }
}

#[test]
fn an_answer_without_the_reason_does_not_hide_a_drain() {
    for reason in [Reason::Reconciliation, Reason::AgentReregistered] {
        for is_reported_first in [false, true] {
            let (mut world, db) = with_db();
            report(&mut world, &db, ContainerState::Running, is_reported_first);
            let answer = killing(&mut world, &db, reason);
            deliver(&mut world, answer);
            // This report can be older than the answer.
            report(&mut world, &db, ContainerState::Running, is_reported_first);
            let update = drain(&mut world, &db);
            assert!(runs_after(&mut world, &db, update), "{reason:?} {is_reported_first}");
        }
    }
}

#[test]
fn a_late_report_of_a_kill_leaves_no_mark_on_a_healthy_claim() {
    let (mut world, db) = with_db();
    report(&mut world, &db, ContainerState::Running, true);
    report(&mut world, &db, ContainerState::Running, false);
    assert!(!world.view().containers[&db.key].may_resume());
}

#[test]
fn a_start_waits_for_the_successor_of_a_killed_claim() {
    for is_stopped_by_owner in [false, true] {
        let (mut world, db) = with_db();
        if is_stopped_by_owner {
            stop_as_owner(&mut world, &db);
        }
        let update = drain(&mut world, &db);
        let start = world.send(Command::Start(db.key.clone()));
        world.pass(1);
        assert!(!world.answers.contains_key(&start), "{is_stopped_by_owner}");
        deliver(&mut world, update);
        world.agent_of(&db).is_connected = true;
        world.answer(start).unwrap();
        assert!(world.claim(&db).is_some());
    }
}

#[test]
fn a_container_without_a_restart_policy_never_resumes() {
    let mut world = World::new();
    let once = world.run(container("once", 100));
    drain(&mut world, &once);
    assert!(!world.view().containers[&once.key].may_resume());
}
