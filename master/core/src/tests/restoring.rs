//! Tests of a registry that was restored from a backup. Agents and schedulers have seen later epochs than it knows.

use super::{
    harness::{AgentHandle, World, framework},
    operating::is_refused_as_gone,
};
use crate::{Body, LinkId, effect::AgentState};
use proto_types::{
    AgentId, AgentInfo, ClusterId, Epoch, FrameworkId, FrameworkInfo, TaskState,
    link::{AgentTask, FromAgent, RefusedReason, Registration, ToAgent},
    registry::Fact,
    scheduling::Subscribe,
};

/// Registers an agent of this cluster that has seen this epoch.
fn come_back(world: &mut World, id: &str, epoch: u64, tasks: Vec<AgentTask>) -> AgentHandle {
    let agent = AgentHandle { id: AgentId::new(id).unwrap(), link: LinkId(world.number()) };
    let registration = Registration {
        id: Some(agent.id.clone()),
        cluster: Some(ClusterId::new("c1").unwrap()),
        info: AgentInfo { hostname: "back".to_owned(), resources: "cpus:4".parse().unwrap(), ..AgentInfo::default() },
        epoch: Epoch(epoch),
        tasks,
        executors: Vec::new(),
        task_format: 0,
        capabilities: Default::default(),
        places: Vec::new(),
        volumes: Vec::new(),
        conditions: Vec::new(),
        boot: Default::default(),
    };
    world.say(&agent, FromAgent::Register(Box::new(registration)));
    agent
}

/// If the master has ended its term, returns the epoch that the next term must exceed.
fn ends_above(world: &World) -> Option<Epoch> {
    let ends = |effect: &crate::Effect| if let Body::EndTerm(epoch) = effect.body { Some(epoch) } else { None };
    let end = world.effects.iter().find(|effect| ends(effect).is_some())?;
    assert!(end.after.is_some(), "a master that another one has replaced must not end its term for this reason");
    ends(end)
}

fn refusals(world: &World, agent: &AgentHandle) -> Vec<RefusedReason> {
    let told = world.to_agents.get(&agent.link).into_iter().flatten();
    told.filter_map(|message| if let ToAgent::Refused { reason, .. } = message { Some(*reason) } else { None })
        .collect()
}

#[test]
fn an_agent_that_has_seen_a_later_epoch_ends_the_term_and_keeps_its_tasks_in_the_next() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
    // Restore a backup that was made before any agent or framework registered.
    world.registry.clear();
    world.fail_over();
    let agent = come_back(&mut world, agent.id.as_str(), 9, vec![held.clone()]);
    assert_eq!(refusals(&world, &agent), [RefusedReason::NotLeader]);
    assert_eq!(ends_above(&world), Some(Epoch(9)));
    assert_eq!(world.registry.last().unwrap().fact, Fact::ClusterAdopted { above: Epoch(9) });
    world.effects.clear();
    world.fail_over_to(10);
    let agent = come_back(&mut world, agent.id.as_str(), 9, vec![held]);
    assert_eq!(refusals(&world, &agent), []);
    assert_eq!(world.master.agents.get(&agent.id).unwrap().state, AgentState::Connected);
    let info = FrameworkInfo { id: Some(scheduler.id), ..framework("f", &["*"]) };
    let scheduler = world.subscribe(info, 2, Default::default(), None);
    assert!(matches!(world.reconcile(&scheduler, "t", None), proto_types::reconcile::Answer::Status(_)));
    assert_eq!(ends_above(&world), None);
}

#[test]
fn an_epoch_that_another_master_had_is_noticed_too() {
    let mut world = World::new();
    world.fail_over();
    // The agent's id is from epoch 2, but this master has issued no id in epoch 2. So another master had that epoch.
    let agent = come_back(&mut world, "A2-1", 2, Vec::new());
    assert!(!is_refused_as_gone(&world, &agent));
    assert_eq!(ends_above(&world), Some(Epoch(2)));
}

#[test]
fn agents_of_this_epoch_and_earlier_ones_are_no_reason_to_end_the_term() {
    let mut world = World::new();
    let known = world.agent("cpus:4");
    let id = known.id.as_str().to_owned();
    let again = come_back(&mut world, &id, 1, Vec::new());
    assert_eq!(refusals(&world, &again), []);
    world.fail_over();
    let again = come_back(&mut world, &id, 1, Vec::new());
    assert_eq!(refusals(&world, &again), []);
    let again = come_back(&mut world, &id, 2, Vec::new());
    assert_eq!(refusals(&world, &again), []);
    assert_eq!(ends_above(&world), None);
}

#[test]
fn a_scheduler_of_a_later_epoch_ends_the_term_as_well() {
    let mut world = World::new();
    let framework = FrameworkInfo { id: Some(FrameworkId::new("F7-1").unwrap()), ..framework("f", &["*"]) };
    world.try_subscribe(framework.clone(), 1, Default::default(), None);
    assert_eq!(ends_above(&world), None, "it may be of another cluster");
    let cluster = ClusterId::new("c1").ok();
    let wants = Default::default();
    world.request(Subscribe {
        framework,
        incarnation: 1,
        scheduler: None,
        cluster,
        wants,
        resume: None,
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        state_version: None,
    });
    assert_eq!(ends_above(&world), Some(Epoch(7)));
}

#[test]
fn an_impossible_epoch_is_refused_and_changes_nothing() {
    let mut world = World::new();
    let agent = come_back(&mut world, "A1-1", u64::MAX, Vec::new());
    assert_eq!(refusals(&world, &agent), [RefusedReason::Invalid]);
    assert_eq!(ends_above(&world), None);
    assert!(world.registry.is_empty());
}
