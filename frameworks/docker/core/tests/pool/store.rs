//! Stored records, restarts and restores.

use crate::{
    placement::{create_network, volume},
    world::{World, container},
};
use docker_front_core::{Command, Placement, Pool, PortRequest, Protocol};
use durable_core::Machine;
use proptest::prelude::*;
use proto_types::TaskState;

fn using_everything(name: &str) -> Placement {
    Placement {
        networks: vec!["shop".to_owned()],
        volumes: vec!["data".to_owned()],
        ports: vec![PortRequest { container_port: 53, protocol: Protocol::Udp, ..PortRequest::default() }],
        ..container(name, 100)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::with_cases(32) })]

    #[test]
    fn records_round_trip(
        labels in prop::collection::btree_map(any::<String>(), any::<String>(), 0..4),
        command in any::<String>(),
        flags in any::<[bool; 3]>(),
    ) {
        let mut world = World::new();
        create_network(&mut world, "shop", false);
        create_network(&mut world, "wide", true);
        world.ask(volume("", flags[0])).unwrap();
        let [_, auto_remove, has_restart_policy] = flags;
        world.run(Placement { labels, command, auto_remove, has_restart_policy, ..using_everything("web") });
        world.create(container("idle", 100)).unwrap();
        world.pass(1);
        let old = world.view();
        let new = Pool::recover(world.config.clone(), &world.store, world.now).unwrap().view();
        prop_assert_eq!((old.pool(), &old.framework), (new.pool(), &new.framework));
        prop_assert_eq!((&old.containers, &old.networks, &old.volumes), (&new.containers, &new.networks, &new.volumes));
        prop_assert_eq!(new.published.len(), 1);
        prop_assert!(new.container("ann", "node1/web").is_ok() && new.volume_user("data").is_some());
    }

    #[test]
    fn damaged_objects_are_named(kind in "containers|networks|volumes|nodes", bytes in any::<Vec<u8>>()) {
        let world = World::new();
        let key = format!("{kind}/x");
        let error = Pool::recover(world.config, [(&key, bytes)], world.now).unwrap_err();
        prop_assert!(error.to_string().contains(&key));
    }
}

#[test]
fn the_stored_form_stays_readable() {
    let container = r#"{"key":"k","id":"0a","name":"web","owner":"ann","agent":"A1","created_ms":1,"state":"running",
        "image":"i","command":"c","labels":{},"amounts":{"millicpus":100,"mem":64,"gpus":0},"networks":["0b"],
        "ports":[{"container_port":80,"protocol":"tcp","host_ip":"","host_port":8080}],"volumes":["data"],
        "auto_remove":false,"has_restart_policy":true,"claim":{"task":"k","state":"held","lacks_ports":false},"later":1}"#;
    let network = r#"{"id":"0b","name":"shop","owner":"ann","created_ms":1,"is_overlay":false,"body":{},"agent":"A1",
        "engine_id":null}"#;
    let objects = [
        ("containers/k", container),
        ("networks/0b", network),
        ("volumes/data", r#"{"name":"data","owner":"ann","created_ms":1,"is_shared":true,"body":{},"agent":null}"#),
        ("nodes/A1", r#"{"hostname":"node1","joined_ms":1}"#),
        ("pool", "cluster/1"),
        ("of-a-later-version", "?"),
    ];
    let world = World::new();
    let view = Pool::recover(world.config, objects, world.now).unwrap().view();
    assert!(view.container("ann", "node1/web").is_ok() && view.network("ann", "shop").is_ok());
    assert_eq!((view.pool(), view.volumes.len()), ("cluster/1", 1));
}

#[test]
fn an_adopted_container_knows_the_name_of_its_removed_network() {
    let mut world = World::new();
    let first = create_network(&mut world, "shop", false);
    let web = world.create(Placement { networks: vec!["shop".to_owned()], ..container("web", 100) }).unwrap();
    world.ask(Command::RemoveNetwork(first.clone())).unwrap();
    create_network(&mut world, "shop", false);
    world.pass(1);
    world.store.retain(|key, _| !key.contains(&web.key.0));
    world.store.insert(durable_core::RESTORED_KEY.to_owned(), b"1".to_vec());
    world.restart_front();
    world.pass(200);
    assert!(world.recorded().contains(&"container_adopted"));
    assert_eq!(world.view().containers[&web.key].removed_networks[&first], "shop");
}

#[test]
fn after_a_restore_the_engines_are_right_and_no_container_stops() {
    let mut world = World::new();
    let removed = world.run(container("removed", 100));
    let kept = world.run(container("kept", 100));
    world.pass(1);
    let backup = world.store.clone();
    world.agent_of(&removed).remove(&removed.key.0);
    world.set_state(&kept, docker_front_core::ContainerState::Exited);
    world.start(&kept).unwrap();
    create_network(&mut world, "shop", false);
    let later = world.run(using_everything("later"));
    let before = world.view();

    world.store = backup;
    world.store.insert(durable_core::RESTORED_KEY.to_owned(), b"1".to_vec());
    world.restart_front();
    world.pass(200);
    let after = world.view();
    assert_eq!(after.containers, before.containers);
    assert_eq!(after.network("ann", "shop").unwrap().agent.as_ref(), Some(&later.agent));
    assert_eq!(after.volume("ann", "data").unwrap().agent.as_ref(), Some(&later.agent));
    assert_eq!([world.claim(&kept), world.claim(&later)], [Some(TaskState::Running); 2]);
    assert!(!world.store.contains_key(durable_core::RESTORED_KEY));
}
