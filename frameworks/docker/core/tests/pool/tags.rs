//! What tags mean, when engines disagree or are away.

use crate::world::World;
use docker_front_core::{Command, Refusal, Tag, TagChange, TaggedImage};
use proto_types::AgentId;

/// Takes a step such as `21a`, with a character for each of two engines: the number of its build, `-` for no image, or
/// `?` for no answer. `a` or `b` follows if a request has set the tag there, and `x` if one has removed it.
fn command(world: &World, step: &str) -> Command {
    let agents: Vec<AgentId> = world.view().nodes.keys().cloned().collect();
    let image = |build: u32| TaggedImage {
        id: build.to_string(),
        created_ms: build.into(),
        tagged_ms: build.into(),
        is_in_registry: false,
    };
    let answered = agents.iter().zip(step.chars()).filter(|(_, answer)| *answer != '?');
    let answers: Vec<_> = answered.map(|(agent, answer)| (agent.clone(), answer.to_digit(10).map(image))).collect();
    let change = match &step[2..] {
        "" => TagChange::None,
        "x" => TagChange::Removed,
        at => TagChange::SetAt(agents[usize::from(at == "b")].clone()),
    };
    let before = world.view().tags.get("shop/app:1").cloned();
    Command::SetTag { name: "shop/app:1".to_owned(), after: Tag::updated(before.as_deref(), &answers, &change), before }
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
        let mut world = World::new();
        for step in steps.split(' ') {
            world.ask(command(&world, step)).unwrap();
            world.restart_front();
            world.settle();
        }
        let view = world.view();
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
