//! Tests that a framework's reservations are closed to its owner's other frameworks, and are charged only once.

use super::{
    harness::{AgentHandle, Scheduler, World, launch, principal, role, task},
    named::{close, start},
    reserving::{reservation, reserve_own, why},
};
use crate::{OperatorCall, RoleChange};
use proto_types::{
    RejectionKind, ReservationInfo, Resources, TaskInfo, VolumeInfo,
    scheduling::{Call, Subject},
    stored_state::SILENCE_TIMEOUT,
};
use std::sync::Arc;

const AGENT: &str = "cpus:4;disk:1000";
const KEPT: &str =
    "reservation.id: reservation r belongs to the framework prod, so no other can change it; use another id";

fn with_volumes(volumes: &[&str]) -> ReservationInfo {
    let sized: Vec<(&str, u64)> = volumes.iter().map(|id| (*id, 100)).collect();
    reservation("r", "a", "cpus:1", &sized)
}

fn reserved(is_named: bool) -> (World, AgentHandle, Scheduler) {
    let mut world = World::new();
    world.subscriber = principal("user:ann");
    let agent = world.agent(AGENT);
    let prod = if is_named { start(&mut world, "prod", "s1") } else { world.scheduler("prod", &["a"]) };
    world.call(&prod, Call::Suppress(Vec::new())).unwrap();
    reserve_own(&mut world, &prod, &agent, with_volumes(&["data"])).unwrap();
    (world, agent, prod)
}

fn volumes(world: &World, agent: &AgentHandle) -> Vec<String> {
    let reservations = world.master.agents.get(&agent.id).unwrap().reservations.values();
    reservations.flat_map(|reserved| reserved.info.volumes.keys()).map(ToString::to_string).collect()
}

fn try_launch(world: &mut World, scheduler: &Scheduler, id: &str, resources: Resources) -> Option<RejectionKind> {
    world.allocate();
    let task = Arc::new(TaskInfo { resources, ..TaskInfo::clone(&task(id, "cpus:1")) });
    let mut verdicts = world.accept(scheduler, &world.offers(scheduler), vec![launch(&[task])]);
    verdicts.remove(0).result.err().map(|rejection| rejection.kind)
}

fn destroy(agent: &AgentHandle, volume: &str) -> Call {
    Call::DestroyVolume { agent: agent.id.clone(), volume: volume.parse().unwrap() }
}

#[test]
fn a_named_framework_keeps_its_reservation_until_it_ends() {
    let (mut world, agent, prod) = reserved(true);
    close(&mut world, prod.connection);
    world.fail_over();
    world.register(Some(&agent.id), AGENT, Vec::new());
    let staging = world.scheduler("staging", &["a"]);
    assert_eq!(why(reserve_own(&mut world, &staging, &agent, with_volumes(&["other"]))), KEPT);
    assert_eq!(why(reserve_own(&mut world, &staging, &agent, with_volumes(&["data"]))), KEPT);
    assert!(world.call(&staging, destroy(&agent, "data")).is_err());
    let unreserve = Call::Unreserve { agent: agent.id.clone(), reservation: "r".parse().unwrap() };
    assert!(world.call(&staging, unreserve.clone()).is_err());
    world.operate(OperatorCall::TeardownFramework(prod.id)).unwrap();
    assert_eq!(volumes(&world, &agent), ["data"]);
    world.call(&staging, unreserve).unwrap();
}

#[test]
fn another_framework_only_gets_a_kept_reservation_with_its_volume() {
    let (mut world, _, _) = reserved(true);
    let staging = world.scheduler("staging", &["a"]);
    let cpu = with_volumes(&[]).makes();
    assert_eq!(try_launch(&mut world, &staging, "t1", cpu), Some(RejectionKind::Conflict));
    assert!(world.explain(&staging, Subject::Framework).contains("its launch of task t1 was rejected"));
    world.allocate();
    assert_eq!(world.offered(&staging), ["cpus:3;disk:900"]);
    assert_eq!(try_launch(&mut world, &staging, "t2", with_volumes(&["data"]).makes()), None);
}

#[test]
fn a_framework_without_a_name_keeps_its_volumes_while_its_scheduler_is_there() {
    let (mut world, agent, _) = reserved(false);
    let staging = world.scheduler("staging", &["a"]);
    assert_eq!(why(reserve_own(&mut world, &staging, &agent, with_volumes(&["other"]))), KEPT);
    world.fail_over();
    let agent = world.register(Some(&agent.id), AGENT, Vec::new());
    let restarted = world.scheduler("prod", &["a"]);
    assert_eq!(why(reserve_own(&mut world, &restarted, &agent, with_volumes(&["data"]))), KEPT);
    world.advance_alive(SILENCE_TIMEOUT, &[&agent]);
    reserve_own(&mut world, &restarted, &agent, with_volumes(&["data"])).unwrap();
    let staging = world.scheduler("staging", &["a"]);
    assert_eq!(why(reserve_own(&mut world, &staging, &agent, with_volumes(&["other"]))), KEPT);
    close(&mut world, restarted.connection);
    reserve_own(&mut world, &staging, &agent, with_volumes(&["data", "other"])).unwrap();
}

#[test]
fn a_named_framework_only_destroys_a_volume_explicitly() {
    let (mut world, agent, prod) = reserved(true);
    reserve_own(&mut world, &prod, &agent, with_volumes(&["log"])).unwrap();
    let unreserve = Call::Unreserve { agent: agent.id.clone(), reservation: "r".parse().unwrap() };
    assert!(why(world.call(&prod, unreserve.clone())).contains("has the volume data; destroy that first"));
    assert_eq!(volumes(&world, &agent), ["data", "log"]);
    for volume in ["data", "data", "log"] {
        world.call(&prod, destroy(&agent, volume)).unwrap();
    }
    assert!(volumes(&world, &agent).is_empty());
    world.call(&prod, unreserve).unwrap();
}

#[test]
fn a_named_framework_keeps_its_volume_when_the_agent_joins_anew() {
    let (mut world, agent, prod) = reserved(true);
    world.call(&prod, Call::Revive(Vec::new())).unwrap();
    assert_eq!(try_launch(&mut world, &prod, "t1", with_volumes(&["data"]).makes()), None);
    let launched = world.master.frameworks.get(&prod.id).unwrap().tasks.values().next().unwrap();
    let on_disk = VolumeInfo::of_task(launched.info.as_ref().unwrap()).collect();
    world.call(&prod, Call::Suppress(Vec::new())).unwrap();
    world.operate(OperatorCall::MarkAgentGone(agent.id.clone())).unwrap();
    let staging = world.scheduler("staging", &["a"]);
    world.call(&staging, Call::Suppress(Vec::new())).unwrap();
    assert!(why(world.call(&staging, destroy(&agent, "data"))).contains("belongs to the framework prod"));
    world.volumes = on_disk;
    let agent = world.agent(AGENT);
    let refused = reserve_own(&mut world, &staging, &agent, with_volumes(&["data"]));
    assert!(why(refused).contains("with data of the framework prod"));
    reserve_own(&mut world, &prod, &agent, with_volumes(&["data"])).unwrap();
}

#[test]
fn reservations_follow_a_hand_over() {
    for of_user in [false, true] {
        let (mut world, agent, prod) = reserved(false);
        let to = principal("user:bob");
        let call = match of_user {
            true => OperatorCall::HandOverAll { from: principal("user:ann"), to },
            false => OperatorCall::HandOverFramework(prod.id, to),
        };
        world.operate(call).unwrap();
        world.fail_over();
        world.register(Some(&agent.id), AGENT, Vec::new());
        let anns = world.scheduler("other", &["a"]);
        assert!(why(world.call(&anns, destroy(&agent, "data"))).contains("belongs to user:bob"));
        world.subscriber = principal("user:bob");
        let bobs = world.scheduler("other", &["a"]);
        world.call(&bobs, destroy(&agent, "data")).unwrap();
    }
}

#[test]
fn a_role_above_its_limit_still_launches_in_its_reservation() {
    let (mut world, _, prod) = reserved(true);
    world.call(&prod, Call::Revive(Vec::new())).unwrap();
    assert_eq!(try_launch(&mut world, &prod, "web", "cpus:1".parse().unwrap()), None);
    let limit = "cpus:1.5".parse::<Resources>().unwrap().quantities().iter().cloned().collect();
    let change = Box::new(RoleChange { limit: Some(limit), ..RoleChange::default() });
    world.operate(OperatorCall::UpdateRole { role: role("a"), change }).unwrap();
    world.call(&prod, Call::Revive(Vec::new())).unwrap();
    let shape = |resources| Subject::Shape { resources, role: None };
    assert!(world.explain(&prod, shape(with_volumes(&["data"]).makes())).contains("fit on 1 agent now"));
    assert_eq!(try_launch(&mut world, &prod, "db", with_volumes(&["data"]).makes()), None);
    assert!(world.explain(&prod, shape("cpus:1".parse().unwrap())).contains("the limit of role a allows only"));
}
