//! Containers whose GPUs are fixed at their creation.

use crate::{
    agent::Agent,
    world::{WITH_ENGINE, World, container},
};
use docker_front_core::{Amounts, Command, ContainerState, Placement};

fn pool() -> World {
    let mut world = World::idle(vec![Agent::new(1, "cpus:4;mem:4096;gpus:4", WITH_ENGINE)], |_| {});
    world.ask(Command::ConnectEngines).unwrap();
    world
}

fn with_gpus(name: &str, gpus: u64, named: Option<&str>) -> Placement {
    let amounts = Amounts { millicpus: 100, mem: 64, gpus };
    Placement { amounts, gpus: named.into_iter().map(str::to_owned).collect(), ..container(name, 0) }
}

#[test]
fn a_new_container_avoids_the_gpus_of_stopped_ones() {
    let mut world = pool();
    for (name, gpu, has_restart_policy) in
        [("web", "1", true), ("aa", "2", false), ("bb", "2", false), ("cc", "3", false)]
    {
        let old = world.run(Placement { has_restart_policy, ..with_gpus(name, 1, Some(gpu)) });
        world.set_state(&old, ContainerState::Exited);
    }
    let new = world.run(with_gpus("new", 1, None));
    let avoided = ["3", "2", "1"].map(|gpu| gpu.parse().unwrap());
    assert_eq!(world.agents[0].tasks[&new.key.0].info.options.avoided_gpus, Some(avoided.to_vec()));
}

#[test]
fn a_container_on_the_gpu_of_another_task_stops_until_it_is_free() {
    let mut world = pool();
    let web = world.run(Placement { has_restart_policy: true, ..with_gpus("web", 1, Some("3")) });
    world.set_state(&web, ContainerState::Exited);
    world.agents[0].taken_gpu = "3".parse().ok();
    world.set_state(&web, ContainerState::Running);
    world.pass(15);
    assert_eq!(world.agents[0].stopped, ["web"]);
    assert!(world.history[0].summary.contains("GPU 3 is in use"), "{:?}", world.history);
    world.pass(600);
    world.agents[0].taken_gpu = None;
    world.pass(35);
    assert!(world.view().containers[&web.key].state.runs());
    assert_eq!(world.agents[0].stopped, ["web"]);
}

#[test]
fn a_container_also_leaves_its_gpu_if_the_agent_offers_none() {
    let mut world = pool();
    let web = world.run(Placement { has_restart_policy: true, ..with_gpus("web", 1, Some("3")) });
    world.set_state(&web, ContainerState::Exited);
    world.occupy(0, "gpus:4");
    world.set_state(&web, ContainerState::Running);
    world.pass(15);
    assert_eq!(world.agents[0].stopped, ["web"]);
}

#[test]
fn a_container_with_gpus_runs_on_when_its_node_executor_is_replaced() {
    let mut world = pool();
    let training = world.run(with_gpus("training", 1, Some("3")));
    world.agents[0].kill_executor();
    // Another framework holds the offer of the GPUs until it expires.
    world.occupy(0, "gpus:4");
    world.pass(35);
    world.agents[0].free.add(&"gpus:4".parse().unwrap());
    world.pass(60);
    assert!(world.agents[0].stopped.is_empty() && world.claim(&training).is_some());
}

#[test]
fn a_container_gets_no_more_gpus_than_it_claims_if_the_node_executor_tells_none() {
    let mut world = pool();
    assert_eq!(world.run(with_gpus("one", 1, None)).gpus_or_first(), ["0"]);
    assert_eq!(world.run(with_gpus("three", 3, Some("1"))).gpus_or_first(), ["1", "0", "2"]);
}
