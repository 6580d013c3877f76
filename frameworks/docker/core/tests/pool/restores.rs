//! A backup is restored while an agent with later containers is away.

use crate::{
    agent::Agent,
    placement::volume,
    world::{AGENT, World, container, refusal},
};
use docker_front_core::{Command, Container, FoundVolume, Input, Inventory, NodeReport, Placement, Pool};
use durable_core::Machine;
use serde_json::json;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

type Backup = BTreeMap<String, Vec<u8>>;

const CANNOT_TELL: &str = "503 cannot tell whether container web exists, because agent node1 has not reported";

fn back_up(world: &mut World) -> Backup {
    world.pass(1);
    world.store.clone()
}

fn restore(world: &mut World, backup: Backup) {
    world.store = backup;
    world.store.insert(durable_core::RESTORED_KEY.to_owned(), b"1".to_vec());
    world.restart_front();
    world.pass(15);
}

/// The first agent loses its connections to the master and to the front.
fn leave(world: &mut World) {
    world.agents[0].is_connected = false;
    world.agents[0].executor = None;
    world.agents[0].break_tunnel();
    world.rescind(0);
    world.settle();
}

fn come_back(world: &mut World) {
    world.agents[0].is_connected = true;
    world.agents[0].executor = Some(proto_types::Resources::default());
    world.pass(15);
}

/// Returns the container `web` of the first agent, which the restored front does not know.
fn lose_web(world: &mut World, backup: Backup) -> Arc<Container> {
    let web = world.run(Placement { volumes: vec!["data".to_owned()], ..container("web", 100) });
    assert_eq!(web.agent, world.agents[0].id);
    leave(world);
    restore(world, backup);
    web
}

fn with_unknown_web() -> (World, Arc<Container>) {
    let mut world = World::new();
    let backup = back_up(&mut world);
    let web = lose_web(&mut world, backup);
    (world, web)
}

fn skip_days(world: &mut World, days: u64) {
    world.now.monotonic = world.now.monotonic + Duration::from_secs(days * 86_400);
    world.now.wall.0 += days * 86_400_000;
    world.pass(1);
}

fn lookup(world: &World, name: &str) -> String {
    refusal(world.view().container("ann", name))
}

#[test]
fn a_container_is_only_missing_when_every_agent_has_reported() {
    let (mut world, web) = with_unknown_web();
    assert!(lookup(&world, "web").starts_with(CANNOT_TELL), "{}", lookup(&world, "web"));
    assert_eq!(world.problems(), ["the Docker engine of node1 cannot be reached"]);
    let beside = Placement { beside: vec!["web".to_owned()], ..container("other", 100) };
    assert!(refusal(world.create(beside)).starts_with(CANNOT_TELL));

    // Neither a new leader nor time forgets that.
    world.restart_front();
    skip_days(&mut world, 1);
    assert!(lookup(&world, "web").starts_with(CANNOT_TELL));

    come_back(&mut world);
    assert_eq!(world.view().container("ann", "web").unwrap().key, web.key);
    leave(&mut world);
    world.restart_front();
    assert_eq!(lookup(&world, "other"), "404 No such container: other");
}

#[test]
fn an_agent_that_never_returns_is_given_up() {
    for is_marked_gone in [true, false] {
        let (mut world, web) = with_unknown_web();
        assert!(lookup(&world, "web").starts_with(CANNOT_TELL));
        if is_marked_gone {
            world.input(Input::AgentGone(web.agent.clone()));
        } else {
            skip_days(&mut world, 7);
        }
        world.restart_front();
        assert_eq!(lookup(&world, "web"), "404 No such container: web");
    }
}

#[test]
fn the_wait_ends_after_seven_days_in_any_state_and_with_any_leader() {
    for is_away in [false, true] {
        let (mut world, _) = with_unknown_web();
        if !is_away {
            world.agents[0].is_engine_up = false;
            come_back(&mut world);
        }
        skip_days(&mut world, 6);
        world.restart_front();
        world.pass(1);
        assert!(lookup(&world, "web").starts_with(CANNOT_TELL));
        skip_days(&mut world, 1);
        assert_eq!(lookup(&world, "web"), "404 No such container: web");
    }
}

#[test]
fn a_stored_wait_without_a_time_gets_one() {
    let (mut world, _) = with_unknown_web();
    world.store.insert("nodes/A1".to_owned(), br#"{"hostname":"node1","joined_ms":1,"is_unreported":true}"#.to_vec());
    for days in [4, 3] {
        world.restart_front();
        assert!(lookup(&world, "web").starts_with(CANNOT_TELL));
        skip_days(&mut world, days);
    }
    assert_eq!(lookup(&world, "web"), "404 No such container: web");
}

#[test]
fn a_release_ends_the_wait_and_loses_nothing() {
    let (mut world, web) = with_unknown_web();
    assert!(world.view().problems(world.now.wall)[0].reason.contains("`proffer backup release`"));
    assert!(world.view().restore_problem().unwrap().reason.contains("a report from node1,"));
    world.ask(Command::StopAwaiting(vec![web.agent.clone()])).unwrap();
    world.restart_front();
    assert_eq!(world.view().restore_problem(), None);
    assert_eq!(lookup(&world, "web"), "404 No such container: web");
    world.ask(volume("new", false)).unwrap();
    come_back(&mut world);
    assert!(world.view().container("ann", &web.name).unwrap().state.runs());
}

#[test]
fn a_release_of_the_other_agents_keeps_the_wait() {
    let (mut world, web) = with_unknown_web();
    let others: Vec<_> = world.agents[1..].iter().map(|agent| agent.id.clone()).collect();
    assert!(!world.view().awaits_any(&others));
    assert_eq!(world.view().restore_problem_of(&others), None);
    world.ask(Command::StopAwaiting(others)).unwrap();
    assert!(world.view().restore_problem_of([&web.agent]).unwrap().reason.contains("a report from node1,"));
    assert!(world.view().problems(world.now.wall)[0].reason.contains("`proffer agent reactivate`"));
    assert!(lookup(&world, "web").starts_with(CANNOT_TELL), "{}", lookup(&world, "web"));
}

#[test]
fn an_engine_that_is_still_starting_is_awaited() {
    let (mut world, web) = with_unknown_web();
    let agents = [web.agent.clone()];
    world.agents[0].is_engine_up = false;
    come_back(&mut world);
    assert!(world.view().awaits_any(&agents));
    world.agents[0].start_engine();
    world.settle();
    assert!(!world.view().awaits_any(&agents));
}

#[test]
fn the_master_names_the_agents_that_the_backup_lacks() {
    let mut world = World::new();
    let mut backup = back_up(&mut world);
    backup.retain(|key, _| !key.starts_with("nodes/"));
    lose_web(&mut world, backup);
    assert!(lookup(&world, "web").starts_with(CANNOT_TELL), "{}", lookup(&world, "web"));
}

#[test]
fn no_container_is_missing_before_the_master_has_listed_its_agents() {
    let world = World::new();
    let view = Pool::recover(world.config, [(durable_core::RESTORED_KEY, "1")], world.now).unwrap().view();
    assert!(refusal(view.container("ann", "web")).contains("because the master has not listed its agents"));
}

#[test]
fn an_agent_without_an_engine_is_not_awaited() {
    let mut world = World::new();
    world.agents.push(Agent::new(3, AGENT, "rack:a"));
    world.agents[2].is_engine_up = false;
    // The front tries all agents while a container waits.
    world.create(container("large", 8000)).unwrap_err();
    let backup = back_up(&mut world);
    assert!(backup.contains_key("nodes/A3"));
    restore(&mut world, backup);
    assert_eq!(lookup(&world, "web"), "404 No such container: web");
}

#[test]
fn a_lost_rename_is_repeated_by_the_next_leader() {
    let (mut world, old) = with_unknown_web();
    let new = world.run(container("web", 100));
    world.agents[0].open_tunnel();
    world.deliver_report(0);
    let name = world.view().containers[&old.key].name.clone();
    world.restart_front();
    world.agent_of(&new).remove(&new.key.0);
    world.settle();
    assert_eq!(world.agents[0].containers[&old.key.0].name, "web");
    come_back(&mut world);
    assert_eq!(world.agents[0].containers[&old.key.0].name, name);
    assert!(!world.view().containers[&old.key].needs_rename);
    assert_eq!(lookup(&world, "web"), "404 No such container: web");
}

#[test]
fn a_found_container_gives_way_to_the_one_that_has_its_name() {
    let (mut world, old) = with_unknown_web();
    let new = world.run(container("web", 100));
    come_back(&mut world);
    let view = world.view();
    assert_eq!(view.container("ann", "web").unwrap().key, new.key);
    let name = &view.containers[&old.key].name;
    assert!(name.starts_with("web-renamed-"), "{name}");
    assert_eq!(world.agents[0].containers[&old.key.0].name, *name);
    assert!(view.containers[&old.key].state.runs());
    assert_eq!(world.recorded(), ["container_adopted", "container_renamed"]);
}

#[test]
fn a_name_from_the_backup_gives_way_to_a_later_container() {
    for is_away in [false, true] {
        let mut world = World::new();
        let old = world.run(container("web", 100));
        let backup = back_up(&mut world);
        world.agent_of(&old).remove(&old.key.0);
        world.settle();
        if is_away {
            leave(&mut world);
        }
        let new = world.run(container("web", 100));
        restore(&mut world, backup);
        assert_eq!(world.view().containers.values().filter(|found| found.name == "web").count(), 1);
        assert_eq!(world.view().container("ann", "web").unwrap().key, new.key);
        assert_eq!(world.agent_of(&new).containers[&new.key.0].name, "web");
        assert_eq!(world.recorded().contains(&"container_renamed"), is_away);
    }
}

#[test]
fn a_volume_only_starts_empty_on_request_while_an_agent_may_have_it() {
    let (mut world, _) = with_unknown_web();
    let db = Placement { volumes: vec!["data".to_owned()], ..container("db", 100) };
    let wanted = "503 cannot tell where volume data is, because agent node1 has not reported";
    assert!(refusal(world.create(db.clone())).starts_with(wanted));
    assert!(refusal(world.ask(volume("data", false))).starts_with(wanted));
    assert!(world.view().volumes.is_empty());
    world.ask(volume("shared", true)).unwrap();
    world.ask(volume("node2/data", false)).unwrap();
    world.run(db);
}

#[test]
fn a_container_whose_creation_has_no_stored_result_is_not_missing() {
    let mut world = World::new();
    let placed = world.place(container("web", 100)).unwrap();
    let id = world.agent_of(&placed.container).create(&placed);
    world.send(Command::Created { key: placed.container.key.clone(), id });
    leave(&mut world);
    world.restart_front();
    assert_eq!(lookup(&world, "web"), "503 agent node1 is away");
}

fn database() -> Placement {
    Placement { volumes: vec!["data".to_owned()], ..container("db", 100) }
}

/// Restores a backup in which the container `db` uses the volume `data` of the first agent. No engine has reported yet.
fn with_restored_volume(is_removed: bool) -> World {
    let mut world = World::new();
    let db = world.run(database());
    assert_eq!(db.agent, world.agents[0].id);
    let backup = back_up(&mut world);
    if is_removed {
        world.agent_of(&db).remove(&db.key.0);
        world.settle();
    }
    world.store = backup;
    world.store.insert(durable_core::RESTORED_KEY.to_owned(), b"1".to_vec());
    world.restart_front();
    world
}

/// An engine reports. If there is an owner, the engine has that user's volume `data`.
fn report(world: &mut World, index: usize, owner: Option<&str>) {
    let found = |owner: &str| FoundVolume {
        name: "data".to_owned(),
        owner: owner.to_owned(),
        is_shared: false,
        body: json!({}),
    };
    let inventory = Inventory { volumes: owner.into_iter().map(found).collect(), ..Inventory::default() };
    world.input(Input::Node { agent: world.agents[index].id.clone(), report: NodeReport::Inventory(inventory) });
    world.deliver_report(index);
}

/// The owner and the agent of the volume `data`.
fn place_of_data(world: &World) -> String {
    let view = world.view();
    let volume = &view.volumes["data"];
    format!("{} {}", volume.owner, volume.agent.as_ref().unwrap())
}

#[test]
fn a_volume_that_was_created_again_is_found_on_its_new_agent() {
    for (owner, order) in [("ann", [0, 1]), ("ann", [1, 0]), ("bob", [0, 1]), ("bob", [1, 0])] {
        let mut world = with_restored_volume(true);
        for index in order {
            report(&mut world, index, (index == 1).then_some(owner));
        }
        assert_eq!(place_of_data(&world), format!("{owner} A2"), "{order:?}");
    }
}

#[test]
fn a_volume_that_its_agent_lacks_only_starts_empty_on_request() {
    for is_requested in [false, true] {
        let mut world = with_restored_volume(true);
        report(&mut world, 0, None);
        world.restart_front();
        report(&mut world, 0, None);
        let refused = refusal(world.view().check_volume_is_located("data"));
        assert!(refused.starts_with("503 cannot tell where volume data is, because agent node2"), "{refused}");
        if is_requested {
            world.send(volume("node1/data", false));
            world.view().check_volume_is_located("data").unwrap();
        }
        report(&mut world, 1, Some("ann"));
        assert_eq!(place_of_data(&world), if is_requested { "ann A1" } else { "ann A2" });
    }
}

#[test]
fn a_volume_stays_with_an_agent_that_lists_or_uses_it() {
    for is_listed in [false, true] {
        let mut world = with_restored_volume(is_listed);
        report(&mut world, 1, Some("ann"));
        report(&mut world, 0, is_listed.then_some("ann"));
        assert_eq!(place_of_data(&world), "ann A1");
    }
}
