//! Tests of a registry that replaces a lost one.

use super::{
    harness::{AgentHandle, Scheduler, World, framework, principal},
    operating::{is_refused_as_gone, running, try_register},
};
use crate::effect::AgentState;
use proto_types::{
    AgentId, Epoch, FrameworkId, FrameworkInfo, TaskKey, TaskState,
    link::ToAgent,
    reconcile::Answer,
    registry::{Fact, RegistryChange},
    scheduling::{Call, Refusal},
};
use std::time::Duration;

/// Starts a task, and then replaces the registry with a new one.
fn lost() -> (World, Scheduler, AgentId, TaskKey) {
    let (mut world, scheduler, agent, key) = running();
    let fact = Fact::ClusterAdopted { above: Epoch(1) };
    world.registry = vec![RegistryChange { principal: principal("operator"), fact }];
    world.fail_over();
    (world, scheduler, agent.id, key)
}

fn back(world: &mut World, agent: &AgentId, key: &TaskKey) -> AgentHandle {
    let held = world.held(key, "cpus:1", TaskState::Running, &[]);
    world.register(Some(agent), "cpus:4", vec![held])
}

fn info(id: &FrameworkId) -> FrameworkInfo {
    FrameworkInfo { id: Some(id.clone()), ..framework("f", &["*"]) }
}

fn is_shut_down(world: &World, agent: &AgentHandle) -> bool {
    world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::ShutdownFramework(_)))
}

#[test]
fn an_adopted_agent_keeps_its_id_and_tasks_until_the_scheduler_returns() {
    let (mut world, scheduler, agent, key) = lost();
    let agent = back(&mut world, &agent, &key);
    assert_eq!(world.master.agents.get(&agent.id).unwrap().state, AgentState::Connected);
    assert!(!is_shut_down(&world, &agent));
    world.advance_alive(Duration::from_secs(2 * 3600), &[&agent]);
    assert!(!is_shut_down(&world, &agent), "who repairs a cluster may need hours");
    let scheduler = world.subscribe(info(&scheduler.id), 2, Default::default(), None);
    let Answer::Status(status) = world.reconcile(&scheduler, "t", None) else { panic!("it is known") };
    assert_eq!(status.state, TaskState::Running);
    assert_eq!(world.master.frameworks.get(&scheduler.id).unwrap().info.name, "f", "it says itself who it is");
}

#[test]
fn a_scheduler_that_comes_before_its_agents_must_wait() {
    let (mut world, scheduler, agent, key) = lost();
    let scheduler = world.subscribe(info(&scheduler.id), 1, Default::default(), None);
    assert!(matches!(world.reconcile(&scheduler, "t", None), Answer::Recovering { .. }));
    let agent = back(&mut world, &agent, &key);
    assert!(!is_shut_down(&world, &agent));
    assert!(matches!(world.reconcile(&scheduler, "t", None), Answer::Status(_)));
    world.advance_alive(Duration::from_secs(601), &[&agent]);
    let Answer::Status(status) = world.reconcile(&scheduler, "u", None) else { panic!("nobody is waited for") };
    assert_eq!(status.state, TaskState::Unknown);
}

#[test]
fn volumes_of_an_agent_that_is_expected_back_are_not_called_gone() {
    let (mut world, scheduler, agent, _) = lost();
    let scheduler = world.subscribe(info(&scheduler.id), 1, Default::default(), None);
    let unreserve = Call::Unreserve { agent, reservation: "r".parse().unwrap() };
    let refused = world.call(&scheduler, unreserve.clone()).unwrap_err();
    assert!(refused.is_temporary(), "{refused}");
    world.advance(Duration::from_secs(601));
    assert!(matches!(world.call(&scheduler, unreserve).unwrap_err(), Refusal::NotFound(_)));
}

#[test]
fn removals_after_the_adoption_are_permanent() {
    let (mut world, scheduler, agent, key) = lost();
    let scheduler = world.subscribe(info(&scheduler.id), 1, Default::default(), None);
    world.call(&scheduler, Call::Teardown).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    let agent = back(&mut world, &agent, &key);
    assert!(is_shut_down(&world, &agent));
    let refused = world.try_subscribe(info(&scheduler.id), 2, Default::default(), None);
    assert!(matches!(world.refused[&refused], Refusal::FrameworkRemoved(_)));
    assert_eq!(world.master.snapshot()[0].fact, Fact::ClusterAdopted { above: Epoch(1) });
}

#[test]
fn unknown_ids_from_after_the_loss_are_not_adopted() {
    let (mut world, ..) = lost();
    let agent = try_register(&mut world, &AgentId::new("A2-9").unwrap());
    assert!(is_refused_as_gone(&world, &agent));
    let stranger = FrameworkId::new("F2-9").unwrap();
    let refused = world.try_subscribe(info(&stranger), 1, Default::default(), None);
    assert!(world.refused.contains_key(&refused));
}
