//! The master's work and memory depend on the size of a change, not on the size of the cluster.

use super::harness::{World, launch, role, task};
use crate::{Body, Change, Input, OperatorCall, RoleChange};
use proto_types::{Resources, TaskInfo, TaskKey, TaskState, weight::Weigh};
use std::{sync::Arc, time::Duration};

#[test]
fn the_end_of_a_task_in_a_limited_role_looks_at_one_agent() {
    for limit in ["cpus:1000", "cpus:1", "cpus:1;mem:64"] {
        let mut world = World::new();
        let bounds = limit.parse::<Resources>().unwrap().quantities().iter().cloned().collect();
        let change = Box::new(RoleChange { limit: Some(bounds), ..RoleChange::default() });
        world.operate(OperatorCall::UpdateRole { role: role("a"), change }).unwrap();
        let scheduler = world.scheduler("f", &["a"]);
        let agents: Vec<_> = (0..9).map(|_| world.agent("cpus:4;mem:1024")).collect();
        let key = world.run(&scheduler, "t", "cpus:1;mem:64");
        world.allocate();
        world.decline(&scheduler, &world.offers(&scheduler), Duration::from_secs(60));
        world.allocate();
        world.update(&agents[0], &key, TaskState::Finished, 1);
        world.give(Input::Allocate);
        let round = world.master.last_round();
        assert_eq!((round.agents, round.offers), (1, 1), "{limit}");
    }
}

#[test]
fn a_finished_task_does_not_keep_its_script() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:4");
    let script = "é".repeat(55_000);
    let mut info = TaskInfo { data: script.clone().into(), ..TaskInfo::clone(&task("t", "cpus:1")) };
    info.command.environment.insert("SCRIPT".to_owned(), script.clone());
    info.command.arguments = vec![script.clone(); 2];
    info.command.value = script;
    let info = Arc::new(info);
    world.allocate();
    world.accept(&scheduler, &world.offers(&scheduler), vec![launch(std::slice::from_ref(&info))]);
    world.effects.clear();
    world.to_agents.clear();
    world.update(&agent, &TaskKey { framework: scheduler.id, task: info.id.clone() }, TaskState::Finished, 1);
    assert_eq!(Arc::strong_count(&info), 1);
    let shown = world.effects.iter().find_map(|effect| match &effect.body {
        Body::Changed(Change::Task(_, view)) => view.info.clone(),
        _ => None,
    });
    let shown = shown.unwrap();
    assert!(shown.weight() < 10_000 && shown.command.value.ends_with("é..."));
    assert_eq!((&shown.name, &shown.resources), (&info.name, &info.resources));
}
