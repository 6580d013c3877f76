//! Every store is restored from a backup, alone and together with the registry, while users work and other things fail.

use sim::{Frameworks, Header, Record, World, faults::parse_kinds};
use std::time::Duration;

fn worlds(frameworks: Frameworks, faults: &str, seeds: u64) -> Vec<World> {
    let run = |seed| {
        let faults = parse_kinds(faults).expect("the faults exist");
        let header = Header { seed, agents: 4, masters: 1, seconds: 240, frameworks, faults, sabotage: None };
        let mut settings = header.settings();
        settings.fault_mean = Duration::from_secs(12);
        let mut world = World::new(settings, Record::new(None));
        world.run(None);
        assert!(world.is_sound() && world.rested_at.is_some(), "seed {seed}: {:?}", world.checker.violations);
        world
    };
    (1..=seeds).map(run).collect()
}

#[test]
fn instances_with_volumes_keep_running() {
    let worlds = worlds(Frameworks::Marathon, "restore,registry-restore", 4);
    assert!(worlds.iter().map(|world| world.checker.apps.protected_instances).sum::<usize>() > 0);
}

#[test]
fn containers_return_after_drains() {
    let worlds = worlds(Frameworks::Docker, "restore,registry-restore,drain,failover", 6);
    assert!(worlds.iter().map(|world| world.checker.containers.resumed).sum::<u64>() > 0);
}

#[test]
fn the_docker_front_keeps_its_containers_while_everything_fails() {
    let worlds = worlds(Frameworks::Docker, "all", 4);
    assert!(worlds.iter().map(|world| world.checker.containers.created).sum::<u64>() > 0);
}

#[test]
fn named_frameworks_continue_from_the_restored_state() {
    let worlds = worlds(Frameworks::Named, "registry-restore,standby", 4);
    assert!(worlds.iter().any(|world| world.coordination.epoch.0 > 1000));
}

#[test]
fn all_stores_are_restored_together() {
    let worlds = worlds(Frameworks::Durable, "registry-restore,master,agent", 3);
    assert!(worlds.iter().any(|world| world.coordination.epoch.0 > 1000));
}
