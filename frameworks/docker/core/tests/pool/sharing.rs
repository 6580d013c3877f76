//! Demands, kept room and replacements.

use crate::{
    agent::Agent,
    world::{AGENT, WITH_ENGINE, World, container, refusal},
};
use docker_front_core::{
    Action, Amounts, Command, Conditions, Container, ContainerState, Input, Placement, PortRequest, Refusal, RequestId,
};
use proto_types::{
    ExecutorId, Resources, SchedulerEvent, TaskState,
    demand::{Demand, KeptFor, KeptRoom},
    release::VERSION,
};

fn pool_of(agents: &[&str]) -> World {
    let agents = agents.iter().enumerate().map(|(index, resources)| Agent::new(index + 1, resources, WITH_ENGINE));
    let mut world = World::idle(agents.collect(), |_| {});
    world.ask(Command::ConnectEngines).unwrap();
    world
}

fn service(name: &str, millicpus: u64) -> Placement {
    let labels = ["project", "service"].map(|label| (format!("com.docker.compose.{label}"), "shop".to_owned()));
    Placement { labels: labels.into(), ports: vec![PortRequest::default()], ..container(name, millicpus) }
}

fn replacement(old: &Container, millicpus: u64) -> Placement {
    service(&format!("{}_{}", &old.id[..12], old.name), millicpus)
}

fn compose_1_service(millicpus: u64) -> Placement {
    let mut placement = service("db", millicpus);
    placement.labels.insert("com.docker.compose.version".to_owned(), "1.29.2".to_owned());
    placement
}

impl World {
    /// Runs a service of 3 CPUs, and stops it as docker-compose 1 does. Returns the request of a waiting container.
    fn stop_compose_1_service(&mut self) -> RequestId {
        let old = self.run(compose_1_service(3000));
        let claim = std::sync::Arc::clone(&self.agents[0].tasks[&old.key.0].info);
        assert!(claim.options.keep_place.is_some());
        let other = self.enqueue(container("other", 3000));
        self.keep(KeptFor::PlaceOf(claim.id.clone()), "cpus:3;mem:64");
        self.set_state(&old, ContainerState::Exited);
        self.ask(Command::Rename { key: old.key.clone(), name: format!("{:.12}_db", old.id) }).unwrap();
        other
    }

    fn enqueue(&mut self, placement: Placement) -> RequestId {
        let request = self.send(Command::Place(Box::new(placement)));
        self.pass(1);
        request
    }

    fn demanded(&self) -> &[Demand] {
        self.demands.as_ref().unwrap()
    }

    fn keep(&mut self, purpose: KeptFor, resources: &str) {
        self.kept = vec![KeptRoom::new(purpose, resources.parse::<Resources>().unwrap().quantities())];
    }

    fn free(&mut self, resources: &str) {
        self.agents[0].free.add(&resources.parse().unwrap());
        self.pass(1);
    }
}

#[test]
fn a_waiting_container_demands_the_agents_that_could_run_it() {
    let mut world = pool_of(&[AGENT, AGENT, "cpus:1;mem:4096"]);
    world.enqueue(container("huge", 8000));
    assert_eq!(world.demanded(), []);
    world.occupy(0, "cpus:4");
    let conditions = Conditions::parse(["constraint:node!=node2"]).unwrap();
    world.enqueue(Placement { conditions, ..container("web", 2000) });
    let [demand] = world.demanded() else { panic!("{:?}", world.demands) };
    assert_eq!(format!("{}: {}", demand.id, demand.resources), "container web: cpus:2;mem:64");
    assert_eq!(demand.owner.as_deref(), Some("ann"));
    assert_eq!(demand.agents, [world.agents[0].id.clone()].into());
    assert!(world.offers.is_empty() && !world.is_suppressed);
    world.free("cpus:2");
    assert_eq!(world.demanded(), []);
}

#[test]
fn a_long_queue_and_long_names_stay_within_the_limits_of_the_master() {
    let mut world = pool_of(&[AGENT]);
    world.occupy(0, "cpus:4");
    for number in 0..300 {
        let name = if number < 2 { format!("{number:x>250}") } else { format!("c{number}") };
        world.send(Command::Place(Box::new(container(&name, 100))));
    }
    world.pass(1);
    assert_eq!((world.view().waiting, world.demanded().len(), world.demanded()[0].id.len()), (300, 63, 256));
}

#[test]
fn kept_room_goes_to_its_own_container() {
    let mut world = pool_of(&[AGENT]);
    world.occupy(0, "cpus:4");
    let [small, equal, large] =
        [("small", 1000), ("equal", 2000), ("large", 2000)].map(|(name, cpus)| world.enqueue(container(name, cpus)));
    world.keep(KeptFor::Demand("container large".to_owned()), "cpus:1;mem:64");
    world.free("cpus:1");
    let wanted = "503 no room for container small: the room on node1 is kept for another container";
    assert_eq!(refusal(world.answer(small)), wanted);
    world.keep(KeptFor::Demand("container large".to_owned()), "cpus:2;mem:64");
    world.free("cpus:1");
    assert!(world.answer(large).is_ok() && world.answer(equal).is_err());
}

#[test]
fn a_container_with_a_restart_policy_keeps_its_room_when_its_executor_dies() {
    let mut world = pool_of(&[AGENT]);
    let db = world.run(Placement { has_restart_policy: true, ..container("db", 3000) });
    let job = world.run(container("job", 100));
    let [claim, of_job] = [&db, &job].map(|one| std::sync::Arc::clone(&world.agents[0].tasks[&one.key.0].info));
    assert!(claim.options.keep_place.is_some() && of_job.options.keep_place.is_none());
    let other = world.enqueue(container("other", 3000));
    world.keep(KeptFor::PlaceOf(claim.id.clone()), "cpus:3;mem:64");
    world.agents[0].kill_executor();
    world.pass(2);
    assert!(matches!(world.demanded(), [one] if one.delayed && one.resources == claim.resources.quantities()));
    assert!(world.answer(other).is_err());
    assert_eq!(world.claim(&db), Some(TaskState::Running));
}

#[test]
fn a_replacement_gets_the_gpu_of_the_old_container() {
    let mut world = pool_of(&["cpus:3;mem:64;disk:1;gpus:2;ports:[31000-31000]"]);
    let amounts = Amounts { millicpus: 3000, mem: 64, gpus: 1 };
    let old = world.run(Placement { amounts, gpus: vec!["1".to_owned()], ..service("db", 0) });
    let new = world.create(Placement { amounts, ..replacement(&old, 0) }).unwrap();
    world.set_state(&old, ContainerState::Exited);
    world.restart_front();
    world.pass(2);
    world.start(&new).unwrap();
    let pinned = world.agents[0].tasks.values().flat_map(|task| &task.info.options.pinned_gpus);
    assert_eq!(pinned.map(ToString::to_string).collect::<Vec<_>>(), ["1"]);
}

#[test]
fn a_replacement_gets_the_room_and_the_port_of_the_old_container() {
    let mut world = pool_of(&["cpus:3;mem:64;disk:1;ports:[31000-31000]"]);
    let old = world.run(service("db", 3000));
    let other = world.enqueue(container("other", 3000));
    let new = world.create(replacement(&old, 3000)).unwrap();
    let demand = world.demanded()[0].clone();
    assert_eq!(demand.replaces, [old.claim.clone().unwrap().task]);
    assert_eq!((world.claim(&new), &new.ports), (None, &old.ports));
    world.ask(Command::Rename { key: new.key.clone(), name: "renamed".to_owned() }).unwrap();
    world.pass(2);
    assert_eq!(world.demanded()[0], demand);
    world.set_state(&old, ContainerState::Exited);
    assert!(world.answer(other).is_err());
    world.start(&new).unwrap();
    world.set_state(&new, ContainerState::Exited);
    assert_eq!(world.agents[0].free, world.agents[0].info.resources);
}

#[test]
fn the_task_of_a_replacement_has_the_name_that_compose_gives_it_later() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(Placement { ports: Vec::new(), ..service("projectnamed_db", 100) });
    let new = world.run(Placement { ports: Vec::new(), ..replacement(&old, 100) });
    assert_eq!([old, new].map(|one| world.agents[0].tasks[&one.key.0].info.name.clone()), ["projectnamed_db"; 2]);
}

#[test]
fn a_larger_replacement_waits_for_the_difference_and_not_for_ever_for_its_start() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(service("db", 3000));
    world.occupy(0, "cpus:1");
    let request = world.enqueue(replacement(&old, 3500));
    assert_eq!(world.demanded()[0].resources.to_string(), "cpus:0.5");
    assert!(world.answer(request).is_err());
    world.free("cpus:0.5");
    world.create(replacement(&old, 3500)).unwrap();
    assert_eq!(world.demanded()[0].resources.to_string(), "cpus:3.5;mem:64");
    world.pass(601);
    assert_eq!(world.demanded(), []);
}

#[test]
fn a_replacement_of_compose_1_gets_the_room_of_the_stopped_container() {
    let mut world = pool_of(&[AGENT]);
    world.occupy(0, "cpus:1");
    let other = world.stop_compose_1_service();
    world.pass(3);
    assert!(world.demanded()[1].delayed);
    let larger = world.enqueue(compose_1_service(3500));
    world.pass(10);
    assert_eq!(world.demanded()[1].replaces.first(), world.kept[0].purpose.task());
    world.free("cpus:0.5");
    assert!(world.answer(larger).is_ok() && world.answer(other).is_err());
}

#[test]
fn a_stopped_container_without_a_replacement_gives_its_room_up() {
    let mut world = pool_of(&[AGENT]);
    let other = world.stop_compose_1_service();
    world.answer(other).unwrap();
    world.pass(1);
    assert_eq!(world.demanded(), []);
}

#[test]
fn a_replacement_is_refused_while_its_agent_is_not_offered() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(service("db", 3000));
    world.pass(1);
    world.agents[0].is_connected = false;
    let refused = world.create(replacement(&old, 3000)).unwrap_err();
    assert!(matches!(refused, Refusal::NoRoom { agent: Some(agent), .. } if agent == old.agent));
}

#[test]
fn a_replacement_needs_room_of_its_own_under_a_master_without_demands() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(service("db", 3000));
    world.input(Input::Scheduler(SchedulerEvent::DemandsUnsupported));
    assert!(world.create(replacement(&old, 3000)).is_err());
    world.subscribe();
    world.create(replacement(&old, 3000)).unwrap();
}

#[test]
fn only_the_same_service_of_the_same_owner_replaces_a_container() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(service("db", 3000));
    let conditions = Conditions::parse(["constraint:node!=node1"]).unwrap();
    assert!(world.create(Placement { conditions, ..replacement(&old, 3000) }).is_err());
    assert!(world.create(Placement { owner: "bob".to_owned(), ..replacement(&old, 3000) }).is_err());
    assert!(world.create(Placement { labels: [].into(), ..replacement(&old, 3000) }).is_err());
}

#[test]
fn an_agent_without_an_offer_is_not_called_full() {
    let mut world = World::new();
    world.agents[1].is_connected = false;
    let wanted =
        "it needs 8 cpus, and node1 has 4 free; the master has not offered 1 other agent (see `proffer why F1`)";
    assert_eq!(refusal(world.create(container("a", 8000))), format!("503 no room for container a: {wanted}"));
    world.agents[0].is_connected = false;
    let refused = refusal(world.create(container("a", 100)));
    assert!(refused.contains("0.1 cpus and 64 MiB of memory; the master has not offered any possible"), "{refused}");
}

#[test]
fn agents_with_gpus_are_used_last() {
    let mut world = pool_of(&["cpus:4;mem:4096;gpus:1", AGENT]);
    let with_gpu = world.agents[0].id.clone();
    let placement = |name| Placement { image_on: [with_gpu.clone()].into(), ..container(name, 2000) };
    assert_eq!(["a", "b", "c"].map(|name| world.run(placement(name)).agent.to_string()), ["A2", "A2", "A1"]);
}

#[test]
fn the_smallest_claim_has_enough_memory_for_the_executor() {
    let mut world = pool_of(&[AGENT]);
    let tiny = world.run(Placement { amounts: Amounts { millicpus: 100, mem: 6, gpus: 0 }, ..container("tiny", 0) });
    assert_eq!(world.agents[0].tasks[&tiny.key.0].info.resources.to_string(), "cpus:0.1;mem:64");
}

#[test]
fn the_first_executor_demands_room_and_starts_with_any_resource() {
    for rest in ["cpus:0.1", "mem:64", "ports:[31000-31000]", "disk:1"] {
        let mut world = World::idle(vec![Agent::new(1, AGENT, WITH_ENGINE)], |_| {});
        world.occupy(0, AGENT);
        let request = world.send(Command::ConnectEngines);
        world.pass(1);
        assert!(world.demanded()[0].admits(&world.agents[0].id, &world.agents[0].info));
        world.free(rest);
        world.answer(request).unwrap();
        assert_eq!(world.demanded(), []);
    }
}

#[test]
fn an_executor_of_an_earlier_release_is_replaced_without_a_request() {
    for (version, executors, is_launched) in [
        (VERSION, &["old"][..], true),
        (VERSION, &["old", "docker-node"], false),
        ("0.4.0", &["docker-node-other-version"], false),
        ("0.4.0", &["docker-node"], false),
        (VERSION, &["docker-node-other-version"], true),
    ] {
        let mut world = pool_of(&[AGENT]);
        std::sync::Arc::make_mut(&mut world.agents[0].info).version = version.to_owned();
        world.pass(1);
        world.executors = executors.iter().map(|id| ExecutorId::new(*id).unwrap()).collect();
        world.restart_front();
        while world.deliver_call() {}
        assert!(world.offer(0) && world.deliver_event() && world.deliver_event());
        assert_eq!(matches!(world.calls[0], Action::Accept(_)), is_launched);
        // Offers still list only the old one, as if the new one had failed. This must not loop.
        world.settle();
    }
}

#[test]
fn a_replacement_keeps_its_demand_through_a_failover() {
    let mut world = pool_of(&[AGENT]);
    let old = world.run(service("db", 3000));
    let new = world.create(replacement(&old, 3000)).unwrap();
    world.pass(5);
    world.restart_front();
    world.pass(5);
    assert_eq!(world.demanded()[0].replaces, [old.claim.clone().unwrap().task]);
    world.set_state(&old, ContainerState::Exited);
    world.start(&new).unwrap();
    assert_eq!(world.view().containers.get(&new.key).unwrap().replaces, None);
}

#[test]
fn a_container_waits_while_the_engine_has_a_full_disk() {
    use proto_types::{AgentCondition, ConditionKind};
    let mut world = pool_of(&[AGENT]);
    world.conditions = vec![AgentCondition::new(ConditionKind::EngineDiskFull, "", "")];
    let free = world.agents[0].free.clone();
    world.enqueue(container("web", 2000));
    world.pass(2);
    assert_eq!(world.agents[0].free, free);
    world.conditions.clear();
    world.pass(2);
    assert_ne!(world.agents[0].free, free);
}
