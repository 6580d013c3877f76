//! The sample in a simulated cluster.

use crate::{framework, scheduler::Database};
use proffer_framework::testing::World;
use std::time::Duration;
use tempfile::TempDir;

fn database(directory: &TempDir, version: &str) -> Database {
    Database::open(directory.path().join("db.servers"), "db", "redis", version).unwrap()
}

fn new_world() -> (World<Database>, TempDir) {
    let mut world = World::new();
    for host in ["a", "b", "c"] {
        world.add_agent(host, "cpus:1;mem:1024;disk:1000;ports:[31000-31009]");
    }
    (world, tempfile::tempdir().unwrap())
}

fn running_after(world: &mut World<Database>, seconds: u64) -> Vec<String> {
    world.advance(Duration::from_secs(seconds));
    let mut running = world.running();
    running.sort();
    running
}

fn started() -> (World<Database>, TempDir) {
    let (mut world, directory) = new_world();
    world.start(framework("db", "shop"), database(&directory, "1"));
    assert_eq!(running_after(&mut world, 10), ["db-0.1", "db-1.1", "db-2.1"]);
    (world, directory)
}

#[test]
fn servers_get_room_on_a_full_cluster_and_return_to_it() {
    let (mut world, directory) = new_world();
    world.add_competitor("cpus:0.5;mem:64", Duration::from_secs(20));
    world.start(framework("db", "shop"), database(&directory, "1"));
    assert_eq!(running_after(&mut world, 90).len(), 3);
    world.fail("db-1.1");
    assert_eq!(running_after(&mut world, 5), ["db-0.1", "db-1.2", "db-2.1"]);
    let (before, after) = (world.task("db-1.1"), world.task("db-1.2"));
    assert_eq!((&before.hostname, &before.info.resources), (&after.hostname, &after.info.resources));
}

#[test]
fn a_rolling_restart_waits_for_health_and_survives_the_scheduler() {
    let (mut world, directory) = started();
    world.ignore_sigterm("db-1.1");
    world.restart_scheduler(database(&directory, "2"));
    assert_eq!(running_after(&mut world, 1), ["db-0.2", "db-1.1", "db-2.1"]);
    world.restart_scheduler(database(&directory, "2"));
    world.new_leader();
    // Two checks fail meanwhile. A third would end the server.
    world.set_healthy("db-0.2", false);
    assert_eq!(running_after(&mut world, 4), ["db-0.2", "db-1.2", "db-2.1"]);
    world.set_healthy("db-0.2", true);
    assert_eq!(running_after(&mut world, 10), ["db-0.2", "db-1.2", "db-2.2"]);
}

#[test]
fn two_drains_stop_one_server_at_a_time() {
    let (mut world, _directory) = started();
    let hosts = ["db-0.1", "db-1.1"].map(|task| world.task(task).hostname.clone());
    hosts.iter().for_each(|host| world.drain_agent(host, None));
    assert_eq!(running_after(&mut world, 60), ["db-1.1", "db-2.1"]);
    world.reactivate_agent(&hosts[0]);
    assert_eq!(running_after(&mut world, 10), ["db-0.2", "db-2.1"]);
}

#[test]
fn an_unreachable_server_is_waited_for_and_a_lost_launch_is_repeated() {
    let (mut world, directory) = started();
    let host = world.task("db-0.1").hostname.clone();
    world.lose_agent(&host);
    world.fail("db-1.1");
    world.advance(Duration::from_secs(1));
    world.kill_scheduler();
    // The scheduler crashed after it had stored the launch.
    let file = directory.path().join("db.servers");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(" 1 false", " 2 true")).unwrap();
    world.restart_scheduler(database(&directory, "1"));
    world.advance(Duration::from_secs(3600));
    world.reconnect_agent(&host);
    assert_eq!(running_after(&mut world, 10), ["db-0.1", "db-1.3", "db-2.1"]);
}
