use super::harness::{AgentHandle, Scheduler, World, launch, role, task};
use crate::{OperatorCall, OperatorReply, RoleChange};
use proto_types::{
    ReservationInfo, Resource, ResourceName, Resources, Scalar, TaskInfo, TaskKey, TaskState,
    link::{AgentTask, FromAgent, ToAgent},
    resources::{Limits, Value},
    scheduling::{Call, Refusal, Reply, Subject},
    task::{Command, Directory, DirectorySource, Launch},
};
use std::{sync::Arc, time::Duration};

pub(super) fn reservation(id: &str, name: &str, resources: &str, volumes: &[(&str, u64)]) -> ReservationInfo {
    ReservationInfo {
        id: id.parse().unwrap(),
        role: role(name),
        resources: resources.parse().unwrap(),
        volumes: volumes.iter().map(|(id, size)| (id.parse().unwrap(), Scalar::from_units(*size))).collect(),
    }
}

pub(super) fn reserve(world: &mut World, agent: &AgentHandle, info: ReservationInfo) -> Result<OperatorReply, Refusal> {
    world.operate(OperatorCall::Reserve { agent: agent.id.clone(), reservation: Box::new(info) })
}

pub(super) fn unreserve(world: &mut World, agent: &AgentHandle, id: &str) -> Result<OperatorReply, Refusal> {
    world.operate(OperatorCall::Unreserve { agent: agent.id.clone(), reservation: id.parse().unwrap() })
}

pub(super) fn reserve_own(
    world: &mut World,
    scheduler: &Scheduler,
    agent: &AgentHandle,
    info: ReservationInfo,
) -> Result<Reply, Refusal> {
    world.call(scheduler, Call::Reserve { agent: agent.id.clone(), reservation: Box::new(info) })
}

pub(super) fn why(refused: Result<impl std::fmt::Debug, Refusal>) -> String {
    refused.unwrap_err().to_string()
}

/// Builds a task that mounts the volume at `data` in its sandbox.
fn with_volume(id: &str, resources: &str, volume: &str) -> Arc<TaskInfo> {
    let source = DirectorySource::Volume(volume.parse().unwrap());
    let directories = vec![Directory { source, path: "data".to_owned(), read_only: false }];
    let plain = task(id, resources);
    Arc::new(TaskInfo { command: Command { directories, ..plain.command.clone() }, ..TaskInfo::clone(&plain) })
}

#[test]
fn an_operator_reserves_and_unreserves_resources() {
    let mut world = World::new();
    let two = world.scheduler("two", &["b"]);
    let agent = world.agent("cpus:4;mem:1024;disk:1000");
    world.allocate();
    let info = reservation("r", "a", "cpus:3", &[("v", 100)]);
    reserve(&mut world, &agent, info.clone()).unwrap();
    world.allocate();
    assert_eq!(world.offered(&two), ["cpus:1;mem:1024;disk:900"]);
    let one = world.scheduler("one", &["a/x"]);
    world.allocate();
    assert_eq!(world.offered(&one), ["cpus(a, r):3;disk(a, r)[v]:100"]);
    // Repeating a reservation does not double it.
    reserve(&mut world, &agent, info).unwrap();
    assert_eq!(world.offers(&one).len(), 1);
    let shape = Subject::Shape { resources: "cpus:3".parse().unwrap(), role: None };
    assert!(world.explain(&two, shape).contains("the resources are reserved for other roles"));
    unreserve(&mut world, &agent, "r").unwrap();
    unreserve(&mut world, &agent, "r").unwrap();
    world.allocate();
    let free: Vec<String> = [&one, &two].into_iter().flat_map(|scheduler| world.offered(scheduler)).collect();
    assert_eq!(free.concat().matches("cpus").count(), 2, "{free:?}");
    assert!(!free.concat().contains("(a"), "{free:?}");
}

#[test]
fn a_framework_reserves_resources_from_its_offers() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:4;disk:1000");
    world.allocate();
    let info = reservation("r", "a", "cpus:1", &[("v", 100)]);
    assert_eq!(reserve_own(&mut world, &scheduler, &agent, info).unwrap(), Reply::Done);
    assert!(world.offers(&scheduler).is_empty());
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:3;cpus(a, r):1;disk:900;disk(a, r)[v]:100"]);
    let foreign = reservation("s", "b", "cpus:1", &[]);
    let refused = why(reserve_own(&mut world, &scheduler, &agent, foreign.clone()));
    assert_eq!(refused, "reservation.role: role b is not among the framework's roles");
    let other = world.scheduler("g", &["b"]);
    let refused = why(reserve_own(&mut world, &other, &agent, foreign));
    assert!(refused.contains("are offered to other frameworks; try again later"), "{refused}");
}

#[test]
fn used_resources_cannot_be_unreserved_and_missing_ones_cannot_be_reserved() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:4;disk:1000");
    let info = |cpus: &str, volumes: &[(&str, u64)]| reservation("r", "a", cpus, volumes);
    let refused = why(reserve(&mut world, &agent, info("cpus:5", &[])));
    assert_eq!(refused, format!("needs cpus:5 on agent {}, which has only cpus:4;disk:1000 unreserved", agent.id));
    reserve(&mut world, &agent, info("cpus:2", &[("v", 100)])).unwrap();
    world.allocate();
    let offers = world.offers(&scheduler);
    let reserved = offers[0].resources.iter().filter(|resource| resource.kind.reservation.is_some()).cloned().collect();
    let missing = with_volume("t", "cpus:1", "v");
    let volume = TaskInfo { resources: reserved, ..TaskInfo::clone(&with_volume("u", "cpus:1", "v")) };
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[missing, Arc::new(volume)])]);
    let rejection = verdicts[0].result.as_ref().unwrap_err();
    assert_eq!(rejection.message, "volume v is not among the task's resources");
    assert_eq!(verdicts[1].result, Ok(()));
    let refused = why(unreserve(&mut world, &agent, "r"));
    assert!(refused.ends_with("use cpus(a, r):2;disk(a, r)[v]:100; stop them first"), "{refused}");
    assert!(why(reserve(&mut world, &agent, info("cpus:2", &[]))).contains("use disk(a, r)[v]:100"));
    reserve(&mut world, &agent, info("cpus:3", &[("v", 200)])).unwrap();
    let refused = why(reserve(&mut world, &agent, reservation("s", "b", "cpus:1", &[("v", 1)])));
    assert!(refused.starts_with("reservation.volumes[0].id: another reservation of the agent has a volume v"));
    assert!(why(reserve(&mut world, &agent, reservation("s", "b", "cpus:2", &[]))).contains("only cpus:1;disk:800"));
}

#[test]
fn reservations_outlive_masters_and_the_absence_of_their_agent() {
    let mut world = World::new();
    let agent = world.agent("cpus:4;disk:1000");
    reserve(&mut world, &agent, reservation("r", "a", "cpus:3", &[("v", 100)])).unwrap();
    world.registry = world.master.snapshot();
    world.fail_over();
    let refused = why(unreserve(&mut world, &agent, "r"));
    assert_eq!(refused, format!("agent {} is recovered; try again later", agent.id));
    let agent = world.register(Some(&agent.id), "cpus:2;disk:1000", Vec::new());
    let scheduler = world.scheduler("f", &["a"]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus(a, r):2;disk:900;disk(a, r)[v]:100"], "the agent has shrunk");
    world.register(Some(&agent.id), "cpus:4;disk:1000", Vec::new());
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:1;cpus(a, r):3;disk:900;disk(a, r)[v]:100"]);
}

#[test]
fn the_data_of_destroyed_volumes_is_eventually_removed() {
    let mut world = World::new();
    let agent = world.agent("cpus:4;disk:1000");
    reserve(&mut world, &agent, reservation("r", "a", "cpus:1", &[("v", 100), ("w", 100)])).unwrap();
    reserve(&mut world, &agent, reservation("r", "a", "cpus:1", &[("w", 100)])).unwrap();
    let wipe = |ids: &[&str]| ToAgent::WipeVolumes(ids.iter().map(|id| id.parse().unwrap()).collect());
    assert_eq!(world.to_agents[&agent.link].last(), Some(&wipe(&["v"])));
    let refused = why(reserve(&mut world, &agent, reservation("s", "a", "cpus:1", &[("v", 100)])));
    assert!(refused.contains("still removing the data"), "{refused}");
    unreserve(&mut world, &agent, "r").unwrap();
    // The next leader must ask again for the removal of both volumes, until the agent confirms it.
    world.registry = world.master.snapshot();
    world.fail_over();
    let agent = world.register(Some(&agent.id), "cpus:4;disk:1000", Vec::new());
    assert!(world.to_agents[&agent.link].contains(&wipe(&["v", "w"])));
    world.say(&agent, FromAgent::VolumesWiped(vec!["v".parse().unwrap(), "w".parse().unwrap()]));
    world.fail_over();
    let agent = world.register(Some(&agent.id), "cpus:4;disk:1000", Vec::new());
    assert!(!world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::WipeVolumes(_))));
    reserve(&mut world, &agent, reservation("s", "a", "cpus:1", &[("v", 100)])).unwrap();
}

#[test]
fn limits_hold_for_reservations() {
    let mut world = World::new();
    let agent = world.agent("cpus:8");
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::from_units(4))]));
    let change = RoleChange { limit, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    let refused = why(reserve(&mut world, &agent, reservation("r", "a/x", "cpus:5", &[])));
    assert_eq!(refused, "needs cpus:5 more, but the limits of role a/x allow only cpus:4 more");
    reserve(&mut world, &agent, reservation("r", "a/x", "cpus:3", &[])).unwrap();
    let scheduler = world.scheduler("f", &["a"]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:1"], "what is reserved below it counts");
    let offers = world.offers(&scheduler);
    world.decline(&scheduler, &offers, Duration::from_secs(1));
    unreserve(&mut world, &agent, "r").unwrap();
    world.advance_alive(Duration::from_secs(2), &[&agent]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4"]);
}

#[test]
fn operators_may_take_back_offers_for_a_role_at_its_limit() {
    let mut world = World::new();
    let agent = world.agent("cpus:8");
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::from_units(4))]));
    let change = RoleChange { limit, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    let scheduler = world.scheduler("f", &["a"]);
    let elsewhere = world.agent("cpus:4");
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4"]);
    reserve(&mut world, &agent, reservation("r", "a", "cpus:4", &[])).unwrap();
    reserve(&mut world, &elsewhere, reservation("r", "b", "cpus:4", &[])).unwrap();
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus(a, r):4"]);
    // Moving the second reservation from role b to role a would exceed the limit of role a.
    let refused = why(reserve(&mut world, &elsewhere, reservation("r", "a", "cpus:4", &[])));
    assert!(refused.contains("the limits of role a allow only"), "{refused}");
}

#[test]
fn a_framework_may_not_reserve_another_roles_guarantee() {
    let mut world = World::new();
    let agent = world.agent("cpus:8");
    let guarantee = Some([(ResourceName::Cpus, Scalar::from_units(5))].into_iter().collect());
    let change = RoleChange { guarantee, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    let scheduler = world.scheduler("f", &["b"]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:3"]);
    let refused = why(reserve_own(&mut world, &scheduler, &agent, reservation("r", "b", "cpus:4", &[])));
    assert!(refused.contains("kept free for the guarantees of other roles"), "{refused}");
    reserve_own(&mut world, &scheduler, &agent, reservation("r", "b", "cpus:3", &[])).unwrap();
}

#[test]
fn a_volume_belongs_to_one_task_at_a_time() {
    let mut world = World::new();
    let agent = world.agent("cpus:8;disk:1000");
    reserve(&mut world, &agent, reservation("r", "a", "cpus:2", &[("v", 100)])).unwrap();
    let scheduler = world.scheduler("f", &["a"]);
    world.allocate();
    let offers = world.offers(&scheduler);
    let half: Resources = offers[0]
        .resources
        .iter()
        .filter(|resource| resource.kind.volume.is_some())
        .map(|resource| Resource { kind: resource.kind.clone(), value: Value::Scalar(Scalar::from_units(50)) })
        .collect();
    let sharing = TaskInfo { resources: half, ..TaskInfo::clone(&with_volume("t", "cpus:1", "v")) };
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[Arc::new(sharing)])]);
    let rejection = verdicts[0].result.as_ref().unwrap_err();
    assert!(rejection.message.contains("is only part of a volume"), "{}", rejection.message);
}

#[test]
fn tasks_on_an_agent_that_has_shrunk_use_idle_reservations() {
    let mut world = World::new();
    let agent = world.agent("cpus:4");
    reserve(&mut world, &agent, reservation("r", "b", "cpus:2", &[])).unwrap();
    let scheduler = world.scheduler("f", &["a"]);
    world.allocate();
    let key = world.run(&scheduler, "t", "cpus:2");
    let held = world.held(&key, "cpus:2", TaskState::Running, &[]);
    world.register(Some(&agent.id), "cpus:3", vec![held]);
    let other = world.scheduler("g", &["b"]);
    world.allocate();
    assert_eq!(world.offered(&other), ["cpus(b, r):1"]);
}

/// The registry loses a reservation that a task still uses. The task's cpus must then not be offered to others.
#[test]
fn tasks_on_forgotten_reservations_use_unreserved_resources() {
    let mut world = World::new();
    let agent = world.agent("cpus:4");
    reserve(&mut world, &agent, reservation("r", "a", "cpus:3", &[])).unwrap();
    let scheduler = world.scheduler("f", &["a"]);
    world.allocate();
    let offers = world.offers(&scheduler);
    let reserved = offers[0].resources.iter().filter(|resource| resource.kind.reservation.is_some()).cloned().collect();
    let info = Arc::new(TaskInfo { resources: reserved, ..TaskInfo::clone(&task("t", "cpus:1")) });
    world.accept(&scheduler, &offers, vec![launch(&[Arc::clone(&info)])]);
    let key = proto_types::TaskKey { framework: scheduler.id.clone(), task: info.id.clone() };
    world.registry.retain(|change| !matches!(change.fact, proto_types::registry::Fact::AgentReserved { .. }));
    world.fail_over();
    let held = proto_types::link::AgentTask { info: Some(info), ..world.held(&key, "cpus:3", TaskState::Running, &[]) };
    world.register(Some(&agent.id), "cpus:4", vec![held]);
    let other = world.scheduler("g", &["b"]);
    world.allocate();
    assert_eq!(world.offered(&other), ["cpus:1"]);
}

/// A task that has the volume `v` among its resources and mounts it.
pub(super) fn owner(id: &str) -> Arc<TaskInfo> {
    let resources = reservation("r", "a", "", &[("v", 100)]).makes();
    Arc::new(TaskInfo { resources, ..TaskInfo::clone(&with_volume(id, "cpus:1", "v")) })
}

/// Launches a group of two tasks that share a volume, and ends the task that has the volume among its resources.
/// Returns the other task, which still mounts the volume.
fn outlive_the_owner(world: &mut World) -> (Scheduler, AgentHandle, TaskKey) {
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:4;disk:1000");
    reserve(world, &agent, reservation("r", "a", "", &[("v", 100)])).unwrap();
    world.allocate();
    let group = Launch { group: true, ..launch(&[with_volume("borrower", "cpus:1", "v"), owner("owner")]) };
    let verdicts = world.accept(&scheduler, &world.offers(&scheduler), vec![group]);
    assert!(verdicts.iter().all(|verdict| verdict.result.is_ok()), "{verdicts:?}");
    let [borrower, owner] =
        [0, 1].map(|at| TaskKey { framework: scheduler.id.clone(), task: verdicts[at].task.clone() });
    world.update(&agent, &owner, TaskState::Finished, 1);
    world.acknowledge(&scheduler, "owner", 1);
    (scheduler, agent, borrower)
}

fn assert_in_use_until_the_end(world: &mut World, scheduler: &Scheduler, agent: &AgentHandle, borrower: &TaskKey) {
    world.allocate();
    assert_eq!(world.offered(scheduler), ["cpus:3;disk:900"]);
    assert!(why(unreserve(world, agent, "r")).contains("use disk(a, r)[v]:100; stop them first"));
    let verdicts = world.accept(scheduler, &world.offers(scheduler), vec![launch(&[owner("next")])]);
    assert!(verdicts[0].result.is_err());
    world.update(agent, borrower, TaskState::Finished, 2);
    world.allocate();
    assert_eq!(world.offered(scheduler), ["cpus:4;disk:900;disk(a, r)[v]:100"]);
    unreserve(world, agent, "r").unwrap();
}

#[test]
fn a_volume_of_a_group_is_in_use_until_the_last_task_that_mounts_it_ends() {
    let mut world = World::new();
    let (scheduler, agent, borrower) = outlive_the_owner(&mut world);
    assert_in_use_until_the_end(&mut world, &scheduler, &agent, &borrower);
}

#[test]
fn a_volume_of_a_group_stays_in_use_after_a_failover() {
    for torn_down in [false, true] {
        let mut world = World::new();
        let (scheduler, agent, borrower) = outlive_the_owner(&mut world);
        if torn_down {
            world.call(&scheduler, Call::Teardown).unwrap();
        }
        world.fail_over();
        let info = Some(with_volume("borrower", "cpus:1", "v"));
        let held = AgentTask { info, ..world.held(&borrower, "cpus:1", TaskState::Running, &[]) };
        let agent = world.register(Some(&agent.id), "cpus:4;disk:1000", vec![held]);
        let other = world.scheduler("g", &["a"]);
        assert_in_use_until_the_end(&mut world, &other, &agent, &borrower);
    }
}

#[test]
fn a_group_cannot_mount_the_volume_of_another_group() {
    let mut world = World::new();
    let (scheduler, ..) = outlive_the_owner(&mut world);
    world.allocate();
    let group = Launch { group: true, ..launch(&[with_volume("stranger", "cpus:1", "v")]) };
    let verdicts = world.accept(&scheduler, &world.offers(&scheduler), vec![group]);
    assert!(verdicts[0].result.as_ref().unwrap_err().message.starts_with("no task of the group has volume v"));
}

#[test]
fn a_transfer_needs_a_capable_agent_and_a_volume_that_is_not_being_removed() {
    let mut world = World::new();
    let agent = world.agent("cpus:4;disk:1000");
    reserve(&mut world, &agent, reservation("r", "a", "cpus:1", &[("v", 100)])).unwrap();
    let locate = |id: &str| OperatorCall::LocateVolume { agent: agent.id.clone(), volume: id.parse().unwrap() };
    let located = |size| Ok(OperatorReply::VolumeLocated { link: agent.link, size });
    assert_eq!(world.operate(locate("v")), located(Some(Scalar::from_units(100))));
    assert_eq!(world.operate(locate("unreserved")), located(None));
    unreserve(&mut world, &agent, "r").unwrap();
    assert!(why(world.operate(locate("v"))).contains("is removing the volume"));
    world.master.agents.change(&agent.id).unwrap().capabilities = Default::default();
    assert!(why(world.operate(locate("unreserved"))).contains("is too old"));
}
