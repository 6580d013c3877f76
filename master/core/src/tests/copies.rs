use super::harness::{AgentHandle, World};
use crate::Input;
use proto_types::{
    ConditionKind,
    condition::has,
    link::{Boot, RefusedReason, ToAgent},
};
use std::time::Duration;

fn with_original() -> (World, AgentHandle) {
    let mut world = World::new();
    world.boot.id = "original".to_owned();
    let original = world.agent("cpus:1");
    world.boot.id = "other".to_owned();
    (world, original)
}

/// Returns the master's answer to another machine that registers with the agent's id.
fn arrive(world: &mut World, original: &AgentHandle) -> &'static str {
    let link = world.send_registration(Some(&original.id), "cpus:1", Vec::new(), Vec::new());
    match world.to_agents.get(&link).and_then(|messages| messages.first()) {
        None => "nothing",
        Some(ToAgent::Registered { .. }) => "admitted",
        Some(ToAgent::Refused { reason: RefusedReason::Copy, .. }) => "refused",
        Some(other) => panic!("{other:?}"),
    }
}

#[test]
fn a_copy_is_refused_while_the_original_answers() {
    let (mut world, original) = with_original();
    let scheduler = world.scheduler("f", &["*"]);
    world.run(&scheduler, "database", "cpus:1");
    assert_eq!(arrive(&mut world, &original), "nothing");
    world.advance_alive(Duration::from_secs(1), &[&original]);
    assert_eq!((arrive(&mut world, &original), world.updates(&scheduler)), ("refused", Vec::new()));
    let has_copy =
        |world: &World| has(&world.master.agents.get(&original.id).unwrap().conditions.present, ConditionKind::HasCopy);
    assert!(has_copy(&world));
    world.advance_alive(Duration::from_secs(31), &[&original]);
    assert!(!has_copy(&world), "the copy has stopped");
}

#[test]
fn a_rebooted_machine_is_admitted_when_its_old_link_has_ended_or_is_silent() {
    let (mut world, original) = with_original();
    world.give(Input::AgentLinkClosed { link: original.link });
    assert_eq!(arrive(&mut world, &original), "admitted");

    let (mut world, original) = with_original();
    assert_eq!(arrive(&mut world, &original), "nothing");
    world.advance(Duration::from_secs(15));
    assert_eq!(arrive(&mut world, &original), "admitted");
}

#[test]
fn a_known_copy_does_not_take_the_place_of_an_absent_original() {
    let (mut world, original) = with_original();
    world.fail_over();
    world.boot.was_refused_as_copy = true;
    assert_eq!(arrive(&mut world, &original), "refused");
    world.advance(Duration::from_secs(600));
    assert_eq!(arrive(&mut world, &original), "refused");
    world.boot = Boot { id: "original".to_owned(), was_refused_as_copy: false };
    assert_eq!(arrive(&mut world, &original), "admitted");
}
