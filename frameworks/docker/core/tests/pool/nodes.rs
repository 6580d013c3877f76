//! Node executors and the states of engines.

use crate::{
    agent::Agent,
    world::{AGENT, WITH_ENGINE, World, container, refusal},
};
use docker_front_core::{Action, Command, FoundVolume, Input, Inventory, Key, NodeReport, Placement};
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
fn the_first_request_waits_for_a_slow_executor_but_not_for_ever() {
    let mut world = World::idle((1..=2).map(|number| Agent::new(number, AGENT, WITH_ENGINE)).collect(), |_| {});
    // With an open tunnel, it never sends its first report.
    world.agents[1].has_tunnel = true;
    let request = world.send(Command::ConnectEngines);
    world.tick();
    while world.deliver_call() {}
    assert!(world.offer(0) && world.offer(1));
    world.pass(15);
    assert_eq!((world.view().engines().count(), world.answers.len()), (1, 0));
    world.answer(request).unwrap();
    assert_eq!(world.view().missing_engines().collect::<Vec<_>>(), ["agent node2 is away"]);
}

#[test]
fn the_first_request_waits_for_an_agent_that_has_made_no_offer_but_not_for_ever() {
    for (is_offered, engines) in [(true, 2), (false, 1)] {
        let mut world = World::idle((1..=2).map(|number| Agent::new(number, AGENT, WITH_ENGINE)).collect(), |_| {});
        let listed = world.agents.iter().map(|agent| (agent.id.clone(), (*agent.info).clone())).collect();
        world.input(Input::Agents(listed));
        world.agents[1].is_connected = false;
        let request = world.send(Command::ConnectEngines);
        world.pass(2);
        assert_eq!((world.view().engines().count(), world.answers.len()), (1, 0));
        world.agents[1].is_connected = is_offered;
        world.answer(request).unwrap();
        assert_eq!(world.view().engines().count(), engines);
    }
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
fn an_engine_that_does_not_list_its_volumes_is_a_problem_and_keeps_its_containers() {
    let mut world = World::new();
    let db = world.run(container("db", 100));
    world.agents[0].report(NodeReport::InventoryFailed);
    world.pass(400);
    let wanted = "503 agent node1 is away: its engine has not listed its volumes and containers";
    assert_eq!(refusal(world.view().ready(&db.agent)), wanted);
    assert_eq!(world.problems(), ["the Docker engine of node1 cannot be reached"]);
    assert_eq!(world.claim(&db), Some(TaskState::Running));
}

#[test]
fn only_an_engine_that_is_too_new_for_the_front_is_left_out() {
    let mut world = World::new();
    let upgrade = |world: &mut World, index: usize, newest, oldest| {
        world.agents[index].engine.version = json!({"ApiVersion": newest, "MinAPIVersion": oldest});
        world.agents[index].start_engine();
        world.settle();
        (world.view().api_version(), world.view().engines().count())
    };
    assert_eq!(upgrade(&mut world, 0, "1.60", "1.44"), (Some((1, 41)), 2));
    assert_eq!(upgrade(&mut world, 1, "1.70", "1.61"), (Some((1, 52)), 1));
    let wanted = "503 agent node2 is left out: its engine needs API version 1.61, but this release knows at most 1.52";
    assert_eq!(refusal(world.view().ready(&world.agents[1].id)), wanted);
}

#[test]
fn a_container_with_a_restart_policy_starts_again_after_a_drain() {
    for seconds in [0, 60, 3600] {
        drain_and_reactivate(seconds, false, TaskState::Killing);
        drain_and_reactivate(seconds, true, TaskState::Killing);
        drain_and_reactivate(seconds, false, TaskState::Killed);
    }
}

fn drain_and_reactivate(seconds: u64, restarts_front: bool, first_heard: TaskState) {
    let mut world = World::with(|config| config.strategy = framework_core::placement::Strategy::Binpack);
    let all = [("web", true), ("stopped", true), ("once", false)]
        .map(|(name, has_restart_policy)| world.run(Placement { has_restart_policy, ..container(name, 100) }));
    world.agents[0].is_connected = false;
    world.rescind(0);
    for one in &all {
        let task = world.agents[0].tasks[&one.key.0].info.id.clone();
        let mut status = world.agents[0].status(&task, first_heard);
        status.reason = Some(proto_types::status::Reason::AgentDraining);
        world.events.push_back(proto_types::SchedulerEvent::Update(status));
        world.agents[0].kill(&task);
    }
    world.pass(2);
    world.ask(Command::StayStopped(all[1].key.clone())).unwrap();
    if restarts_front {
        world.restart_front();
    }
    world.pass(seconds);
    world.agents[0].is_connected = true;
    world.pass(5);
    assert_eq!(all.map(|one| world.view().containers[&one.key].state.runs()), [true, false, false]);
    assert_eq!(world.agents[0].tasks.len(), 1);
}

/// The engine's report comes through the tunnel, but the update comes from the master, which may be cut off.
#[test]
fn a_container_starts_again_although_the_update_of_its_drain_comes_late() {
    for (restarts_front, is_stopped_by_owner) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut world = World::new();
        let web = world.run(Placement { has_restart_policy: true, ..container("web", 100) });
        let agent = &mut world.agents[0];
        agent.is_connected = false;
        agent.containers.get_mut(&web.key.0).unwrap().is_interrupted = Some(true);
        let task = agent.tasks[&web.key.0].info.id.clone();
        agent.kill(&task);
        let mut update = agent.updates.pop_back().unwrap();
        update.mark_drained();
        world.rescind(0);
        world.pass(8);
        if is_stopped_by_owner {
            assert!(world.view().containers[&web.key].may_resume());
            world.ask(Command::StayStopped(web.key.clone())).unwrap();
        }
        if restarts_front {
            world.restart_front();
        }
        world.events.push_back(proto_types::SchedulerEvent::Update(update));
        world.agents[0].is_connected = true;
        world.pass(30);
        assert_eq!(world.view().containers[&web.key].state.runs(), !is_stopped_by_owner, "{restarts_front}");
    }
}

/// Drains a container's agent and returns it to service. The front's request to start the container is lost.
fn lose_the_start_after_a_drain(world: &mut World) -> Key {
    let web = world.run(Placement { has_restart_policy: true, ..container("web", 100) });
    let task = world.agents[0].tasks[&web.key.0].info.id.clone();
    let mut status = world.agents[0].status(&task, TaskState::Killing);
    status.reason = Some(proto_types::status::Reason::AgentDraining);
    world.events.push_back(proto_types::SchedulerEvent::Update(status));
    world.agents[0].kill(&task);
    world.loses_starts = true;
    world.pass(5);
    assert_eq!(world.claim(&web), Some(TaskState::Starting));
    assert!(!world.view().containers[&web.key].state.runs());
    world.loses_starts = false;
    web.key.clone()
}

#[test]
fn a_lost_start_after_a_drain_is_repeated() {
    for restarts_front in [false, true] {
        let mut world = World::new();
        let key = lose_the_start_after_a_drain(&mut world);
        if restarts_front {
            world.restart_front();
        }
        world.pass(30);
        let web = &world.view().containers[&key];
        assert!(web.state.runs() && !web.resumes, "{web:?}");
    }
}

#[test]
fn a_start_is_not_repeated_after_the_engine_has_answered_or_the_owner_has_stopped_the_container() {
    for is_answered in [false, true] {
        let mut world = World::new();
        let key = lose_the_start_after_a_drain(&mut world);
        let id = world.view().containers[&key].id.clone();
        world
            .ask(if is_answered {
                Command::StartAnswered { id, error: None }
            } else {
                Command::StayStopped(key.clone())
            })
            .unwrap();
        world.pass(200);
        assert!(!world.view().containers[&key].state.runs());
        assert!(world.agents[0].tasks.is_empty());
    }
}

#[test]
fn a_container_that_its_owner_stops_between_two_starts_frees_its_claim() {
    let mut world = World::new();
    let key = lose_the_start_after_a_drain(&mut world);
    world.ask(Command::StayStopped(key.clone())).unwrap();
    world.pass(2);
    // Its ports would stay in use, and another drain of that claim would start the container again.
    assert!(!world.view().containers[&key].is_active());
    assert!(world.agents[0].tasks.is_empty());
}

#[test]
fn a_start_that_fails_is_repeated_for_two_minutes() {
    for (seconds, runs) in [(100, true), (130, false)] {
        let mut world = World::new();
        let key = lose_the_start_after_a_drain(&mut world);
        let id = world.view().containers[&key].id.clone();
        let failed = || Command::StartAnswered { id: id.clone(), error: Some("no space left on device".to_owned()) };
        world.loses_starts = true;
        world.ask(failed()).unwrap();
        world.pass(seconds);
        world.ask(failed()).unwrap();
        world.loses_starts = false;
        world.pass(30);
        assert_eq!(world.view().containers[&key].state.runs(), runs);
        assert_eq!(world.agents[0].tasks.is_empty(), !runs);
        assert_eq!(world.recorded().contains(&"container_stopped"), !runs);
    }
}

#[test]
fn the_update_of_a_drain_is_only_acknowledged_after_it_is_stored() {
    let world = World::new();
    let mut status = world.agents[0].status(&"web.1".parse().unwrap(), TaskState::Killed);
    assert!(!durable_core::Action::waits(&Action::Acknowledge(Box::new(status.clone()))));
    status.mark_drained();
    assert!(durable_core::Action::waits(&Action::Acknowledge(Box::new(status))));
}

#[test]
fn containers_of_an_agent_that_is_away_stay_until_it_is_declared_gone() {
    let mut world = World::new();
    let db = world.run(Placement { volumes: vec!["data".to_owned()], ..container("db", 100) });
    let task = world.agents[0].tasks[&db.key.0].info.id.clone();
    world.agents[0].is_connected = false;
    world.agents[0].executor = None;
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
    assert!(world.view().gone.contains(&db.agent));
}

#[test]
fn a_lost_volume_is_not_replaced_by_one_of_its_name_on_another_machine() {
    let mut world = World::new();
    let db = world.run(Placement { volumes: vec!["data".to_owned()], ..container("db", 100) });
    world.agents[0].is_connected = false;
    world.agents[0].executor = None;
    world.agents[0].break_tunnel();
    world.settle();
    world.input(Input::AgentGone(db.agent.clone()));
    let found =
        |name: &str| FoundVolume { name: name.to_owned(), owner: "ann".to_owned(), is_shared: false, body: json!({}) };
    let inventory = Inventory { volumes: vec![found("data"), found("new")], foreign_containers: Vec::new() };
    let other = world.agents[1].id.clone();
    world.input(Input::Node { agent: other.clone(), report: NodeReport::Inventory(inventory) });
    let agents = ["data", "new"].map(|name| world.view().volume("ann", name).unwrap().agent.clone());
    assert_eq!(agents, [Some(db.agent.clone()), Some(other)]);

    world.ask(Command::RemoveVolume("data".to_owned())).unwrap();
    world.restart_front();
    let inventory = Inventory { volumes: vec![found("data")], foreign_containers: Vec::new() };
    world.input(Input::Node { agent: db.agent.clone(), report: NodeReport::Inventory(inventory) });
    assert!(world.view().volume("ann", "data").is_err(), "its owner has removed it");
}
