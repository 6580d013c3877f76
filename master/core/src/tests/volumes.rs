//! The data of a volume outlives frameworks, agent ids and restores, and stays visible.

use super::{
    harness::{AgentHandle, World},
    problems::Monitored,
    reserving::{owner, reservation, reserve, reserve_own, unreserve, why},
};
use crate::{Input, OperatorCall, OperatorReply};
use proto_types::{
    Principal, ReservationInfo, TaskKey, TaskState, VolumeInfo,
    link::{AgentTask, FromAgent, ToAgent},
    registry::{Fact, RegistryChange},
    scheduling::{Call, Refusal},
};
use std::time::Duration;

/// The agent's disk has room for only one volume of the size that these tests use.
const AGENT: &str = "cpus:4;disk:150";

fn database() -> ReservationInfo {
    reservation("r", "a", "", &[("v", 100)])
}

/// Makes agents report the database's volume whenever they register from now on.
fn put_on_disk(world: &mut World) {
    world.volumes = VolumeInfo::of_reservation(&database()).collect();
}

fn agent_with_volume(world: &mut World) -> AgentHandle {
    let agent = world.agent(AGENT);
    reserve(world, &agent, database()).unwrap();
    agent
}

fn listed(world: &World, agent: &AgentHandle) -> String {
    let volumes = world.master.agents.get(&agent.id).unwrap().view().volumes();
    volumes.map(|volume| format!("{} {:?}", volume.info.id, volume.state)).collect::<Vec<_>>().join(", ")
}

fn is_wiped(world: &World, agent: &AgentHandle) -> bool {
    world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::WipeVolumes(_)))
}

fn remove(world: &mut World, agent: &AgentHandle) -> Result<OperatorReply, Refusal> {
    world.operate(OperatorCall::RemoveVolume(agent.id.clone(), "v".parse().unwrap()))
}

fn restore(world: &mut World, mut backup: Vec<RegistryChange>) {
    let fact = Fact::ClusterAdopted { above: world.master.epoch() };
    backup.push(RegistryChange { principal: Principal::anonymous(), fact });
    world.registry = backup;
    world.fail_over();
}

#[test]
fn a_restored_removal_spares_a_newer_volume_of_that_id() {
    let mut world = World::new();
    let agent = agent_with_volume(&mut world);
    unreserve(&mut world, &agent, "r").unwrap();
    let backup = world.master.snapshot();
    put_on_disk(&mut world);
    restore(&mut world, backup);
    let agent = world.register(Some(&agent.id), AGENT, Vec::new());
    assert_eq!((&*listed(&world, &agent), is_wiped(&world, &agent)), ("v Unreserved", false));
    // Remove the volume again after the restore. This time, the next leader must repeat the removal.
    remove(&mut world, &agent).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    let agent = world.register(Some(&agent.id), AGENT, Vec::new());
    assert_eq!((&*listed(&world, &agent), is_wiped(&world, &agent)), ("v Removing", true));
    world.say(&agent, FromAgent::VolumesWiped(vec!["v".parse().unwrap()]));
    assert_eq!(listed(&world, &agent), "");
}

#[test]
fn the_list_is_incomplete_after_a_restore_until_the_agents_are_back() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let check = |world: &mut World| world.operate(OperatorCall::CheckVolumeReports).unwrap();
    assert_eq!(check(&mut world), OperatorReply::Done);
    let backup = world.master.snapshot();
    restore(&mut world, backup);
    world.advance(Duration::from_secs(60));
    assert_eq!(check(&mut world), OperatorReply::VolumesIncomplete);
    world.register(Some(&agent.id), AGENT, Vec::new());
    assert_eq!(check(&mut world), OperatorReply::Done);
    restore(&mut world, Vec::new());
    assert_eq!(check(&mut world), OperatorReply::VolumesIncomplete, "agents may be newer than the backup");
}

#[test]
fn a_lost_volume_stays_listed_until_its_machine_returns() {
    let mut world = World::new();
    let gone = agent_with_volume(&mut world);
    world.operate(OperatorCall::MarkAgentGone(gone.id.clone())).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    assert_eq!(listed(&world, &gone), "v Lost");
    put_on_disk(&mut world);
    let agent = world.agent(AGENT);
    let stranger = world.scheduler("g", &["b"]);
    let refused = why(reserve_own(&mut world, &stranger, &agent, reservation("r", "b", "", &[("v", 1)])));
    assert!(refused.contains("data of another role"), "{refused}");
    unreserve(&mut world, &agent, "r").unwrap();
    assert_eq!((&*listed(&world, &agent), is_wiped(&world, &agent)), ("v Unreserved", false));
    reserve(&mut world, &agent, database()).unwrap();
    assert_eq!(listed(&world, &agent), "v Reserved");
    world.fail_over();
    assert_eq!(listed(&world, &gone), "");
}

#[test]
fn only_its_role_or_an_operator_takes_a_lost_volume_off_the_list() {
    let mut world = World::new();
    let [first, second] = [(); 2].map(|()| agent_with_volume(&mut world));
    for agent in [&first, &second] {
        world.operate(OperatorCall::MarkAgentGone(agent.id.clone())).unwrap();
    }
    remove(&mut world, &first).unwrap();
    assert_eq!(listed(&world, &first), "");
    for (role, left) in [("b", "v Lost"), ("a", "")] {
        let scheduler = world.scheduler(role, &[role]);
        let call = Call::Unreserve { agent: second.id.clone(), reservation: "r".parse().unwrap() };
        assert!(why(world.call(&scheduler, call)).contains("is gone"));
        assert_eq!(listed(&world, &second), left);
    }
}

#[test]
fn an_unreserved_volume_in_use_can_only_be_reserved_as_it_was() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent(AGENT);
    let key = TaskKey { framework: scheduler.id, task: "t".parse().unwrap() };
    let held = AgentTask { info: Some(owner("t")), ..world.held(&key, "cpus:1", TaskState::Running, &[]) };
    put_on_disk(&mut world);
    let agent = world.register(Some(&agent.id), AGENT, vec![held]);
    assert!(why(remove(&mut world, &agent)).contains("stop it first"));
    assert!(why(reserve(&mut world, &agent, reservation("s", "a", "", &[("v", 1)]))).contains("stop it first"));
    reserve(&mut world, &agent, database()).unwrap();
    assert!(why(remove(&mut world, &agent)).contains("stop it first"));
}

#[test]
fn volumes_outlive_their_framework_and_are_removed_one_by_one() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent(AGENT);
    reserve_own(&mut world, &scheduler, &agent, reservation("r", "a", "", &[("v", 10), ("w", 10)])).unwrap();
    world.call(&scheduler, Call::Teardown).unwrap();
    assert_eq!((&*listed(&world, &agent), is_wiped(&world, &agent)), ("v Reserved, w Reserved", false));
    for _ in 0..2 {
        remove(&mut world, &agent).unwrap();
        assert_eq!(listed(&world, &agent), "v Removing, w Reserved");
    }
}

#[test]
fn the_problem_of_an_agent_that_is_away_names_its_volumes() {
    let mut monitored = Monitored::new();
    let agent = agent_with_volume(&mut monitored.world);
    monitored.world.give(Input::AgentLinkClosed { link: agent.link });
    monitored.wait(10);
    let problem = monitored.only();
    assert!(problem.reason.contains("1 persistent volume is only there: v."), "{problem:?}");
    assert_eq!(problem.remedy, "proffer volume list --agent host1");
}

#[test]
fn an_unreserved_volume_is_a_problem_whose_remedy_keeps_the_rest_of_the_reservation() {
    let mut monitored = Monitored::new();
    put_on_disk(&mut monitored.world);
    let agent = monitored.world.agent(AGENT);
    assert_eq!(monitored.only().remedy, "proffer agent reserve host1 r --role a --volume v:100");
    reserve(&mut monitored.world, &agent, reservation("r", "a", "cpus:1", &[])).unwrap();
    assert_eq!(monitored.only().remedy, "proffer agent reserve host1 r --role a --resources cpus:1 --volume v:100");
    reserve(&mut monitored.world, &agent, database()).unwrap();
    assert_eq!(monitored.problems(), []);
}

#[test]
fn the_remedy_for_an_agent_that_joined_anew_reserves_what_the_volumes_task_had() {
    let mut monitored = Monitored::new();
    let reserved = reservation("r", "a", "cpus:1", &[("v", 100)]).makes();
    let task = proto_types::TaskInfo { resources: reserved, ..(*super::harness::task("t", "cpus:1")).clone() };
    monitored.world.volumes = VolumeInfo::of_task(&task).collect();
    monitored.world.agent(AGENT);
    assert_eq!(monitored.only().remedy, "proffer agent reserve host1 r --role a --resources cpus:1 --volume v:100");
}

#[test]
fn a_pilot_gets_no_volume() {
    let mut world = World::new();
    let agent = world.agent(AGENT);
    let info = std::sync::Arc::make_mut(&mut world.master.agents.change(&agent.id).unwrap().info);
    info.attributes = proto_types::resources::parse_attributes("pilot_ends:4000000000").unwrap();
    assert!(why(reserve(&mut world, &agent, database())).contains("is a pilot"));
    reserve(&mut world, &agent, reservation("r", "a", "cpus:1", &[])).unwrap();
}
