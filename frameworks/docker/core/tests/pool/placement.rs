//! Which agent a container gets, and what a refusal says.

use crate::{
    agent::Agent,
    world::{AGENT, WITH_ENGINE, World, container, refusal},
};
use docker_front_core::{Amounts, Answer, Command, Conditions, ContainerState, Image, NodeReport, Placement, Refusal};
use framework_core::placement::Strategy;
use serde_json::json;

fn agents_of(world: &mut World, placements: impl IntoIterator<Item = Placement>) -> String {
    placements.into_iter().map(|placement| world.create(placement).unwrap().agent.to_string()).collect()
}

fn small(count: usize) -> impl Iterator<Item = Placement> {
    (0..count).map(|number| container(&format!("c{number}"), 100))
}

fn with_conditions(name: &str, conditions: &[&str]) -> Placement {
    Placement { conditions: Conditions::parse(conditions.iter().copied()).unwrap(), ..container(name, 100) }
}

pub(crate) fn create_network(world: &mut World, name: &str, is_overlay: bool) -> String {
    let command =
        Command::CreateNetwork { owner: "ann".to_owned(), name: name.to_owned(), is_overlay, body: json!({}) };
    let Ok(Answer::Network(network)) = world.ask(command) else { panic!("no network") };
    network.id.clone()
}

pub(crate) fn volume(name: &str, is_shared: bool) -> Command {
    Command::CreateVolume { owner: "ann".to_owned(), name: name.to_owned(), is_shared, body: json!({}) }
}

#[test]
fn strategies_hold_without_a_pause_although_offers_arrive_one_by_one() {
    let mut world = World::new();
    let begun = world.now;
    assert_eq!(agents_of(&mut world, small(4)), "A1A2A1A2");
    assert_eq!(world.now, begun);
    assert!(world.offers.is_empty(), "offers are given back");
    assert_eq!(agents_of(&mut World::with(|config| config.strategy = Strategy::Binpack), small(4)), "A1A1A1A1");
    let random = agents_of(&mut World::with(|config| config.strategy = Strategy::Random), small(30));
    assert!(random.contains("A1A1") && random.contains("A2A2"), "{random}");
}

#[test]
fn an_agent_that_is_not_offered_delays_one_container() {
    let mut world = World::new();
    world.run(container("first", 100));
    world.occupy(1, "cpus:4;mem:4096;ports:[31000-31009]");
    assert_eq!(agents_of(&mut world, [container("second", 100)]), "A1");
    let begun = world.now;
    assert_eq!(agents_of(&mut world, small(2)), "A1A1");
    assert_eq!(world.now, begun);
}

#[test]
fn the_caller_comes_before_the_strategy_and_the_image_breaks_ties() {
    let mut world = World::new();
    let [first, second] = [0, 1].map(|index| world.agents[index].id.clone());
    let with_image = |placement| Placement { image_on: [second.clone()].into(), ..placement };
    assert_eq!(agents_of(&mut world, small(4).map(with_image)), "A2A1A2A1");
    let mut world = World::new();
    assert_eq!(agents_of(&mut world, [Placement { near: Some(first), ..with_image(container("near", 100)) }]), "A1");
}

#[test]
fn a_full_cluster_answers_with_numbers_and_serves_who_fits() {
    let mut world = World::new();
    let first = world.run(container("first", 3000));
    world.run(container("second", 2500));
    let large = world.send(Command::Place(Box::new(container("large", 8000))));
    assert_eq!(agents_of(&mut world, small(1)), "A2");
    let wanted = "503 no room for container large: it needs 8 cpus, the most that one agent has free is 1.4";
    assert_eq!(refusal(world.answer(large)), wanted);
    assert_eq!(
        (world.recorded(), world.problems()),
        (vec!["container_refused"], vec!["a container found no room".into()])
    );

    let waiting = world.send(Command::Place(Box::new(container("large", 4000))));
    world.pass(10);
    assert_eq!(world.view().waiting, 1);
    world.set_state(&first, ContainerState::Exited);
    assert!(matches!(world.answers.remove(&waiting), Some(Ok(Answer::Placed(_)))));
    assert!(world.problems().is_empty());
    let wanted = "503 no room for container first: it needs 3 cpus, and node1 has 0 free; containers do not move";
    assert_eq!(refusal(world.start(&first)), wanted);
}

#[test]
fn a_constraint_that_only_an_absent_agent_meets_is_worth_a_retry() {
    let agents = vec![Agent::new(1, AGENT, WITH_ENGINE), Agent::new(2, AGENT, &format!("{WITH_ENGINE};disk:ssd"))];
    let mut world = World::idle(agents, |_| {});
    world.ask(Command::ConnectEngines).unwrap();
    world.agents[1].is_connected = false;
    world.agents[1].kill_executor();
    world.settle();
    let refused = world.create(with_conditions("fast", &["constraint:disk==ssd"]));
    assert!(matches!(&refused, Err(Refusal::Unavailable(why)) if why.contains("node2 is away")), "{refused:?}");
    let conditions = Conditions::parse(["constraint:disk==ssd"]).unwrap();
    assert!(matches!(world.view().build_agent(&conditions), Err(Refusal::Unavailable(_))));
}

#[test]
fn constraints_select_agents_and_wishes_order_them() {
    let agents = vec![Agent::new(1, AGENT, WITH_ENGINE), Agent::new(2, AGENT, &format!("{WITH_ENGINE};disk:ssd"))];
    let mut world = World::idle(agents, |_| {});
    world.ask(Command::ConnectEngines).unwrap();
    let conditions = ["disk==SSD", "node!=node1", "node==/2$/", "node==A2", "disk==~s*"];
    let placements = conditions.iter().enumerate().map(|(number, condition)| {
        with_conditions(&format!("c{number}"), &[&format!("constraint:{condition}"), "constraint:ostype==linux"])
    });
    assert_eq!(agents_of(&mut world, placements), "A2".repeat(5));
    assert_eq!(agents_of(&mut world, [with_conditions("wish", &["constraint:disk==~tape"])]), "A1");
    let refused = world.create(with_conditions("tape", &["constraint:disk==tape"]));
    assert_eq!(refusal(refused), "503 no agent meets constraint:disk==tape");
    let conditions = Conditions::parse(["constraint:disk==ssd"]).unwrap();
    assert_eq!(world.view().build_agent(&conditions).unwrap().hostname, "node2");
    assert_eq!(world.view().build_agent(&Conditions::default()).unwrap().hostname, "node1");
}

#[test]
fn affinities_see_the_containers_of_their_owner_and_images() {
    let mut world = World::new();
    let db = world.run(Placement { labels: [("Tier".to_owned(), "data".to_owned())].into(), ..container("db", 100) });
    let by_id = format!("affinity:container=={}", &db.id[..12]);
    let beside = ["affinity:container==db", "affinity:tier==da*", &by_id].into_iter().enumerate();
    assert_eq!(
        agents_of(&mut world, beside.map(|(number, line)| with_conditions(&format!("c{number}"), &[line]))),
        "A1A1A1"
    );
    let foreign = Placement { owner: "bob".to_owned(), ..with_conditions("spy", &["affinity:container==db"]) };
    assert_eq!(refusal(world.create(foreign)), "503 no agent meets affinity:container==db");
    assert_eq!(agents_of(&mut world, [with_conditions("apart", &["affinity:tier!=data"])]), "A2");

    let image = Image { id: "sha256:0123456789abcdef".to_owned(), names: vec!["redis:7".to_owned()] };
    world.agents[0].report(NodeReport::Images(vec![image]));
    assert_eq!(agents_of(&mut world, [with_conditions("cache", &["affinity:image==redis"])]), "A1");
}

#[test]
fn a_read_only_copy_follows_its_containers() {
    let mut world = World::new();
    let name = "proffer-file-1".to_owned();
    let body = json!({"Labels": {docker_front_api::labels::COPY_READ_ONLY: "true"}});
    world.ask(Command::CreateVolume { owner: "ann".to_owned(), name: name.clone(), is_shared: false, body }).unwrap();
    let reader = |own: &str, mem| {
        let small = container(own, 100);
        Placement { volumes: vec![name.clone()], amounts: Amounts { mem, ..small.amounts }, ..small }
    };
    let readers = [reader("first", 100), reader("beside", 3000), reader("large", 3000)];
    assert_eq!(agents_of(&mut world, readers), "A1A1A2");
}

#[test]
fn networks_volumes_and_neighbours_pin() {
    let mut world = World::new();
    let network = create_network(&mut world, "shop", false);
    let networks = vec!["bridge".to_owned(), "shop".to_owned()];
    let project = small(3).map(|placement| Placement { networks: networks.clone(), ..placement });
    let requests: Vec<_> = project.map(|placement| world.send(Command::Place(Box::new(placement)))).collect();
    assert!(requests.into_iter().all(|request| world.answer(request).is_ok()));
    assert_eq!(world.agents[0].tasks.len(), 3);

    let with_volume = |name: &str, volume: &str| Placement { volumes: vec![volume.to_owned()], ..container(name, 100) };
    let db = world.create(with_volume("db", "data")).unwrap();
    let beside = Placement { beside: vec!["/db".to_owned()], ..container("backup", 100) };
    assert_eq!(agents_of(&mut world, [with_volume("again", "data"), beside]), "A2A2");
    let both = Placement { networks, ..with_volume("both", "data") };
    assert_eq!(refusal(world.create(both)), "409 network shop is on node1, volume data is on node2");
    let connect = Command::ConnectNetwork { id: network, key: db.key.clone() };
    let wanted = "409 network shop is on node1, container db is on node2; create the container again with the variable constraint:node==node1";
    assert_eq!(refusal(world.ask(connect)), wanted);
    let large = Placement { amounts: Amounts { mem: 4000, ..db.amounts }, ..with_volume("large", "data") };
    let wanted = "503 no room for container large: volume data is on node2; it needs 4000 MiB of memory, and node2 has 3904 free";
    assert_eq!(refusal(world.create(large)), wanted);

    world.ask(volume("nfs", true)).unwrap();
    assert_eq!(agents_of(&mut world, [with_volume("one", "nfs"), with_volume("two", "nfs")]), "A1A2");
    world.ask(volume("node2/chosen", false)).unwrap();
    assert_eq!(agents_of(&mut world, [with_volume("three", "chosen")]), "A2");
    assert_eq!(refusal(world.ask(volume("node1/chosen", false))), "409 volume chosen already exists on node2");
    assert_eq!(refusal(world.ask(volume("node3/other", false))), "400 the pool has no agent node3");
}

#[test]
fn a_project_stays_together_where_its_volume_is_and_projects_spread() {
    let mut world = World::new();
    let label = "com.docker.compose.project";
    let service = |world: &mut World, project: &str, name: &str| {
        let name = format!("{project}_{name}");
        create_network(world, &name, false);
        let labels = [(label.to_owned(), project.to_owned())].into();
        let placement = Placement { labels, networks: vec![name.clone()], ..container(&name, 100) };
        agents_of(world, [placement])
    };
    let order = [("shop", "db"), ("shop", "queue"), ("blog", "db"), ("blog", "web"), ("blog", "cache")];
    assert_eq!(order.map(|(project, name)| service(&mut world, project, name)), ["A1", "A1", "A2", "A2", "A2"]);
    let owner = "ann".to_owned();
    let body = json!({"Labels": {label: "wiki"}});
    world.ask(Command::CreateVolume { owner, name: "node2/wiki_data".to_owned(), is_shared: false, body }).unwrap();
    assert_eq!(service(&mut world, "wiki", "web"), "A2");
}

#[test]
fn a_build_claims_room_at_the_cache_unless_that_agent_offers_none() {
    let mut world = World::new();
    let near = Some(world.agents[1].id.clone());
    let build = |name| Placement { is_build: true, near: near.clone(), ..container(name, 100) };
    let first = world.place(build("first")).unwrap().container;
    world.ask(Command::Start(first.key.clone())).unwrap();
    world.pass(700);
    assert!(first.agent.as_str() == "A2" && world.claim(&first).is_some());
    world.ask(Command::Abandon(first.key.clone())).unwrap();
    assert_eq!(world.claim(&first), None);
    world.occupy(1, "cpus:4");
    assert_eq!(world.place(build("second")).unwrap().container.agent.as_str(), "A1");
}

#[test]
fn a_container_stays_out_of_partitions_that_are_closed_to_its_owner() {
    use access::budget::{Budgets, PartitionAccess};
    let mut world = World::new();
    let mut place = |name, hosts: &str| {
        let closed = PartitionAccess { hosts: Some(hosts.into()), is_closed: true, ..PartitionAccess::default() };
        let policy = Budgets { partitions: [("gpu".to_owned(), closed)].into(), ..Budgets::default() };
        world.input(docker_front_core::Input::Policies(vec![policy]));
        world.place(Placement { owner: "user:ann".to_owned(), ..container(name, 100) })
    };
    let agents = ["a", "b", "c"].map(|name| place(name, "node1").unwrap().container.agent.to_string());
    assert_eq!(agents, ["A2"; 3]);
    assert!(refusal(place("d", "ALL")).contains("closes all possible agents to you, such as the partition gpu"));
}

#[test]
fn a_missing_account_is_named_before_the_partitions_that_it_closes() {
    use access::budget::{Budgets, PartitionAccess};
    let mut world = World::new();
    let all = PartitionAccess { hosts: Some("ALL".into()), allowed_accounts: vec!["lab".into()], ..Default::default() };
    let policy =
        Budgets { partitions: [("main".to_owned(), all)].into(), requires_account: true, ..Budgets::default() };
    world.input(docker_front_core::Input::Policies(vec![policy]));
    let refused = world.place(Placement { owner: "user:ann".to_owned(), ..container("a", 100) });
    assert_eq!(refusal(refused), "503 the job policy requires an account, and ann is in none");
}

#[test]
fn an_overlay_network_spans_the_engines_of_a_swarm() {
    let mut world = World::new();
    create_network(&mut world, "wide", true);
    let member = |placement| Placement { networks: vec!["wide".to_owned()], ..placement };
    let wanted = "503 no agent has joined the swarm of overlay network wide";
    assert_eq!(refusal(world.create(member(container("early", 100)))), wanted);
    for (index, agent) in world.agents.iter_mut().enumerate() {
        agent.engine.info["Swarm"] = json!({"LocalNodeState": "active", "ControlAvailable": index == 1});
        agent.report(NodeReport::EngineChanged(agent.engine.clone()));
    }
    assert_eq!(agents_of(&mut world, small(2).map(member)), "A1A2");
    assert_eq!(world.view().swarm_manager().unwrap().hostname, "node2");
}

#[test]
fn amounts_come_from_the_host_config() {
    let defaults = Amounts { millicpus: 100, mem: 256, gpus: 0 };
    let read = |config| Amounts::of(&config, defaults).map(|amounts| amounts.resources().to_string());
    assert_eq!(read(json!({"Memory": 0, "NanoCpus": null})).unwrap(), "cpus:0.1;mem:256");
    assert_eq!(read(json!({"Memory": 1 << 30, "CpuShares": 512})).unwrap(), "cpus:0.5;mem:1024");
    let config = json!({"Memory": 1 << 30, "MemoryReservation": 1, "NanoCpus": 1_500_000_000, "CpuShares": 2});
    assert_eq!(read(config).unwrap(), "cpus:1.5;mem:1");
    let config =
        json!({"CpuQuota": u64::MAX, "Memory": u64::MAX, "DeviceRequests": [{"Count": -1}, {"DeviceIDs": ["0", "1"]}]});
    assert!(read(config).unwrap().contains("gpus:3"));
    assert_eq!(refusal(read(json!({"Memory": "1g"}))), r#"400 HostConfig.Memory must be a whole number, not "1g""#);
    assert_eq!(defaults.check_update(&json!({"Memory": 128 << 20})), Ok(()));
    assert!(
        refusal(defaults.check_update(&json!({"NanoCpus": 2_000_000_000})))
            .starts_with("409 the container claims 0.1 cpus")
    );
}
