//! Tests that only its owner's tasks use a scheduler's reservation, and that volumes keep their owner if the registry
//! is lost.

use super::{
    harness::{AgentHandle, Scheduler, World, framework, launch, principal, task},
    named::close,
    reserving::{owner, reservation, reserve, reserve_own, why},
};
use crate::OperatorCall;
use proto_types::{
    RejectionKind, ReservationInfo, Resources, TaskInfo, VolumeInfo,
    link::ToAgent,
    registry::Fact,
    scheduling::{Call, Subject, Subscribe},
};
use std::sync::Arc;

const AGENT: &str = "cpus:2;disk:100";
const ALL: [&str; 1] = ["cpus:1;cpus(a, r):1;disk(a, r)[v]:100"];

fn database() -> ReservationInfo {
    reservation("r", "a", "cpus:1", &[("v", 100)])
}

fn scheduler(world: &mut World, by: &str) -> Scheduler {
    world.subscriber = principal(by);
    world.scheduler(by, &["a"])
}

/// Subscribes a scheduler that skips other schedulers' reservations, as `proffer run` does.
fn command(world: &mut World, by: &str) -> Scheduler {
    world.subscriber = principal(by);
    let connection = world.request(Subscribe {
        framework: framework("run", &["a"]),
        incarnation: 1,
        scheduler: None,
        cluster: None,
        wants: Default::default(),
        resume: None,
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: true,
        by_name: false,
        state_version: None,
    });
    world.subscribed(connection)
}

/// Starts an agent on which Ann's scheduler has made the reservation `database()`. That scheduler suppresses offers.
fn reserved() -> (World, AgentHandle, Scheduler) {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let ann = scheduler(&mut world, "user:ann");
    world.call(&ann, Call::Suppress(Vec::new())).unwrap();
    reserve_own(&mut world, &ann, &agent, database()).unwrap();
    (world, agent, ann)
}

fn on(resources: Resources) -> Arc<TaskInfo> {
    Arc::new(TaskInfo { resources, ..TaskInfo::clone(&task("t", "cpus:1")) })
}

fn try_launch(world: &mut World, scheduler: &Scheduler, task: Arc<TaskInfo>) -> Option<RejectionKind> {
    world.allocate();
    let mut verdicts = world.accept(scheduler, &world.offers(scheduler), vec![launch(&[task])]);
    verdicts.remove(0).result.err().map(|rejection| rejection.kind)
}

fn offered_after_a_failover(world: &mut World, agent: &AgentHandle) -> Vec<String> {
    world.fail_over();
    world.register(Some(&agent.id), AGENT, Vec::new());
    let run = command(world, "user:ann");
    world.allocate();
    world.offered(&run)
}

#[test]
fn a_command_never_gets_a_schedulers_reservation_even_of_its_own_user() {
    let (mut world, agent, _) = reserved();
    let run = command(&mut world, "user:ann");
    world.allocate();
    assert_eq!(world.offered(&run), ["cpus:1"]);
    let shape = Subject::Shape { resources: "cpus:2".parse().unwrap(), role: None };
    assert!(world.explain(&run, shape).contains("reserved for other roles or schedulers"));
    assert_eq!(offered_after_a_failover(&mut world, &agent), ["cpus:1"]);
}

#[test]
fn an_operators_reservation_serves_its_whole_role() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    reserve(&mut world, &agent, database()).unwrap();
    let ann = scheduler(&mut world, "user:ann");
    reserve_own(&mut world, &ann, &agent, database()).unwrap();
    assert_eq!(offered_after_a_failover(&mut world, &agent), ALL);
}

#[test]
fn only_the_owner_uses_a_reservation_without_naming_its_volume() {
    let cpu = || on(reservation("r", "a", "cpus:1", &[]).makes());
    let (mut world, ..) = reserved();
    let amy = scheduler(&mut world, "user:amy");
    assert_eq!(try_launch(&mut world, &amy, cpu()), Some(RejectionKind::Conflict));
    world.allocate();
    assert_eq!(world.offered(&amy), ["cpus:1"], "she would take it again and again");
    for (by, task) in [("user:amy", on(database().makes())), ("user:ann", cpu())] {
        let (mut world, _, ann) = reserved();
        close(&mut world, ann.connection);
        let other = scheduler(&mut world, by);
        assert_eq!(try_launch(&mut world, &other, task), None, "{by}");
    }
}

#[test]
fn reservations_of_earlier_releases_migrate() {
    for (has_framework, expected) in [(true, ["cpus:1"]), (false, ALL)] {
        let (mut world, agent, ann) = reserved();
        if !has_framework {
            world.call(&ann, Call::Teardown).unwrap();
        }
        for change in &mut world.registry {
            if let Fact::AgentReserved { by_scheduler, framework, .. } = &mut change.fact {
                *by_scheduler = None;
                *framework = None;
            }
        }
        assert_eq!(offered_after_a_failover(&mut world, &agent), expected);
        let agent = world.register(Some(&agent.id), AGENT, Vec::new());
        let ann = scheduler(&mut world, "user:ann");
        reserve_own(&mut world, &ann, &agent, database()).unwrap();
        assert_eq!(offered_after_a_failover(&mut world, &agent), ["cpus:1"]);
    }
}

#[test]
fn a_volume_keeps_its_owner_when_the_registry_lacks_it() {
    let (mut world, agent, _) = reserved();
    let amy = scheduler(&mut world, "user:amy");
    assert_eq!(try_launch(&mut world, &amy, owner("t")), None);
    let Some(ToAgent::Launch(sent)) = world.to_agents[&agent.link].last() else { panic!("no launch") };
    let stored: Vec<_> = VolumeInfo::of_task(&sent.launch.tasks[0]).collect();
    assert_eq!((&stored[0].owner, stored[0].path.as_deref()), (&Some(principal("user:ann")), Some("data")));
    let listed = world.master.agents.get(&agent.id).unwrap().view().volumes().next().unwrap();
    assert_eq!(listed.info.path, stored[0].path);
    for by_operator in [false, true] {
        let mut world = World::new();
        world.volumes.clone_from(&stored);
        let agent = world.agent(AGENT);
        let [ann, amy] = ["user:ann", "user:amy"].map(|by| scheduler(&mut world, by));
        if by_operator {
            reserve(&mut world, &agent, reservation("r", "a", "", &[("v", 100)])).unwrap();
        }
        assert!(why(reserve_own(&mut world, &amy, &agent, database())).contains("user:ann"));
        reserve_own(&mut world, &ann, &agent, database()).unwrap();
    }
}

#[test]
fn only_its_owner_takes_a_lost_volume_off_the_list() {
    let (mut world, agent, maker) = reserved();
    world.operate(OperatorCall::MarkAgentGone(agent.id.clone())).unwrap();
    world.call(&maker, Call::Teardown).unwrap();
    world.fail_over();
    for (by, left) in [("user:amy", 1), ("user:ann", 0)] {
        let other = scheduler(&mut world, by);
        world.call(&other, Call::Unreserve { agent: agent.id.clone(), reservation: database().id }).unwrap_err();
        assert_eq!(world.master.agents.get(&agent.id).unwrap().view().volumes().count(), left);
    }
}

#[test]
fn a_reservation_from_before_the_cluster_was_secured_goes_to_the_scheduler_that_repeats_it() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let [before, ann, amy] = ["anonymous", "user:ann", "user:amy"].map(|by| scheduler(&mut world, by));
    reserve_own(&mut world, &before, &agent, database()).unwrap();
    close(&mut world, before.connection);
    reserve_own(&mut world, &ann, &agent, database()).unwrap();
    assert!(why(reserve_own(&mut world, &amy, &agent, reservation("r", "a", "cpus:1", &[]))).contains("user:ann"));
}

#[test]
fn another_user_cannot_repeat_a_schedulers_reservation() {
    let (mut world, agent, ann) = reserved();
    let bob = scheduler(&mut world, "user:bob");
    assert!(why(reserve_own(&mut world, &bob, &agent, database())).contains("belongs to user:ann"));
    let explained = world.explain(&bob, Subject::Framework);
    assert!(explained.contains("its reservation r was rejected") && explained.contains("user:ann"), "{explained}");
    reserve_own(&mut world, &ann, &agent, database()).unwrap();
}

#[test]
fn an_explanation_only_counts_the_agents_with_the_named_reservation() {
    let (mut world, _, ann) = reserved();
    world.agent("cpus:4;disk:400");
    let mut explain =
        |info: ReservationInfo| world.explain(&ann, Subject::Shape { resources: info.makes(), role: None });
    assert!(explain(database()).contains("fit on 1 agent now"));
    assert!(explain(reservation("other", "a", "cpus:1", &[])).contains("no agent has cpus(a, other):1"));
}

#[test]
fn a_scheduler_that_names_no_volume_keeps_those_of_its_reservation() {
    let (mut world, agent, ann) = reserved();
    reserve_own(&mut world, &ann, &agent, reservation("r", "a", "cpus:2", &[])).unwrap();
    world.call(&ann, Call::Revive(Vec::new())).unwrap();
    world.allocate();
    assert_eq!(world.offered(&ann), ["cpus(a, r):2;disk(a, r)[v]:100"]);
}
