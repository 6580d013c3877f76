use super::{
    harness::{AgentHandle, World},
    reserving::{reservation, reserve},
};
use crate::Input;
use proto_types::{
    ConditionKind,
    condition::has,
    link::{Boot, FromAgent, RefusedReason, ToAgent},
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
    world.boot = Boot { id: "original".to_owned(), ..Boot::default() };
    assert_eq!(arrive(&mut world, &original), "admitted");
}

/// Returns an agent with a volume, which has reported the generations 10 and 20.
fn with_database() -> (World, AgentHandle) {
    let mut world = World::new();
    let original = world.agent("cpus:1;disk:100");
    reserve(&mut world, &original, reservation("r", "db", "cpus:1", &[("v", 10)])).unwrap();
    report(&mut world, &original, 10);
    report(&mut world, &original, 20);
    (world, original)
}

fn report(world: &mut World, agent: &AgentHandle, generation: u64) {
    world.say(agent, FromAgent::Pong { number: 0, conditions: Vec::new(), generation });
}

fn arrive_with(world: &mut World, original: &AgentHandle, generation: u64) -> &'static str {
    world.boot.generation = generation;
    arrive(world, original)
}

#[test]
fn an_old_work_directory_does_not_take_the_place_of_an_absent_original() {
    let (mut world, original) = with_database();
    world.give(Input::AgentLinkClosed { link: original.link });
    assert_eq!(arrive_with(&mut world, &original, 19), "refused");
    assert!(has(&world.master.agents.get(&original.id).unwrap().view().conditions, ConditionKind::HasCopy));
    world.fail_over();
    world.registry = world.master.snapshot();
    world.fail_over();
    assert_eq!(arrive_with(&mut world, &original, 19), "refused");
    assert_eq!(arrive_with(&mut world, &original, 20), "admitted");
}

#[test]
fn the_generation_is_stored_when_the_agent_falls_silent_and_from_time_to_time() {
    let (mut world, original) = with_database();
    world.advance(Duration::from_secs(40));
    world.fail_over();
    assert_eq!(arrive_with(&mut world, &original, 19), "refused");

    let (mut world, original) = with_database();
    let entries = world.registry.len();
    report(&mut world, &original, 30);
    assert_eq!(world.registry.len(), entries, "a pong alone writes nothing");
    world.advance_alive(Duration::from_secs(600), &[&original]);
    world.fail_over();
    assert_eq!(arrive_with(&mut world, &original, 29), "refused");
}

#[test]
fn a_directory_that_is_newer_than_the_registry_or_has_no_volumes_is_admitted() {
    let (mut world, original) = with_database();
    world.fail_over();
    assert_eq!(arrive_with(&mut world, &original, 50), "admitted");

    let mut world = World::new();
    let original = world.agent("cpus:1");
    report(&mut world, &original, 20);
    world.give(Input::AgentLinkClosed { link: original.link });
    assert_eq!(arrive_with(&mut world, &original, 10), "admitted");
}

#[test]
fn a_directory_without_a_generation_is_accepted_as_it_is() {
    let (mut world, original) = with_database();
    world.give(Input::AgentLinkClosed { link: original.link });
    assert_eq!(arrive_with(&mut world, &original, 0), "admitted");
    world.fail_over();
    assert_eq!(arrive_with(&mut world, &original, 5), "admitted", "its clock may be behind");
}

#[test]
fn the_refusal_of_an_original_after_its_clone_warns_of_newer_data() {
    let (mut world, original) = with_database();
    world.give(Input::AgentLinkClosed { link: original.link });
    // A clone from before version 0.6 has no generation.
    let link = world.send_registration(Some(&original.id), "cpus:1;disk:100", Vec::new(), Vec::new());
    report(&mut world, &AgentHandle { link, ..original.clone() }, 50);
    world.boot.generation = 20;
    let link = world.send_registration(Some(&original.id), "cpus:1;disk:100", Vec::new(), Vec::new());
    let [ToAgent::Refused { message, .. }] = &world.to_agents[&link][..] else { panic!("it is not refused") };
    let view = world.master.agents.get(&original.id).unwrap().view();
    for text in [message.as_str(), &*view.conditions[0].message] {
        assert!(text.contains("no newer data in volumes") && !text.contains("out of date"), "{text}");
        assert!(text.contains("set it up again"), "the end is cut off: {text}");
    }
}

#[test]
fn the_copy_of_an_absent_agent_is_reported_until_it_stops_trying() {
    let (mut world, original) = with_database();
    world.give(Input::AgentLinkClosed { link: original.link });
    let has_copy =
        |world: &World| has(&world.master.agents.get(&original.id).unwrap().view().conditions, ConditionKind::HasCopy);
    for _ in 0..3 {
        assert_eq!(arrive_with(&mut world, &original, 19), "refused");
        world.advance(Duration::from_secs(20));
        assert!(has_copy(&world));
    }
    world.advance(Duration::from_secs(11));
    assert!(!has_copy(&world));
}
