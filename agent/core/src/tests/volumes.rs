use super::world::{World, status, task};
use crate::Input;
use proto_types::{
    Resource, ResourceName, Resources, Scalar, TaskInfo, TaskState, VolumeId,
    link::ToAgent,
    resources::{Kind, Reservation, Value},
    task::{Directory, DirectorySource},
};
use std::sync::Arc;

fn volume(id: &str) -> VolumeId {
    id.parse().unwrap()
}

/// A task with a volume and two reserved cpus.
fn resident(id: &str) -> Arc<TaskInfo> {
    let reservation = Reservation { role: proto_types::Role::new("a").unwrap(), id: Some("r".parse().unwrap()) };
    let kind = |name| Kind { reservation: Some(Box::new(reservation.clone())), ..Kind::plain(name) };
    let amount = |kind, units| Resource { kind, value: Value::Scalar(Scalar::from_units(units)) };
    let disk = Kind { volume: Some(volume("v")), ..kind(ResourceName::Disk) };
    let resources = Resources::from_iter([amount(kind(ResourceName::Cpus), 2), amount(disk, 1)]);
    Arc::new(TaskInfo { resources, ..TaskInfo::clone(&task(id, "cpus:1")) })
}

#[test]
fn resources_reserved_at_run_time_count_as_unreserved_on_the_agent() {
    let mut world = World::new();
    world.launch(&[resident("a"), resident("b"), task("c", "cpus:1")]);
    assert_eq!(world.agent.view().used.to_string(), "cpus:4;disk:2");
    assert!(world.done().iter().any(|line| line.contains("c#1 DROPPED")));
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", TaskState::Finished));
    assert_eq!(world.agent.view().used.to_string(), "cpus:2;disk:1");
}

#[test]
fn the_data_of_a_volume_is_removed_once_and_not_while_it_is_used() {
    let mut world = World::new();
    let wipe = |ids: &[&str]| ToAgent::WipeVolumes(ids.iter().map(|id| volume(id)).collect());
    world.master(wipe(&["w"]));
    world.master(wipe(&["v", "w"]));
    assert_eq!(world.done(), ["machine: wipe w", "machine: wipe v"]);
    world.launch(&[resident("early")]);
    assert!(world.done()[0].contains("early#1 DROPPED"), "its volume is just being removed");
    world.give(Input::VolumeWiped { volume: volume("w"), gone: true });
    world.give(Input::VolumeWiped { volume: volume("v"), gone: false });
    assert_eq!(world.done(), ["master: wiped [w]"]);
    world.wait(10);
    assert!(world.done().contains(&"machine: wipe v".to_owned()));
    world.give(Input::VolumeWiped { volume: volume("v"), gone: true });
    world.launch(&[resident("a")]);
    let connection = world.attach("built-in", &[], vec![]);
    world.done();
    world.master(wipe(&["v", "w"]));
    assert_eq!(world.done(), ["machine: wipe w"]);
    world.report(connection, 1, status("a", TaskState::Finished));
    world.wait(10);
    assert!(world.done().contains(&"machine: wipe v".to_owned()), "once nobody uses it");
}

#[test]
fn a_borrowed_volume_is_neither_reused_nor_removed_after_its_owner_has_ended() {
    let mut world = World::new();
    let mut borrower = TaskInfo::clone(&task("b", "cpus:1"));
    let source = DirectorySource::Volume(volume("v"));
    borrower.command.directories.push(Directory { source, path: "data".to_owned(), read_only: false });
    world.launch(&[resident("a"), Arc::new(borrower)]);
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", TaskState::Finished));
    world.done();
    world.launch(&[resident("next")]);
    assert!(world.done().iter().any(|line| line.contains("next#1 DROPPED")));
    world.master(ToAgent::WipeVolumes(vec![volume("v")]));
    assert!(world.done().is_empty());
    world.report(connection, 2, status("b", TaskState::Finished));
    world.wait(10);
    assert!(world.done().contains(&"machine: wipe v".to_owned()));
}

#[test]
fn a_transfer_excludes_tasks_and_wipes() {
    let mut world = World::new();
    world.launch(&[resident("a")]);
    assert!(world.agent.transfer_conflict(&volume("v")).unwrap().starts_with("task a uses the volume"));
    let connection = world.attach("built-in", &[], vec![]);
    world.report(connection, 1, status("a", TaskState::Finished));
    assert_eq!(world.agent.transfer_conflict(&volume("v")), None);

    world.give(Input::VolumesInTransfer([volume("v")].into()));
    world.launch(&[resident("b")]);
    assert!(world.done().iter().any(|line| line.contains("b#1 DROPPED")));
    world.master(ToAgent::WipeVolumes(vec![volume("v")]));
    assert!(world.done().is_empty());

    world.give(Input::VolumesInTransfer([].into()));
    world.wait(10);
    assert!(world.done().contains(&"machine: wipe v".to_owned()));
    assert!(world.agent.transfer_conflict(&volume("v")).unwrap().contains("removing"));
}
