//! Node executors and the states of engines.

use crate::{
    agent::Agent,
    world::{AGENT, WITH_ENGINE, World, container, refusal},
};
use docker_front_core::{Action, Command, Placement};
use proto_types::TaskState;
use serde_json::json;

fn executors(world: &World) -> Vec<bool> {
    world.agents.iter().map(|agent| agent.executor.is_some()).collect()
}

#[test]
fn executors_start_with_the_first_request_and_on_new_agents() {
    let mut world = World::idle(vec![Agent::new(1, AGENT, WITH_ENGINE), Agent::new(2, AGENT, "rack:a")], |_| {});
    world.pass(60);
    assert!(world.is_suppressed && world.problems().is_empty());
    assert_eq!(executors(&world), [false, false]);
    world.ask(Command::ConnectEngines).unwrap();
    world.agents.push(Agent::new(3, AGENT, WITH_ENGINE));
    world.settle();
    assert_eq!((executors(&world), world.view().engines().count()), (vec![true, false, true], 2));
    assert_eq!(world.agents[0].free, world.agents[0].info.resources, "a job can still get the whole agent");

    // An engine that has started after its agent is found when the others are full.
    let agents = ["a", "b", "c"].map(|name| world.run(container(name, 4000)).agent.to_string());
    assert_eq!(agents, ["A1", "A3", "A2"]);
}

#[test]
fn a_request_that_need_not_wait_for_engines_asks_for_no_offers() {
    let mut world = World::new();
    world.settle();
    let request = world.send(Command::ConnectEngines);
    assert!(!world.calls.contains(&Action::Revive));
    world.answer(request).unwrap();
}

#[test]
fn a_pool_without_an_engine_says_so() {
    let mut world = World::idle(Vec::new(), |_| {});
    let wanted = "503 no Docker engine is available: no agent with a Docker engine has offered resources";
    assert_eq!(refusal(world.ask(Command::ConnectEngines)), wanted);
    assert_eq!(refusal(world.create(container("web", 100))), wanted);
    world.settle();
    assert!(world.is_suppressed);
}

#[test]
fn an_engine_that_is_down_fails_only_its_own_containers() {
    let mut world = World::new();
    let db = world.run(Placement { volumes: vec!["data".to_owned()], ..container("db", 100) });
    world.agents[0].stop_engine();
    world.pass(10);
    let down = "the Docker engine of agent node1 does not answer: connection refused";
    assert_eq!(refusal(world.start(&db)), format!("503 {down}"));
    let pinned = Placement { volumes: vec!["data".to_owned()], ..container("pinned", 100) };
    assert_eq!(refusal(world.create(pinned)), format!("503 volume data is on node1, but {down}"));
    assert_eq!(["a", "b"].map(|name| world.run(container(name, 100)).agent.to_string()), ["A2", "A2"]);
    assert_eq!(world.problems(), ["the Docker engine of node1 does not answer"]);
    world.pass(290);
    assert_eq!(world.claim(&db), None);
    world.agents[0].start_engine();
    world.settle();
    world.start(&db).unwrap();
    assert!(world.problems().is_empty());
}

#[test]
fn an_engine_without_the_version_of_the_pool_is_left_out() {
    let mut world = World::new();
    world.agents[0].engine.version = json!({"ApiVersion": "1.52", "MinAPIVersion": "1.44"});
    world.agents[0].start_engine();
    world.settle();
    assert_eq!(world.view().api_version(), Some((1, 41)));
    let wanted =
        "503 agent node1 is left out: its engine needs API version 1.44, but the oldest engine of the pool has 1.41";
    assert_eq!(refusal(world.view().ready(&world.agents[0].id)), wanted);
    assert_eq!(world.run(container("web", 100)).agent.as_str(), "A2");
}

#[test]
fn containers_of_an_agent_that_is_away_stay_until_it_is_declared_gone() {
    let mut world = World::new();
    let db = world.run(Placement { volumes: vec!["data".to_owned()], ..container("db", 100) });
    let task = world.agents[0].tasks[&db.key.0].info.id.clone();
    (world.agents[0].is_connected, world.agents[0].executor) = (false, None);
    world.agents[0].break_tunnel();
    world.pass(700);
    assert!(world.view().container("ann", "db").unwrap().state.runs());
    assert_eq!(world.problems(), ["the Docker engine of node1 cannot be reached"]);
    let gone = world.agents[0].status(&task, TaskState::GoneByOperator);
    world.events.push_back(proto_types::SchedulerEvent::Update(gone));
    world.pass(700);
    assert_eq!((world.recorded(), world.problems()), (vec!["container_lost"], Vec::new()));
    assert_eq!(world.view().volume("ann", "data").unwrap().agent.as_ref(), Some(&db.agent));
    world.run(container("db", 100));
}
