//! Demands, kept room, and offers that other frameworks hold.

use crate::{
    cluster::MasterEvent,
    world::{World, path},
};
use durable_core::dry_run::DemandProgress;
use marathon_lite_core::scheduler::{Command, Config, Edit, Input};
use proto_types::{
    AgentId, Resources, SchedulerEvent, TaskId, TaskState,
    agent::Drain,
    demand::{DEMANDS_MAX, Demand, KeptFor, KeptRoom, OfferDetails},
};
use serde_json::{Value, json};

const ONE_CPU: &str = "cpus:1;mem:400;ports:[31000-31100]";
const ROOM: &str = "cpus:4;mem:400;disk:100;ports:[31000-31100]";

fn app(name: &str, more: Value) -> Value {
    let mut body = json!({"id": name, "cmd": name, "cpus": 1, "mem": 10});
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

fn resident(name: &str) -> Value {
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    app(name, json!({"container": {"type": "MESOS", "volumes": [volume]}}))
}

fn demand<'a>(world: &'a World, id: &str) -> Option<&'a Demand> {
    world.cluster.demands.iter().flatten().find(|demand| demand.id == id)
}

fn task(world: &World, name: &str) -> TaskId {
    world.cluster.alive().find(|(_, task)| task.command.trim() == name).unwrap().0.clone()
}

fn hosts(world: &World) -> String {
    let mut hosts: Vec<&str> = world.cluster.alive().map(|(_, task)| task.agent.as_str()).collect();
    hosts.sort_unstable();
    hosts.join(" ")
}

/// Offers what is free, with one instance's room on `a1` as kept. Pending updates only arrive afterwards.
fn offer_kept(world: &mut World, purpose: KeptFor) {
    offer_all_kept(world, vec![purpose]);
}

fn offer_all_kept(world: &mut World, purposes: Vec<KeptFor>) {
    world.cluster.takes_what_is_free = false;
    world.cluster.revive();
    world.cluster.offer(world.now.monotonic);
    let mut events = world.cluster.reported();
    let Some(MasterEvent::Offers(offers)) = events.pop() else { panic!("nothing is free") };
    let mut details = OfferDetails::new(offers.iter().find(|offer| offer.agent.as_str() == "a1").unwrap().id.clone());
    let size = "cpus:1;mem:10".parse::<Resources>().unwrap().quantities();
    details.kept.extend(purposes.into_iter().map(|purpose| KeptRoom::new(purpose, size.clone())));
    world.input(Input::Scheduler(SchedulerEvent::OfferDetails(vec![details])));
    world.input(Input::Scheduler(SchedulerEvent::Offers(offers)));
    for event in events {
        let MasterEvent::Update(status) = event else { panic!("unexpected {event:?}") };
        world.input(Input::Scheduler(SchedulerEvent::Update(status)));
    }
    world.settle();
    world.cluster.takes_what_is_free = true;
}

/// `/web` runs on the only CPU, and `/other` waits for it.
fn full_cluster() -> (World, TaskId) {
    let mut world = World::with(Config { deployments_max: 1000, ..Config::default() }, &[("a1", ONE_CPU)]);
    world.create(app("web", json!({"backoffSeconds": 5})));
    world.pass(1);
    world.create(app("other", json!({})));
    world.pass(1);
    let web = task(&world, "web");
    (world, web)
}

#[test]
fn only_services_without_a_reservation_keep_their_places() {
    let mut world = crate::reservations::world(&[("a1", ROOM)]);
    world.create(app("web", json!({})));
    world.create(app("slow", json!({"maxLaunchDelaySeconds": 3600})));
    world.create(app("once", json!({"runOnce": true})));
    world.create(resident("db"));
    world.pass(5);
    let seconds = |name| world.cluster.tasks[&task(&world, name)].keep_place.map(|time| time.as_secs());
    assert_eq!(["web", "slow", "once", "db"].map(seconds), [Some(360), Some(600), None, None]);
}

#[test]
fn a_place_waits_for_its_app_through_the_backoff_and_a_failover() {
    let (mut world, web) = full_cluster();
    world.cluster.update(&web, TaskState::Failed, world.now.wall);
    offer_kept(&mut world, KeptFor::PlaceOf(web.clone()));
    assert_eq!(hosts(&world), "", "the offer came before the update");
    world.crash();
    world.settle();
    offer_kept(&mut world, KeptFor::PlaceOf(web.clone()));
    world.pass(1);
    let waiting = demand(&world, "/web").unwrap();
    assert!(waiting.delayed && waiting.service && waiting.replaces.contains(&web), "{waiting:?}");
    world.pass(4);
    assert!(!demand(&world, "/web").unwrap().delayed);
    offer_kept(&mut world, KeptFor::PlaceOf(web));
    assert_eq!(world.running(), ["web"]);
    world.input(Input::Tick);
    world.settle();
    assert_eq!(demand(&world, "/web"), None);
}

#[test]
fn other_apps_get_a_place_that_is_not_wanted_or_has_expired() {
    let (mut world, web) = full_cluster();
    world.deploy(Edit::DeleteApp(path("/web")));
    offer_kept(&mut world, KeptFor::PlaceOf(web));
    assert_eq!(world.running(), ["other"]);

    let (mut world, web) = full_cluster();
    world.cluster.update(&web, TaskState::Failed, world.now.wall);
    world.settle();
    offer_kept(&mut world, KeptFor::PlaceOf(web));
    world.cluster.takes_what_is_free = false;
    world.pass(1);
    assert_eq!(world.running(), ["other"]);
}

#[test]
fn an_app_takes_its_kept_room_unless_a_better_agent_is_on_offer() {
    for (held, preferred, host) in [(Some("a0"), "a0", "a1"), (None, "a0", "a0"), (None, "a.", "a1")] {
        let mut world = World::new(&[("a0", ROOM), ("a1", ROOM)]);
        world.create(app("huge", json!({"cpus": 9})));
        world.pass(1);
        world.cluster.held = held;
        world.create(app("web", json!({"constraints": [["prefer:hostname", "LIKE", preferred]]})));
        offer_kept(&mut world, KeptFor::Demand("/web".to_owned()));
        assert_eq!(hosts(&world), host, "{held:?} {preferred}");
    }
}

#[test]
fn a_demand_admits_the_agents_that_the_app_would_take() {
    let rule = |constraint: Value| json!({"constraints": [constraint]});
    let cases = [
        (json!({}), "a1 a2 a3", None),
        (rule(json!(["rack", "IS", "x"])), "a1 a2", None),
        (rule(json!(["level", "IS", "1"])), "a1 a3", None),
        (rule(json!(["hostname", "UNLIKE", ".2"])), "a1 a3", None),
        (rule(json!(["rack", "UNIQUE"])), "a3", Some(1)),
        (rule(json!(["rack", "CLUSTER"])), "a1 a2", None),
        (rule(json!(["prefer:rack", "IS", "x"])), "a1 a2 a3", None),
        (json!({"requirePorts": true, "portDefinitions": [{"port": 31000}]}), "a2", Some(1)),
        (json!({"labels": {"GPU_SCHEDULING_BEHAVIOR": "restricted"}}), "a1 a2", None),
    ];
    for (more, expected, per_agent) in cases {
        let mut world = World::new(&[]);
        world.cluster.add_agent_with("a1", ROOM, "rack:x;level:1");
        world.create(app("web", more.clone()));
        world.pass(1);
        world.cluster.takes_what_is_free = true;
        world.cluster.add_agent_with("a2", ROOM, "rack:x;level:2");
        world.cluster.add_agent_with("a3", "cpus:4;mem:400;gpus:1;ports:[1-9]", "rack:y;level:1");
        world.update("/web", json!({"instances": 3}));
        world.pass(12);
        let demand = demand(&world, "/web").unwrap();
        let agents = world.cluster.vacancies().agents;
        let admitted: Vec<_> =
            agents.keys().filter(|id| demand.admits(id, &agents[*id].info)).map(AgentId::as_str).collect();
        assert_eq!((admitted.join(" ").as_str(), demand.per_agent), (expected, per_agent), "{more}");
        assert_eq!((demand.count, demand.delayed), (2, false), "{more}");
    }
}

#[test]
fn apps_demand_no_room_that_they_cannot_use() {
    let mut world = crate::reservations::world(&[("a1", ROOM)]);
    world.create(resident("db"));
    world.pass(3);
    world.cluster.takes_what_is_free = true;
    world.cluster.update(&task(&world, "db"), TaskState::Failed, world.now.wall);
    world.create(resident("new"));
    world.create(app("nowhere", json!({"constraints": [["hostname", "LIKE", "b.*"]]})));
    world
        .create(app("locked", json!({"env": {"KEY": {"secret": "key"}}, "secrets": {"key": {"source": "file:none"}}})));
    world.pass(3);
    let delayed = |id| demand(&world, id).map(|demand| demand.delayed);
    assert_eq!(["/db", "/new", "/nowhere", "/locked"].map(delayed), [None, Some(false), None, Some(true)]);
}

#[test]
fn a_larger_version_demands_the_room_of_old_instances_before_their_kills() {
    let mut world = World::new(&[("a1", ROOM)]);
    world.create(app("web", json!({"cpus": 3})));
    world.pass(10);
    let old = task(&world, "web");
    world.update("/web", json!({"cmd": "new", "cpus": 4}));
    world.pass(10);
    assert_eq!(world.running(), ["new"]);
    assert!(world.cluster.tasks[&old].was_replaced);
}

#[test]
fn a_long_queue_is_cut_but_keeps_the_apps_with_places() {
    let (mut world, web) = full_cluster();
    for number in 0..DEMANDS_MAX {
        world.create(app(&format!("a{number}"), json!({})));
    }
    world.cluster.update(&web, TaskState::Failed, world.now.wall);
    world.settle();
    offer_kept(&mut world, KeptFor::PlaceOf(web));
    world.pass(1);
    let demands = world.cluster.demands.unwrap();
    assert_eq!((demands.len(), demands[0].id.as_str(), demands[1].id.as_str()), (DEMANDS_MAX, "/web", "/other"));
}

#[test]
fn an_old_master_only_gets_the_first_empty_list() {
    let mut world = World::new(&[]);
    world.pass(1);
    world.input(Input::Scheduler(SchedulerEvent::DemandsUnsupported));
    world.create(app("web", json!({})));
    world.pass(1);
    assert_eq!(world.cluster.demands, Some(Vec::new()));
}

#[test]
fn an_app_waits_briefly_for_a_better_agent_that_another_framework_holds() {
    let gpu = "cpus:4;mem:400;gpus:1;ports:[31000-31100]";
    let cases = [
        ("spread", ROOM, ROOM, 1, "a1", "a1 a2"),
        ("spread", ROOM, ROOM, 2, "a1 a1", "a1 a1"),
        ("spread", ROOM, "cpus:0.5;mem:400", 1, "a1 a1", "a1 a1"),
        ("default", gpu, ROOM, 1, "", "a2 a2"),
        ("default", gpu, gpu, 1, "a1 a1", "a1 a1"),
    ];
    for (strategy, first, second, held_for, meanwhile, at_last) in cases {
        let mut world = World::new(&[("a1", first), ("a2", second)]);
        world.cluster.held = Some("a2");
        world.create(app("web", json!({"instances": 2, "placementStrategy": strategy})));
        world.pass(held_for);
        assert_eq!(hosts(&world), meanwhile, "{strategy} {second} {held_for}");
        world.cluster.held = None;
        world.pass(1);
        assert_eq!(hosts(&world), at_last, "{strategy} {second} {held_for}");
    }
}

#[test]
fn an_update_keeps_the_old_instance_until_the_demand_stalls() {
    let mut world = World::new(&[("a1", ONE_CPU)]);
    world.create(app("web", json!({})));
    world.pass(1);
    world.cluster.progress = Some(DemandProgress { is_stalled: false });
    world.update("/web", json!({"cmd": "new"}));
    world.pass(120);
    assert_eq!(world.running(), ["web"]);
    world.cluster.progress = Some(DemandProgress { is_stalled: true });
    world.pass(6);
    assert_eq!(world.running(), ["new"]);
}

#[test]
fn a_drain_keeps_the_old_instance_while_the_master_collects_room() {
    for (is_stalled, at_last) in [(false, "a1"), (true, "")] {
        let (mut world, _) = full_cluster();
        world.cluster.progress = Some(DemandProgress { is_stalled });
        world.cluster.drain("a1", Some(Drain::default()));
        world.pass(290);
        assert_eq!(hosts(&world), "a1");
        world.pass(30);
        assert_eq!(hosts(&world), at_last);
    }
}

#[test]
fn a_killed_pod_keeps_the_places_of_its_containers_unless_it_is_scaled_down() {
    for scale in [false, true] {
        let mut world = World::new(&[("a1", ROOM)]);
        let container =
            |name| json!({"name": name, "exec": {"command": {"shell": name}}, "resources": {"cpus": 1, "mem": 10}});
        world.deploy(Edit::CreatePod(json!({"id": "/pod", "containers": [container("a"), container("b")]})));
        world.pass(2);
        let instance = world.instances().remove(0);
        let tasks: Vec<TaskId> = instance.tasks().cloned().collect();
        world.cluster.kills_are_lost = true;
        world.cluster.takes_what_is_free = true;
        world
            .command(Command::KillInstances { instances: vec![instance.id.clone()], scale, wipe: false, force: false })
            .unwrap();
        let check = |world: &mut World, is_delayed| {
            world.pass(1);
            let found = demand(world, "/pod").map(|one| (&one.replaces, one.delayed));
            assert_eq!(found, (!scale).then_some((&tasks, is_delayed)));
        };
        world.cluster.update(&tasks[0], TaskState::Killed, world.now.wall);
        check(&mut world, true);
        world.crash();
        check(&mut world, true);
        world.cluster.update(&tasks[1], TaskState::Killed, world.now.wall);
        check(&mut world, false);
    }
}

#[test]
fn an_app_that_has_filled_one_place_keeps_that_of_an_unreported_task() {
    let mut world = World::new(&[("a1", "cpus:2;mem:400;ports:[31000-31100]")]);
    world.create(app("web", json!({"instances": 2, "backoffSeconds": 0})));
    world.pass(1);
    let tasks: Vec<TaskId> = world.cluster.alive().map(|(id, _)| id.clone()).collect();
    world.cluster.takes_what_is_free = true;
    world.cluster.update(&tasks[0], TaskState::Failed, world.now.wall);
    world.pass(2);
    world.create(app("other", json!({})));
    world.cluster.update(&tasks[1], TaskState::Failed, world.now.wall);
    offer_all_kept(&mut world, tasks.into_iter().map(KeptFor::PlaceOf).collect());
    assert_eq!(world.running(), ["web"]);
}

#[test]
fn an_app_that_is_changed_during_its_backoff_still_demands_its_place() {
    let (mut world, web) = full_cluster();
    world.cluster.update(&web, TaskState::Failed, world.now.wall);
    world.settle();
    offer_kept(&mut world, KeptFor::PlaceOf(web.clone()));
    world.update("/web", json!({"mem": 20}));
    world.pass(1);
    assert_eq!(demand(&world, "/web").unwrap().replaces, [web]);
}

#[test]
fn an_instance_keeps_its_place_while_its_app_waits_for_a_kill() {
    let mut world = World::new(&[("a1", "cpus:2;mem:400;ports:[31000-31100]")]);
    world.create(app("web", json!({"instances": 2, "backoffSeconds": 0})));
    world.pass(1);
    world.cluster.kills_are_lost = true;
    world.cluster.takes_what_is_free = true;
    world.update("/web", json!({"instances": 1}));
    world.pass(1);
    let (killed, staying): (Vec<_>, Vec<_>) = world.instances().into_iter().partition(|one| one.goal_stopped);
    let place = staying[0].tasks().next().unwrap().clone();
    world.cluster.update(&place, TaskState::Failed, world.now.wall);
    world.pass(3);
    assert_eq!(demand(&world, "/web").map(|one| (&one.replaces[..], one.delayed)), Some((&[place.clone()][..], true)));
    world.cluster.update(killed[0].tasks().next().unwrap(), TaskState::Killed, world.now.wall);
    world.pass(1);
    assert_eq!(demand(&world, "/web").map(|one| (&one.replaces[..], one.delayed)), Some((&[place][..], false)));
}
