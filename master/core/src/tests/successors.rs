//! Chains of successors.

use super::harness::{AgentHandle, Scheduler, World, launch, task, task_id};
use proto_types::{RejectionKind, TaskInfo, TaskKey, TaskState, task::Launch};
use std::{sync::Arc, time::Duration};

const ALL: &str = "cpus:1;ports:[80-80]";

fn successor(name: &str, first: &str, resources: &str) -> Arc<TaskInfo> {
    let mut successor = task(name, resources);
    Arc::make_mut(&mut successor).follow(&task_id(first));
    successor
}

/// Launches the task `a`, which takes the whole agent, and its successors `b` and `c`.
fn with_chain() -> (World, Scheduler, AgentHandle, [TaskKey; 3]) {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent(ALL);
    world.allocate();
    let offers = world.offers(&scheduler);
    let line = [task("a", ALL), successor("b", "a", ALL), successor("c", "a", ALL)];
    assert!(world.accept(&scheduler, &offers, vec![launch(&line)]).iter().all(|verdict| verdict.result.is_ok()));
    let keys = line.map(|task| TaskKey { framework: scheduler.id.clone(), task: task.id.clone() });
    (world, scheduler, agent, keys)
}

fn used(world: &World, agent: &AgentHandle) -> String {
    world.master.agents.get(&agent.id).unwrap().used.to_string()
}

#[test]
fn a_chain_holds_its_resources_until_all_its_tasks_end_in_any_order() {
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let (mut world, _, agent, keys) = with_chain();
        for position in order {
            assert_eq!(used(&world, &agent), ALL, "{order:?}");
            world.update(&agent, &keys[position], TaskState::Finished, 1);
        }
        assert_eq!(used(&world, &agent), "", "{order:?}");
    }
}

#[test]
fn an_agent_returns_with_the_running_successor_and_without_the_waiting_one() {
    for absence in [Duration::ZERO, Duration::from_secs(40)] {
        let (mut world, _, agent, [a, b, c]) = with_chain();
        world.advance(absence);
        let held = vec![world.held(&b, ALL, TaskState::Running, &[1]), world.held(&a, ALL, TaskState::Finished, &[1])];
        let agent = world.register(Some(&agent.id), ALL, held);
        assert_eq!(world.master.frameworks.task(&c).unwrap().state(), TaskState::Dropped);
        assert_eq!(used(&world, &agent), ALL);
        world.update(&agent, &b, TaskState::Finished, 2);
        assert_eq!(used(&world, &agent), "");
    }
}

#[test]
fn a_successor_needs_an_accepted_first_task_with_its_resources() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:2");
    world.allocate();
    let tasks = [
        task("a", "cpus:1"),
        task("large", "cpus:9"),
        successor("b", "a", "cpus:1"),
        successor("larger", "a", "cpus:2"),
        successor("of-refused", "large", "cpus:9"),
        successor("of-successor", "b", "cpus:1"),
    ];
    let group = Launch { group: true, ..launch(&[successor("in-group", "a", "cpus:1")]) };
    let offers = world.offers(&scheduler);
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&tasks), group]);
    let kinds: Vec<_> = verdicts.iter().map(|verdict| verdict.result.as_ref().err().map(|wrong| wrong.kind)).collect();
    let invalid = Some(RejectionKind::Invalid);
    let aborted = Some(RejectionKind::GangAborted);
    assert_eq!(kinds, [None, Some(RejectionKind::Conflict), None, invalid, aborted, aborted, invalid]);
}
