//! The numbers of published ports.

use crate::world::{World, container, refusal};
use docker_front_core::{Command, ContainerState, Placement, PortRequest, Publish};

/// 0 lets the front pick the number.
fn publishing(name: &str, numbers: &[u16]) -> Placement {
    let request = |number: &u16| PortRequest {
        container_port: 80,
        host_ports: (*number != 0).then_some(*number..=*number),
        ..PortRequest::default()
    };
    Placement { ports: numbers.iter().map(request).collect(), ..container(name, 100) }
}

fn published(world: &World) -> Vec<u16> {
    let view = world.view();
    let mut numbers: Vec<_> =
        view.published.values().flat_map(|found| &found.ports).map(|port| port.host_port).collect();
    numbers.sort_unstable();
    numbers
}

#[test]
fn picked_numbers_are_claimed_and_unique_in_the_pool() {
    let mut world = World::new();
    let first = world.run(publishing("first", &[0, 31008, 0, 80]));
    world.run(publishing("second", &[0]));
    assert_eq!(published(&world), [80, 31006, 31007, 31008, 31009]);
    assert_eq!(world.agents[0].free.ports().to_string(), "[31000-31006]");
    world.set_state(&first, ContainerState::Exited);
    world.run(publishing("third", &[0; 6]));
    assert_eq!(published(&world), (31000..=31006).collect::<Vec<_>>());
    world.start(&first).unwrap();
    let wanted = "503 no room for container fourth: node1 has too few free ports";
    assert_eq!(refusal(world.create(publishing("fourth", &[0]))), wanted);
    world.set_state(&first, ContainerState::Exited);
    world.run(publishing("fourth", &[0]));
}

#[test]
fn a_taken_port_fails_the_start_as_with_one_engine() {
    for number in [80, 31000] {
        let mut world = World::new();
        let old = world.run(publishing("old", &[number]));
        let new = world.create(Placement { beside: vec!["old".to_owned()], ..publishing("new", &[number]) }).unwrap();
        let elsewhere = world.create(publishing("elsewhere", &[number])).unwrap();
        for container in [&new, &elsewhere] {
            assert_eq!(
                refusal(world.start(container)),
                format!("500 Bind for 0.0.0.0:{number} failed: port is already allocated")
            );
        }
        // The report of the end has not arrived yet.
        world.agent_of(&old).set_state(&old.key.0, ContainerState::Exited);
        world.start(&new).unwrap();
        assert_eq!(published(&world), [number]);
        assert_eq!(world.agents[0].free.ports().count(), if number == 80 { 10 } else { 9 });
    }
}

#[test]
fn each_agent_has_its_own_ports_if_agents_publish() {
    let mut world = World::with(|config| {
        config.publish = Publish::Agents;
        config.strategy = framework_core::placement::Strategy::Binpack;
    });
    assert_ne!(world.run(publishing("first", &[80])).agent, world.run(publishing("second", &[80])).agent);
    let third = world.create(publishing("third", &[80])).unwrap();
    assert!(refusal(world.start(&third)).starts_with("500"));
}

#[test]
fn ports_of_other_frameworks_are_avoided() {
    let mut world = World::new();
    world.occupy(0, "ports:[31000-31001]");
    world.occupy(1, "ports:[31001-31001]");
    assert_eq!(world.run(publishing("first", &[31000])).agent.as_str(), "A2");
    let wanted = "503 no room for container second: another task on node1 has port 31001";
    assert_eq!(refusal(world.create(publishing("second", &[31001]))), wanted);
}

#[test]
fn a_failed_start_frees_ports_and_claim() {
    let mut world = World::new();
    let web = world.create(publishing("web", &[80])).unwrap();
    assert!(published(&world).is_empty());
    world.ask(Command::Start(web.key.clone())).unwrap();
    assert_eq!(published(&world), [80]);
    world.ask(Command::StartFailed(web.key.clone())).unwrap();
    assert!(published(&world).is_empty());
    world.pass(2);
    assert_eq!(world.claim(&web), None);
}
