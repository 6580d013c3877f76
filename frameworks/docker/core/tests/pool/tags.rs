//! What tags mean, when engines disagree or are away.

use crate::world::World;
use docker_front_core::{Command, Refusal, Tag, TagChange, TaggedImage};
use proto_types::AgentId;

/// `A` is build 1 under its id in the other image store, `B` is build 2, and so on. The engine of build 9 names a registry.
fn image(id: char) -> Option<TaggedImage> {
    let build = id.to_digit(10).or_else(|| Some(id.to_digit(19)? - 9))?;
    let content = build.to_string();
    let time = build.into();
    Some(TaggedImage { id: id.to_string(), content, created_ms: time, tagged_ms: time, is_in_registry: build == 9 })
}

/// Takes a step such as `21a`, with a character for each of two engines: the number of its build, `-` for no image, or
/// `?` for no answer. `a` or `b` follows if a request has set the tag there, and `x` if one has removed it. `<` is a pull
/// and `>` a push at the first engine.
fn command(world: &World, step: &str) -> Command {
    let agents: Vec<AgentId> = world.view().nodes.keys().cloned().collect();
    let answered = agents.iter().zip(step.chars()).filter(|(_, answer)| *answer != '?');
    let answers: Vec<_> = answered.map(|(agent, answer)| (agent.clone(), image(answer))).collect();
    let change = match &step[2..] {
        "" => TagChange::None,
        "x" => TagChange::Removed,
        "<" => TagChange::PulledAt(agents[0].clone()),
        ">" => TagChange::PushedFrom(agents[0].clone()),
        at => TagChange::SetAt(agents[usize::from(at == "b")].clone()),
    };
    let before = world.view().tags.get("shop/app:1").cloned();
    Command::SetTag { name: "shop/app:1".to_owned(), after: Tag::updated(before.as_deref(), &answers, &change), before }
}

fn after(steps: &str) -> World {
    let mut world = World::new();
    for step in steps.split(' ') {
        world.ask(command(&world, step)).unwrap();
        world.restart_front();
        world.settle();
    }
    world
}

#[test]
fn a_tag_means_its_latest_change_also_after_restarts() {
    for (case, steps, expected) in [
        ("the engine of a rebuild is away", "11 21a ?1", "2"),
        ("an engine missed a rebuild", "11 ?2b 12", "2"),
        ("an engine missed a change to an older image", "-2 ?1b 21", "1"),
        ("a commit on an agent with a slow clock", "22 21b 21", "1"),
        ("BuildKit returned to an earlier build", "11 21a 11", "1"),
        ("somebody built at another engine", "1- 12", "2"),
        ("an app pulled an older image", "2-a 21", "2"),
        ("engines disagree before the first record", "12", "2"),
        ("an engine was away at the first record", "?1 21", "2"),
        ("an engine missed a removal", "11 -?x -1 -1", "removed"),
        ("BuildKit built a removed tag", "11 -?x 21", "2"),
        ("no engine has it any more", "11 -?x --", "forgotten"),
    ] {
        let view = after(steps).view();
        let image = view.tags.get("shop/app:1").map(|tag| tag.image.as_ref().map_or("removed", |image| &image.id));
        assert_eq!(image.unwrap_or("forgotten"), expected, "{case}");
    }
}

#[test]
fn a_slow_lookup_cannot_undo_a_build() {
    let mut world = World::new();
    let lookup = command(&world, "11");
    world.ask(command(&world, "21a")).unwrap();
    assert!(matches!(world.ask(lookup), Err(Refusal::Conflict(_))));
}

#[test]
fn a_copy_in_another_image_store_is_the_same_image() {
    for (case, steps, shown, held) in [
        ("a copy at the second engine", "1-a 1A", "1", "1A"),
        ("a copy at the engine for builds", "-Ab 1A", "A", "1A"),
        ("both had it before the first record", "1A", "1", "1A"),
        ("the engine of the original is away", "1-a 1A ?A", "1", "1A"),
        ("a request sets the tag to the copy", "1-a 1A 1Ab", "A", "1A"),
        ("a rebuild outdates the copy", "1-a 1A 2Aa 2A", "2", "2-"),
        ("BuildKit gave the same content a new id", "11 A1", "A", "A1"),
    ] {
        let view = after(steps).view();
        let tag = &view.tags["shop/app:1"];
        let ids: String = view.nodes.keys().map(|agent| tag.id_at(agent).unwrap_or("-")).collect();
        assert_eq!((tag.is_shown_as(shown), ids.as_str()), (true, held), "{case}");
    }
}

#[test]
fn a_record_knows_whether_its_image_is_in_a_registry() {
    for (case, steps, expected) in [
        ("pulled", "1-< 1A", true),
        ("pushed", "1-a 1->", true),
        ("an outdated copy was pushed", "11 12b 12>", false),
        ("built after a pull", "1-< 2-a", false),
        ("BuildKit built after a pull", "1-< 2-", false),
        ("an app pulled it, and the engine says so", "-9", true),
        ("a request gave a pulled image this tag", "9-a 9-", false),
    ] {
        let view = after(steps).view();
        assert_eq!(view.tags["shop/app:1"].image.as_ref().unwrap().is_in_registry, expected, "{case}");
    }
}

#[test]
fn a_record_of_an_earlier_version_gets_its_content_and_origin_from_the_engines() {
    let stored = serde_json::json!({
        "image": {"id": "1", "created_ms": 1, "tagged_ms": 1, "is_in_registry": true},
        "seen": {"first": "1", "second": "A"},
        "is_requested": true,
    });
    let before: Tag = serde_json::from_value(stored).unwrap();
    let answers = [("first", '1'), ("second", 'A')].map(|(agent, id)| (AgentId::new(agent).unwrap(), image(id)));
    let tag = Tag::updated(Some(&before), &answers, &TagChange::None);
    assert!(tag.means("A"));
    assert_eq!(tag.image, image('1'));
}
