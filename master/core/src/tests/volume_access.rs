//! Tests that a user's framework cannot use the volumes of apps, even if it has the same role as the apps.

use super::{
    harness::{AgentHandle, Scheduler, World, launch, principal},
    reserving::{owner, reservation, reserve, reserve_own, why},
};
use crate::OperatorCall;
use proto_types::{ReservationInfo, VolumeInfo, scheduling::Call};

const AGENT: &str = "cpus:4;disk:1000";

fn database() -> ReservationInfo {
    reservation("r", "a", "", &[("v", 100)])
}

fn scheduler(world: &mut World, by: &str) -> Scheduler {
    world.subscriber = principal(by);
    world.scheduler(by, &["a"])
}

fn unreserve(agent: &AgentHandle) -> Call {
    Call::Unreserve { agent: agent.id.clone(), reservation: database().id }
}

/// Lets `scheduler` launch a task on the volume, while `other` suppresses its offers. Returns the rejection, if any.
fn try_launch(world: &mut World, scheduler: &Scheduler, other: &Scheduler) -> Option<String> {
    world.call(other, Call::Suppress(Vec::new())).unwrap();
    world.allocate();
    let mut verdicts = world.accept(scheduler, &world.offers(scheduler), vec![launch(&[owner("t")])]);
    verdicts.remove(0).result.err().map(|rejection| rejection.message)
}

#[test]
fn a_user_can_neither_mount_nor_change_nor_destroy_the_volume_of_a_service() {
    for by in ["service:marathon", "anonymous", "operator"] {
        let mut world = World::new();
        let agent = world.agent(AGENT);
        if by == "operator" {
            reserve(&mut world, &agent, database()).unwrap();
        } else {
            let earlier = scheduler(&mut world, by);
            reserve_own(&mut world, &earlier, &agent, database()).unwrap();
            world.call(&earlier, Call::Teardown).unwrap();
        }
        let [service, bob] = ["service:other", "user:bob"].map(|by| scheduler(&mut world, by));
        let refusals = [
            try_launch(&mut world, &bob, &service).unwrap(),
            why(reserve_own(&mut world, &bob, &agent, reservation("r", "a", "cpus:1", &[]))),
            why(world.call(&bob, unreserve(&agent))),
        ];
        assert!(refusals.iter().all(|why| why.contains("belongs to a service")), "{by}: {refusals:?}");
        world.call(&service, unreserve(&agent)).unwrap();
    }
}

#[test]
fn the_volume_stays_closed_after_its_service_has_gone() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let service = scheduler(&mut world, "service:marathon");
    reserve_own(&mut world, &service, &agent, database()).unwrap();
    world.call(&service, Call::Teardown).unwrap();
    let bob = scheduler(&mut world, "user:bob");
    assert!(why(world.call(&bob, unreserve(&agent))).contains("belongs to a service"));
}

#[test]
fn users_keep_their_own_volumes_and_share_those_of_a_role_without_a_service() {
    for (reserver, other) in [("user:bob", "service:marathon"), ("user:ann", "user:joe")] {
        let mut world = World::new();
        let agent = world.agent(AGENT);
        let first = scheduler(&mut world, reserver);
        reserve_own(&mut world, &first, &agent, database()).unwrap();
        world.call(&first, Call::Teardown).unwrap();
        let mut volumes = world.master.agents.get(&agent.id).unwrap().view().volumes();
        assert_eq!(volumes.next().unwrap().reserved_by, Some(principal(reserver)));
        let [other, bob] = [other, "user:bob"].map(|by| scheduler(&mut world, by));
        assert_eq!(try_launch(&mut world, &bob, &other), None);
    }
}

#[test]
fn only_its_owner_and_operators_change_a_reservation() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let [ann, bob] = ["user:ann", "user:bob"].map(|by| scheduler(&mut world, by));
    reserve_own(&mut world, &ann, &agent, database()).unwrap();
    reserve(&mut world, &agent, reservation("r", "a", "cpus:1", &[("v", 100)])).unwrap();
    let refusals = [
        why(reserve_own(&mut world, &bob, &agent, reservation("r", "a", "", &[("w", 100)]))),
        why(world.call(&bob, unreserve(&agent))),
    ];
    assert!(refusals.iter().all(|why| why.contains("reservation r belongs to user:ann")), "{refusals:?}");
    world.call(&ann, unreserve(&agent)).unwrap();
}

#[test]
fn a_user_keeps_a_reservation_from_which_an_operator_has_removed_a_volume() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let [service, bob] = ["service:marathon", "user:bob"].map(|by| scheduler(&mut world, by));
    reserve_own(&mut world, &bob, &agent, reservation("r", "a", "", &[("v", 100), ("w", 100)])).unwrap();
    world.operate(OperatorCall::RemoveVolume(agent.id.clone(), "w".parse().unwrap())).unwrap();
    assert_eq!(try_launch(&mut world, &bob, &service), None);
}

#[test]
fn a_user_cannot_reserve_unreserved_data_that_may_be_an_apps() {
    let of_role = VolumeInfo::of_reservation(&database()).next().unwrap();
    let of_app = VolumeInfo { app: Some("/shop/db".to_owned()), ..of_role.clone() };
    for (volume, is_closed) in [(of_app, true), (VolumeInfo::new(of_role.id.clone()), true), (of_role, false)] {
        let mut world = World::new();
        world.volumes = vec![volume];
        let agent = world.agent(AGENT);
        let [service, bob] = ["service:marathon", "user:bob"].map(|by| scheduler(&mut world, by));
        assert_eq!(reserve_own(&mut world, &bob, &agent, database()).is_err(), is_closed);
        super::named::close(&mut world, bob.connection);
        reserve_own(&mut world, &service, &agent, database()).unwrap();
    }
}

#[test]
fn a_user_cannot_take_the_lost_volume_of_a_service_off_the_list() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let [service, bob] = ["service:marathon", "user:bob"].map(|by| scheduler(&mut world, by));
    reserve_own(&mut world, &service, &agent, database()).unwrap();
    world.operate(OperatorCall::MarkAgentGone(agent.id.clone())).unwrap();
    for (scheduler, left) in [(bob, 1), (service, 0)] {
        assert!(why(world.call(&scheduler, unreserve(&agent))).contains("is gone"));
        assert_eq!(world.master.agents.get(&agent.id).unwrap().view().volumes().count(), left);
    }
}
