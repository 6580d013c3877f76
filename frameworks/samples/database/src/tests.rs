//! The sample in a simulated cluster.

use crate::{framework, scheduler::Database};
use proffer_framework::testing::World;
use std::{collections::BTreeMap, time::Duration};

const AGENT: &str = "cpus:1;mem:1024;disk:1000;ports:[31000-31009]";

fn database(version: &str) -> Database {
    Database::new("db", "shop", "redis", version).unwrap()
}

fn new_world() -> World<Database> {
    let mut world = World::new();
    for host in ["a", "b", "c"] {
        world.add_agent(host, AGENT);
    }
    world
}

fn running_after(world: &mut World<Database>, seconds: u64) -> Vec<String> {
    world.advance(Duration::from_secs(seconds));
    let mut running = world.running();
    running.sort();
    running
}

fn started() -> World<Database> {
    let mut world = new_world();
    world.start(framework("db", "shop"), database("1"));
    assert_eq!(running_after(&mut world, 10), ["db-0.1", "db-1.1", "db-2.1"]);
    world
}

#[test]
fn servers_get_room_on_a_full_cluster_and_return_to_it() {
    let mut world = new_world();
    world.add_competitor("cpus:0.5;mem:64", Duration::from_secs(20));
    world.start(framework("db", "shop"), database("1"));
    assert_eq!(running_after(&mut world, 90).len(), 3);
    world.fail("db-1.1");
    assert_eq!(running_after(&mut world, 5), ["db-0.1", "db-1.2", "db-2.1"]);
    let before = world.task("db-1.1");
    let after = world.task("db-1.2");
    assert_eq!((&before.hostname, &before.info.resources), (&after.hostname, &after.info.resources));
}

#[test]
fn a_rolling_restart_waits_for_health_and_survives_the_scheduler() {
    let mut world = started();
    world.ignore_sigterm("db-1.1");
    world.restart_scheduler(database("2"));
    assert_eq!(running_after(&mut world, 1), ["db-0.2", "db-1.1", "db-2.1"]);
    world.restart_scheduler(database("2"));
    world.new_leader();
    // Two checks fail meanwhile. A third would end the server.
    world.set_healthy("db-0.2", false);
    assert_eq!(running_after(&mut world, 4), ["db-0.2", "db-1.2", "db-2.1"]);
    world.set_healthy("db-0.2", true);
    assert_eq!(running_after(&mut world, 10), ["db-0.2", "db-1.2", "db-2.2"]);
}

#[test]
fn two_drains_stop_one_server_at_a_time() {
    let mut world = started();
    let hosts = ["db-0.1", "db-1.1"].map(|task| world.task(task).hostname.clone());
    hosts.iter().for_each(|host| world.drain_agent(host, None));
    assert_eq!(running_after(&mut world, 60), ["db-1.1", "db-2.1"]);
    world.reactivate_agent(&hosts[0]);
    assert_eq!(running_after(&mut world, 10), ["db-0.2", "db-2.1"]);
}

#[test]
fn an_unreachable_server_is_waited_for() {
    let mut world = started();
    let host = world.task("db-0.1").hostname.clone();
    world.lose_agent(&host);
    world.kill_scheduler();
    world.fail("db-1.1");
    world.restart_scheduler(database("1"));
    world.advance(Duration::from_secs(3600));
    world.reconnect_agent(&host);
    assert_eq!(running_after(&mut world, 10), ["db-0.1", "db-1.2", "db-2.1"]);
}

#[test]
fn a_standby_takes_over_without_restarting_a_server() {
    let mut world = started();
    world.start_standby(database("1"));
    world.new_leader();
    world.restart_scheduler(database("1"));
    world.fail("db-2.1");
    assert_eq!(running_after(&mut world, 60), ["db-0.1", "db-1.1", "db-2.2"]);
    world.disconnect_scheduler();
    world.fail("db-0.1");
    assert_eq!(running_after(&mut world, 10), ["db-0.2", "db-1.1", "db-2.2"]);
    assert_eq!(world.started().len(), 5);
}

#[test]
fn a_server_only_starts_empty_if_its_agent_is_given_up() {
    let mut world = World::new();
    let agents = BTreeMap::from(["a", "b", "c"].map(|host| (host, world.add_agent(host, AGENT))));
    world.start(framework("db", "shop"), database("1"));
    assert_eq!(running_after(&mut world, 10).len(), 3);
    let host = world.task("db-0.1").hostname.clone();
    let lost = agents[host.as_str()].clone();
    world.add_agent("d", AGENT);
    world.remove_agent(&host);
    assert_eq!(running_after(&mut world, 60), ["db-1.1", "db-2.1"]);
    let mut next = database("1");
    next.give_up(lost);
    world.restart_scheduler(next);
    assert_eq!(running_after(&mut world, 10), ["db-0.1.moved1", "db-1.1", "db-2.1"]);
}

#[test]
fn a_launch_that_a_restored_state_lacks_is_adopted() {
    let mut server = crate::server::Server::read("db-0 A1-1 31000 0 2 false 1").unwrap();
    for other in ["db-0.1", "db-1.3", "db-0.3.moved1"] {
        server.adopt(&other.parse().unwrap());
        assert_eq!(server.task_id(), None);
    }
    server.adopt(&"db-0.3".parse().unwrap());
    assert_eq!(server.task_id().unwrap().as_str(), "db-0.3");
    assert_ne!(server.version, "1");
}

#[test]
fn a_scheduler_with_another_role_stops_no_server() {
    let mut world = started();
    world.kill_scheduler();
    world.start(framework("db", "other"), Database::new("db", "other", "redis", "2").unwrap());
    assert_eq!(running_after(&mut world, 60), ["db-0.1", "db-1.1", "db-2.1"]);
    let error = world.scheduler().error.as_ref().unwrap();
    assert_eq!(error.to_string(), "the volumes of db are in the role shop; use that role");
}
